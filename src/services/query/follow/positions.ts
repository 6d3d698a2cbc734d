/** Filtered tails and log rules follow a shard from a position, which may turn out to be in a history that was undone. */
import type { Api, RequestContext } from '../../../server/api/index.js';
import { isLogboomError, type LogboomError } from '../../../lib/base/errors.js';
import { asSeq } from '../../../lib/base/ids.js';
import type { Crc32 } from '../../../lib/base/ports/environment.js';
import { encodePageToken, stampAtEnd } from '../../../core/streams/index.js';
import type { TailPosition } from '../fan-out/tail-token.js';
import { acceptCodecs, sliceOf, type Slice } from './pages.js';

/** Unlike a seq, a token holds through a restore or a backup for as long as its records are the same. */
export function pageTokenAt({ stream, epoch, seq, lastAppendMs }: TailPosition, crc32: Crc32): string {
  const stamp = lastAppendMs === undefined ? undefined : stampAtEnd({ nextSeq: seq, lastAppendMs });
  const position = { direction: 'forward', seq: asSeq(seq), boundSeq: asSeq(0), stamp } as const;
  return encodePageToken({ name: stream, epoch }, position, crc32);
}

/** Returns the append time of the record before `seq`. A lost batch has LSN 0, and no time of its own. */
export function lastAppendBefore(slices: readonly Slice[], seq: number): number | undefined {
  const slice = slices.find(({ window }) => window.toSeq >= seq);
  return slice?.lsn === 0 ? undefined : slice?.appendTimeMs;
}

/** Returns whether a read has failed because the records before its position were undone, or their stream was replaced. */
export const isUndone = ({ lastAppendMs }: TailPosition, { reason }: LogboomError): boolean =>
  reason === 'STREAM_EPOCH_MISMATCH' || (reason === 'SEQ_BEYOND_END' && lastAppendMs !== undefined);

/**
 * Returns where a reader goes on after such a failure: at the fork, at the position if no epoch has ended there, or at the first
 * new record of another stream. The server may know no fork, or one that is too late. But the records that have replaced undone ones are
 * newer than the last that the reader saw, so it goes back to the first of those.
 */
export async function firstUnseenSeq(
  api: Api,
  { stream, lastAppendMs }: TailPosition,
  { facts }: LogboomError,
  context: RequestContext,
): Promise<number> {
  if ((facts['fork_seq'] ?? facts['seq']) === undefined) {
    const found = await api.call('GetStream', { name: stream }, context).catch((error: unknown) => {
      if (!isLogboomError(error, 'STREAM_NOT_FOUND')) throw error;
    });
    const { epoch, recoveredSeq = 0 } = found?.stream ?? {};
    return epoch === Number(facts['stream_epoch']) ? recoveredSeq : 0;
  }
  const seqMax = Number(facts['fork_seq'] ?? facts['seq']);
  if (lastAppendMs === undefined || seqMax === 0) return seqMax;
  const page = await api.call('Read', { stream, sinceUnixMs: lastAppendMs + 1, limit: 1, acceptCodecs }, context);
  return Math.min(seqMax, page.batches.map(sliceOf)[0]?.window.fromSeq ?? page.nextSeq);
}
