/**
 * Stored batches that a connection's next fetches will ask for. Clients limit a partition's uncompressed bytes, so one page of the
 * store fills several answers, and reading it costs more than a small answer does.
 */
import { Semaphore } from '../../../../lib/async/semaphore.js';
import type { KafkaCall, KafkaParts } from '../wire/handler.js';
import type { ShardState } from './shards.js';
import type { Page } from './watches.js';

export interface KeptPage {
  readonly page: Page;
  /** As the last answer told it. */
  shard: ShardState;
  readonly drop: () => void;
}

/** Also how long a consumer that is behind may be told the end that a follower knows. */
const keptMs = 5000;
/** A page holds objects for each batch, beside its payload. */
const batchOverheadBytes = 512;

export class ReadAhead {
  readonly #parts: KafkaParts;
  readonly #memory: Semaphore;
  /** By the signal of the connection, and then by stream. */
  readonly #pages = new WeakMap<AbortSignal, Map<string, KeptPage>>();
  readonly #drops = new Set<() => void>();

  constructor(parts: KafkaParts) {
    this.#parts = parts;
    this.#memory = new Semaphore(parts.configuration.read.inFlightBytes / 4);
    parts.stopped.addEventListener('abort', () => this.#drops.forEach((drop) => drop()));
  }

  /** For a page until it is kept. Answers the function that gives the memory back, or undefined if there is none. */
  tryReserve(bytes: number): (() => void) | undefined {
    return this.#parts.stopped.aborted ? undefined : this.#memory.tryAcquire(bytes);
  }

  /** The page that has this offset, if the token may still read it. */
  find({ context }: KafkaCall, stream: string, offset: number): KeptPage | undefined {
    const kept = this.#pages.get(context.signal)?.get(stream);
    if (kept === undefined || !has(kept.page, offset)) return undefined;
    const caller = this.#parts.authenticator.enter('Read', context.authorization, () => {});
    try {
      return caller.mayOn(stream, ['read']) ? kept : undefined;
    } finally {
      caller.leave();
    }
  }

  /** After an answer from `page` that ends before `nextOffset`. */
  keep({ context }: KafkaCall, shard: ShardState, page: Page, nextOffset: number): void {
    const pages = this.#pages.get(context.signal) ?? new Map<string, KeptPage>();
    this.#pages.set(context.signal, pages);
    const kept = pages.get(shard.stream);
    const isNeeded = has(page, nextOffset);
    if (isNeeded && kept?.page === page) {
      kept.shard = shard;
      return;
    }
    kept?.drop();
    const release = isNeeded ? this.tryReserve(bytesOf(page)) : undefined;
    if (release === undefined) return;
    const drop = (): void => {
      pages.delete(shard.stream);
      timer.cancel();
      this.#drops.delete(drop);
      release();
    };
    const timer = this.#parts.environment.clock.setTimer(keptMs, drop);
    this.#drops.add(drop);
    pages.set(shard.stream, { page, shard, drop });
  }
}

function has({ batches }: Page, offset: number): boolean {
  const [first, last] = [batches[0], batches.at(-1)];
  if (first === undefined || last === undefined) return false;
  return offset >= first.firstSeq && offset < last.firstSeq + (last.batch?.recordCount ?? 0);
}

function bytesOf({ batches }: Page): number {
  return batches.reduce(
    (sum, { batch }) => sum + batchOverheadBytes + ((batch?.compressed ?? batch?.records)?.length ?? 0),
    0,
  );
}
