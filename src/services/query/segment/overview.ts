/** The two ranges of a segment file with which nearly every search of the repository begins. */
import type { ByteRange } from '../../../lib/base/ports/segment-codec.js';
import type { SearchSegment } from '../common/segments.js';
import { stripeCounts } from '../filter/bloom.js';
import { groupRowsMax, readDirectory, sketchBytesMax, type Directory } from './directory.js';
import type { PartFile } from './part-file.js';

/** Slightly generous estimates of a directory's size. An estimate that is too low costs one more request. */
const directoryBytes = { fixed: 256, stripe: 13, group: 96, block: 55 };
const stripeCount = Object.values(stripeCounts).reduce((sum, count) => sum + count);
const groupBlocks = 12;
/** The list of words lies before the directory, and comes with it if it is this small. */
const wordBytes = { shareOfFile: 1 / 320, max: 20 * 2 ** 10 };
/** Parts that may not be needed are fetched with their neighbours only if all of them lie within this many bytes. */
export const clusterBytesMax = 64 * 2 ** 10;

/** Returns the range that most likely has the trailer and the directory, so that they take one request. */
export function endOf(
  fileBytes: number,
  { blockCount, fromSeq, toSeq }: Pick<SearchSegment, 'blockCount' | 'fromSeq' | 'toSeq'>,
): ByteRange {
  const { fixed, stripe, group, block } = directoryBytes;
  const groups = Math.ceil(blockCount / groupBlocks + (toSeq - fromSeq) / groupRowsMax);
  const index = stripeCount * stripe + sketchBytesMax(blockCount);
  const words = Math.min(wordBytes.max, Math.floor(wordBytes.shareOfFile * fileBytes));
  const length = Math.min(fileBytes, fixed + index + groups * group + blockCount * block + words);
  return { offset: fileBytes - length, length };
}

/** Returns the range from the first of the parts to the last, or undefined if they lie too far apart. */
export function clusterOf(parts: readonly ByteRange[]): ByteRange | undefined {
  const stored = parts.filter(({ length }) => length > 0);
  const offset = Math.min(...stored.map((part) => part.offset));
  const length = Math.max(...stored.map((part) => part.offset + part.length)) - offset;
  return length > 0 && length <= clusterBytesMax ? { offset, length } : undefined;
}

/** Returns the range with the runs and the lists of fields of all groups, and with the summary and the times if they fit. */
export function sourcesRangeOf({ groups, summary }: Directory): ByteRange | undefined {
  const lists = groups.flatMap(({ parts }) => [parts.runs, parts.fields]);
  const times = groups.map(({ parts }) => parts.times);
  return clusterOf([...lists, summary, ...times]) ?? clusterOf([...lists, summary]) ?? clusterOf(lists);
}

export const contains = (outer: ByteRange, inner: ByteRange): boolean =>
  outer.offset <= inner.offset && inner.offset + inner.length <= outer.offset + outer.length;

/** Returns the ranges that a search asks for to get the directory and the summary. @throws SegmentUnreadable */
export function overviewOf(file: PartFile): ByteRange[] {
  const directory = readDirectory(file.read(file.directoryPart));
  const { groups, summary } = directory;
  const blockCount = groups.reduce((sum, { blocks }) => sum + blocks.length, 0);
  const sources = sourcesRangeOf(directory);
  const ranges = [endOf(file.size, { ...directory, blockCount })];
  if (sources !== undefined) ranges.push(sources);
  return summary.length === 0 || ranges.some((range) => contains(range, summary)) ? ranges : [...ranges, summary];
}
