/** The part of a segment file that lists its erased records, which have no rows. */
import { unreadable, type PartReader } from './part.js';

/**
 * Sets `value` at the index of each erased record.
 *
 * @param expected how many records of the segment have no rows
 * @throws SegmentUnreadable
 */
export function fillErased(input: PartReader, expected: number, target: Int32Array, value: number): void {
  let end = 0;
  let count = 0;
  while (input.left > 0) {
    const from = end + input.atMost(target.length - end);
    end = from + input.atMost(target.length - from);
    target.fill(value, from, end);
    count += end - from;
  }
  if (count !== expected) throw unreadable('its rows and its erased records are not the records of its range');
}
