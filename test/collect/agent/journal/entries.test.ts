import { expect, test } from 'vitest';
import type { RecordOutput, TopicTime } from '../../../../src/collect/agent/common/source.js';
import { EntryWriter } from '../../../../src/collect/agent/journal/entry-writer.js';
import { ExportReader } from '../../../../src/collect/agent/journal/export-format.js';
import type { JournalEntry } from '../../../../src/collect/agent/journal/export-format.js';
import { entrySelector } from '../../../../src/collect/agent/journal/selection.js';
import { loadProcessor } from '../../../../src/collect/agent/processing/load-processor.js';
import { centralPolicy } from '../../../../src/collect/agent/read-policy.js';
import type { JournaldSource, PipelineSpec } from '../../../../src/server/pipelines/pipeline.js';
import { parsePipeline } from '../../../../src/server/pipelines/schema.js';
import { splitBytes } from '../../../support/split-bytes.js';
import type { KeptRecord } from '../support/memory-registry.js';
import { exported, firstMicros } from './test-journal.js';
import type { Fields } from './test-journal.js';

const limits = { recordBytes: 4000, attributeBytes: 4000, attributes: 16 };
const entryOf = (fields: Fields): JournalEntry => new ExportReader(limits.recordBytes).push(exported(fields))[0]!;
const pipelineOf = (settings: object) =>
  parsePipeline({ name: 'j', topic: 'j', journald: 'all', ...settings }) as PipelineSpec & { source: JournaldSource };

async function recordOf(
  fields: Fields,
  settings = {},
  topicTime?: TopicTime,
  micros = firstMicros,
): Promise<Omit<KeptRecord, 'source' | 'topic'>> {
  const pipeline = pipelineOf(settings);
  const prepared = { ...pipeline, processor: await loadProcessor(pipeline), mayRead: () => true };
  const attributes: Record<string, string> = {};
  const records: Omit<KeptRecord, 'source' | 'topic'>[] = [];
  const out: RecordOutput = {
    isFull: false,
    topicTime,
    attribute(key, value, start, end) {
      expect(Object.keys(attributes)).not.toContain(key);
      attributes[key] = value.toString('utf8', start, end);
    },
    write: (labels, value, start, end, timeNanos) =>
      void records.push({ labels, text: value.toString('utf8', start, end), attributes, timeNanos }),
    loss() {},
  };
  new EntryWriter(prepared, { host: 'agent' }, limits).write(entryOf(fields), micros, out);
  expect(records).toHaveLength(1);
  return records[0]!;
}

test.each([1, 2, 7, 5000])('the export format is read in chunks of %i, without an abandoned entry', (size) => {
  const whole = exported({ __CURSOR: '2', A: ['x=y', '\n\n', ''], B: Buffer.alloc(0), C: 'c'.repeat(600) });
  const reader = new ExportReader(100);
  const chunks = splitBytes(Buffer.concat([Buffer.from('__CURSOR=1\nA=torn\n'), whole, whole.subarray(0, -1)]), [size]);
  const entries = chunks.flatMap((chunk) => reader.push(chunk));
  expect(
    entries.map((entry) => entry.map(({ name, value, cutBytes }) => `${name}:${value.toString()}:${cutBytes}`)),
  ).toEqual([['__CURSOR:2:0', 'A:x=y:0', 'A:\n\n:0', 'A::0', 'B::0', `C:${'c'.repeat(512)}:88`]]);
});

test.each(['x'.repeat(300), 'some text\nthat is no entry\n', 'A\n\x01\0\0\0\0\0\0\0ab'])(
  'other output is refused: %#',
  (text) => {
    expect(() => new ExportReader(100).push(Buffer.from(text))).toThrow('export format');
  },
);

test.each<[object, Fields, boolean]>([
  [{ units: 'shop' }, { _SYSTEMD_UNIT: 'shop.service' }, true],
  [{ units: 'shop' }, { _SYSTEMD_UNIT: 'shop2.service' }, false],
  [{ units: ['a', 'shop@*'] }, { _SYSTEMD_UNIT: 'shop@1.service' }, true],
  [{ units: 'php8.2-fpm' }, { _PID: '1', UNIT: 'php8.2-fpm.service' }, true],
  [{ units: 'shop' }, { _PID: '9', UNIT: 'shop.service' }, false],
  [{ units: 'shop' }, { _UID: '0', COREDUMP_UNIT: 'shop.service' }, true],
  [{ priority: 'WARN' }, { PRIORITY: '4' }, true],
  [{ priority: 0 }, { PRIORITY: '1' }, false],
  [{ priority: 'err', units: 'shop' }, { PRIORITY: '3' }, false],
  [{ matches: ['A=1', 'A=x=y'] }, { A: ['0', 'x=y'] }, true],
  [{ matches: { A: [1, 2], B: 3 } }, { A: '2', B: '3' }, true],
  [{ matches: ['A=1', 'B=2'] }, { A: '1' }, false],
])('%j takes %j: %s', (journald, fields, isTaken) => {
  expect(entrySelector(pipelineOf({ journald }).source)(entryOf(fields))).toBe(isTaken);
});

test.each([
  [{ journald: { units: 'a, b' } }, 'write several as a list'],
  [{ journald: { priority: 8 } }, 'above the maximum of 7'],
  [{ journald: { matches: 'kernel' } }, 'is not FIELD=value'],
  [{ journald: { matches: 'unit=a' } }, 'in capitals'],
  [{ journald: { directory: 'logs' } }, 'not an absolute path'],
  [{ multiline: 'java' }, 'each entry of the journal is one record'],
  [{ parser: 'csv' }, 'name the columns'],
])('%j is refused', (settings, problem) => {
  expect(() => pipelineOf(settings)).toThrow(problem);
});

test('a central pipeline needs the directories of its journal allowed', async () => {
  const local = { key: '', mayRead: () => true, check: () => Promise.resolve() };
  const policy = await centralPolicy(local, ['/made-up/a', '/made-up/b/*.log', 'container:*']);
  await policy.check(pipelineOf({ journald: { directory: '/made-up/a/' } }));
  for (const directory of [undefined, '/made-up', '/made-up/b', '/made-up/a/../c'])
    await expect(policy.check(pipelineOf({ journald: { directory } }))).rejects.toThrow('not allowed');
});

test("systemd's message has the unit that it tells of, and the time when it was sent", async () => {
  const origin = { _PID: '1', _COMM: 'systemd', _SYSTEMD_UNIT: 'init.scope', _HOSTNAME: 'localhost' };
  const record = await recordOf({ ...origin, UNIT: 'shop.service', _SOURCE_REALTIME_TIMESTAMP: '1700000000000001' });
  expect(record.labels).toEqual({ host: 'agent', unit: 'shop.service', app: 'systemd' });
  expect(record.timeNanos).toBe(1700000000000001000n);
});

test.each([
  ['stdout', '6', '{"level":50,"msg":"failed"}', 'error'],
  ['stdout', '6', 'level=warn msg=slow', 'warning'],
  ['stdout', '6', 'finished without an error', 'info'],
  ['stdout', '3', 'level=info', 'error'],
  ['journal', '6', 'level=error', 'info'],
])('by %s with priority %s, %s has the level %s', async (transport, priority, message, level) => {
  const { attributes } = await recordOf({ _TRANSPORT: transport, PRIORITY: priority, MESSAGE: message });
  expect(attributes['level']).toBe(level);
});

test.each([
  ['3', 'level=info msg=listening', 'info'],
  ['6', 'level=error msg=failed', 'error'],
  ['3', 'listening', 'error'],
])("with priority %s, a container's %s has the level %s", async (priority, message, level) => {
  const { attributes } = await recordOf({ CONTAINER_ID: 'c0ffee', PRIORITY: priority, MESSAGE: message });
  expect(attributes['level']).toBe(level);
});

test.each([
  [{ time: 'auto' }, '2021-03-04 07:00:00 up', 6, false],
  [{ time: 'auto' }, 'Mar  4 07:00:00 gate up', 6, false],
  [{ time: 'auto' }, 'up', 9, false],
  [{ time: 'auto' }, 'next run: 2021-03-04 07:00:00', 9, false],
  [{ time: 'auto' }, '04/03/2021 07:00:00 up', 9, true],
  [{}, '2021-03-04 07:00:00 up', 9, false],
])('%j dates %j, received at 9:00 UTC for a topic in Berlin, to %i:00', async (settings, message, hour, isMarked) => {
  const microsAt = (at: number): number => Date.UTC(2021, 2, 4, at) * 1000;
  const record = await recordOf(
    { MESSAGE: message },
    settings,
    { time: 'auto', timeZone: 'Europe/Berlin' },
    microsAt(9),
  );
  expect([record.timeNanos, 'parse_error' in record.attributes]).toEqual([BigInt(microsAt(hour)) * 1000n, isMarked]);
});

test("a parser's level and time win, and its fields hide none of the journal's", async () => {
  const parsing = { parser: 'logfmt', time: 'at' };
  const record = await recordOf(
    { MESSAGE: 'at=2026-01-01T00:00:00Z level=warn _UID=0', PRIORITY: '6', _UID: '5' },
    parsing,
  );
  expect(record).toMatchObject({
    timeNanos: 1767225600000000000n,
    attributes: { level: 'warn', _UID: '5', _UID_extracted: '0' },
  });
  const plain = await recordOf({ MESSAGE: 'Started', PRIORITY: '5' }, { parser: 'json' });
  expect(Object.keys(plain.attributes)).toEqual(['parse_error', 'level', 'PRIORITY']);
});

test.each<Fields>([
  { MESSAGE: '日'.repeat(5000), _PID: '7' },
  { BIG: '日'.repeat(5000), MESSAGE: 'm', _PID: '7' },
  { BIG: ['日'.repeat(1000), '日'.repeat(1000)], MESSAGE: '日'.repeat(2000), _PID: '7' },
  { _PID: '7', MESSAGE: 'm', TAG: Array.from({ length: 40 }, () => 'tag') },
])('an entry beyond the limits is cut, and every byte is accounted for: %#', async (fields) => {
  const { text, attributes } = await recordOf(fields);
  const { cut_bytes: cutBytes, ...kept } = attributes;
  const bytesOf = (texts: unknown[]): number => Buffer.byteLength(texts.flat().join(''));
  expect(bytesOf([text, ...Object.values(kept)]) + Number(cutBytes)).toBe(bytesOf(Object.values(fields)));
  expect(bytesOf([text, ...Object.entries(attributes)])).toBeLessThanOrEqual(limits.recordBytes);
  expect(Object.keys(attributes).length).toBeLessThanOrEqual(limits.attributes);
  expect(kept['_PID']).toBe('7');
});
