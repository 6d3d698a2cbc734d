/** A size-limited cache whose values may expire. When it is full, the least recently used value is evicted. */
import type { Clock } from './ports/clock.js';

interface Expiry {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly ageMsMax: number;
}

export class LruCache<Value, Key = string> {
  readonly #bytesMax: number;
  readonly #expiry: Expiry | undefined;
  /** The items, least recently used first. */
  readonly #items = new Map<Key, { readonly value: Value; readonly bytes: number; readonly sinceMs: number }>();
  #bytes = 0;

  constructor(bytesMax: number, expiry?: Expiry) {
    this.#bytesMax = bytesMax;
    this.#expiry = expiry;
  }

  get(key: Key): Value | undefined {
    const item = this.#items.get(key);
    if (item === undefined) return undefined;
    if (this.#expiry && this.#expiry.clock.monotonicMs() - item.sinceMs > this.#expiry.ageMsMax) return undefined;
    this.#items.delete(key);
    this.#items.set(key, item);
    return item.value;
  }

  /** A key that is a string counts towards the limit too. */
  set(key: Key, value: Value, valueBytes: number): Value {
    const bytes = (typeof key === 'string' ? key.length : 0) + valueBytes;
    this.delete(key);
    this.#items.set(key, { value, bytes, sinceMs: this.#expiry?.clock.monotonicMs() ?? 0 });
    this.#bytes += bytes;
    if (this.#bytes > this.#bytesMax) this.#evict();
    return value;
  }

  delete(key: Key): void {
    this.#bytes -= this.#items.get(key)?.bytes ?? 0;
    this.#items.delete(key);
  }

  deleteWhere(matches: (value: Value) => boolean): void {
    for (const [key, { value }] of this.#items) if (matches(value)) this.delete(key);
  }

  clear(): void {
    this.#items.clear();
    this.#bytes = 0;
  }

  #evict(): void {
    for (const oldest of this.#items.keys()) {
      this.delete(oldest);
      if (this.#bytes <= this.#bytesMax) return;
    }
  }
}
