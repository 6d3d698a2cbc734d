/** Plans the requests for ranges of one file. */
import type { ByteRange } from '../../../lib/base/ports/segment-codec.js';

export interface JoinedRange extends ByteRange {
  /** The places, among the ranges that were given, of those that lie in this one. */
  readonly members: readonly number[];
}

export interface JoinLimits {
  readonly gapBytes: number;
  /** A range that is longer by itself stays whole. */
  readonly requestBytes: number;
}

/** In the order of the file. */
export function joinRanges(ranges: readonly ByteRange[], { gapBytes, requestBytes }: JoinLimits): JoinedRange[] {
  const joined: { offset: number; length: number; members: number[] }[] = [];
  for (const [place, { offset, length }] of [...ranges.entries()].sort(([, a], [, b]) => a.offset - b.offset)) {
    const last = joined.at(-1);
    const joinedLength = last === undefined ? Infinity : Math.max(last.length, offset + length - last.offset);
    const isNear = last !== undefined && offset <= last.offset + last.length + gapBytes;
    if (isNear && joinedLength <= Math.max(requestBytes, last.length)) {
      last.length = joinedLength;
      last.members.push(place);
    } else joined.push({ offset, length, members: [place] });
  }
  return joined;
}
