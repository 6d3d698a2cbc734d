import { firstIndexWhere } from '../../../lib/base/binary-search.js';

/**
 * A sorted set of up to about 100,000 strings: an array of sorted arrays that are split when they are full, so that an
 * insertion moves hundreds of elements and not all of them. New keys wait unsorted until a range query: most sets get
 * hundreds of keys per query, and sorting those together costs far less.
 */
export class SortedKeys {
  #chunks: string[][] = [];
  /** Keys not merged into the chunks yet. Some may be duplicates of keys in the chunks. */
  #fresh: string[] = [];

  add(key: string): void {
    this.#fresh.push(key);
    if (this.#fresh.length >= freshKeysMax) this.#settle();
  }

  delete(key: string): void {
    this.#settle();
    const at = this.#chunkOf(key);
    const chunk = this.#chunks[at];
    if (chunk === undefined) return;
    const position = lowerBound(chunk, key);
    if (chunk[position] !== key) return;
    chunk.splice(position, 1);
    if (chunk.length === 0) this.#chunks.splice(at, 1);
  }

  /** Returns the lowest `limit` keys with `from <= key < to`, in ascending order. */
  range(from: string, to: string, limit = Number.POSITIVE_INFINITY): string[] {
    this.#settle();
    const keys: string[] = [];
    for (let at = this.#chunkOf(from); at < this.#chunks.length; at++) {
      const chunk = this.#chunks[at] ?? [];
      for (let position = lowerBound(chunk, from); position < chunk.length; position++) {
        const key = chunk[position] ?? '';
        if (key >= to || keys.length >= limit) return keys;
        keys.push(key);
      }
    }
    return keys;
  }

  /** Returns the highest `limit` keys with `from <= key < to`, in descending order. */
  reversedRange(from: string, to: string, limit = Number.POSITIVE_INFINITY): string[] {
    this.#settle();
    const keys: string[] = [];
    for (let at = Math.min(this.#chunkOf(to), this.#chunks.length - 1); at >= 0; at--) {
      const chunk = this.#chunks[at] ?? [];
      for (let position = lowerBound(chunk, to) - 1; position >= 0; position--) {
        const key = chunk[position] ?? '';
        if (key < from || keys.length >= limit) return keys;
        keys.push(key);
      }
    }
    return keys;
  }

  /** Merges the new keys into the chunks that they belong to. */
  #settle(): void {
    if (this.#fresh.length === 0) return;
    const fresh = this.#fresh.sort();
    this.#fresh = [];
    for (let from = 0; from < fresh.length;) {
      // Keys above all chunks go into the last one.
      const at = Math.max(0, Math.min(this.#chunkOf(fresh[from] ?? ''), this.#chunks.length - 1));
      const chunk = this.#chunks[at] ?? [];
      const isLast = at >= this.#chunks.length - 1;
      const highest = chunk[chunk.length - 1] ?? '';
      let to = from + 1;
      while (to < fresh.length && (isLast || (fresh[to] ?? '') < highest)) to++;
      this.#chunks.splice(at, 1, ...split(merged(chunk, fresh, from, to)));
      from = to;
    }
  }

  /** Returns the index of the first chunk whose last key is not below `key`, or the number of chunks if there is none. */
  #chunkOf(key: string): number {
    return firstIndexWhere(this.#chunks.length, (at) => (this.#chunks[at]?.at(-1) ?? '') >= key);
  }
}

const chunkKeysMax = 512;
const freshKeysMax = 1024;

/** Merges `chunk` with `fresh[from, to)`, both sorted, dropping duplicates. */
function merged(chunk: readonly string[], fresh: readonly string[], from: number, to: number): string[] {
  const keys: string[] = [];
  let position = 0;
  for (let at = from; at < to; at++) {
    const key = fresh[at] ?? '';
    for (; position < chunk.length && (chunk[position] ?? '') < key; position++) keys.push(chunk[position] ?? '');
    if (chunk[position] !== key && (keys.length === 0 || keys[keys.length - 1] !== key)) keys.push(key);
  }
  for (; position < chunk.length; position++) keys.push(chunk[position] ?? '');
  return keys;
}

/** Splits an overfull chunk into half-full ones. */
function split(keys: string[]): string[][] {
  if (keys.length <= chunkKeysMax) return [keys];
  const chunks: string[][] = [];
  for (let at = 0; at < keys.length; at += chunkKeysMax / 2) chunks.push(keys.slice(at, at + chunkKeysMax / 2));
  return chunks;
}

function lowerBound(keys: readonly string[], key: string): number {
  return firstIndexWhere(keys.length, (at) => (keys[at] ?? '') >= key);
}
