import fc from 'fast-check';
import { expect, test } from 'vitest';

import { asLsn } from '../../../../src/lib/base/ids.js';
import {
  blobName,
  decodeHeader,
  decodePointer,
  encodeHeader,
  encodePointer,
  joinExtents,
  parseBlobName,
  extentPosition,
} from '../../../../src/core/state-store/records/blob-format.js';
import { recordsKey, seal, unsealed } from '../../../../src/core/state-store/common/sealed-values.js';
import { crc32 } from '../support.js';

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex');
const key = recordsKey(asLsn(7));
const extent = { offset: 0x1008, bytes: 0x20304 };

test('golden bytes and names', () => {
  expect(hex(encodePointer(crc32, key, extent))).toBe('b406563f' + '00001008' + '00020304');
  expect(hex(encodeHeader(crc32, []))).toBe('2086b52b' + '0001' + '0000');
  expect(hex(encodeHeader(crc32, [extent]))).toBe('b1420702' + '0001' + '0001' + '00001008' + '00020304');
  expect(blobName(asLsn(7), 'blob')).toBe('0000000000000007.blob');
  expect(parseBlobName('0000000000000007.thinned')).toEqual({ firstLsn: 7, kind: 'thinned' });
  expect(parseBlobName('000007.ldb')).toBeUndefined();
});

test('a pointer is no value, and a value with the same content no pointer', () => {
  const pointer = encodePointer(crc32, key, extent);
  expect(decodePointer(crc32, key, pointer)).toEqual(extent);
  expect(decodePointer(crc32, recordsKey(asLsn(8)), pointer)).toBeUndefined();
  expect(unsealed(crc32, key, pointer)).toBeUndefined();
  expect(decodePointer(crc32, key, seal(crc32, key, pointer.subarray(4)))).toBeUndefined();
});

test('every flipped bit of a header is found', () => {
  const header = Buffer.from(encodeHeader(crc32, [extent]));
  expect(decodeHeader(crc32, header)).toEqual([extent]);
  for (let bit = 0; bit < 8 * header.length; bit++) {
    const flipped = Buffer.from(header);
    flipped[bit >> 3]! ^= 1 << (bit & 7);
    expect(decodeHeader(crc32, flipped)).toBeUndefined();
  }
});

test('whatever extents are kept, also overlapping ones, each is found by its old address', () => {
  const original = Buffer.from(Array.from({ length: 256 }, (_, at) => at));
  const cut = ({ offset, bytes }: typeof extent, from = original): Buffer => from.subarray(offset, offset + bytes);
  const anyExtent = fc.record({ offset: fc.nat(200), bytes: fc.integer({ min: 1, max: 30 }) });
  fc.assert(
    fc.property(fc.array(anyExtent, { minLength: 1 }), (live) => {
      const kept = joinExtents(live);
      const compacted = Buffer.concat([encodeHeader(crc32, kept), ...kept.map((each) => cut(each))]);
      for (const each of live)
        expect(cut({ ...each, offset: extentPosition(kept, each)! }, compacted)).toEqual(cut(each));
      expect(extentPosition(kept, { offset: 240, bytes: 1 })).toBeUndefined();
    }),
  );
});
