/**
 * The snapshot-related part of a partition's replicated state: its checkpoints, archived LSN and trim point. Index keys
 * below 0x10 belong to the partition; see conf-state.ts. docs/formats/partition.md has the layouts.
 */
import { encodeUtf8 } from '../../../lib/base/bytes.js';
import { LayoutReader, LayoutWriter, readLayout, textBytes } from '../../../lib/base/fixed-layout.js';
import { asLsn, type Lsn } from '../../../lib/base/ids.js';
import type { Claim } from '../../snapshot/index.js';
import type { StateHash } from '../../state-store/index.js';

/** The index key of the newest checkpoints. */
export const checkpointsKey = Uint8Array.of(0x09);
export const archiveKey = Uint8Array.of(0x0a);
/** The LSN of the snapshot from which the group was restored, if that left segments in the repository. */
export const restoredKey = Uint8Array.of(0x0c);
/** The partition's newest claim on its prefix of the repository. */
export const claimKey = Uint8Array.of(0x0d);

const version = 1;
/** The number of checkpoints kept. Later ones may be applied while a leader is still confirming an earlier one. */
export const checkpointsKept = 8;
const checkpointBytes = 16;

/** An entry at which every replica records its state hash, so that replicas can be compared. */
export interface CheckpointMark {
  readonly lsn: Lsn;
  /**
   * The state hash after the previous entry. The checkpoint entry writes this mark, so the mark is part of the hash at
   * `lsn`: equal marks at an LSN imply equal hashes at that LSN.
   */
  readonly hashBefore: StateHash;
}

export interface ArchiveState {
  /** The LSN of the newest snapshot that is complete, was read back, and agrees with a quorum of replicas. */
  readonly archivedLsn: Lsn;
  /** The name of that snapshot's manifest. */
  readonly manifest: string;
  /** Entries at or below this LSN may be removed. It is never above `archivedLsn` (safety rule "LSN order"). */
  readonly trimPoint: Lsn;
}

export const nothingArchived: ArchiveState = { archivedLsn: asLsn(0), manifest: '', trimPoint: asLsn(0) };

/** The marks must ascend by LSN. */
export function encodeCheckpoints(marks: readonly CheckpointMark[]): Uint8Array {
  const writer = new LayoutWriter(version, 2 + marks.length * checkpointBytes).uint8(marks.length);
  for (const { lsn, hashBefore } of marks) writer.uint64(lsn).uint32(hashBefore.low).uint32(hashBefore.high);
  return writer.finish();
}

/** @throws LogboomError DATA_CORRUPT */
export function decodeCheckpoints(bytes: Uint8Array | undefined): CheckpointMark[] {
  if (bytes === undefined) return [];
  return readLayout('list of checkpoints', bytes, version, (reader) =>
    Array.from({ length: reader.uint8() }, () => ({
      lsn: asLsn(reader.uint64()),
      hashBefore: { low: reader.uint32(), high: reader.uint32() },
    })),
  );
}

export function encodeArchive({ archivedLsn, manifest, trimPoint }: ArchiveState): Uint8Array {
  const name = encodeUtf8(manifest);
  return new LayoutWriter(version, 17 + textBytes(name)).uint64(archivedLsn).uint64(trimPoint).text(name).finish();
}

/** @throws LogboomError DATA_CORRUPT */
export function decodeArchive(bytes: Uint8Array | undefined): ArchiveState {
  if (bytes === undefined) return nothingArchived;
  const reader = new LayoutReader('archive state', bytes, version);
  const archivedLsn = asLsn(reader.uint64());
  const trimPoint = asLsn(reader.uint64());
  const manifest = reader.text();
  reader.end();
  if (trimPoint > archivedLsn) throw reader.corrupt(`trim point ${trimPoint} above archived LSN ${archivedLsn}`);
  return { archivedLsn, manifest, trimPoint };
}

/** The same layout is the header of the log entry. */
export function encodeOwnClaim({ number, token }: Claim): Uint8Array {
  const text = encodeUtf8(token);
  return new LayoutWriter(version, 9 + textBytes(text)).uint64(number).text(text).finish();
}

/** Returns the number 0 before the first claim. @throws LogboomError DATA_CORRUPT */
export function decodeOwnClaim(bytes: Uint8Array | undefined): Claim {
  if (bytes === undefined) return { number: 0, token: '' };
  return readLayout('claim', bytes, version, (reader) => ({ number: reader.uint64(), token: reader.text() }));
}

export const encodeRestoredLsn = (lsn: Lsn): Uint8Array => new LayoutWriter(version, 9).uint64(lsn).finish();

/** @throws LogboomError DATA_CORRUPT */
export function decodeRestoredLsn(bytes: Uint8Array | undefined): Lsn {
  if (bytes === undefined) return asLsn(0);
  return readLayout('restored LSN', bytes, version, (reader) => asLsn(reader.uint64()));
}
