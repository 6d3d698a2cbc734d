import { createCipheriv } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { crc32 } from '@node-rs/crc32';
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { Codec } from '../../../../src/lib/base/ports/compressor.js';
import { SegmentUnreadable } from '../../../../src/lib/base/ports/segment-codec.js';
import { derivedVersion, readContents, readDirectory } from '../../../../src/services/query/segment/directory.js';
import { SegmentFileWriter } from '../../../../src/services/query/segment/write/file-writer.js';
import { bytesInMemory, PartFile } from '../../../../src/services/query/segment/part-file.js';
import type { Part } from '../../../../src/services/query/segment/part.js';
import { rounds } from '../../../support/rounds.js';
import { batchOfBytes } from '../records/batches.js';
import { batchLists } from '../segment/any-batches.js';
import { batchOf, contentOf, storedOf } from '../segment/support.js';
import { fieldBatches, idBatches } from './field-batches.js';
import { codecOver, essenceOf, fleetBatches, readAll, sampleBatches, seal, sealedName } from './support.js';
import { variedBatches } from './varied-batches.js';

const kinds = { columns: 256, plain: undefined };

/** Users have such files and no other copy. Never write one again: a new version gets files of its own. */
const golden = (name: string): Buffer =>
  Buffer.from(readFileSync(new URL(`golden/${name}.txt`, import.meta.url), 'utf8').replaceAll('\n', ''), 'hex');

describe.each(Object.entries(kinds))('a sealed file of the kind %s', (kind, blockBytes) => {
  it('gives back any batches, all or some, and is the same when it is built again', async () => {
    const property = fc.asyncProperty(batchLists, fc.array(fc.nat()), async (stored, draws) => {
      const { bytes, search } = await seal(stored, blockBytes);
      expect(search?.version).toBe(blockBytes && derivedVersion);
      expect(Buffer.compare((await seal(stored, blockBytes)).bytes, bytes)).toBe(0);
      expect(essenceOf(await readAll(codecOver(bytes)))).toEqual(essenceOf(stored));
      const indexes = draws.map((draw) => draw % stored.length);
      const some = await codecOver(bytes).payloads(sealedName, { indexes, isCompact: true });
      const wanted = indexes.map((index) => stored[index]!);
      expect(essenceOf(wanted.map(({ facts }, at) => ({ facts, payload: some[at]! })))).toEqual(essenceOf(wanted));
    });
    await fc.assert(property, { numRuns: rounds(40, 400) });
  });

  it('stays readable as version 3 wrote it', async () => {
    const codec = codecOver(golden(`${kind}-v3`));
    expect(essenceOf(await readAll(codec))).toEqual(essenceOf(sampleBatches));
    expect([...(await codec.producerSpans(sealedName))]).toEqual([40, 1000, 1004, 41, 0, 1]);
  });

  it('is read under the names of its id, and no other', async () => {
    const codec = codecOver((await seal(sampleBatches, blockBytes)).bytes);
    expect((await codec.table(`/data/${sealedName}.part`)).lsns).toHaveLength(4);
    await expect(codec.table(`/7-data/7${sealedName}`)).rejects.toThrow(SegmentUnreadable);
  });

  it('is not built of a batch that fails its checksum', async () => {
    const stored = sampleBatches.with(1, {
      ...sampleBatches[1]!,
      facts: { ...sampleBatches[1]!.facts, contentCrc: 1 },
    });
    await expect(seal(stored, blockBytes)).rejects.toMatchObject({
      reason: 'DATA_CORRUPT',
      facts: { seq: 2 ** 33 + 3 },
    });
  });

  it('says nothing wrong, wherever it is damaged or cut', async () => {
    const { bytes } = await seal(sampleBatches, blockBytes);
    for (let at = 0; at < bytes.length; at += rounds(5, 1))
      for (const damaged of [Uint8Array.from(bytes).with(at, ~bytes[at]!), bytes.subarray(0, at)]) {
        const read = await readAll(codecOver(damaged)).catch(unlessUnreadable);
        if (read !== undefined) expect(essenceOf(read), `byte ${at}`).toEqual(essenceOf(sampleBatches));
      }
  });

  it('is read or refused when a part or its directory holds anything, with the right checksum', async () => {
    const { bytes } = await seal(sampleBatches.slice(0, 2), blockBytes);
    const added = fc.oneof(fc.uint8Array({ maxLength: 2 }), fc.constant(Uint8Array.of(0xff, 0xff, 0xff, 0xff, 0x0f)));
    const property = fc.asyncProperty(fc.nat(blockBytes ? 13 : 4), fc.nat(), fc.nat(2), added, async (...drawn) => {
      const [choice, draw, removed, put] = drawn;
      const codec = codecOver(
        rewritten(bytes, choice, (part) => {
          const at = draw % (part.length + 1);
          return Buffer.concat([part.subarray(0, at), put, part.subarray(at + removed)]);
        }),
      );
      await codec.producerSpans(sealedName).catch(unlessUnreadable);
      const read = (await readAll(codec).catch(unlessUnreadable)) ?? [];
      for (const { facts, payload } of blockBytes ? read : [])
        expect(crc32(contentOf({ ...facts, payload }))).toBe(facts.contentCrc);
    });
    await fc.assert(property, { numRuns: rounds(400, 4000) });
  });
});

it('holds records of every kind in columns, and reads them as version 3 wrote them', async () => {
  const { bytes, search } = await seal(variedBatches, 1024);
  expect(search).toBeDefined();
  for (const file of [bytes, golden('varied-v3')])
    expect(essenceOf(await readAll(codecOver(file)))).toEqual(essenceOf(variedBatches));
});

it.each([
  ['columns-v3', 1, sampleBatches, 256],
  ['varied-v3', 1, variedBatches, 1024],
  ['columns-v3-derived-2', 2, sampleBatches, 256],
  ['varied-v3-derived-2', 2, variedBatches, 1024],
  ['fields-v3-derived-2', 2, fieldBatches, 4096],
  ['varied-v3-derived-3', 3, variedBatches, 1024],
  ['ids-v4-derived-3', 3, idBatches, 2 ** 17],
])(
  'builds %s again byte for byte with derived version %i, as a lost file needs',
  async (name, version, stored, blockBytes) => {
    const { bytes, search } = await seal(stored, blockBytes, codecOver(), version);
    expect(search?.version).toBe(version);
    expect(Buffer.compare(bytes, golden(name))).toBe(0);
    expect(essenceOf(await readAll(codecOver(golden(name))))).toEqual(essenceOf(stored));
  },
);

it('gives its batches back whatever another version has derived from them', async () => {
  const { bytes } = await seal(sampleBatches, 256);
  const other = withDirectory(bytes, (input, directory) => {
    readContents(input);
    return Buffer.concat([
      directory.subarray(0, input.position),
      Buffer.of(derivedVersion + 1),
      Buffer.alloc(99, 0xff),
    ]);
  });
  expect(essenceOf(await readAll(codecOver(other)))).toEqual(essenceOf(sampleBatches));
  const file = new PartFile(bytesInMemory(other));
  expect(() => readDirectory(file.read(file.directoryPart))).toThrow(SegmentUnreadable);
});

describe('a plain file', () => {
  const noise = createCipheriv('aes-128-ctr', Buffer.alloc(16), Buffer.alloc(16));
  const cases = {
    'values that look random': Array.from({ length: 9 }, (_, at) =>
      storedOf(batchOf(at, [{ value: noise.update(Buffer.alloc(100_000)) }])),
    ),
    'a batch that is no RecordSet': [
      ...fleetBatches(1),
      storedOf(batchOfBytes(10, 2, Buffer.from('\n\x7fcut short'), Codec.zstd)),
    ],
  };

  it.each(Object.entries(cases))('is made of %s, and has the payloads as they were sent', async (_, stored) => {
    const { bytes, search } = await seal(stored, 2 ** 16);
    expect(search).toBeUndefined();
    const read = await readAll(codecOver(bytes));
    expect(read.map(({ payload }, at) => Buffer.compare(payload, stored[at]!.payload))).toEqual(stored.map(() => 0));
    expect(Buffer.compare((await seal(stored, undefined)).bytes, bytes)).toBe(0);
  });
});

function unlessUnreadable(error: unknown): undefined {
  if (error instanceof SegmentUnreadable) return undefined;
  throw error;
}

function withDirectory(
  bytes: Uint8Array,
  change: (input: ReturnType<PartFile['read']>, own: Buffer) => Buffer,
): Buffer {
  const file = new PartFile(bytesInMemory(bytes));
  const input = file.read(file.directoryPart);
  const directory = change(input, input.bytes);
  const trailer = Buffer.from(bytes.subarray(-16));
  trailer.writeUInt32BE(directory.length, 0);
  trailer.writeUInt32BE(crc32(directory), 4);
  return Buffer.concat([bytes.subarray(0, file.directoryPart.offset), directory, trailer]);
}

/** With one part changed before the checksums are made. A number beyond the parts stands for the directory. */
function rewritten(bytes: Uint8Array, choice: number, change: (bytes: Buffer) => Buffer): Buffer {
  const file = new PartFile(bytesInMemory(bytes));
  const contents = readContents(file.read(file.directoryPart));
  const out = new SegmentFileWriter();
  let countdown = choice;
  const copy = (part: Part): Part =>
    out.storeBytes(countdown-- === 0 ? change(file.bytesOf(part)) : file.bytesOf(part));
  const written = out.finish({
    ...contents,
    headers: copy(contents.headers),
    spans: copy(contents.spans),
    frames: copy(contents.frames),
    packs: contents.packs.map((pack) => ({ ...pack, part: copy(pack.part) })),
    groups: contents.groups.map(({ blocks, parts }) => ({
      parts: Object.fromEntries(Object.entries(parts).map(([name, part]) => [name, copy(part)])) as typeof parts,
      blocks: blocks.map((block) => ({ ...block, text: copy(block.text) })),
    })),
  });
  return countdown < 0 ? written : withDirectory(written, (_, directory) => change(directory));
}
