/** Walks the index of a state a page at a time, so that no scan holds all of it in memory. */
import type { IndexEntry, StateScan } from './state-machine.js';

const pageEntries = 1000;
const firstKey = new Uint8Array(0);
const endOfKeys = Uint8Array.of(0xff);

/** The index entries of a range, ascending, a page at a time. Keys begin with a byte below 0xff. */
export async function* indexPages(
  state: StateScan,
  range: { readonly from?: Uint8Array; readonly to?: Uint8Array | undefined } = {},
  limit = pageEntries,
): AsyncGenerator<IndexEntry[], void> {
  for (let { from = firstKey } = range; ;) {
    const page = await state.scanIndex({ from, to: range.to ?? endOfKeys, limit });
    const last = page.at(-1);
    if (last === undefined) return;
    yield page;
    from = behind(last.key);
  }
}

/** Visits the pages of the entries whose keys begin with the byte `keyspace`. */
export async function forEachPage(
  state: StateScan,
  keyspace: number,
  visit: (entries: IndexEntry[]) => Promise<void> | void,
): Promise<void> {
  const to = Uint8Array.of(keyspace + 1);
  for (let from: Uint8Array = Uint8Array.of(keyspace); ;) {
    const entries = await state.scanIndex({ from, to, limit: pageEntries });
    await visit(entries);
    const last = entries.at(-1);
    if (last === undefined || entries.length < pageEntries) return;
    from = behind(last.key);
  }
}

export function forEachEntry(state: StateScan, keyspace: number, visit: (entry: IndexEntry) => void): Promise<void> {
  return forEachPage(state, keyspace, (entries) => entries.forEach(visit));
}

/** The smallest key greater than `key`. */
export function behind(key: Uint8Array): Uint8Array {
  const next = new Uint8Array(key.length + 1);
  next.set(key);
  return next;
}
