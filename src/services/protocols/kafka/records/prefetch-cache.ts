/**
 * Caches stored batches that a connection's next fetches will ask for. Clients limit a partition's uncompressed bytes,
 * so one page of the store fills several responses, and reading it costs more than a small response does.
 */
import { Semaphore } from '../../../../lib/async/semaphore.js';
import type { KafkaCall, KafkaParts } from '../wire/handler.js';
import type { KafkaShardState } from './shards.js';
import type { BatchPage } from './watches.js';

export interface CachedPage {
  readonly page: BatchPage;
  /** The shard's state as the last response reported it. */
  shard: KafkaShardState;
  readonly drop: () => void;
}

/**
 * The lifetime of a cached page. It also limits how long a lagging consumer may get a follower's view of the shard's
 * end.
 */
const cachedMs = 5000;
/** A page holds objects for each batch, beside its payload. */
const batchOverheadBytes = 512;

export class PrefetchCache {
  readonly #parts: KafkaParts;
  readonly #memory: Semaphore;
  /** The pages are indexed by the connection's signal, and then by stream. */
  readonly #pages = new WeakMap<AbortSignal, Map<string, CachedPage>>();
  readonly #drops = new Set<() => void>();

  constructor(parts: KafkaParts) {
    this.#parts = parts;
    this.#memory = new Semaphore(parts.configuration.read.inFlightBytes / 4);
    parts.stopped.addEventListener('abort', () => this.#drops.forEach((drop) => drop()));
  }

  /** Reserves memory for a prefetched page. Returns the function that releases it, or undefined if no memory is free. */
  tryReserve(bytes: number): (() => void) | undefined {
    return this.#parts.stopped.aborted ? undefined : this.#memory.tryAcquire(bytes);
  }

  /** Returns the cached page that has this offset, if the token may still read it. */
  find({ context }: KafkaCall, stream: string, offset: number): CachedPage | undefined {
    const cached = this.#pages.get(context.signal)?.get(stream);
    if (cached === undefined || !has(cached.page, offset)) return undefined;
    const caller = this.#parts.authenticator.enter('Read', context.authorization, () => {});
    try {
      return caller.mayOn(stream, ['read']) ? cached : undefined;
    } finally {
      caller.leave();
    }
  }

  /** Caches `page` if it contains `nextOffset`, at which the client's next fetch will start. */
  keep({ context }: KafkaCall, shard: KafkaShardState, page: BatchPage, nextOffset: number): void {
    const pages = this.#pages.get(context.signal) ?? new Map<string, CachedPage>();
    this.#pages.set(context.signal, pages);
    const cached = pages.get(shard.stream);
    const isNeeded = has(page, nextOffset);
    if (isNeeded && cached?.page === page) {
      cached.shard = shard;
      return;
    }
    cached?.drop();
    const release = isNeeded ? this.tryReserve(bytesOf(page)) : undefined;
    if (release === undefined) return;
    const drop = (): void => {
      pages.delete(shard.stream);
      timer.cancel();
      this.#drops.delete(drop);
      release();
    };
    const timer = this.#parts.environment.clock.setTimer(cachedMs, drop);
    this.#drops.add(drop);
    pages.set(shard.stream, { page, shard, drop });
  }
}

function has({ batches }: BatchPage, offset: number): boolean {
  const first = batches[0];
  const last = batches.at(-1);
  if (first === undefined || last === undefined) return false;
  return offset >= first.firstSeq && offset < last.firstSeq + (last.batch?.recordCount ?? 0);
}

function bytesOf({ batches }: BatchPage): number {
  return batches.reduce(
    (sum, { batch }) => sum + batchOverheadBytes + ((batch?.compressed ?? batch?.records)?.length ?? 0),
    0,
  );
}
