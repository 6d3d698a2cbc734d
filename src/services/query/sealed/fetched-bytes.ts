/** A sealed file of which some ranges are in memory. */
import { RangeNeeded, type FetchedFile } from '../../../lib/base/ports/segment-codec.js';
import type { FileBytes } from '../segment/part-file.js';

/** Its `read` throws RangeNeeded. */
export const fetchedBytes = ({ size, ranges }: FetchedFile): FileBytes => ({
  size,
  read(target, offset) {
    const { length } = target;
    if (length === 0) return 0;
    const range = ranges.find((each) => each.offset <= offset && offset + length <= each.offset + each.bytes.length);
    if (range === undefined) throw new RangeNeeded({ offset, length });
    target.set(range.bytes.subarray(offset - range.offset, offset - range.offset + length));
    return length;
  },
});
