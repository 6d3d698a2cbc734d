/**
 * Serves Tail, which sends pages from a position on, and then new records as they are appended.
 *
 * A reader costs the memory of one encoded message. The next page is read only when the previous one has left for the
 * network, so HTTP/2 flow control throttles a slow reader. Its backlog waits in the store, not in a queue. The tail
 * fails with RECORD_TRIMMED if retention overtakes it, and with STREAM_NOT_FOUND if the stream is deleted.
 *
 * Messages up to `messageBytesMax` are limited by the number of tails and take nothing from other readers, so a tail
 * may stall indefinitely. A larger message, of a single record or batch, takes a share of the read budget as a page
 * does.
 */
import { LogboomError } from '../../../lib/base/errors.js';
import type { Semaphore } from '../../../lib/async/semaphore.js';
import {
  forkSeqOf,
  historyReader,
  readLimits,
  requireEpoch,
  type HistoryReader,
  type Page,
} from '../../../core/streams/index.js';
import { decodeTailRequest } from '../wire/requests.js';
import { encodeTailResponse } from '../wire/responses.js';
import type { Clock } from '../../../lib/base/ports/clock.js';
import type { Gauge, Metrics } from '../../../lib/base/ports/metrics.js';
import { inItsLane, sizeOf, wantsCompact, type Pages, type PageSize } from './reads.js';
import type { ReadBounds } from './read-bounds.js';
import type { Router } from '../common/routing.js';
import type { CallContext, MessageSink } from '../common/context.js';
import { orAborted, withAnySignal } from '../../../lib/async/abort.js';
import type { StreamsReplica } from '../../cluster/index.js';

export interface TailsParts {
  readonly clock: Clock;
  readonly metrics: Metrics;
  readonly router: Router;
  readonly pages: Pages;
  readonly budget: Semaphore;
  readonly bounds: ReadBounds;
  readonly tailsMax: number;
  readonly messageBytesMax: number;
  readonly keepaliveMs: number;
  /** The signal aborts when the node drains; the reason ends the tails. */
  readonly drain: AbortSignal;
}

/** The parts of a page that do not keep its stored batches in memory. */
interface TailMessage extends Pick<Page, 'stream' | 'next' | 'end'> {
  readonly size: PageSize;
  readonly encoded: Buffer;
}

type ReadPage = (history: HistoryReader) => Promise<Page>;

export class Tails {
  readonly #parts: TailsParts;
  readonly #gauge: Gauge;
  #open = 0;

  constructor(parts: TailsParts) {
    this.#parts = parts;
    this.#gauge = parts.metrics.gauge('logboom_tails', 'Tails being served.');
  }

  async tail(bytes: Buffer, sink: MessageSink<Buffer>, context: CallContext): Promise<void> {
    const { tailsMax, drain } = this.#parts;
    if (drain.aborted) throw drain.reason;
    if (this.#open >= tailsMax) {
      throw new LogboomError('QUEUE_FULL', `the node serves ${this.#open} tails already (read.tails)`, {
        facts: { limit: 'read.tails', used: this.#open, max: tailsMax },
        retryAfterMs: 1000,
      });
    }
    this.#gauge.set(++this.#open);
    try {
      await withAnySignal([context.signal, drain], (signal) => this.#follow(bytes, sink, { ...context, signal }));
    } finally {
      this.#gauge.set(--this.#open);
    }
  }

  async #follow(bytes: Buffer, sink: MessageSink<Buffer>, context: CallContext): Promise<void> {
    const { router, pages, budget, bounds, messageBytesMax, keepaliveMs, clock } = this.#parts;
    const { signal } = context;
    const request = decodeTailRequest(bytes);
    const replica = router.replicaOfStream(request.stream);
    const { start, expectedEpoch, minLsn } = request;
    await bounds.reached(replica, minLsn, context);
    const reader = pages.readerOf(replica);
    const maxBytes = Math.min(request.maxBytes ?? messageBytesMax, messageBytesMax);
    const options = {
      acceptCodecs: request.acceptCodecs,
      wholeBatches: request.wholeBatches,
      limit: readLimits.recordsMax,
      maxBytes: checkedBytes(request.maxBytes, maxBytes),
      mayLag: minLsn !== undefined,
    };
    // The start is resolved with the first page, so that a time or a count applies to the remaining records if
    // retention gets there first.
    const first = { ...options, start, expectedEpoch, direction: 'forward' } as const;
    const isCompact = wantsCompact(options, context);
    const load = (readPage: ReadPage): Promise<TailMessage> => this.#load(replica, { signal, isCompact }, readPage);
    let read = (): Promise<TailMessage> =>
      bounds.readConfirmingAbsence(replica, minLsn, context, () =>
        load((history) => reader.readPage(history, request.stream, first)),
      );
    let position: { readonly epoch: number; readonly seq: number } | undefined;
    let watch: StreamWatch | undefined;
    let writtenMs = Number.NEGATIVE_INFINITY;
    /** Releases the share of the read budget. */
    let release: (() => void) | undefined;
    // This is a separate function, so that no message is held while the loop below waits.
    const sendNext = async (): Promise<Page['end'] | { readonly missingBytes: number }> => {
      const { stream, next, end, size, encoded } = await read();
      // An epoch can end while a tail runs. Its position then counts as it would in a page token.
      if (position && position.seq > (forkSeqOf(stream, position.epoch) ?? 0)) requireEpoch(stream, position.epoch);
      const isLarge = size.bytes > messageBytesMax;
      if (isLarge) release ??= budget.tryAcquire(size.bytes);
      if (isLarge && release === undefined) return { missingBytes: size.bytes };
      // A token's stamp is checked once, when this replica has reached its position.
      if (next.seq <= stream.nextSeq) read = readerAt(stream.id, { ...next, stamp: undefined });
      position = { epoch: stream.epoch, seq: next.seq };
      watch ??= new StreamWatch(replica, stream.id);
      if (size.records === 0 && clock.monotonicMs() - writtenMs < keepaliveMs) return end;
      if (size.records === 0) await bounds.stillFollows(replica, signal);
      pages.count(replica, size);
      const sent = release && context.limitSending();
      await orAborted(sink.write(encoded), signal).finally(sent);
      writtenMs = clock.monotonicMs();
      return end;
    };
    const readerAt = (streamId: number, next: Page['next']) => (): Promise<TailMessage> =>
      load((history) => reader.readPageAt(history, streamId, next, options));
    try {
      for (;;) {
        if (signal.aborted) throw signal.reason;
        watch?.clear();
        const outcome = await sendNext();
        release?.();
        release = undefined;
        if (outcome === 'stream') await watch?.wait(clock, writtenMs + keepaliveMs, signal);
        else if (outcome !== 'limit')
          release = await budget.acquire(outcome.missingBytes, signal, { alwaysWaits: true });
      }
    } finally {
      release?.();
      watch?.close();
    }
  }

  #load(
    replica: StreamsReplica,
    options: { signal: AbortSignal; isCompact: boolean },
    readPage: ReadPage,
  ): Promise<TailMessage> {
    return inItsLane((lane) =>
      this.#parts.pages.load(lane, options.signal, async () => {
        const appliedLsn = replica.lsns.applied;
        const page = await readPage(historyReader(replica, { ...options, gate: lane.gate }));
        const { stream, next, end, slices } = page;
        return { stream, next, end, size: sizeOf(slices), encoded: encodeTailResponse(page, appliedLsn) };
      }),
    );
  }
}

/** The API's range, not the server's own cap, decides what is refused. */
function checkedBytes(asked: number | undefined, capped: number): number {
  return asked !== undefined && (asked < readLimits.bytesMin || asked > readLimits.bytesMax) ? asked : capped;
}

/** Remembers a change from `clear` on, so that none between a read and the wait after it is missed. */
class StreamWatch {
  readonly #unwatch: () => void;
  /** The stream may have changed before the watch began. */
  #changed = true;
  #wake: (() => void) | undefined;

  constructor(replica: StreamsReplica, topic: number) {
    this.#unwatch = replica.watch(topic, () => {
      this.#changed = true;
      this.#wake?.();
    });
  }

  clear(): void {
    this.#changed = false;
  }

  /** Resolves at the first change, at `deadlineMs` (monotonic), or when the signal aborts. */
  wait(clock: Clock, deadlineMs: number, signal: AbortSignal): Promise<void> {
    if (this.#changed || signal.aborted) return Promise.resolve();
    return new Promise((resolve) => {
      const timer = clock.setTimer(Math.max(0, deadlineMs - clock.monotonicMs()), () => finish());
      const finish = (): void => {
        timer.cancel();
        this.#wake = undefined;
        signal.removeEventListener('abort', finish);
        resolve();
      };
      this.#wake = finish;
      signal.addEventListener('abort', finish, { once: true });
    });
  }

  close(): void {
    this.#unwatch();
  }
}
