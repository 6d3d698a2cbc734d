/** The value of an erasure's mark in the index database. */
import { LayoutReader, LayoutWriter } from '../../../lib/base/fixed-layout.js';

const version = 1;

export function encodeMarkValue(ranges: readonly number[]): Uint8Array {
  const writer = new LayoutWriter(version, 1 + 8 * ranges.length);
  for (const seq of ranges) writer.uint64(seq);
  return writer.finish();
}

/** @throws LogboomError DATA_CORRUPT */
export function decodeMarkValue(bytes: Uint8Array): number[] {
  const reader = new LayoutReader('mark of an erasure', bytes, version);
  const ranges: number[] = [];
  while (reader.position < bytes.length) ranges.push(reader.uint64(), reader.uint64());
  return ranges;
}
