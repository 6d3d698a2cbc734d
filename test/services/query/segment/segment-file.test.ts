import { createCipheriv } from 'node:crypto';
import { copyFileSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import fc from 'fast-check';
import { beforeEach, describe, expect, it } from 'vitest';
import { isLogboomError } from '../../../../src/lib/base/errors.js';
import { allTime } from '../../../../src/services/query/common/records.js';
import type { SearchSegment } from '../../../../src/services/query/common/segments.js';
import type { ShardSearch } from '../../../../src/services/query/common/shard-search.js';
import { writeSegmentTask } from '../../../../src/services/query/index/tasks.js';
import { searchSegments } from '../../../../src/services/query/scan/segment-search.js';
import { decodeAllBatches } from '../../../../src/services/query/segment/decode.js';
import { writeDirectory } from '../../../../src/services/query/segment/directory.js';
import { fieldKinds, readFieldList, writeFieldList } from '../../../../src/services/query/segment/field-list.js';
import { SegmentFileWriter } from '../../../../src/services/query/segment/write/file-writer.js';
import { GroupReader } from '../../../../src/services/query/segment/group-reader.js';
import { SegmentUnreadable } from '../../../../src/lib/base/ports/segment-codec.js';
import { PartWriter, type Part } from '../../../../src/services/query/segment/part.js';
import { withSegmentFile } from '../../../../src/services/query/segment/segment-file.js';
import { crc32 } from '@node-rs/crc32';
import { rounds } from '../../../support/rounds.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';
import { limits } from '../metrics/support.js';
import { batchOf, orderOf, randomHex, storedOf, writeBatches, writeLines, type Line } from './support.js';

let folder = '';
beforeEach(async () => void (folder = await temporaryDirectory()));

const shop = { app: 'shop', 'k8s.pod': 'a' };
const sample = [
  batchOf(0, [
    { value: '{"status":200,"path":"/orders/7f3a9c1e5b2d4f60"}', timeNanos: 30n, labels: shop },
    {
      value: 'level=warn msg="用户登录失败"',
      timeNanos: 20n,
      labels: { app: 'mail' },
      attributes: { trace_id: '4bf92f35' },
    },
    { value: '{"status":503}', timeNanos: -10n, labels: shop },
  ]),
  batchOf(3, [{ value: 'it is 300 \u212a in the warehouse today' }]),
];
const appendNanos = 1_800_000_000_000_000_000n;
const writeSample = (): SearchSegment => writeBatches(folder, sample, { blockBytes: 256 }).segment;
const many = (count: number, line: (index: number) => Line): Line[] =>
  Array.from({ length: count }, (_, at) => line(at));

const steps = { firstNanos: 0n, stepNanos: 1_000_000n, count: 2 };
const hits = { type: 'hits', time: allTime, direction: 'forward', limit: 9, bytesMax: 1e6 } as const;
const searches: ShardSearch[] = [
  { ...hits, query: '{}' },
  { ...hits, query: '{app="shop"} |= "7f3a9c1e5b2d4f60"' },
  { ...hits, query: '{} |~ "(?i)WARE|orders|登录"' },
  { ...hits, query: '{} | json | status = 503 or path =~ "/orders/.+"' },
  { ...hits, query: '{} |= anywhere "4bf92f35"' },
  { type: 'samples', leaf: 0, steps, query: 'sum by (app, trace_id, detected_level) (bytes_over_time({} [1ms]))' },
  { type: 'samples', leaf: 0, steps, query: 'sum(sum_over_time({} | json | status > 1 | unwrap status [1s]))' },
  { type: 'samples', leaf: 0, steps, query: 'sum by (level) (count_over_time({} | logfmt [1s]))' },
  { type: 'sources', selector: '', time: allTime, by: [], namesOnly: false, limit: 9 },
];

/** What the searches and the decoder make of the file. */
function answersOf(segment: SearchSegment): unknown[] {
  const input = { topic: 'web', shard: 0, limits, works: [{ segment }], range: segment, budgetMs: Infinity };
  const reads = [
    ...searches.map((search) => () => {
      const output = searchSegments({ ...input, search });
      return output.type === 'searched'
        ? Buffer.concat([output.hits.bytes, output.partial]).toString('hex')
        : output.type;
    }),
    () => JSON.stringify(withSegmentFile(segment, decodeAllBatches)),
  ];
  return reads.map((read) => {
    try {
      return read();
    } catch (error) {
      if (error instanceof SegmentUnreadable) return 'unreadable';
      if (isLogboomError(error, 'QUERY_FAILED')) return error.reason;
      throw error;
    }
  });
}

describe('a segment file', () => {
  it('has its records by source, and their fields as columns', () => {
    const segment = writeSample();
    expect(segment).toMatchObject({ fromSeq: 0, toSeq: 4, blockCount: 2, minNanos: -10n, maxNanos: appendNanos });
    withSegmentFile(segment, (file) => {
      const [stored] = file.directory.groups;
      const group = new GroupReader(file, stored!, 'web');
      const runs = stored!.blocks.map((block) => group.runsOf(block).map(({ labels }) => labels.get('app')));
      expect([runs, [...group.seqs]]).toEqual([
        [['shop'], [undefined, 'mail']],
        [0, 2, 3, 1],
      ]);
      const texts = (...name: Parameters<GroupReader['column']>): unknown => {
        const column = group.column(...name);
        return typeof column === 'object' ? [...column.codes].map((code) => column.text(code)) : column;
      };
      expect(texts('json', 'status')).toEqual(['200', '503', '', '']);
      expect(texts('logfmt', 'msg')).toEqual(['', '', '', '用户登录失败']);
      expect(texts('attributes', 'detected_level')).toEqual(['unknown', 'unknown', 'unknown', 'warn']);
      expect([texts('json', 'absent'), group.fieldNames('attributes')]).toEqual(['', ['detected_level', 'trace_id']]);
    });
  });

  it('puts like sources side by side', () => {
    const pods = many(60, (at) => ({
      value: '',
      labels: { a_pod: `p${(at * 7) % 60}`, app: `a${at % 6}`, team: `t${at % 2}` },
    }));
    withSegmentFile(writeLines(folder, pods).segment, (file) => {
      const [stored] = file.directory.groups;
      const apps = new GroupReader(file, stored!, 'web')
        .runsOf(stored!.blocks[0]!)
        .map(({ labels }) => labels.get('app'));
      expect(apps.filter((app, at) => app !== apps[at - 1])).toEqual(['a0', 'a2', 'a4', 'a1', 'a3', 'a5']);
    });
  });

  it('gives the same answers with derived version 1', () => {
    const [name = '', ...hex] = readFileSync(new URL('golden/segment-v3.txt', import.meta.url), 'utf8').split('\n');
    const old = { ...writeSample(), path: `${folder}/${name}` };
    writeFileSync(old.path, Buffer.from(hex.join(''), 'hex'));
    expect(withSegmentFile(old, ({ directory }) => directory.derivedVersion)).toBe(1);
    expect(answersOf(old)).toEqual(answersOf(writeSample()));
  });

  it('is not said to be of another version when it is cut', () => {
    const segment = writeSample();
    writeFileSync(segment.path, readFileSync(segment.path).subarray(0, 100));
    expect(() => withSegmentFile(segment, decodeAllBatches)).toThrow(/cut short/);
  });

  it('says nothing wrong, wherever it is damaged or cut', () => {
    const segment = writeSample();
    const good = readFileSync(segment.path);
    const expected = answersOf(segment);
    expect(expected.filter((answer) => answer === '' || answer === 'unreadable')).toEqual([]);
    for (let at = 0; at < good.length; at += rounds(13, 1)) {
      const flipped = Buffer.from(good);
      flipped[at] = ~good[at]!;
      for (const bytes of [flipped, good.subarray(0, at)]) {
        writeFileSync(segment.path, bytes);
        const wrong = answersOf(segment).filter(
          (answer, index) => answer !== 'unreadable' && answer !== expected[index],
        );
        expect(wrong, `byte ${at}`).toEqual([]);
      }
    }
  });

  it('is read or refused when a part or its directory holds anything, with the right checksum', () => {
    const segment = writeSample();
    const good = readFileSync(segment.path);
    const edit = fc.tuple(
      fc.nat(),
      fc.nat(2),
      fc.uint8Array({ maxLength: 2 }).chain((bytes) =>
        fc.constantFrom(
          bytes,
          bytes.map((byte) => byte & 7),
          Uint8Array.of(0xff, 0xff, 0xff, 0xff, 0x0f),
        ),
      ),
    );
    const property = fc.property(fc.nat(), fc.array(edit, { minLength: 1, maxLength: 3 }), (choice, edits) => {
      const change = (bytes: Buffer): Buffer =>
        edits.reduce((changed: Buffer, [draw, removed, added]) => {
          const at = draw % (changed.length + 1);
          return Buffer.concat([changed.subarray(0, at), added, changed.subarray(at + removed)]);
        }, bytes);
      writeFileSync(segment.path, good);
      writeFileSync(segment.path, rewritten(segment, choice, change));
      // The decoder checks each batch, so other bytes never come out of it.
      const batches = answersOf(segment).at(-1) as string;
      const contents =
        batches === 'unreadable'
          ? []
          : (JSON.parse(batches) as { facts: { contentCrc: number }; content: { data: number[] } }[]);
      for (const { facts, content } of contents) expect(crc32(Buffer.from(content.data))).toBe(facts.contentCrc);
    });
    fc.assert(property, { numRuns: rounds(300, 3000) });
  });

  it('is not taken for another', () => {
    const one = writeLines(folder, [{ value: 'the first', timeNanos: 1n }]).segment;
    const other = writeLines(folder, [{ value: 'another', timeNanos: 2n }]).segment;
    copyFileSync(other.path, one.path);
    rmSync(other.path);
    for (const segment of [one, other]) expect(() => withSegmentFile(segment, () => 0)).toThrow(SegmentUnreadable);
  });

  it('is not written of a batch that cannot be read', async () => {
    const stored = sample.map((batch) => storedOf(batch));
    stored[0] = { ...stored[0]!, payload: Buffer.from('no zstd') };
    expect(await writeSegmentTask.run(orderOf(folder, stored))).toMatchObject({
      type: 'damaged',
      batches: [{ fromSeq: 0, toSeq: 3 }],
    });
  });

  it('holds an append time beyond 64 bits of nanoseconds', () => {
    const { segment } = writeBatches(folder, [{ ...batchOf(0, [{ value: 'x' }]), appendTimeMs: 2 ** 50 }]);
    expect(segment.maxNanos).toBe(2n ** 50n * 1_000_000n);
    expect(withSegmentFile(segment, decodeAllBatches)[0]?.facts.appendTimeMs).toBe(2 ** 50);
  });
});

/** The file with one of its parts, or its directory, changed before the checksums are made. */
function rewritten(segment: SearchSegment, choice: number, change: (bytes: Buffer) => Buffer): Buffer {
  return withSegmentFile(segment, (file) => {
    const { directory } = file;
    const out = new SegmentFileWriter();
    // The sample has fewer parts than this apart from its stripes, so the higher numbers stand for the directory.
    let countdown = choice % 27;
    const copy = (bytes: Buffer): Part => out.storeBytes(countdown-- === 0 ? change(bytes) : bytes);
    const groups = directory.groups.map(({ blocks, parts }) => {
      const list = readFieldList(file.read(parts.fields));
      for (const columns of fieldKinds.map((kind) => list[kind] as Map<string, unknown>))
        for (const [name, column] of columns)
          if (typeof column === 'object') columns.set(name, copy(file.bytesOf(column as Part)));
      const fields = new PartWriter(256);
      writeFieldList(fields, { ...list, outline: list.outline && copy(file.bytesOf(list.outline)) });
      const copies = Object.entries(parts).map(([name, part]) => [
        name,
        copy(name === 'fields' ? fields.written : file.bytesOf(part)),
      ]);
      return {
        blocks: blocks.map((block) => ({ ...block, text: copy(file.bytesOf(block.text)) })),
        parts: Object.fromEntries(copies) as typeof parts,
      };
    });
    const [grams, ids, values, letters] = (['grams', 'ids', 'values', 'letters'] as const).map((kind) =>
      directory.stripes[kind].map((part) => out.storeAsIs(file.bytesOf(part))),
    ) as [Part[], Part[], Part[], Part[]];
    const words = directory.words!;
    const changed = {
      ...directory,
      groups,
      stripes: { grams, ids, values, letters },
      words: { ...words, text: copy(file.bytesOf(words.text)), blocks: copy(file.bytesOf(words.blocks)) },
      headers: copy(file.bytesOf(directory.headers)),
      frames: copy(file.bytesOf(directory.frames)),
      summary: copy(file.bytesOf(directory.summary)),
    };
    const bytes = out.finish(changed);
    if (countdown < 0) return bytes;
    const written = new PartWriter(256);
    writeDirectory(written, changed);
    const end = change(written.written);
    const trailer = Buffer.from(bytes.subarray(-16));
    trailer.writeUInt32BE(end.length, 0);
    trailer.writeUInt32BE(crc32(end), 4);
    return Buffer.concat([bytes.subarray(0, -16 - written.length), end, trailer]);
  });
}

describe('the size of a segment', () => {
  const hex = randomHex(3);
  const noise = createCipheriv('aes-128-ctr', Buffer.alloc(16), Buffer.alloc(16));
  const kinds: Record<string, () => Line[]> = {
    counters: () => many(3000, (index) => ({ value: `request ${index} of ${index * 7}` })),
    'ids in JSON': () => many(3000, () => ({ value: JSON.stringify({ id: hex(32), status: 200 }) })),
    'a key a record': () => many(3000, () => ({ value: JSON.stringify({ [`k${hex(32)}`]: 1 }) })),
    'a label set a record': () => many(3000, () => ({ value: 'x', labels: { id: hex(32) } })),
    'an attribute name a record': () => many(3000, () => ({ value: 'x', attributes: { [`a${hex(100)}`]: 'x' } })),
  };

  it.each(Object.entries(kinds))('is less than twice that of one compressed batch, for %s', (_, make) => {
    const batch = batchOf(0, make());
    expect(writeBatches(folder, [batch]).fileBytes).toBeLessThan(2 * batch.payload.length + 2048);
  });

  it('is small for random bytes, which a whole segment leaves out', () => {
    const { segment, fileBytes } = writeLines(
      folder,
      many(100, () => ({ value: noise.update(Buffer.alloc(10_000)) })),
      { blockBytes: 2 ** 15 },
    );
    expect(segment.hasText).toBe(false);
    expect(fileBytes).toBeLessThan(10_000);
  });
});
