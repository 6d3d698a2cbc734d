import fc from 'fast-check';
import { expect, test } from 'vitest';
import { LogboomError } from '../../../../src/lib/base/errors.js';
import { lumberjackFormat } from '../../../../src/services/protocols/lumberjack/format.js';
import { countEvents } from '../../../../src/services/protocols/lumberjack/frames.js';
import { WindowReader } from '../../../../src/services/protocols/lumberjack/window-reader.js';
import { decodeRecords } from '../../../support/ingest.js';
import { rounds } from '../../../support/rounds.js';
import { splitBytes } from '../../../support/split-bytes.js';
import { compressedFrame, eventFrame, frame, windowOf } from '../../../support/tcp-listeners.js';

const decode = (...events: readonly (object | string)[]) =>
  decodeRecords(lumberjackFormat, Buffer.concat(events.map((event) => eventFrame(1, event))), { nowMs: Date.now() })
    .records;

/** Each window as its acknowledgement and its messages. */
async function readAll(bytes: Buffer, sizes: readonly number[] = []): Promise<[number, string[]][]> {
  const chunks = splitBytes(bytes, sizes);
  const bytesMax = 10_000;
  const reader = new WindowReader({
    bytesMax,
    read: () => Promise.resolve(chunks.shift()),
    reserve: () => Promise.resolve(),
    count: (compressed) => Promise.resolve(countEvents.run({ frame: compressed, bytesMax })),
  });
  const windows: [number, string[]][] = [];
  for (let window; (window = await reader.next());) {
    const { records } = decodeRecords(lumberjackFormat, window.frames, { nowMs: Date.now() });
    windows.push([window.lastSequence, records.map(({ text }) => text)]);
  }
  return windows;
}

test("Filebeat's fields become value, timestamp, labels and attributes", () => {
  const event = String.raw`{"@timestamp":"2023-11-14T22:13:20.000000002Z","@metadata":{"beat":"filebeat"},"message":"a\n\"é\"",
    "host":{"name":"web"},"agent":{"type":"filebeat","ephemeral_id":"e"},"tags":["x"],
    "log":{"level":"warn","offset":9007199254740993,"file":{"path":"/a.log"}},"trace":{"id":"0af7"}}`;
  const [record, next] = decode(event, { message: 'b', host: { name: 'db' } });
  expect(record).toMatchObject({ text: 'a\n"é"', timestamp: 1700000000_000_000_002n });
  expect(record?.labels).toEqual({ host: 'web', 'agent.type': 'filebeat', 'log.file.path': '/a.log' });
  expect(record?.attributes).toEqual({
    ...{ '@metadata.beat': 'filebeat', 'agent.ephemeral_id': 'e', tags: '["x"]' },
    ...{ level: 'warn', 'log.offset': '9007199254740993', trace_id: '0af7' },
  });
  expect(next?.labels).toEqual({ host: 'db' });
});

test('no event is rejected: an odd one is stored whole, a huge one is cut, and both say so', () => {
  const wide = Object.fromEntries(Array.from({ length: 2000 }, (_, index) => [`k${index}`, 1]));
  const deep = `${'{"a":'.repeat(100)}1${'}'.repeat(100)}`;
  const records = decode(
    '{"broken',
    '[1]',
    deep,
    wide,
    { cpu: 1, '@timestamp': 'soon' },
    { message: 'x'.repeat(2 ** 21) },
  );
  expect(records.slice(0, 5).map(({ text, attributes }) => [text, attributes])).toEqual([
    ['{"broken', { unparsed: 'not a JSON object' }],
    ['[1]', { unparsed: 'not a JSON object' }],
    [deep, { unparsed: 'too many fields' }],
    [JSON.stringify(wide), { unparsed: 'too many fields' }],
    [
      '{"cpu":1,"@timestamp":"soon"}',
      { cpu: '1', '@timestamp': 'soon', parse_error: expect.stringContaining('"soon" cannot be read') as string },
    ],
  ]);
  expect(records[5]!.value.length).toBeGreaterThan(1_000_000);
  expect(records[5]!.value.length + Number(records[5]!.attributes['truncated_bytes'])).toBe(2 ** 21);
});

test('any split of any mix of plain and compressed frames gives the same windows', async () => {
  const group = fc.tuple(
    fc.boolean(),
    fc.array(fc.string({ maxLength: 300, size: 'max' }), { minLength: 1, maxLength: 3 }),
  );
  const windows = fc.array(fc.array(group, { maxLength: 3 }), { maxLength: 3 });
  const sizes = fc.array(fc.integer({ min: 1, max: 200 }), { minLength: 1 });
  await fc.assert(
    fc.asyncProperty(windows, sizes, async (sent, split) => {
      const frames = sent.flatMap((groups) => {
        let sequence = 0;
        const body = groups.flatMap(([isCompressed, messages]) => {
          const events = messages.map((message) => eventFrame(++sequence, { message }));
          return isCompressed ? [compressedFrame(events)] : events;
        });
        return [frame('2W', [sequence]), ...body];
      });
      const expected = sent.map((groups) => groups.flatMap(([, messages]) => messages));
      expect(await readAll(Buffer.concat(frames), split)).toEqual(expected.map((texts) => [texts.length, texts]));
    }),
    { numRuns: rounds(40, 400) },
  );
});

const one = frame('2W', [1]);
const event = eventFrame(1, {});
const half = compressedFrame([eventFrame(1, { message: 'x'.repeat(6000) })]);

test.each<[string, Buffer[], RegExp]>([
  ['version 1', [frame('1W', [1])], /must speak Lumberjack v2/],
  ['an event without a window', [event], /expected a window/],
  ['a window within a window', [one, one], /expected an event/],
  ['more events than announced', [one, compressedFrame([event, event])], /announced 1 events and holds 2/],
  ['fewer events than announced', [frame('2W', [2]), event], /ended within a window/],
  ['nested compression', [one, compressedFrame([compressedFrame([event])])], /expected an event/],
  ['an empty compressed frame', [one, compressedFrame([])], /holds no event/],
  ['half an event in a compressed frame', [one, compressedFrame([event.subarray(0, 8)])], /shorter than its length/],
  ['damaged zlib data', [one, frame('2C', [3], Buffer.from('abc'))], /not valid zlib/],
  ['a length over the limit, before its bytes', [one, frame('2J', [1, 2 ** 32 - 1])], /ingest\.bodyBytes/],
  ['a frame that inflates over the limit', [one, compressedFrame([Buffer.alloc(1e6)])], /ingest\.bodyBytes/],
  ['frames that together inflate over the limit', [frame('2W', [2]), half, half], /ingest\.bodyBytes/],
])('%s is refused', (_, frames, message) => expect(readAll(Buffer.concat(frames))).rejects.toThrow(message));

test('damaged bytes give windows or a refusal, never another error', async () => {
  const sound = Buffer.concat([windowOf(['a', 'b']), windowOf(['c'], { compressed: true })]);
  await fc.assert(
    fc.asyncProperty(fc.array(fc.tuple(fc.nat(sound.length - 1), fc.nat(255)), { maxLength: 3 }), async (changes) => {
      const bytes = Buffer.from(sound);
      for (const [at, byte] of changes) bytes[at] = byte;
      await readAll(bytes).catch((error: unknown) => expect(error).toBeInstanceOf(LogboomError));
    }),
    { numRuns: rounds(100, 1000) },
  );
});
