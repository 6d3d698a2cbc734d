import { expect, onTestFinished, test, vi } from 'vitest';
import { EntryWriter } from '../../../../src/collect/agent/journal/entry-writer.js';
import { ExportReader } from '../../../../src/collect/agent/journal/export-format.js';
import { entrySelector } from '../../../../src/collect/agent/journal/selection.js';
import { SplitLines } from '../../../../src/collect/agent/journal/split-lines.js';
import { loadProcessor, redactorOf } from '../../../../src/collect/agent/processing/load-processor.js';
import type { JournaldSource, PipelineSpec } from '../../../../src/server/pipelines/pipeline.js';
import { newStateKey } from '../../../../src/collect/agent/processing/state-cipher.js';
import { parsePipeline } from '../../../../src/server/pipelines/schema.js';
import { Collected, limits } from '../processing/support.js';
import { exported } from './test-journal.js';
import type { Fields } from './test-journal.js';

const mask = ['password=(?<value>\\S+)', '\\d{8}'];
const service = { _STREAM_ID: 's', _PID: '7' };
const docker = (ordinal: number, isLast: boolean): Fields => ({
  CONTAINER_ID: 'c',
  CONTAINER_PARTIAL_ID: 'p',
  CONTAINER_PARTIAL_ORDINAL: String(ordinal),
  CONTAINER_PARTIAL_LAST: String(isLast),
});
const podman = { CONTAINER_ID: 'c', PRIORITY: '6' };
const lineMax = { ...service, _LINE_BREAK: 'line-max' };

async function journalOf(settings: object) {
  const pipeline = parsePipeline({ name: 'j', topic: 'j', journald: 'all', ...settings }) as PipelineSpec & {
    source: JournaldSource;
  };
  const newWriter = async (): Promise<EntryWriter> => {
    const redactor = redactorOf(pipeline);
    const stateKey = newStateKey();
    const processor = await loadProcessor(pipeline, { redactor, stateKey });
    return new EntryWriter({ ...pipeline, redactor, stateKey, processor, mayRead: () => true }, {}, limits);
  };
  const selects = entrySelector(pipeline.source);
  const out = new Collected();
  let writer = await newWriter();
  let lines = new SplitLines(writer, selects);
  let micros = 0;
  return {
    out,
    lines: () => lines,
    /** The agent is restarted after every entry. */
    take: (MESSAGE: string, fields: Fields): void => {
      lines.take(new ExportReader(limits.recordBytes).push(exported({ MESSAGE, ...fields }))[0]!, ++micros, out);
      lines = new SplitLines(writer, selects, lines.save());
    },
    async loseKey(): Promise<void> {
      lines = new SplitLines((writer = await newWriter()), selects, lines.save());
    },
    wait: (ms: number): void => {
      const later = vi.spyOn(performance, 'now').mockReturnValue(performance.now() + ms);
      onTestFinished(() => later.mockRestore());
      lines.flush(out, false);
      later.mockRestore();
    },
  };
}

test('if the server masks the topic, the checkpoint shows neither the text nor the fields of an open line', async () => {
  const { out, take, lines } = await journalOf({});
  Object.assign(out, { isTopicMasked: true });
  take('password=hunter2', { ...lineMax, _CMDLINE: 'app --token=hunter2' });
  const saved = String(lines().save());
  const decoded = saved.split('"').map((text) => Buffer.from(text, 'base64').toString());
  expect([saved, ...decoded].join()).not.toContain('hunter2');
  take(' ok', service);
  expect(out.records).toMatchObject([{ text: 'password=hunter2 ok', fields: { _CMDLINE: 'app --token=hunter2' } }]);
});

test.each<[string, Fields, Fields, Fields]>([
  ['journald', lineMax, service, { ...service, _STREAM_ID: 'other' }],
  ['Docker', docker(1, false), docker(2, true), podman],
  ['Podman', { ...podman, CONTAINER_PARTIAL_MESSAGE: 'true' }, podman, { ...podman, PRIORITY: '3' }],
])(
  'a line that %s splits at any byte is one record, with the time of its first piece',
  async (_, first, last, other) => {
    const text = 'a password=hunter2 12345678 b';
    for (const [settings, expected] of [
      [{ mask }, 'a password=*** *** b'],
      [{}, text],
    ] as const) {
      const { out, take, lines } = await journalOf(settings);
      for (let at = 1; at <= text.length; at += 1) {
        take(text.slice(0, at), first);
        take('other', other);
        take(text.slice(at), last);
        const records = out.records.splice(0);
        expect(records).toMatchObject([{ text: 'other' }, { text: expected, timeNanos: BigInt(3 * at - 2) * 1000n }]);
        expect(Object.keys(records[1]!.fields).join()).not.toMatch(/PARTIAL|LINE_BREAK/);
      }
      expect([lines().save(), out.losses]).toEqual([undefined, []]);
    }
  },
);

test('the first piece decides whether a line is selected', async () => {
  const { out, take } = await journalOf({ journald: { priority: 'warning' } });
  for (const [first, last] of ['36', '73']) {
    take(`${first} `, { ...lineMax, PRIORITY: first! });
    take('rest', { ...service, PRIORITY: last! });
  }
  expect(out.texts).toEqual(['3 rest']);
});

test.each([
  [{}, ['a password=hu', 'nter2 b']],
  [{ mask }, ['a password=***', '*** b']],
  [{ drop: '^a ' }, []],
])('with %j, a line whose rest is late or interrupted is stored as %j', async (settings, expected) => {
  const { out, take, wait } = await journalOf(settings);
  take('a password=hu', lineMax);
  wait(1000);
  expect(out.texts).toEqual([]);
  wait(10_000);
  take('nter2 b', service);
  take('a password=hu', { ...service, _LINE_BREAK: 'pid-change' });
  take('nter2 b', service);
  expect([out.texts, out.losses]).toEqual([[...expected, ...expected], []]);
});

test('a piece whose beginning is lost is withheld', async () => {
  const journal = await journalOf({ mask });
  const { out, take } = journal;
  take('nter2', docker(2, true));
  take('a 1234', docker(1, false));
  take('nter2', docker(3, true));
  take('b password=hu', lineMax);
  await journal.loseKey();
  take('nter2', service);
  take('c password=hu', lineMax);
  journal.lines().skip(out);
  take('nter2', service);
  take('next', service);
  expect(out.texts).toEqual(['a ***', 'c password=***', 'next']);
  expect(out.losses.filter(({ cause }) => cause === 'withheld').map(({ bytes }) => bytes)).toEqual([5, 4, 5, 5, 5]);
});

test.each([
  [{ mask }, ['native', 'second', 'whole', 'late']],
  [{}, ['nter2', 'native', 'second', 'nter2', 'whole', 'late']],
])('with %j, the first entries of the streams after a gap give %j', async (settings, expected) => {
  const { out, take, lines } = await journalOf(settings);
  lines().beginDoubt(5 - 10_000_000);
  take('nter2', service);
  take('native', {});
  take('second', service);
  take('nter2', podman);
  take('whole', { CONTAINER_ID: 'd', _COMM: 'dockerd' });
  take('late', { ...service, _STREAM_ID: 'other' });
  expect([out.texts, out.losses.length, lines().save()]).toEqual([expected, 6 - expected.length, undefined]);
});

test.each([
  [{ mask }, ['a password=***', 'next', 'next', 'b ***'], [5, 5]],
  [{}, ['a password=hu', 'nter2', 'next', 'nter2', 'next', 'b 12345678'], []],
])('with %j, the entries after suppressed ones give %j', async (settings, expected, withheld) => {
  const { out, take } = await journalOf({ ...settings, journald: { matches: '_PID=7' } });
  const [shop, other] = [
    { ...service, _SYSTEMD_UNIT: 'shop.service' },
    { ...service, _STREAM_ID: 'other', _SYSTEMD_UNIT: 'other.service' },
  ];
  take('a password=hu', { ...lineMax, ...shop });
  take('b 1234', { ...lineMax, ...other });
  take('Suppressed 12 messages from shop.service', { _TRANSPORT: 'driver' });
  take('Suppressed 12 messages from other.service', { _TRANSPORT: 'journal' });
  for (const _STREAM_ID of ['s', 'unseen']) for (const text of ['nter2', 'next']) take(text, { ...shop, _STREAM_ID });
  take('5678', other);
  expect([out.texts, out.losses.map(({ bytes }) => bytes)]).toEqual([expected, withheld]);
});

test('the open lines are bounded, and those that give way are stored', async () => {
  const { out, take, lines } = await journalOf({});
  for (let stream = 0; stream < 10; stream += 1) take('x'.repeat(30_000), { ...lineMax, _STREAM_ID: String(stream) });
  expect(lines().save()?.length).toBeLessThan(3 * limits.recordBytes);
  lines().flush(out, true);
  expect(out.texts).toEqual(Array(10).fill('x'.repeat(30_000)));
});

test.each([1.1, 5.1])('with %d times too many open lines, the rest of the oldest is withheld', async (times) => {
  const { out, take } = await journalOf({ mask });
  take('a password=hu', lineMax);
  for (let stream = 0; stream < (times * limits.recordBytes) / 512; stream += 1)
    take('x ', { ...lineMax, _STREAM_ID: String(stream) });
  take('nter2', service);
  expect([out.texts[0], out.texts.includes('nter2')]).toEqual(['a password=***', false]);
  expect(out.losses.at(-1)).toMatchObject({ cause: 'withheld', bytes: 5 });
});

test('a garbled message that may hide a match is withheld', async () => {
  const { out, take } = await journalOf({ mask: 'contraseña=(?<v>\\S+)' });
  take('contrase\ufffda=hunter2', service);
  expect([out.texts, out.losses]).toMatchObject([[], [{ cause: 'withheld' }]]);
});
