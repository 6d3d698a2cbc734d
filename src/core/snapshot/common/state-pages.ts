import type { IndexEntry, LogicalView } from '../../../lib/base/state-machine.js';
import type { RecordsEntry, StateSnapshot } from '../../state-store/index.js';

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
