/** The name of a segment file says all that the main thread needs of it, and which records it was made from. */
import { createHash } from 'node:crypto';
import type { Segment } from '../common/blocks.js';

/** Changes with whatever an earlier release would misread, and with what is taken for a record's labels, attributes or time. */
export const formatVersion = 1;

const namePattern = /^(\d+)_(\d+)_(\d+)_(-?\d+)_(-?\d+)_[0-9a-f]{16}\.seg$/;

/** @param origin tells the segment's last batch from any other, and so all batches before it */
export function segmentName(segment: Omit<Segment, 'path'>, origin: string): string {
  const stem = [segment.fromSeq, segment.toSeq, segment.blockCount, segment.minNanos, segment.maxNanos].join('_');
  const seal = createHash('sha256').update(`${formatVersion} ${stem} ${origin}`).digest('hex').slice(0, 16);
  return `${stem}_${seal}.seg`;
}

/** What the name claims; it is true if `segmentName` gives the same name. */
export function parseSegmentName(folder: string, name: string): Segment | undefined {
  const [, fromSeq, toSeq, blockCount, minNanos, maxNanos] = namePattern.exec(name) ?? [];
  if (minNanos === undefined || maxNanos === undefined) return undefined;
  return {
    path: `${folder}/${name}`,
    fromSeq: Number(fromSeq),
    toSeq: Number(toSeq),
    blockCount: Number(blockCount),
    minNanos: BigInt(minNanos),
    maxNanos: BigInt(maxNanos),
  };
}
