/** A size-limited cache whose values expire. When it is full, the least recently used value is evicted. */
import type { Clock } from '../ports/clock.js';

export class LruCache<Value> {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #bytesMax: number;
  readonly #ageMsMax: number;
  readonly #items = new Map<string, { readonly value: Value; readonly bytes: number; readonly sinceMs: number }>();
  #bytes = 0;

  constructor(
    clock: Pick<Clock, 'monotonicMs'>,
    { bytesMax, ageMsMax }: { readonly bytesMax: number; readonly ageMsMax: number },
  ) {
    this.#clock = clock;
    this.#bytesMax = bytesMax;
    this.#ageMsMax = ageMsMax;
  }

  get(key: string): Value | undefined {
    const item = this.#items.get(key);
    if (item === undefined || this.#clock.monotonicMs() - item.sinceMs > this.#ageMsMax) return undefined;
    this.#items.delete(key);
    this.#items.set(key, item);
    return item.value;
  }

  set(key: string, value: Value, valueBytes: number): Value {
    const bytes = key.length + valueBytes;
    this.#delete(key);
    this.#items.set(key, { value, bytes, sinceMs: this.#clock.monotonicMs() });
    this.#bytes += bytes;
    for (const oldest of this.#items.keys()) {
      if (this.#bytes <= this.#bytesMax) break;
      this.#delete(oldest);
    }
    return value;
  }

  #delete(key: string): void {
    this.#bytes -= this.#items.get(key)?.bytes ?? 0;
    this.#items.delete(key);
  }
}
