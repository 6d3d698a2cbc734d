/** The name of a segment file says all that the main thread needs of it, and which records it was made from. */
import { createHash } from 'node:crypto';
import type { Segment } from '../common/segments.js';
import { derivedVersion, formatVersion } from '../segment/directory.js';

const namePattern = /^(\d+)_(\d+)_(\d+)_(\d+)_([01])_(-?\d+)_(-?\d+)_[0-9a-f]{16}\.seg$/;

/** @param origin tells the segment's last batch from any other, and so all batches before it */
export function segmentName(segment: Omit<Segment, 'path'>, origin: string): string {
  const { fromSeq, toSeq, blockCount, weight, hasText, minNanos, maxNanos } = segment;
  const stem = [fromSeq, toSeq, blockCount, weight, Number(hasText), minNanos, maxNanos].join('_');
  const seal = createHash('sha256')
    .update(`${formatVersion}.${derivedVersion} ${stem} ${origin}`)
    .digest('hex')
    .slice(0, 16);
  return `${stem}_${seal}.seg`;
}

/** What the name claims; it is true if `segmentName` gives the same name. */
export function parseSegmentName(folder: string, name: string): Segment | undefined {
  const [, fromSeq, toSeq, blockCount, weight, hasText, minNanos, maxNanos] = namePattern.exec(name) ?? [];
  if (minNanos === undefined || maxNanos === undefined) return undefined;
  return {
    path: `${folder}/${name}`,
    fromSeq: Number(fromSeq),
    toSeq: Number(toSeq),
    blockCount: Number(blockCount),
    weight: Number(weight),
    hasText: hasText === '1',
    minNanos: BigInt(minNanos),
    maxNanos: BigInt(maxNanos),
  };
}
