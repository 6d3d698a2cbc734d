/** Plans the requests for ranges of one file. */
import type { ByteRange } from '../../../../lib/base/ports/segment-codec.js';

export interface JoinedRange<Member> extends ByteRange {
  /** The requested ranges that this range contains. */
  readonly members: readonly Member[];
}

export interface JoinLimits {
  readonly gapBytes: number;
  /** The maximum length of a joined range. A single longer range is not split. */
  readonly requestBytes: number;
}

/** Returns the joined ranges in file order. */
export function joinRanges<Member extends ByteRange>(
  ranges: readonly Member[],
  { gapBytes, requestBytes }: JoinLimits,
): JoinedRange<Member>[] {
  const joined: { offset: number; length: number; members: Member[] }[] = [];
  for (const member of ranges.toSorted((a, b) => a.offset - b.offset)) {
    const { offset, length } = member;
    const last = joined.at(-1);
    const joinedLength = last === undefined ? Infinity : Math.max(last.length, offset + length - last.offset);
    const isNear = last !== undefined && offset <= last.offset + last.length + gapBytes;
    if (isNear && joinedLength <= Math.max(requestBytes, last.length)) {
      last.length = joinedLength;
      last.members.push(member);
    } else joined.push({ offset, length, members: [member] });
  }
  return joined;
}
