import type { IndexEntry, LogicalView, StateScan } from '../../../lib/base/state-machine.js';
import type { RecordsEntry, StateSnapshot } from '../../state-store/index.js';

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

/**
 * Index keys from this byte up belong to the state machine, whose view decides if they are live. Lower keys belong to
 * the partition.
 */
const firstMachineKey = 0x10;

export const isOfMachine = (key: Uint8Array): boolean => (key[0] ?? 0) >= firstMachineKey;

export const isLiveEntry = (view: LogicalView, { key, value }: IndexEntry): boolean =>
  !isOfMachine(key) || view.isLive(key, value);

/**
 * Whether the value belongs in a snapshot: whether a live index entry points to it.
 *
 * @throws LogboomError DATA_CORRUPT
 */
export function isLiveRecord(
  state: Pick<StateSnapshot, 'getIndex'>,
  view: LogicalView,
  { lsn, value }: RecordsEntry,
): boolean {
  const owner = view.ownerOf(lsn, value);
  const entry = state.getIndex(owner);
  return entry !== undefined && view.isLive(owner, entry) && view.recordsLsn(owner, entry) === lsn;
}
