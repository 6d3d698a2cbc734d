/** Stores the lines of a log in a topic, at least once. */
import { setTimeout as sleep } from 'node:timers/promises';
import { backoffMs } from '../async/backoff.js';
import type { Logger } from '../base/ports/logger.js';
import type { LineQueue } from './line-queue.js';

export type LineFields = Readonly<Record<string, unknown>>;

export interface TopicStore {
  /** Each line is a JSON object with `level` and `time`, and a line feed. */
  store(lines: readonly string[], signal: AbortSignal): Promise<void>;
  /**
   * Whether `store` may itself be the cause of a line. A `direct` one is left out. One that comes `later`, such as that of a snapshot,
   * is stored only along with another line, so that it cannot cause the next one.
   */
  causes?(line: LineFields): 'direct' | 'later' | undefined;
}

const gatherMs = 250;
const retryLimits = { minMs: 500, maxMs: 15_000 };
const batchCharacters = 64 * 1024;
const stopMs = 1000;

export class LogTopic {
  readonly #queue: LineQueue;
  readonly #logger: Logger;
  readonly #stopping = new AbortController();
  readonly #stopped = new AbortController();
  #store: TopicStore | undefined;
  #running: Promise<void> | undefined;

  /** @param logger must not write to this topic */
  constructor(queue: LineQueue, logger: Logger) {
    this.#queue = queue;
    this.#logger = logger;
  }

  /** Lines are queued until this is called. */
  start(store: TopicStore): void {
    this.#store = store;
    this.#run();
  }

  write(line: string): void {
    // Debug lines are left out, because single calls cause them, even on other nodes.
    if (line.startsWith('{"level":"debug"') || this.#stopped.signal.aborted) return;
    const cause = this.#store?.causes?.(JSON.parse(line) as LineFields);
    if (cause !== 'direct') this.#queue.push(line);
    if (cause === undefined) this.#run();
  }

  /** Gives the lines that wait one more attempt, of at most `stopMs`. */
  async stop(): Promise<void> {
    this.#stopping.abort();
    this.#run();
    await Promise.race([this.#running, pause(stopMs, this.#stopped.signal)]);
    this.#stopped.abort();
  }

  #run(): void {
    if (this.#store !== undefined && !this.#stopped.signal.aborted) this.#running ??= this.#storeAll(this.#store);
  }

  async #storeAll(store: TopicStore): Promise<void> {
    await pause(gatherMs, this.#stopping.signal);
    for (let failures = 0; this.#queue.length > 0 && !this.#stopped.signal.aborted;) {
      const lines = this.#queue.peek(0, batchCharacters);
      try {
        await store.store(lines, this.#stopped.signal);
        this.#queue.remove(lines.length);
        if (failures > 0) this.#logger.warn('the log topic is written again');
        failures = 0;
      } catch (error) {
        if (this.#stopping.signal.aborted) break;
        if (failures === 0)
          this.#logger.warn('the log topic cannot be written; buffering lines', { cause: (error as Error).message });
        failures += 1;
        await pause(backoffMs(retryLimits, failures), this.#stopping.signal);
      }
    }
    this.#running = undefined;
  }
}

async function pause(delayMs: number, signal: AbortSignal): Promise<void> {
  await sleep(delayMs, undefined, { signal }).catch(() => {});
}

/** Extracts the level and the time for the line's record. */
export function levelAndTimeOf(line: string): { readonly level: string; readonly timeNanos: bigint } {
  const [, level = '', time = ''] = /^\{"level":"(\w+)","time":"([^"]+)"/.exec(line) ?? [];
  return { level, timeNanos: BigInt(Date.parse(time) || Date.now()) * 1_000_000n };
}
