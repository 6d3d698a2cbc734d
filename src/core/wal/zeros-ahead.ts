/**
 * Keeps small groups fast in a segment whose space is reserved but not zero-filled. The first write to a reserved block
 * makes its sync commit file system metadata. So one group also writes zeros after its end, and pays that cost for
 * many.
 *
 * The zeros never overwrite data. They are part of that group's write, which completes before the next group starts,
 * and nothing valid lies beyond the group's end.
 */
import type { WalOptions } from './options.js';
import type { WalSegment } from './segment.js';

/**
 * The number of consecutive small groups before zeros are written. Occasional small groups under heavy load need no
 * zeros.
 */
const smallInRowMin = 16;

export class ZerosAhead {
  private readonly smallBytes: number;
  private readonly zeros: Buffer;
  private smallInRow = 0;

  constructor({ zeroedGroupBytes }: WalOptions) {
    this.smallBytes = zeroedGroupBytes;
    this.zeros = Buffer.alloc(4 * zeroedGroupBytes);
  }

  /** Returns the zeros to write after the next group of `segment`, if any. Call it for every group. */
  after(segment: WalSegment, groupBytes: number): Uint8Array | undefined {
    this.smallInRow = groupBytes < this.smallBytes ? this.smallInRow + 1 : 0;
    const end = segment.endOffset + groupBytes;
    if (end <= segment.reservedFrom || this.smallInRow < smallInRowMin) return undefined;
    segment.reservedFrom = Math.min(end + this.zeros.length, segment.sizeBytes);
    return this.zeros.subarray(0, segment.reservedFrom - end);
  }
}
