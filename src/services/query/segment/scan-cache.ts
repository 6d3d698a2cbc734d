/**
 * A size-limited cache for what searches read of segments. Searches visit segments in the same order, so an LRU cache that is a
 * little too small would evict each value just before it is needed again. Here a search evicts only what earlier searches have
 * left, chosen at random, and stops caching when it finds none of that. So it keeps the newest segments, which it visits first.
 */

interface Entry<Key, Value> {
  readonly key: Key;
  readonly value: Value;
  readonly bytes: number;
  /** The entry's index in `#entries`. */
  index: number;
  /** The latest search that had begun when the entry was last used. */
  search: number;
}

/** The entry to evict is the least recently used of this many. */
const samples = 8;

let latestSearch = 0;
/** Work outside of a search may evict any entry. */
let currentSearch = Infinity;

/** @param search is the same for all tasks of a search, and higher for a later search */
export function duringSearch<Result>(search: number | undefined, task: () => Result): Result {
  currentSearch = search ?? Infinity;
  latestSearch = Math.max(latestSearch, search ?? 0);
  try {
    return task();
  } finally {
    currentSearch = Infinity;
  }
}

export class ScanCache<Key, Value> {
  readonly #bytesMax: number;
  readonly #byKey = new Map<Key, Entry<Key, Value>>();
  readonly #entries: Entry<Key, Value>[] = [];
  #bytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  get(key: Key): Value | undefined {
    const entry = this.#byKey.get(key);
    if (entry !== undefined) entry.search = latestSearch;
    return entry?.value;
  }

  /** Returns the value, whether or not there is room for it. */
  offer(key: Key, value: Value, bytes: number): Value {
    this.delete(key);
    if (bytes > this.#bytesMax) return value;
    while (this.#bytes + bytes > this.#bytesMax) {
      const victim = this.#chooseVictim();
      if (victim === undefined) return value;
      this.delete(victim.key);
    }
    const entry = { key, value, bytes, index: this.#entries.length, search: latestSearch };
    this.#entries.push(entry);
    this.#byKey.set(key, entry);
    this.#bytes += bytes;
    return value;
  }

  delete(key: Key): void {
    const entry = this.#byKey.get(key);
    if (entry === undefined) return;
    this.#byKey.delete(key);
    this.#bytes -= entry.bytes;
    const last = this.#entries.pop() as Entry<Key, Value>;
    if (last === entry) return;
    last.index = entry.index;
    this.#entries[last.index] = last;
  }

  deleteWhere(matches: (value: Value) => boolean): void {
    for (const { key, value } of this.#byKey.values()) if (matches(value)) this.delete(key);
  }

  #chooseVictim(): Entry<Key, Value> | undefined {
    let victim: Entry<Key, Value> | undefined;
    for (let left = samples; left > 0; left -= 1) {
      const entry = this.#entries[Math.floor(Math.random() * this.#entries.length)];
      if (entry !== undefined && entry.search < (victim?.search ?? currentSearch)) victim = entry;
    }
    return victim;
  }
}
