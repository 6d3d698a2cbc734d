import type { IndexEntry, StateScan } from '../../../lib/base/state-machine.js';

const pageEntries = 1000;
const endOfKeys = Uint8Array.of(0xff);

/** The index entries of a range, ascending, a page at a time. Keys begin with a byte below 0xff. */
export async function* indexPages(
  state: StateScan,
  {
    from: start = new Uint8Array(0),
    to = endOfKeys,
  }: { readonly from?: Uint8Array; readonly to?: Uint8Array | undefined } = {},
): AsyncGenerator<IndexEntry[], void> {
  for (let from = start; ;) {
    const page = await state.scanIndex({ from, to, limit: pageEntries });
    const last = page.at(-1);
    if (last === undefined) return;
    yield page;
    from = behind(last.key);
  }
}

/** The smallest key greater than `key`. */
export function behind(key: Uint8Array): Uint8Array {
  const next = new Uint8Array(key.length + 1);
  next.set(key);
  return next;
}
