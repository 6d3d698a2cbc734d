/** The leader's background proposals: advancing the first seq of streams, and dropping expired producers. */
import type { StateReader } from '../../../lib/base/state-machine.js';
import { batchHolding, findBatch, seqAtTime, type BatchBounds } from '../read/batch-search.js';
import { isUnreadable, scanBatches } from '../read/batch-source.js';
import { boundaryOf, type HistoryReader } from '../read/history.js';
import type { BatchEntry } from '../state/batch-index.js';
import type { DropProducersCommand, SetFirstSeqCommand } from '../commands/commands.js';
import { isExpired, isIdle } from '../commands/drop-producers.js';
import { decodeProducerValue } from '../format/index-values.js';
import { keyProducerId, Keyspace, producerKey, streamRange } from '../format/keys.js';
import { appendTimeOf } from '../common/time-reset.js';
import type { StreamsLimits } from '../common/limits.js';
import type { StreamView } from '../common/types.js';

/** Caches each stream's oldest batch. Retention by age needs no scan until that batch expires. */
export type OldestBatches = Map<number, TimedBatch & { readonly front: MergedFront }>;

/**
 * Returns the retention command that is due now; undefined if there is nothing to delete. Only whole batches are
 * deleted. By age, a batch is deleted when its append time is more than `retentionAgeMs` ago. By size, the oldest
 * batches are deleted until the rest has at most `retentionBytes` stored bytes. A stream whose newest batch alone is
 * larger keeps nothing.
 *
 * @param nowMs the leader's wall time; do not call while it cannot be trusted
 */
export async function retentionCommand(
  reader: HistoryReader,
  stream: StreamView,
  nowMs: number,
  known: OldestBatches = new Map(),
): Promise<SetFirstSeqCommand | undefined> {
  const { retentionAgeMs, retentionBytes } = stream.config;
  const isTooLarge = retentionBytes > 0 && stream.storedBytes > retentionBytes;
  if (stream.firstSeq === stream.nextSeq || (retentionAgeMs === 0 && !isTooLarge)) return undefined;
  const before = known.get(stream.id);
  const isYoung = before?.firstSeq === stream.firstSeq && timeOf(stream, before) >= nowMs - retentionAgeMs;
  if (isYoung && !isTooLarge) return undefined;
  const kept = await before?.front.firstKept(reader, stream, nowMs);
  if (kept === undefined) return searchedCommand(reader, stream, { nowMs, isTooLarge }, known);
  return kept.firstSeq > stream.firstSeq ? { type: 'set-first-seq', streamId: stream.id, ...kept } : undefined;
}

async function searchedCommand(
  reader: HistoryReader,
  stream: StreamView,
  { nowMs, isTooLarge }: { readonly nowMs: number; readonly isTooLarge: boolean },
  known: OldestBatches,
): Promise<SetFirstSeqCommand | undefined> {
  const { retentionAgeMs, retentionBytes } = stream.config;
  const oldest = await oldestBatch(reader, stream);
  // Another first seq was set meanwhile; the next round sees it.
  if (oldest?.firstSeq !== stream.firstSeq) return undefined;
  known.set(stream.id, { firstSeq: oldest.firstSeq, appendTimeMs: oldest.appendTimeMs, front: new MergedFront() });
  const fromMs = nowMs - retentionAgeMs;
  // The oldest batch usually has not expired.
  const hasExpired = retentionAgeMs > 0 && timeOf(stream, oldest) < fromMs;
  const byAge = hasExpired ? await seqAtTime(reader, stream, fromMs, { mayFallShort: true }) : stream.firstSeq;
  const byBytes = isTooLarge
    ? await firstSeqHeld(reader, stream, [{ seq: 0, bytes: retentionBytes }])
    : stream.firstSeq;
  const firstSeq = Math.max(byAge, byBytes);
  return firstSeq > stream.firstSeq ? { type: 'set-first-seq', streamId: stream.id, firstSeq } : undefined;
}

type TimedBatch = Pick<BatchEntry, 'firstSeq' | 'appendTimeMs'>;

const timeOf = (stream: StreamView, batch: TimedBatch): number =>
  appendTimeOf(stream, batch.firstSeq, batch.appendTimeMs);

/** A segment that cannot be read must expire all the same. It is as old as its last batch then. */
async function oldestBatch(reader: HistoryReader, stream: StreamView): Promise<TimedBatch | undefined> {
  const { id, firstSeq, nextSeq } = stream;
  const segment = boundaryOf(reader, id).segments.at(0);
  if (segment?.fromSeq === firstSeq || segment?.isLost) return { firstSeq, appendTimeMs: segment.firstAppendTimeMs };
  try {
    return (await scanBatches(reader, id, firstSeq, nextSeq, 1))[0];
  } catch (error) {
    if (segment === undefined || !isUnreadable(error)) throw error;
    return { firstSeq, appendTimeMs: segment.last.appendTimeMs };
  }
}

/** Keeps the records from `seq` on, but at most the newest `bytes` of them. */
export interface Hold {
  readonly seq: number;
  readonly bytes: number;
}

/** Returns the first seq of the oldest batch that one of the holds keeps, or the end of the stream. */
export function firstSeqHeld(reader: HistoryReader, stream: StreamView, holds: readonly Hold[]): Promise<number> {
  const bytesFrom = (batch: BatchBounds): number => stream.bytesThrough - (batch.bytesThrough - batch.storedBytes);
  const isHeld = (batch: BatchBounds): boolean =>
    holds.some(({ seq, bytes }) => batch.endSeq > seq && bytesFrom(batch) <= bytes);
  return findBatch(reader, stream, isHeld, { mayFallShort: true });
}

/**
 * Returns the command that deletes the records below a batch. Inside of a segment it carries the byte count that apply
 * cannot look up.
 *
 * @param firstSeq the first seq of a retained batch, or the end of the stream
 */
export async function firstSeqCommand(
  reader: HistoryReader,
  stream: StreamView,
  firstSeq: number,
): Promise<SetFirstSeqCommand> {
  const command = { type: 'set-first-seq', streamId: stream.id, firstSeq } as const;
  const { segments } = boundaryOf(reader, stream.id);
  const isInside = (segments.above(firstSeq)?.fromSeq ?? Infinity) < firstSeq;
  const batch = isInside ? await batchHolding(reader, stream, firstSeq) : undefined;
  return batch?.firstSeq === firstSeq ? { ...command, bytesBefore: batch.bytesThrough - batch.storedBytes } : command;
}

export interface ExpiredProducers {
  /** The command to propose; undefined if none of the checked producers has expired. */
  readonly command: DropProducersCommand | undefined;
  /** Where the next call continues; undefined if all producers of the stream were checked. */
  readonly next: string | undefined;
}

const producersPerRound = 500;

/**
 * Checks the next producers of a stream, at most 500, for those that have no retained record and have been idle for
 * `producerIdleMs`. Apply checks them again.
 *
 * @param after `next` of the previous call, or undefined to start
 */
export async function expiredProducers(
  reader: StateReader,
  stream: StreamView,
  nowMs: number,
  limits: Pick<StreamsLimits, 'producerIdleMs'>,
  after?: string,
): Promise<ExpiredProducers> {
  const idleMs = limits.producerIdleMs;
  const { entries, next } = await scanProducers(reader, stream, after);
  const producerIds = entries
    .filter(({ value }) => isExpired(decodeProducerValue(value), stream, nowMs, idleMs))
    .map(({ key }) => keyProducerId(key));
  return {
    command:
      producerIds.length === 0 ? undefined : { type: 'drop-producers', streamId: stream.id, producerIds, idleMs },
    next,
  };
}

/** Counts a stream's producers that have been idle since `sinceMs`, whether or not their records are retained. */
export async function countIdleProducers(reader: StateReader, stream: StreamView, sinceMs: number): Promise<number> {
  let count = 0;
  let after: string | undefined;
  do {
    const { entries, next } = await scanProducers(reader, stream, after);
    count += entries.filter(({ value }) => isIdle(decodeProducerValue(value), stream, sinceMs)).length;
    after = next;
  } while (after !== undefined);
  return count;
}

async function scanProducers(
  reader: StateReader,
  stream: StreamView,
  after: string | undefined,
): Promise<{ entries: Awaited<ReturnType<StateReader['scanIndex']>>; next: string | undefined }> {
  const range = streamRange(Keyspace.producer, stream.id);
  const from = after === undefined ? range.from : producerKey(stream.id, `${after}\0`);
  const entries = await reader.scanIndex({ from, to: range.to, limit: producersPerRound });
  const last = entries.at(-1);
  return {
    entries,
    next: last === undefined || entries.length < producersPerRound ? undefined : keyProducerId(last.key),
  };
}

const batchesMax = 64;

/**
 * Keeps the next batches that retention will delete from a merged segment. A quiet stream loses about one batch in a round, and
 * the large tables of thousands of such streams fit into no cache.
 */
class MergedFront {
  /** The first seq, the append time and the bytes before, of consecutive batches. No rewrite changes them. */
  #batches = new Float64Array(0);

  /** Returns the oldest batch that retention keeps; undefined unless that is among the next ones inside of a merged segment. */
  async firstKept(reader: HistoryReader, stream: StreamView, nowMs: number): Promise<KeptBatch | undefined> {
    const segment = boundaryOf(reader, stream.id).segments.at(0);
    if (segment === undefined || segment.generation === 0 || segment.isLost || segment.fromSeq >= stream.firstSeq)
      return undefined;
    const kept = this.#find(stream, nowMs);
    if (kept !== undefined) return kept;
    try {
      const batches = await scanBatches(reader, stream.id, stream.firstSeq, segment.toSeq, batchesMax);
      this.#batches = Float64Array.from(
        batches.flatMap((batch) => [batch.firstSeq, batch.appendTimeMs, batch.bytesThrough - batch.storedBytes]),
      );
    } catch (error) {
      if (!isUnreadable(error)) throw error;
    }
    return this.#find(stream, nowMs);
  }

  #find(stream: StreamView, nowMs: number): KeptBatch | undefined {
    const { retentionAgeMs, retentionBytes } = stream.config;
    if ((this.#batches[0] ?? Infinity) > stream.firstSeq) return undefined;
    for (let at = 0; at < this.#batches.length; at += 3) {
      if ((this.#batches[at] as number) < stream.firstSeq) continue;
      const [firstSeq = 0, storedMs = 0, bytesBefore = 0] = this.#batches.subarray(at, at + 3);
      const isOld = retentionAgeMs > 0 && appendTimeOf(stream, firstSeq, storedMs) < nowMs - retentionAgeMs;
      const isTooMuch = retentionBytes > 0 && stream.bytesThrough - bytesBefore > retentionBytes;
      if (!isOld && !isTooMuch) return { firstSeq, bytesBefore };
    }
    return undefined;
  }
}

type KeptBatch = Pick<SetFirstSeqCommand, 'firstSeq' | 'bytesBefore'>;
