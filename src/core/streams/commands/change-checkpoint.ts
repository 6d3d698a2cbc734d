/** Applies a change to a producer's checkpoint, with or without records. Decision 0035 has the reasons. */
import type { HeaderField, HeaderReader } from '../../../lib/base/header-reader.js';
import type { RefusedResult } from '../common/types.js';
import { parseCheckpointChange } from '../format/checkpoint-change.js';
import type { CheckpointHead, ProducerValue } from '../format/index-values.js';
import { storedValueBytes, writeCheckpointEntry, writtenBytes } from '../state/checkpoint-entries.js';
import { refused, type ApplyContext } from './apply-context.js';
import type { VerifiedCheckpointChange } from './commands.js';

/**
 * A log entry goes to the index in one write, together with up to 4 MiB from its apply group. A write that does not fit
 * the memtable stops the partition. All replicas must agree on this limit, so it changes only with the command
 * versions.
 */
const writtenBytesMax = 12 * 1024 * 1024;

export const emptyCheckpoint: CheckpointHead = { version: 0, changeCrc: 0, entryCount: 0, bytes: 0, activeMs: 0 };

/** Encodes the header field that feature level 2 added. The field is omitted if there is no change. */
export function encodeCheckpointChange(change: VerifiedCheckpointChange | undefined): readonly HeaderField[] {
  return change === undefined ? [] : [[change.version, change.crc, change.entriesMax, change.bytesMax, change.encoded]];
}

export function decodeCheckpointChange(header: HeaderReader): VerifiedCheckpointChange | undefined {
  if (header.isAtEnd) return undefined;
  return header.optionalItem((item) => ({
    version: item.integer(),
    crc: item.integer(),
    entriesMax: item.integer(),
    bytesMax: item.integer(),
    encoded: item.bytes(),
  }));
}

/** Returns whether this change was already applied. Only the latest change can be compared by content. */
export function isRepeatedChange(
  change: VerifiedCheckpointChange,
  { checkpoint = emptyCheckpoint }: ProducerValue,
): boolean {
  return (
    change.version < checkpoint.version ||
    (change.version === checkpoint.version && change.crc === checkpoint.changeCrc)
  );
}

export function checkpointMismatch(
  change: VerifiedCheckpointChange,
  producer: ProducerValue | undefined,
): RefusedResult {
  const version = producer?.checkpoint?.version ?? 0;
  return refused(
    'CHECKPOINT_MISMATCH',
    `The producer's checkpoint is at version ${version}, and the change to version ${change.version} neither follows that nor ` +
      'repeats an earlier append; read the checkpoint and resume from there.',
    { checkpoint_version: version, next_record_number: producer?.nextNumber ?? 0 },
  );
}

/**
 * Writes the entries and returns the new head, which the caller stores with the producer. A rejection writes nothing.
 * After a success, the caller must no longer reject the command.
 *
 * @param producer undefined if this command creates the producer
 */
export function changeCheckpoint(
  streamId: number,
  producer: ProducerValue | undefined,
  change: VerifiedCheckpointChange,
  { lsn, timeMs, transaction }: ApplyContext,
): CheckpointHead | RefusedResult {
  const before = producer?.checkpoint ?? emptyCheckpoint;
  if (change.version !== before.version + 1) return checkpointMismatch(change, producer);
  const owner = { streamId, producerLsn: producer?.lsn ?? lsn };
  const { entries } = parseCheckpointChange(change.encoded);
  // Admission has rejected duplicate keys, so each entry can be counted independently.
  const sizesBefore = entries.map(({ key }) => storedValueBytes(owner, key, transaction));
  const written = entries.reduce((sum, entry, index) => sum + writtenBytes(entry, sizesBefore[index]), 0);
  if (written > writtenBytesMax) {
    const message = `The change would write ${written} bytes to the store, the limit is ${writtenBytesMax}; split it.`;
    return refused('CHECKPOINT_TOO_LARGE', message, { limit: 'written_bytes', used: written, max: writtenBytesMax });
  }
  let { entryCount, bytes } = before;
  for (const [index, { key, value }] of entries.entries()) {
    const valueBytes = sizesBefore[index];
    entryCount += Number(value !== undefined) - Number(valueBytes !== undefined);
    if (value !== undefined) bytes += key.length + value.length;
    if (valueBytes !== undefined) bytes -= key.length + valueBytes;
  }
  // If a limit was lowered, a checkpoint that already exceeds it may keep its size or shrink.
  if (entryCount > Math.max(before.entryCount, change.entriesMax))
    return full('entries', entryCount, change.entriesMax);
  if (bytes > Math.max(before.bytes, change.bytesMax)) return full('bytes', bytes, change.bytesMax);
  for (const [index, entry] of entries.entries()) writeCheckpointEntry(owner, entry, sizesBefore[index], transaction);
  return { version: change.version, changeCrc: change.crc, entryCount, bytes, activeMs: timeMs };
}

function full(limit: 'entries' | 'bytes', used: number, max: number): RefusedResult {
  const message = `The producer's checkpoint would have ${used} ${limit}, the limit is ${max}; remove entries that it no longer needs.`;
  return refused('CHECKPOINT_TOO_LARGE', message, { limit, used, max });
}
