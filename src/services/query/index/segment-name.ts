/**
 * The name of a derived segment's file holds all metadata that the main thread needs, and identifies the records it was
 * built from.
 */
import { createHash } from 'node:crypto';
import type { SearchSegment } from '../common/segments.js';
import { derivedVersion, formatVersion } from '../segment/directory.js';

const namePattern = /^(\d+)_(\d+)_(\d+)_(\d+)_([01])_(-?\d+)_(-?\d+)_[0-9a-f]{16}\.seg$/;

/** @param origin identifies the segment's last batch, and so all batches before it */
export function derivedFileName(segment: Omit<SearchSegment, 'path'>, origin: string): string {
  const { fromSeq, toSeq, blockCount, weight, hasText, minNanos, maxNanos } = segment;
  const stem = [fromSeq, toSeq, blockCount, weight, Number(hasText), minNanos, maxNanos].join('_');
  const seal = createHash('sha256')
    .update(`${formatVersion}.${derivedVersion} ${stem} ${origin}`)
    .digest('hex')
    .slice(0, 16);
  return `${stem}_${seal}.seg`;
}

/** Parses the name without verifying it. The result is valid if `derivedFileName` produces the same name from it. */
export function parseDerivedFileName(folder: string, name: string): SearchSegment | undefined {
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
