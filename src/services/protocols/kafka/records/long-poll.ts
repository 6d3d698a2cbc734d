/** The wait of a fetch for `min_bytes`. */
import { isTransient } from '../../../ingest/errors.js';
import type { Clock } from '../../../../lib/base/ports/clock.js';
import type { KafkaShardState } from './shards.js';
import type { BatchPage, Watches } from './watches.js';

/** One partition of a fetch. The optional fields are filled in as the fetch proceeds. */
export interface PartitionFetch {
  readonly offset: number;
  readonly bytesMax: number;
  /** The state is undefined until it has been looked up, and after a failure. */
  shard?: KafkaShardState | undefined;
  failure?: unknown;
  /** Records from `offset` on, if a watch or an earlier fetch has brought them. */
  page?: BatchPage | undefined;
  records?: Uint8Array;
}

export interface Poll {
  readonly minBytes: number;
  /** The deadline, on the monotonic clock. */
  readonly untilMs: number;
  readonly authorization: string | undefined;
  readonly signal: AbortSignal;
}

/** A fetch that cannot watch one of its shards ends after this long, and the client's next fetch checks again. */
const unwatchedMs = 250;

export function fail(wanted: PartitionFetch, failure: unknown): void {
  wanted.shard = undefined;
  wanted.failure = failure;
}

/** Updates the shard's start and end from a page, unless the page is older than the known state. */
export function updateShardEnds(
  wanted: PartitionFetch,
  shard: KafkaShardState,
  { firstSeq, nextSeq, appliedLsn }: BatchPage,
): KafkaShardState {
  wanted.shard = {
    ...shard,
    firstSeq: Math.max(firstSeq, shard.firstSeq),
    nextSeq: Math.max(nextSeq, shard.nextSeq),
    lsn: Math.max(appliedLsn, shard.lsn),
  };
  return wanted.shard;
}

/** Resolves when there is enough to read, a partition has failed, the time is over or the signal aborts. */
export function longPoll(all: readonly PartitionFetch[], poll: Poll, watches: Watches, clock: Clock): Promise<void> {
  const { minBytes, authorization, signal } = poll;
  const leftMs = (): number => poll.untilMs - clock.monotonicMs();
  let storedBytes = 0;
  for (const { shard, offset } of all) storedBytes += shard === undefined ? Infinity : storedBytesFrom(shard, offset);
  if (storedBytes >= minBytes || all.length === 0 || leftMs() <= 0 || signal.aborted) return Promise.resolve();

  return new Promise((resolve) => {
    let bytes = 0;
    const cancels = new Map<PartitionFetch, () => void>();
    const timers = [clock.setTimer(leftMs(), finish)];
    function finish(): void {
      for (const cancel of cancels.values()) cancel();
      for (const timer of timers) timer.cancel();
      signal.removeEventListener('abort', finish);
      resolve();
    }
    // The first watch starts at the fetch offset, so that records which are stored already count with their
    // uncompressed size.
    function watch(wanted: PartitionFetch, shard: KafkaShardState, seq: number): void {
      const cancel = watches.listen(shard, seq, authorization, (news) => {
        if ('error' in news) return onError(wanted, news.error);
        const { page } = news;
        const known = updateShardEnds(wanted, shard, page);
        let end = seq;
        for (const { batch, windowCount } of page.batches) {
          bytes += ((batch?.uncompressedBytes ?? 0) * windowCount) / (batch?.recordCount || windowCount);
          end += windowCount;
        }
        if (bytes < minBytes) return watch(wanted, known, end);
        if (seq === wanted.offset && end === known.nextSeq) wanted.page = page;
        finish();
      });
      if (cancel === undefined) finishSoon();
      else cancels.set(wanted, cancel);
    }
    function finishSoon(): void {
      if (timers.length === 1) timers.push(clock.setTimer(unwatchedMs, finish));
    }
    function onError(wanted: PartitionFetch, error: unknown): void {
      if (isTransient(error)) return finishSoon();
      fail(wanted, error);
      finish();
    }
    signal.addEventListener('abort', finish, { once: true });
    for (const wanted of all) if (wanted.shard !== undefined) watch(wanted, wanted.shard, wanted.offset);
  });
}

/** Estimates the bytes from the average size of the shard's records, with at least one byte per record. */
export function storedBytesFrom({ firstSeq, nextSeq, storedBytes }: KafkaShardState, offset: number): number {
  return offset >= nextSeq ? 0 : (nextSeq - offset) * Math.max(1, storedBytes / Math.max(1, nextSeq - firstSeq));
}
