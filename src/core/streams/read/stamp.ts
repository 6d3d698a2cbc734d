/**
 * A node whose directory is put back from a backup may not know it, and then uses seqs twice within one epoch. So a forward
 * position has a stamp of the record before it, which is checked as Raft checks the previous term.
 *
 * A stamp has the low bits of the position's seq, and those of that record's append time and LSN. Tokens keep it in the field of the
 * bound, which every release ignores in a forward read. Releases up to 0.5.0, and archives, copy that field into the next
 * token: the bits of the seq expose such a stale stamp.
 */
import { LogboomError } from '../../../lib/base/errors.js';
import type { Direction, ReadPosition, StreamView } from '../common/types.js';
import { batchHolding } from './batch-search.js';
import { isUnreadable } from './batch-source.js';
import type { HistoryReader } from './history.js';

type Stamped = Pick<ReadPosition, 'stamp'> & { readonly seq: number };

/** Together they fit the 53 bits of a safe integer. That of the seq is a prime, so that no usual size of pages is a multiple. */
const modulus = { seq: 8_388_593, time: 2 ** 22, lsn: 2 ** 8 };

/** The LSN tells records apart that have one append time, as all have while that is ahead of the clock. Its part is 0 if it is unknown. */
function stampOf(seq: number, timeMs: number, lsn: number | undefined): number {
  const ofLsn = lsn === undefined ? 0 : 1 + (lsn % (modulus.lsn - 1));
  return ((seq % modulus.seq) * modulus.time + (Math.floor(timeMs) % modulus.time)) * modulus.lsn + ofLsn;
}

/** Returns the stamp of the position after a record of this batch. Lost and archived batches have LSN 0, and get none. */
export function stampAfter(seq: number, lsn: number, appendTimeMs: number): number | undefined {
  return lsn === 0 ? undefined : stampOf(seq, appendTimeMs, lsn);
}

export function stampAtEnd({ nextSeq, lastAppendMs }: { nextSeq: number; lastAppendMs: number }): number | undefined {
  return nextSeq === 0 ? undefined : stampOf(nextSeq, lastAppendMs, undefined);
}

/** Decodes the field of a token that has the bound of a backward read, or the stamp of a forward one. */
export function boundOrStamp(
  direction: Direction | undefined,
  seq: number,
  field: number,
): { boundSeq: number; stamp?: number } {
  if (direction !== 'forward') return { boundSeq: field };
  const isOfSeq = field !== 0 && Math.floor(field / (modulus.time * modulus.lsn)) === seq % modulus.seq;
  return isOfSeq ? { boundSeq: 0, stamp: field } : { boundSeq: 0 };
}

/**
 * Returns whether the stream is sure to have lost the record that a reader saw before its position. The replica must not lag
 * behind the position.
 */
export async function hasLostPrevious(
  reader: HistoryReader,
  stream: StreamView,
  { seq, stamp }: Stamped,
): Promise<boolean> {
  if (stamp === undefined || stamp === stampAtEnd(stream)) return false;
  if (seq > stream.nextSeq) return true;
  const previous = await batchBefore(reader, stream, seq);
  if (previous === undefined) return false;
  const { appendTimeMs: timeMs, lsn } = previous;
  const isSame =
    lsn === undefined || stamp % modulus.lsn === 0
      ? stamp - (stamp % modulus.lsn) === stampOf(seq, timeMs, undefined)
      : stamp === stampOf(seq, timeMs, lsn);
  if (isSame) return false;
  // The reader may have seen the record before its time was reset.
  return !stream.timeResets.some((reset) => seq <= reset.belowSeq && timeMs === reset.timeMs);
}

/** Returns undefined if the record was deleted or lost, or cannot be read now. */
async function batchBefore(
  reader: HistoryReader,
  stream: StreamView,
  seq: number,
): Promise<{ readonly appendTimeMs: number; readonly lsn?: number } | undefined> {
  if (seq <= stream.firstSeq) return seq === stream.nextSeq ? { appendTimeMs: stream.lastAppendMs } : undefined;
  try {
    const batch = await batchHolding(reader, stream, seq - 1);
    return batch?.lsn === 0 ? undefined : batch;
  } catch (error) {
    if (isUnreadable(error)) return undefined;
    throw error;
  }
}

/** The error has no `fork_seq`, because nobody knows where the two histories part. */
export function wentBack(stream: StreamView, seq: number): LogboomError {
  const message =
    `Stream ${JSON.stringify(stream.name)} has gone back, as when a backup is put back: the record that was read at seq ` +
    `${seq - 1} is lost, and earlier ones may be. Read again from a time before the backup.`;
  const facts = { seq, stream_epoch: stream.epoch, first_seq: stream.firstSeq, next_seq: stream.nextSeq };
  return new LogboomError('STREAM_EPOCH_MISMATCH', message, { facts });
}
