import fc from 'fast-check';
import { expect, test } from 'vitest';
import { decodeEntries, SourceEntries } from '../../../../src/collect/sending/checkpoint-entries.js';
import { defaultLimits, recordLimitsOf } from '../../../../src/collect/agent/delivery/limits.js';
import { BufferPool } from '../../../../src/collect/sending/buffer-pool.js';
import type { RecordSetWriter } from '../../../../src/lib/records/writer.js';
import { SliceOutput } from '../../../../src/collect/agent/delivery/slice-output.js';
import { loadProcessor } from '../../../../src/collect/agent/processing/load-processor.js';
import { rounds } from '../../../support/rounds.js';
import { decodeRecords } from './world.js';

const pool = new BufferPool();
const pairsOf = (list: readonly { key: string; value: string }[]): string[][] =>
  list.map(({ key, value }) => [key, value]);

const record = fc.record({
  source: fc.nat(200),
  value: fc.tuple(fc.uint8Array({ maxLength: 20 }), fc.constantFrom(1, 10, 100)),
  timeNanos: fc.option(fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n), { nil: undefined }),
  attributes: fc.array(fc.tuple(fc.string({ unit: 'binary' }), fc.uint8Array()), { maxLength: 3 }),
});

test('turns that are joined into a batch decode to the records that were written', () => {
  const turns = fc.array(fc.array(record, { minLength: 1 }), { minLength: 1, maxLength: 4 });
  const labelsOf = (source: number): Record<string, string> => (source % 10 === 0 ? {} : { file: `f${source}` });
  const property = fc.property(turns, (given) => {
    // Label sets that take two bytes for their number, in the first turn and in a later one.
    const many = Array.from({ length: 150 }, (_, source) => ({ ...given[0]![0]!, source }));
    const expected: unknown[] = [];
    const [batch, ...rest] = [many, ...given, many.toReversed()].map((records) => {
      const out = new SliceOutput(pool, defaultLimits, Infinity);
      for (const { source, value, timeNanos, attributes } of records) {
        const bytes = Buffer.concat([
          Buffer.from('<'),
          ...Array<Uint8Array>(value[1]).fill(value[0]),
          Buffer.from('>'),
        ]);
        for (const [key, text] of attributes) out.attribute(key, Buffer.from(text), 0, text.length);
        out.write(labelsOf(source), bytes, 1, bytes.length - 1, timeNanos);
        const texts = attributes.map(([key, text]) => [key, Buffer.from(text).toString()]);
        expected.push([bytes.subarray(1, -1).toString('hex'), timeNanos, Object.entries(labelsOf(source)), texts]);
      }
      return out.records as RecordSetWriter;
    }) as [RecordSetWriter, ...RecordSetWriter[]];
    for (const other of rest) batch.writeAll(other);
    const decoded = decodeRecords(batch).map(({ value, timestampNanos, labels, ownAttributes }) => {
      return [value.toString('hex'), timestampNanos, pairsOf(labels), pairsOf(ownAttributes)];
    });
    expect(decoded).toEqual(expected);
    for (const buffer of [batch, ...rest]) pool.give(buffer);
  });
  fc.assert(property, { numRuns: rounds(15, 1000) });
});

test.each([256, 4096, 1024 * 1024])('the largest record that a source may write fits a limit of %i', (recordBytes) => {
  const limits = { ...defaultLimits, recordBytes };
  const allowed = recordLimitsOf(limits);
  const out = new SliceOutput(pool, limits, Infinity);
  for (let count = 0; count < allowed.attributes; count += 1) out.attribute('k', Buffer.from('v'), 0, 1);
  const value = Buffer.alloc(allowed.recordBytes - 2 * allowed.attributes, 'x');
  out.write({}, value, 0, value.length, -1n);
  expect(out.losses).toEqual([]);
  expect(out.records?.payloadBytes).toBeLessThanOrEqual(recordBytes);
  expect(decodeRecords(out.records as RecordSetWriter)[0]?.value.equals(value)).toBe(true);
});

test('a turn outgrew every batch when its last line ended 200 lines that were no stack trace', async () => {
  const create = await loadProcessor({ multiline: { preset: 'java', timeoutMs: 1000 } });
  const processor = create({ labels: {}, format: 'plain', limits: recordLimitsOf(defaultLimits), state: undefined });
  const out = new SliceOutput(pool, defaultLimits, Infinity);
  const push = (text: string): void => {
    const buffer = Buffer.from(text);
    processor.push({ buffer, start: 0, end: buffer.length, offset: 0, oversizeBytes: 0, warning: undefined }, out);
  };
  const roomy = new SliceOutput(pool, defaultLimits, Infinity);
  while (!roomy.isFull) roomy.write({}, Buffer.alloc(0), 0, 0);
  while ((out.records?.recordCount ?? 0) < (roomy.records?.recordCount ?? 0) - 1) push('a line');
  push('java.io.IOException: failed');
  for (let count = 0; count < 200; count += 1) push('a line');
  expect(out.isFull).toBe(false);
  push('a line');
  expect(out.records?.recordCount).toBeGreaterThan((roomy.records?.recordCount ?? 0) + 190);
  expect(out.records?.recordCount).toBeLessThanOrEqual(defaultLimits.batchRecords);
});

test('a source that was slow to begin its turns got one record into each', () => {
  const out = new SliceOutput(pool, defaultLimits, Infinity);
  out.cutShort();
  while (!out.isFull) out.write({}, Buffer.alloc(1024), 0, 1024);
  expect(out.records?.recordCount).toBe(64);
});

test('what the server would refuse is cut down, and counted', () => {
  const out = new SliceOutput(pool, { ...defaultLimits, recordBytes: 124, labelBytes: 20 }, Infinity);
  const value = Buffer.alloc(150, 'x');
  out.write({ host: 'here', long: 'y'.repeat(30) }, value, 0, value.length);
  const [stored] = decodeRecords(out.records as RecordSetWriter);
  expect([stored?.value.length, stored?.labels]).toEqual([100, [{ key: 'host', value: 'here' }]]);
  expect(out.losses).toMatchObject([{ cause: 'cut', count: 2, bytes: 34 + 50 }]);
});

test('a checkpoint is stored in parts, of which only those that changed are sent', () => {
  const stored = new Map<string, Buffer>([['foreign', Buffer.from('?')]]);
  const entries = new SourceEntries('file:/var/log/app.log');
  const store = (held: Buffer): string[] => {
    const checkpoint = new Map([['a/b', held]]).set('', Buffer.alloc(0));
    const { edits, apply } = entries.change({ generation: 7, hasEnded: false, checkpoint });
    apply();
    for (const [key, value] of edits)
      if (value === undefined) stored.delete(key);
      else stored.set(key, value);
    const decoded = decodeEntries(stored).get('file:/var/log/app.log');
    expect([decoded?.generation, decoded?.checkpoint.size, decoded?.checkpoint.get('a/b')?.equals(held)]).toEqual([
      7,
      2,
      true,
    ]);
    return [...edits.keys()];
  };
  // Agents of later versions must find these keys.
  const hash = '0nu4ebTndtGEcKw-';
  expect(store(Buffer.alloc(100_000, 'abc'))).toEqual([hash, `${hash}/0/a/b`, `${hash}/1/a/b`, `${hash}/0/`]);
  expect(stored.get(hash)?.toString()).toBe('{"id":"file:/var/log/app.log","generation":7}');
  expect(store(Buffer.alloc(150_000, 'abc'))).toEqual([`${hash}/1/a/b`, `${hash}/2/a/b`]);
  expect(store(Buffer.alloc(65_536, 'abc'))).toEqual([`${hash}/1/a/b`, `${hash}/2/a/b`]);
});

test('withheld text is summed for each reason, so that none goes untold', () => {
  const out = new SliceOutput(pool, defaultLimits, Infinity);
  for (const detail of ['a', 'b', 'a']) out.loss({ labels: {}, cause: 'withheld', bytes: 1, detail });
  expect(out.losses).toMatchObject([
    { detail: 'a', count: 2 },
    { detail: 'b', count: 1 },
  ]);
});
