/** The leader's background proposals: advancing the first seq of streams, and dropping expired producers. */
import type { StateReader } from '../../../lib/base/state-machine.js';
import { findBatch, scanBatches, seqAtTime } from '../state/batch-index.js';
import type { BatchEntry } from '../state/batch-index.js';
import type { DropProducersCommand, SetFirstSeqCommand } from '../commands/commands.js';
import { isExpired, isIdle } from '../commands/drop-producers.js';
import { decodeProducerValue } from '../format/index-values.js';
import { keyProducerId, Keyspace, producerKey, streamRange } from '../format/keys.js';
import { appendTimeOf } from '../common/time-reset.js';
import type { StreamsLimits } from '../common/limits.js';
import type { StreamView } from '../common/types.js';

/** Caches each stream's oldest batch. Retention by age needs no scan until that batch expires. */
export type OldestBatches = Map<number, { readonly firstSeq: number; readonly appendTimeMs: number }>;

/**
 * The retention command that is due now; undefined if there is nothing to delete. Only whole batches are deleted. By
 * age, a batch is deleted when its append time is more than `retentionAgeMs` ago. By size, the oldest batches are
 * deleted until the rest has at most `retentionBytes` stored bytes. A stream whose newest batch alone is larger keeps
 * nothing.
 *
 * @param nowMs the leader's wall time; do not call while it cannot be trusted
 */
export async function retentionCommand(
  reader: StateReader,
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
  const [oldest] = await scanBatches(reader, stream.id, stream.firstSeq, stream.nextSeq, 1);
  // Another first seq was set meanwhile; the next round sees it.
  if (oldest?.firstSeq !== stream.firstSeq) return undefined;
  known.set(stream.id, { firstSeq: oldest.firstSeq, appendTimeMs: oldest.appendTimeMs });
  const byAge =
    retentionAgeMs === 0 ? stream.firstSeq : await firstSeqByAge(reader, stream, oldest, nowMs - retentionAgeMs);
  const byBytes = isTooLarge
    ? await firstSeqByBytes(reader, stream, oldest, [{ seq: 0, bytes: retentionBytes }])
    : stream.firstSeq;
  const firstSeq = Math.max(byAge, byBytes);
  return firstSeq > stream.firstSeq ? { type: 'set-first-seq', streamId: stream.id, firstSeq } : undefined;
}

const timeOf = (stream: StreamView, batch: Pick<BatchEntry, 'firstSeq' | 'appendTimeMs'>): number =>
  appendTimeOf(stream, batch.firstSeq, batch.appendTimeMs);

/** Checks the oldest batch first, because it usually has not expired. */
async function firstSeqByAge(
  reader: StateReader,
  stream: StreamView,
  oldest: BatchEntry,
  fromMs: number,
): Promise<number> {
  return timeOf(stream, oldest) >= fromMs ? stream.firstSeq : seqAtTime(reader, stream, fromMs);
}

/** Keeps the records from `seq` on, but at most the newest `bytes` of them. */
export interface Hold {
  readonly seq: number;
  readonly bytes: number;
}

/** The first seq of the oldest batch that one of the holds keeps, or the end of the stream. */
export async function firstSeqHeld(reader: StateReader, stream: StreamView, holds: readonly Hold[]): Promise<number> {
  const [oldest] = await scanBatches(reader, stream.id, stream.firstSeq, stream.nextSeq, 1);
  if (oldest?.firstSeq !== stream.firstSeq) return stream.firstSeq;
  return firstSeqByBytes(reader, stream, oldest, holds);
}

async function firstSeqByBytes(
  reader: StateReader,
  stream: StreamView,
  oldest: BatchEntry,
  kept: readonly Hold[],
): Promise<number> {
  /** Counted like `bytesThrough`, over all batches that the stream ever had. */
  const bytesThroughEnd = oldest.bytesThrough - oldest.storedBytes + stream.storedBytes;
  const bytesFrom = (batch: BatchEntry): number => bytesThroughEnd - (batch.bytesThrough - batch.storedBytes);
  return findBatch(reader, stream, (batch) =>
    kept.some(({ seq, bytes }) => batch.endSeq > seq && bytesFrom(batch) <= bytes),
  );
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
