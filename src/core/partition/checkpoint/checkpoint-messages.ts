/**
 * Messages about checkpoints between the replicas of a group. They are the payload of host messages.
 *
 * ```
 * request  u8 version = 1 | u8 1 | u64 lsn | u8 agreed | agreed: u32 low, u32 high
 * compare  u8 version = 1 | u8 4 | as a request
 * disputed u8 version = 1 | u8 3 | u64 lsn
 * short    u8 version = 1 | u8 5 | u64 lsn
 * purging  u8 version = 1 | u8 6 | u64 lsn
 * no-room  u8 version = 1 | u8 7 | u64 lsn
 * behind   u8 version = 1 | u8 8 | u64 lsn
 * needed   u8 version = 1 | u8 9 | u64 lsn
 * report   u8 version = 1 | u8 2 | u64 lsn | u8 known | known: u32 low, u32 high | u64 applied | u64 persisted | text repository id
 * ```
 */
import { encodeUtf8 } from '../../../lib/base/bytes.js';
import { LayoutReader, LayoutWriter, textBytes } from '../../../lib/base/fixed-layout.js';
import { asLsn, type Lsn } from '../../../lib/base/ids.js';
import type { StateHash } from '../../state-store/index.js';

const version = 1;
const kinds = {
  request: 1,
  report: 2,
  disputed: 3,
  compare: 4,
  'short-of-space': 5,
  purging: 6,
  'no-room': 7,
  behind: 8,
  needed: 9,
} as const;

/** The leader asks for a replica's state hash at a checkpoint. */
export interface CheckpointRequest {
  /** `compare`: this checkpoint has no snapshot, so the replica does not check the repository. */
  readonly type: 'request' | 'compare';
  readonly lsn: Lsn;
  /** The majority's state hash at the checkpoint; undefined while it is unknown. */
  readonly agreed: StateHash | undefined;
}

export interface CheckpointReport {
  readonly type: 'report';
  readonly lsn: Lsn;
  /** This is undefined if the replica has not applied the checkpoint, or no longer remembers it. */
  readonly hashBefore: StateHash | undefined;
  readonly appliedLsn: Lsn;
  readonly persistedLsn: Lsn;
  /** The id of the repository in which the replica's node has found the snapshot; empty if there is none. */
  readonly repositoryId: string;
}

/** The leader announces that no state has a majority at this checkpoint, so the group stops. */
export interface CheckpointDispute {
  readonly type: 'disputed';
  readonly lsn: Lsn;
}

/**
 * A replica notifies the leader that its node is running out of disk space that the log holds, or has no room for the
 * snapshot that it must install.
 */
interface ShortOfSpace {
  readonly type: 'short-of-space' | 'no-room';
  /** The sender's applied LSN. */
  readonly lsn: Lsn;
}

/** A replica notifies the leader that a purge on its node waits for a snapshot and a trim at or above the LSN. */
interface Purging {
  readonly type: 'purging';
  readonly lsn: Lsn;
}

/** A follower that drops entries for lack of space says that it is behind. A leader that cannot commit says that it is needed. */
interface StalledCommit {
  readonly type: 'behind' | 'needed';
  /** The leader's commit LSN. */
  readonly lsn: Lsn;
}

export type CheckpointMessage =
  CheckpointRequest | CheckpointReport | CheckpointDispute | ShortOfSpace | Purging | StalledCommit;

export function encodeCheckpointMessage(message: CheckpointMessage): Uint8Array {
  if (message.type !== 'request' && message.type !== 'compare' && message.type !== 'report')
    return new LayoutWriter(version, 10).uint8(kinds[message.type]).uint64(message.lsn).finish();
  const hash = message.type === 'report' ? message.hashBefore : message.agreed;
  const id = encodeUtf8(message.type === 'report' ? message.repositoryId : '');
  const tail = message.type === 'report' ? 16 + textBytes(id) : 0;
  const writer = new LayoutWriter(version, 11 + (hash === undefined ? 0 : 8) + tail)
    .uint8(kinds[message.type])
    .uint64(message.lsn)
    .uint8(hash === undefined ? 0 : 1);
  if (hash !== undefined) writer.uint32(hash.low).uint32(hash.high);
  if (message.type === 'report') writer.uint64(message.appliedLsn).uint64(message.persistedLsn).text(id);
  return writer.finish();
}

/**
 * Returns undefined for an unknown message, which another version may send. Ignoring it is safe: nothing depends on a
 * response.
 */
export function decodeCheckpointMessage(bytes: Uint8Array): CheckpointMessage | undefined {
  try {
    const reader = new LayoutReader('checkpoint message', bytes, version);
    const kind = reader.uint8();
    const lsn = asLsn(reader.uint64());
    const type = (['disputed', 'short-of-space', 'purging', 'no-room', 'behind', 'needed'] as const).find(
      (each) => kinds[each] === kind,
    );
    if (type !== undefined) {
      reader.end();
      return { type, lsn };
    }
    const hash = reader.uint8() === 1 ? { low: reader.uint32(), high: reader.uint32() } : undefined;
    if (kind === kinds.request || kind === kinds.compare) {
      reader.end();
      return { type: kind === kinds.request ? 'request' : 'compare', lsn, agreed: hash };
    }
    if (kind !== kinds.report) return undefined;
    const appliedLsn = asLsn(reader.uint64());
    const persistedLsn = asLsn(reader.uint64());
    const repositoryId = reader.text();
    reader.end();
    return { type: 'report', lsn, hashBefore: hash, appliedLsn, persistedLsn, repositoryId };
  } catch {
    return undefined;
  }
}
