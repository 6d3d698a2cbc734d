import fc from 'fast-check';
import { expect, test } from 'vitest';
import { allTime } from '../../../../src/services/query/common/records.js';
import { TopHits } from '../../../../src/services/query/scan/top-hits.js';
import { LiteralFinder } from '../../../../src/services/query/filter/literal-finder.js';
import { packHits, unpackHits } from '../../../../src/services/query/scan/packing.js';
import { filterTask, planTask } from '../../../../src/services/query/scan/tasks.js';
import { rounds } from '../../../support/rounds.js';
import { batchOf } from '../records/batches.js';

test('a literal finder passes over no match', () => {
  const text = (maxLength: number): fc.Arbitrary<string> =>
    fc.string({ unit: fc.constantFrom(...'aAb@`é\0'), maxLength, size: 'max' });
  const literals = fc.array(fc.record({ text: fc.oneof(text(4), text(50)), ignoresCase: fc.boolean() }), {
    minLength: 1,
    maxLength: 3,
  });
  const property = fc.property(literals, text(40), text(40), fc.nat(), (given, before, after, choice) => {
    const finder = new LiteralFinder(
      given.map(({ text, ignoresCase }) => ({
        bytes: Buffer.from(ignoresCase ? text.toLowerCase() : text),
        ignoresCase,
      })),
    );
    const bytes = Buffer.from(before + (given[choice % given.length]?.text ?? '') + after);
    fc.pre(finder.open(bytes));
    const places = [];
    for (let at = finder.find(0); at >= 0; at = finder.find(at + 1)) places.push(at);
    expect(places).toContain(Buffer.byteLength(before));
  });
  fc.assert(property, { numRuns: rounds(500, 5000) });
});

test('a literal finder stops only where a literal is', () => {
  const finder = new LiteralFinder([
    { bytes: Buffer.from('Error'), ignoresCase: false },
    { bytes: Buffer.from('fatal'), ignoresCase: true },
  ]);
  finder.open(Buffer.from(`error, Error, FATAL, ${'E.r.r'.repeat(40_000)}Error, Erro`));
  expect([0, 8, 15, 200_022].map((from) => finder.find(from))).toEqual([7, 14, 200_021, -1]);
});

test('filtering answers hits by seq, and where to go on', async () => {
  const records = ['hit', 'no', 'hit', 'hit', 'no'].map((line, at) => ({ line, timeNanos: BigInt(-at) }));
  const batches = [batchOf(10, records), batchOf(15, records)];
  const filter = async (fromSeq: number, toSeq: number, bytesMax = 1e6): Promise<unknown> => {
    const input = { query: '{} |= "hit"', topic: 'app', shard: 0, batches, range: { fromSeq, toSeq }, bytesMax };
    const { hits, nextSeq } = await filterTask.run(input);
    return [hits.map(({ seq }) => seq), nextSeq];
  };
  expect(await filter(11, 18)).toEqual([[12, 13, 15, 17], 18]);
  expect(await filter(14, 99)).toEqual([[15, 17, 18], 20]);
  expect(await filter(11, 99, 1)).toEqual([[12], 13]);
});

test('a plan has the topics that each pipeline can match', async () => {
  const topics = ['web', 'db'];
  expect(await planTask.run({ query: '{app="x", topic!="db"} | json', topics })).toMatchObject({ topics: [['web']] });
  const query = 'rate({topic=~"d."}[1m]) / rate({app="x"}[1m])';
  expect(await planTask.run({ query, topics })).toMatchObject({ query: { type: 'binary' }, topics: [['db'], topics] });
  for (const bad of ['{} |~ "("', 'sum_over_time({} | unwrap a | b=~"(" [1m])']) {
    expect(() => planTask.run({ query: bad, topics: [] })).toThrow(
      expect.objectContaining({ reason: 'QUERY_INVALID' }),
    );
  }
});

test('a page does not keep the memory of hits that have left it', () => {
  const search = { type: 'hits', query: '{}', time: allTime, direction: 'forward', limit: 40, bytesMax: 1000 } as const;
  const page = new TopHits(search);
  for (let seq = 0; seq < 40; seq++) {
    const stays = { timeNanos: 0n, seq, bytes: Uint8Array.of(seq) };
    const leaves = { timeNanos: 1n, seq, bytes: new Uint8Array(2 ** 20) };
    page.add(unpackHits(packHits([stays, leaves])));
  }
  const hits = page.settle();
  expect(hits.map(({ seq, bytes }) => [seq, ...bytes])).toEqual(Array.from({ length: 40 }, (_, seq) => [seq, seq]));
  const buffers = [...new Set(hits.map(({ bytes }) => bytes.buffer))];
  expect(buffers.reduce((sum, { byteLength }) => sum + byteLength, 0)).toBeLessThan(11 * 2 ** 20);
});

test('the regular expressions of all parts of a query share one limit', () => {
  const large = `\`${'a{1000}'.repeat(9)}\``;
  const leaves = [
    `rate({a=~${large}} |~ ${large} [1m])`,
    `rate({} | a=~${large} | unwrap a | b=~${large} [1m])`,
    `rate({} | line_format ${JSON.stringify(`{{count ${large} ""}}`)} | drop a=~${large} [1m])`,
  ].join(' + ');
  expect(planTask.run({ query: leaves, topics: [] })).toHaveProperty('topics', [[], [], []]);
  expect(() => planTask.run({ query: `${leaves} + ${leaves}`, topics: [] })).toThrow('too large together');
});
