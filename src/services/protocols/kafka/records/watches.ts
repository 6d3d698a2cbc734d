/**
 * Notifies long polls of new records. A watch is a tail that ends with its first records. It outlasts the fetch that
 * began it, so the next fetch of an idle partition finds it in place.
 */
import { linkAbort } from '../../../../lib/async/abort.js';
import { LogboomError } from '../../../../lib/base/errors.js';
import { Codec } from '../../../../lib/base/ports/compressor.js';
import type { Timer } from '../../../../lib/base/ports/clock.js';
import type { ResponseOf } from '../../../../lib/proto/methods.js';
import type { KafkaParts } from '../wire/handler.js';
import type { KafkaShardState } from './shards.js';

export type BatchPage = Pick<ResponseOf<'Tail'>, 'batches' | 'firstSeq' | 'nextSeq' | 'appliedLsn'>;

/** With these request fields, batches come as they are stored, and the main thread does not open them. */
export const asStored = { acceptCodecs: [Codec.zstd, Codec.zstdLabels], wholeBatches: true };

type Listener = (news: { readonly page: BatchPage } | { readonly error: unknown }) => void;

interface Watch {
  readonly listeners: Set<Listener>;
  readonly end: AbortController;
  unusedTimer?: Timer;
}

const unusedMs = 2000;

export class Watches {
  readonly #parts: KafkaParts;
  readonly #watches = new Map<string, Watch>();

  constructor(parts: KafkaParts) {
    this.#parts = parts;
  }

  /**
   * Calls `listener` once, asynchronously, with records from `seq` on. Returns the function that cancels this, or
   * undefined if the limit on watches is reached.
   */
  listen(
    shard: KafkaShardState,
    seq: number,
    authorization: string | undefined,
    listener: Listener,
  ): (() => void) | undefined {
    // Only holders of the same token share a watch, because its page is served to them.
    const key = JSON.stringify([shard.stream, shard.epoch, seq, authorization]);
    // Watches may use half of `read.tails`, which leaves the rest to other readers.
    if (!this.#watches.has(key) && this.#watches.size >= this.#parts.configuration.read.tails / 2) return undefined;
    const watch = this.#watches.get(key) ?? this.#begin(key, shard, seq, authorization);
    watch.unusedTimer?.cancel();
    watch.listeners.add(listener);
    return () => {
      if (!watch.listeners.delete(listener) || watch.listeners.size > 0) return;
      watch.unusedTimer = this.#parts.environment.clock.setTimer(unusedMs, () => this.#end(key, watch));
    };
  }

  #begin(key: string, shard: KafkaShardState, seq: number, authorization: string | undefined): Watch {
    const watch: Watch = { listeners: new Set(), end: new AbortController() };
    const unlink = linkAbort(watch.end, this.#parts.draining);
    const notify: Listener = (news) => {
      unlink();
      this.#end(key, watch);
      const listeners = [...watch.listeners];
      watch.listeners.clear();
      for (const listener of listeners) listener(news);
    };
    this.#firstPage(shard, seq, authorization, watch.end.signal).then(
      (page) => notify({ page }),
      (error: unknown) => notify({ error }),
    );
    this.#watches.set(key, watch);
    return watch;
  }

  async #firstPage(
    shard: KafkaShardState,
    seq: number,
    authorization: string | undefined,
    signal: AbortSignal,
  ): Promise<BatchPage> {
    const { api } = this.#parts;
    const request = { stream: shard.stream, fromSeq: seq, ...asStored, bound: { atLeastLsn: shard.lsn } };
    for await (const page of api.stream('Tail', request, { authorization, signal, isForShardReader: true })) {
      if (page.batches.length > 0) return page;
    }
    throw new LogboomError('CANCELLED', 'The tail has ended.');
  }

  #end(key: string, watch: Watch): void {
    if (this.#watches.get(key) === watch) this.#watches.delete(key);
    watch.unusedTimer?.cancel();
    watch.end.abort();
  }
}
