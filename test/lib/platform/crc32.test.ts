import { crc32 } from 'node:zlib';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { nodeEnvironmentParts } from '../../../src/lib/platform/node-environment.js';

test("a node's checksum is zlib's, of any view and from any seed: what is on disks was written with that one", () => {
  const bytes = fc.uint8Array({ maxLength: 3000, size: 'max' });
  fc.assert(
    fc.property(bytes, fc.nat(40), fc.integer({ min: 0, max: 2 ** 32 - 1 }), (all, from, seed) => {
      const view = all.subarray(from);
      expect(nodeEnvironmentParts.crc32(view, seed)).toBe(view.length === 0 ? seed : crc32(view, seed));
    }),
  );
});
