/** The text of a block of JSON is stored field by field. */
import fc from 'fast-check';
import { expect, it } from 'vitest';
import { CompressionError } from '../../../../src/lib/base/ports/compressor.js';
import { compressZstd, decompressZstd } from '../../../../src/lib/zstd/sync.js';
import { textOf } from '../../../../src/services/query/scan/row-columns.js';
import { readDirectory } from '../../../../src/services/query/segment/directory.js';
import { bytesInMemory, PartFile } from '../../../../src/services/query/segment/part-file.js';
import { decompressPart } from '../../../../src/services/query/segment/split/decompress.js';
import { encodeSegment } from '../../../../src/services/query/segment/write/encode.js';
import { SeededRandom } from '../../../integration/support/random.js';
import { rounds } from '../../../support/rounds.js';
import { times } from '../naive/random-records.js';
import { batchOf, contentOf, storedOf } from './support.js';

const options = { topic: 'web', blockBytes: 2 ** 20, textlessWeightMin: Infinity, nameOf: () => '' };

function blockOf(values: readonly string[], derivedVersion = 3) {
  const batch = batchOf(
    0,
    values.map((value) => ({ value })),
  );
  const { bytes } = encodeSegment([{ facts: storedOf(batch).facts, content: contentOf(batch) }], {
    ...options,
    derivedVersion,
  });
  const file = new PartFile(bytesInMemory(bytes));
  const part = readDirectory(file.read(file.directoryPart)).groups[0]!.blocks[0]!.text;
  const stored = bytes.subarray(part.offset, part.offset + part.length);
  return { format: bytes.readUInt32BE(bytes.length - 8), stored, size: part.size, text: file.bytesOf(part).toString() };
}

const random = new SeededRandom(1);
const regular = times(600, (id) => {
  const fields = times(12, (at) => [`field${at}`, random.pick(['accepted', 'refused', 'timed out'])] as const);
  return JSON.stringify({ id, request: Object.fromEntries(fields) });
});

it('takes far less space, and only then has format version 4', () => {
  const split = blockOf(regular);
  const whole = blockOf(regular, 2);
  expect([split.format, whole.format]).toEqual([4, 3]);
  expect(split.stored.length).toBeLessThan(0.6 * whole.stored.length);
  expect(textOf({ ...split, bounds: new Uint32Array(0) }).toString()).toBe(regular.join(''));
});

it.each<[string, (id: string) => object]>([
  ['fields repeat each other', (id) => ({ request_id: id, message: `served ${id}` })],
  ['keys are all different', (id) => ({ [id]: 1 })],
])('is left whole if its %s', (_, fieldsOf) => {
  expect(blockOf(times(600, () => JSON.stringify(fieldsOf(random.bytes(16).toString('hex'))))).format).toBe(3);
});

it('gives back whatever lies between and after the regular lines', () => {
  const pieces = [
    ...['"', '":', '": ', '":"', '":{', '":[', '\\', '\\"', ',', '}', ']', '{', '\0', 'é', '{"id":'],
    ...[126, 127, 128, 257].map((length) => `":"${'x'.repeat(length)}"`),
    'y'.repeat(255),
    times(260, (at) => `,"${at}":1`).join(''),
  ];
  const odd = fc.array(fc.constantFrom(...pieces), { maxLength: 6 }).map((parts) => parts.join(''));
  const property = fc.property(odd, odd, fc.nat(40), (middle, end, cut) => {
    const values = [...regular.slice(0, 300), middle, ...regular.slice(300), regular[0]!.slice(0, cut), end];
    const { format, text } = blockOf(values);
    expect([format, text === values.join('')]).toEqual([4, true]);
  });
  fc.assert(property, { numRuns: rounds(40, 1000) });
});

it('is refused, or has only its own bytes, whatever its sections hold', () => {
  const { stored, size } = blockOf(regular.slice(0, 200));
  const sections = decompressZstd(stored.subarray(8), size)!;
  // This text stays in the joiner's memory.
  expect(blockOf(regular.map((line) => line.replaceAll('field', '~~~~~'))).format).toBe(4);
  const content = Buffer.alloc(size);
  let refusals = 0;
  for (let at = 0; at < sections.length; at += at < 200 ? 1 : rounds(41, 1)) {
    for (const byte of [0, 0x7f, 0xff]) {
      try {
        decompressPart(Buffer.concat([stored.subarray(0, 8), compressZstd(sections.with(at, byte))]), content);
      } catch (error) {
        expect(error).toBeInstanceOf(CompressionError);
        refusals += 1;
      }
      expect(content.includes('~~')).toBe(false);
    }
  }
  expect(refusals).toBeGreaterThan(400);
});
