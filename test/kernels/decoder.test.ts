/** A request gives the same bytes and the same answer with the kernel as without it, or a producer's repeat would be a conflict. */
import { expect, it, vi } from 'vitest';
import { openRules } from '../../src/services/ingest-rules/request-rules.js';
import { decodeTask } from '../../src/services/ingest/decode-task.js';
import type { DecodeJob } from '../../src/services/ingest/group-decoder.js';
import { jsonFormat } from '../../src/services/protocols/http/records/json-format.js';
import { JsonRecordMapper, type JsonOptions } from '../../src/services/protocols/http/records/json-records.js';
import { splitBody } from '../../src/services/protocols/shippers/common/split.js';
import { bulkFormat } from '../../src/services/protocols/shippers/elasticsearch/format.js';
import { SeededRandom, testSeed } from '../integration/support/random.js';
import { setsOf } from '../services/ingest-rules/decoder.js';
import { decodeRecords, testLimits } from '../support/ingest.js';
import { rounds } from '../support/rounds.js';
import { anyJsonBody, anyTime, fieldNames, filler, nowMs } from './json-bodies.js';

const task = decodeTask([jsonFormat, bulkFormat], async () => openRules);
const named: JsonOptions = { labels: [], messageFields: ['m'], timeFields: ['t'], keyFields: [], labelFields: ['a'] };

/** This line makes a body large enough for the kernel, which leaves the line itself because it is indented. */
const padding = ` ${filler}`;

async function decode(job: DecodeJob) {
  const { outcomes, shards } = await task.run(job);
  const batches = shards.flatMap(({ shard, batches }) =>
    batches.map((batch) => ({ ...batch, shard, compressed: Buffer.from(batch.compressed).toString('base64') })),
  );
  return { outcomes, batches };
}

/** Returns how many lines the kernel has written. */
async function compare(job: DecodeJob): Promise<number> {
  // The thread's cache of label sets may overflow in this run, which changes the bytes, but then not in the next two.
  if (!job.routing.isPinned) await decode(job);
  const read = vi.spyOn(JsonRecordMapper.prototype, 'tryUsualLine');
  try {
    const actual = await decode(job);
    const taken = read.mock.results.filter(({ value }) => value >= 0).length;
    read.mockReturnValue(-1);
    const shown = JSON.stringify({ ...job, body: Buffer.from(job.body).toString('latin1', 0, 4000) });
    expect(actual, shown).toEqual(await decode(job));
    return taken;
  } finally {
    read.mockRestore();
  }
}

/** The request is a producer's, so that its bytes do not depend on what the thread has decoded before. */
function jobOf(lines: readonly (string | Buffer)[], options = named): DecodeJob {
  const body = Buffer.concat([...lines, padding].flatMap((line) => [Buffer.from(line), Buffer.from('\n')]));
  const request = { format: 'json', options, bodyBytes: body.length, encodings: [], defaultShard: 0, nowMs };
  const routing = { shardCount: 1, isPinned: true, hasLabelCodec: true };
  return { body, requests: [request], limits: testLimits, routing };
}

function anyOptions(random: SeededRandom): JsonOptions {
  const rarely = (): boolean => random.below(5) === 0;
  const names = (usual: string): string[] =>
    Array.from({ length: random.pick([0, 1, 1, 2, 3]) }, () =>
      rarely() || rarely() ? random.pick(fieldNames) : usual,
    );
  return {
    messageFields: names('m'),
    timeFields: names(random.pick(['t', 't', 'time_utc'])),
    keyFields: rarely() && rarely() ? names('b') : [],
    labelFields: random.below(2) === 0 ? [] : [...names('a'), ...names('a.b')],
    labels: rarely() ? [['a', 'fixed']] : [],
    attributes: rarely() ? [['from', 'request']] : [],
    key: rarely() ? 'key' : undefined,
    recordsField: rarely() && rarely() ? 'list' : undefined,
    encoding: rarely() && rarely() ? 'windows-1252' : undefined,
    ...(rarely() ? { piece: { after: undefined, end: random.pick(['open', 'whole', 'cut'] as const) } } : {}),
    marksMessageField: rarely(),
    isShipped: random.below(2) === 0,
    cutsRecords: rarely(),
    isBinary: rarely(),
    hasProducer: rarely(),
    takesAnyCount: rarely(),
  };
}

const plan = {
  id: 1,
  text: JSON.stringify(setsOf({ drop: 'true', mask: 'secret' })),
  topic: 'web',
  targets: new Map(),
  isFinal: true,
};

/** Makes the body the second piece of a streamed request. */
function asLaterPiece(random: SeededRandom, body: Buffer, options: JsonOptions) {
  const before = Buffer.from(random.pick(['{"m":1}\n', '{"m":1}\n{"m":', '[{"m":1},\n', '{\n  "a": x\n', '{}\n  ']));
  const { report } = decodeRecords(jsonFormat, before, { ...options, piece: { after: undefined, end: 'open' } });
  return {
    format: jsonFormat.name,
    body: Buffer.concat([before.subarray(report.consumedBytes), body]),
    options: { ...options, piece: { after: report.progress, end: random.pick(['open', 'whole']) } },
  };
}

function anyJob(random: SeededRandom): DecodeJob {
  const rarely = (): boolean => random.below(5) === 0;
  const parts = Array.from({ length: random.between(1, 2) }, () => {
    const fields = anyOptions(random);
    if (rarely()) return asLaterPiece(random, anyJsonBody(random, 'json'), fields);
    if (random.below(3) > 0) return { format: jsonFormat.name, body: anyJsonBody(random, 'json'), options: fields };
    const { body, ranges, indexes } = splitBody(bulkFormat, anyJsonBody(random, 'bulk'), 'web').parts[0]!;
    return { format: bulkFormat.name, body, options: { fields, ranges, indexes } };
  });
  const requests = parts.map(({ body, ...part }) => ({
    ...part,
    bodyBytes: body.length,
    encodings: [],
    defaultShard: 1,
    nowMs,
    mode: random.pick([undefined, undefined, 'none', 'auto'] as const),
    zone: rarely() && rarely() ? 'Europe/Berlin' : undefined,
    given: rarely() ? '2023-11-01T00:00:00Z' : undefined,
  }));
  const records = {
    ...testLimits.records,
    ...(rarely() && { recordBytesMax: random.between(40, 400) }),
    ...(rarely() && { attributesPerRecordMax: 4, labelledAttributesPerRecordMax: 3 }),
    ...(rarely() && { attributeBytesPerRecordMax: random.between(10, 100), labelBytesPerSetMax: 20 }),
    ...(rarely() && { batchRecordsMax: 3 }),
  };
  return {
    body: Buffer.concat(parts.map(({ body }) => body)),
    requests,
    limits: { ...testLimits, records, nesting: rarely() ? random.between(1, 4) : 64 },
    routing: { shardCount: random.pick([2, 5]), isPinned: rarely(), hasLabelCodec: random.below(20) > 0 },
    plan: random.below(20) === 0 ? plan : undefined,
  };
}

it('decodes any request as TypeScript does, with any options', async () => {
  const random = new SeededRandom(testSeed());
  const count = rounds(80, 1000);
  let taken = 0;
  for (let round = 0; round < count; round += 1) taken += await compare(anyJob(random));
  expect(taken).toBeGreaterThan(2 * count);
});

it('reads times as TypeScript does', async () => {
  const random = new SeededRandom(testSeed());
  for (let round = 0; round < rounds(3, 100); round += 1) {
    // Every other time is usual, so that the kernel is not given up.
    const times = Array.from({ length: 1000 }, (_, index) => (index % 2 === 0 ? nowMs : anyTime(random)));
    expect(await compare(jobOf(times.map((t) => JSON.stringify({ t, m: '0123456789' }))))).toBeGreaterThan(530);
  }
});

/** TypeScript takes the first line with these labels. */
const first = `{"m":0,"t":${nowMs}}`;

it('takes nested objects, arrays, numbers, escapes and any script, and leaves what is invalid', async () => {
  const usual = String.raw`{"t":1700000000.5, "m":"\"é\"\n\u00e9\ud83d\ude00 日本", "a":{"b":-1.5e3,"c":[true,{}]},"d":null}`;
  const invalid = ['01', '"\t"', String.raw`"\'"`, '"\xe9"'].map((m) =>
    Buffer.from(`{"t":${nowMs},"m":${m}}`, 'latin1'),
  );
  const lines = [first, usual, ...invalid, `${usual}\r`];
  expect(await compare(jobOf(lines))).toBe(2);
});

it('reads a body of many windows, with lines of any size', async () => {
  const sizes = [0, 127, 128, 16_383, 16_384, 32_000, 100_000, 270_000, 5, ...new Array<number>(600).fill(2000)];
  const lines = sizes.map((size, index) => JSON.stringify({ m: `\n${index}`, t: nowMs, b: 'y'.repeat(size) }));
  expect(await compare(jobOf([first, ...lines]))).toBe(sizes.length - 1);
  const upToWindowEnd = `${first.slice(0, -1).padEnd(256 * 1024 - 2 * first.length - 3)}}`;
  expect(await compare(jobOf([first, first, `${upToWindowEnd} and more`, first]))).toBe(2);
});

it('leaves a line whose flattened keys are too many or too long', async () => {
  const below = (key: string, count: number): string => `{"m":0,"t":${nowMs},"${key}":{${'"":0,'.repeat(count)}"z":0}}`;
  const lines = [
    below('k', 1000),
    below('k', 1030),
    below('k', 10_000),
    below('k'.repeat(2048), 500),
    below('k'.repeat(2048), 600),
  ];
  expect(await compare(jobOf([first, ...lines, first]))).toBe(2);
});

it('repeats a label set in a batch where TypeScript does, when the caches overflow', async () => {
  const values = [
    ...Array.from({ length: 4200 }, (_, index) => index >> 1),
    ...Array.from({ length: 4200 }, (_, index) => index),
    0,
    0,
    1,
    4199,
  ];
  expect(await compare(jobOf(values.map((a) => JSON.stringify({ m: 'x', t: nowMs, a }))))).toBeGreaterThan(4000);
  // These fill the kernel's dictionary, and make its memory grow.
  const lines = [1, 1, 3000, 3000, 3001, 3000, 9000, 1].map((size) =>
    JSON.stringify({ m: 0, t: nowMs, a: 'x'.repeat(size) }),
  );
  expect(await compare(jobOf(lines, { ...named, labelFields: new Array<string>(200).fill('a') }))).toBe(4);
});
