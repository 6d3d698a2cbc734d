/**
 * Partition commands share the log and the envelope (base/command-entry.ts) with state machine commands, and use the
 * types from 0xf0 up. Every build must apply them identically, because their effects are part of the state and its
 * hash.
 */
import { InvariantViolation } from '../../../lib/base/assert.js';
import { encodeEntry, splitEntry } from '../../../lib/base/command-entry.js';
import { LayoutReader, LayoutWriter } from '../../../lib/base/fixed-layout.js';
import { asLsn, type Lsn } from '../../../lib/base/ids.js';
import { EntryKind, type RaftEntry } from '../../raft/types.js';
import type { Claim } from '../../snapshot/index.js';
import type { ApplyTransaction } from '../../state-store/index.js';
import {
  archiveKey,
  checkpointsKept,
  checkpointsKey,
  claimKey,
  decodeArchive,
  decodeOwnClaim,
  encodeOwnClaim,
  decodeCheckpoints,
  encodeArchive,
  encodeCheckpoints,
  type ArchiveState,
} from './archive-state.js';

/** Lower types belong to the state machine. */
export const firstPartitionType = 0xf0;
const types = { checkpoint: 0xf0, archive: 0xf1, claim: 0xf2 } as const;
const version = 1;
const nothing = new Uint8Array(0);

export type PartitionCommand =
  /** Every replica notes its state hash here; the leader may take a snapshot of exactly this LSN. */
  | { readonly type: 'checkpoint' }
  /** A snapshot is archived, and the log may be trimmed to `trimPoint`. */
  | ({ readonly type: 'archive' } & ArchiveState)
  /** The leader is about to store this claim in the repository. The command needs the fourth feature level. */
  | ({ readonly type: 'claim' } & Claim);

export function isPartitionCommand(entry: Uint8Array): boolean {
  return entry[0] === 1 && (entry[1] ?? 0) >= firstPartitionType;
}

export function isMachineCommand({ kind, data }: RaftEntry): boolean {
  return kind === EntryKind.normal && data.length > 0 && !isPartitionCommand(data);
}

export function encodePartitionCommand(command: PartitionCommand): Uint8Array {
  if (command.type === 'checkpoint') {
    return encodeEntry({ type: types.checkpoint, header: new LayoutWriter(version, 1).finish(), payload: nothing });
  }
  if (command.type === 'claim')
    return encodeEntry({ type: types.claim, header: encodeOwnClaim(command), payload: nothing });
  return encodeEntry({ type: types.archive, header: encodeArchive(command), payload: nothing });
}

/** @throws InvariantViolation: a committed entry cannot be skipped, so a replica that cannot decode it must stop */
export function decodePartitionCommand(entry: Uint8Array): PartitionCommand {
  const { type, header } = splitEntry(entry);
  try {
    if (type === types.claim) return { type: 'claim', ...decodeOwnClaim(header) };
    const reader = new LayoutReader('partition command', header, version);
    if (type === types.checkpoint) {
      reader.end();
      return { type: 'checkpoint' };
    }
    if (type === types.archive) {
      const archivedLsn = asLsn(reader.uint64());
      const trimPoint = asLsn(reader.uint64());
      const manifest = reader.text();
      reader.end();
      return { type: 'archive', archivedLsn, trimPoint, manifest };
    }
  } catch (error) {
    throw new InvariantViolation(`a partition command cannot be decoded: ${String(error)}`);
  }
  throw new InvariantViolation(`partition command of unknown type ${type}`);
}

/**
 * Deterministic, like a state machine's apply. An `archive` command has the values that its proposer read earlier, and another
 * may have been applied in between, for example under another leader. So the archived LSN and the trim point never decrease, and
 * the trim point never passes the archived LSN (safety rule "LSN order").
 */
export function applyPartitionCommand(command: PartitionCommand, lsn: Lsn, transaction: ApplyTransaction): void {
  if (command.type === 'checkpoint') {
    const marks = decodeCheckpoints(transaction.getIndex(checkpointsKey));
    const kept = [...marks, { lsn, hashBefore: transaction.stateHash }].slice(-checkpointsKept);
    transaction.putIndex(checkpointsKey, encodeCheckpoints(kept));
    return;
  }
  if (command.type === 'claim') {
    // A number must keep its first token, which a leader may have stored in the repository already.
    if (command.number === decodeOwnClaim(transaction.getIndex(claimKey)).number + 1)
      transaction.putIndex(claimKey, encodeOwnClaim(command));
    return;
  }
  const before = decodeArchive(transaction.getIndex(archiveKey));
  const after = archiveAfter(before, command, lsn);
  if (after !== before) transaction.putIndex(archiveKey, encodeArchive(after));
}

function archiveAfter(before: ArchiveState, command: ArchiveState, lsn: Lsn): ArchiveState {
  if (command.archivedLsn >= lsn || command.trimPoint > command.archivedLsn) return before;
  const isNewer = command.archivedLsn > before.archivedLsn;
  const trimPoint = asLsn(Math.max(before.trimPoint, command.trimPoint));
  if (!isNewer && trimPoint === before.trimPoint) return before;
  const { archivedLsn, manifest } = isNewer ? command : before;
  return { archivedLsn, manifest, trimPoint };
}
