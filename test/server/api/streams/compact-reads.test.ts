import { expect, it } from 'vitest';
import { Codec } from '../../../../src/lib/base/ports/compressor.js';
import { wantsCompact } from '../../../../src/server/api/streams/reads.js';

const acceptCodecs = [Codec.zstd, Codec.zstdLabels];

it.each([
  ['a client', { acceptCodecs }, false, true],
  ['another node', { acceptCodecs, wholeBatches: true }, false, true],
  ['a client that accepts no codec', { acceptCodecs: [] }, false, false],
  ['a Kafka fetch in this node', { acceptCodecs, wholeBatches: true, maxBytes: 2 ** 20 }, true, false],
  ['a tail in this node', { acceptCodecs }, true, false],
  ['a page of the HTTP API', { acceptCodecs, maxBytes: 3 * 2 ** 20 }, true, true],
  ['a small page in this node', { acceptCodecs, maxBytes: 2 ** 18 }, true, true],
])('decides whether sealed batches are compressed for %s', (_, request, isLocal, expected) => {
  expect(wantsCompact({ maxBytes: undefined, ...request }, { isLocal })).toBe(expected);
});
