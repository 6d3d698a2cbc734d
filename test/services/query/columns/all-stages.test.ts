/** Pipelines of all stages give on a segment what the naive evaluator gives, and need no records to do so. */
import fc from 'fast-check';
import { beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { isLogboomError } from '../../../../src/lib/base/errors.js';
import { Hit } from '../../../../src/lib/proto/generated/logboom/v1/query.js';
import { matchBatches } from '../../../../src/services/alerts/search/match-task.js';
import { BlockRows } from '../../../../src/services/query/columns/block-rows.js';
import { inErasureMode } from '../../../../src/services/query/common/modes.js';
import { decodePages } from '../../../../src/services/query/common/masked-pages.js';
import { allTime } from '../../../../src/services/query/common/records.js';
import type { SearchSegment } from '../../../../src/services/query/common/segments.js';
import type { ShardSearch } from '../../../../src/services/query/common/shard-search.js';
import { unpackHits } from '../../../../src/services/query/scan/packing.js';
import { searchSegments, type SegmentsOutput } from '../../../../src/services/query/scan/segment-search.js';
import { SegmentBlocks } from '../../../../src/services/query/scan/segment-blocks.js';
import { SeededRandom, testSeed } from '../../../integration/support/random.js';
import { rounds } from '../../../support/rounds.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';
import { limits, seriesOf, stepsOf } from '../metrics/support.js';
import * as metrics from '../naive/metrics.js';
import { asInLoki, isSeenByLogql, keyOf, type StoredRecord } from '../naive/model.js';
import { times } from '../naive/random-records.js';
import * as stages from '../naive/stages.js';
import { batchOf, writeBatches, writeLines, type Line } from '../segment/support.js';

let folder = '';
beforeEach(async () => void (folder = await temporaryDirectory()));

const steps = stepsOf(10);
const keys = ['a', 'b', 'n', 'app', 'req'];
const names = [...keys, 'a', 'b', 'req_b', 'app_extracted', 'a_extracted', 'service_name'];
const texts = ['x', 'x', 'y', 'é', '1', '2', '30'];

function search({ toSeq, ...rest }: SearchSegment, asked: ShardSearch): SegmentsOutput & { type: 'searched' } {
  const input = { search: asked, topic: 'web', shard: 0, limits, range: { fromSeq: 0, toSeq }, budgetMs: Infinity };
  const output = searchSegments({ ...input, works: [{ segment: { ...rest, toSeq } }] });
  if (output.type !== 'searched') throw new Error(output.type);
  return output;
}

const objectOf = (pairs: readonly { key: string; value: string }[]): Record<string, string> =>
  Object.fromEntries(pairs.map(({ key, value }) => [key, value]));

const hitsOf = (segment: SearchSegment, query: string, limit = 999): Hit[] =>
  unpackHits(
    search(segment, { type: 'hits', query, time: allTime, direction: 'forward', limit, bytesMax: 1e9 }).hits,
  ).map(({ bytes }) => Hit.decode(bytes));

async function samplesOf(segment: SearchSegment, query: string): Promise<Record<string, number | undefined>> {
  const series = await seriesOf(query, [search(segment, { type: 'samples', query, leaf: 0, steps }).partial], steps);
  return Object.fromEntries(series.map(({ labels, values }) => [keyOf(objectOf(labels)), values[0]]));
}

function randomLines(random: SeededRandom): Line[] {
  const pairs = (most: number): Record<string, string> =>
    Object.fromEntries(times(random.below(most + 1), () => [random.pick(keys), random.pick(texts)]));
  const json = (): string => JSON.stringify({ ...pairs(3), ...random.pick([{}, { req: pairs(2) }]) });
  const logfmt = (): string =>
    Object.entries(pairs(3))
      .map((pair) => pair.join('='))
      .join(' ');
  const all = [
    json,
    json,
    logfmt,
    () => `${logfmt()} c=d=e ${logfmt()}`,
    () => `\u001b[31mred\u001b[0m ${logfmt()}`,
    () => JSON.stringify({ ...pairs(2), _entry: json() }),
    () => JSON.stringify({ 'req.b': random.pick(texts) }),
  ];
  const kinds = times(random.between(1, 4), () => random.pick(all));
  const [sources, attributesMax] = [times(3, () => pairs(1)), random.below(2)];
  return times(random.between(1, 80), (at) => ({
    value: random.pick(kinds)(),
    timeNanos: BigInt(at + 1),
    labels: random.pick(sources),
    attributes: pairs(attributesMax),
  }));
}

const recordsOf = (lines: readonly Line[]): StoredRecord[] =>
  lines.map((line, seq) => ({
    ...{ topic: 'web', shard: 0, seq, timeNanos: line.timeNanos ?? 0n, timestampNanos: undefined },
    value: Buffer.from(line.value),
    labels: Object.entries(line.labels ?? {}),
    attributes: Object.entries(line.attributes ?? {}),
  }));

function randomStage(random: SeededRandom): stages.Step {
  const name = (): string => random.pick(names);
  const choices = (): stages.Choice[] => times(2, () => random.pick<stages.Choice>([[name()], [name(), 'x']]));
  return random.pick([
    ...times(2, () => () => stages.json),
    () => stages.jsonPath(random.pick(keys), random.pick([['a'], ['req', 'b'], ['req'], ['req.b']])),
    () => random.pick([stages.logfmt, stages.logfmt, stages.strictLogfmt]),
    () => random.pick([stages.unpack, stages.decolorize]),
    () => stages.capturing('| regexp `[ab]\\W+(?P<b>[^\\s",]+)`', /[ab]\W+(?<b>[^\s",]+)/u),
    () => stages.capturing('| pattern "<_>=<a> <n>"', /^[^=]*=(?<a>[^ ]*) ?(?<n>.*)/u),
    () => stages.lineFormat(random.pick(['', 'a=']), [name()]),
    () => stages.labelFormat(random.pick(keys), '', times(random.between(1, 2), name)),
    () => stages.rename(random.pick(keys), name()),
    () => stages.dropOrKeep(random.pick(['drop', 'drop', 'keep']), choices()),
    () => stages.contains([random.pick(texts)], random.below(2) === 0),
    ...times(2, () => () => stages.labelFilter(stages.equals(name(), random.pick(['', 'x']), random.below(2) === 0))),
    () => stages.labelFilter(stages.compares('n', '>', '1', 'number')),
  ])();
}

it('any pipeline gives what the naive evaluator gives', async () => {
  const property = fc.asyncProperty(fc.noBias(fc.noShrink(fc.nat())), async (seed) => {
    const random = new SeededRandom(seed);
    const lines = randomLines(random);
    const { segment } = writeLines(folder, lines, { blockBytes: random.pick([256, 2 ** 20]) });
    const records = recordsOf(lines);
    for (let round = 0; round < 12; round += 1) {
      const ending = random.pick(['', asInLoki]);
      const chosen = times(random.between(1, 6), () => randomStage(random));
      const log = stages.logQuery([], chosen);
      const text = `${log.selector} ${log.stages}${ending}`;
      const found = hitsOf(segment, text).map(({ seq, line, labels, attributes, parsed }) => {
        const fields = [...labels, ...attributes, ...parsed].filter(({ key }) => key !== '__error_details__');
        return [seq, Buffer.from(line).toString(), keyOf(objectOf(fields.filter(isSeenByLogql)))];
      });
      const rows = log.rows(records, text);
      expect(found, text).toEqual(rows.map((row) => [row.record.seq, row.line.toString(), keyOf(row.values())]));

      const noErrors = [stages.labelFilter(stages.equals('__error__', '')), stages.dropOrKeep('drop', [['__error__']])];
      const range = metrics.overTime({
        ...{ rangeMs: 10_000, offsetMs: 0, share: 0, isRangeFirst: false },
        operation: random.pick(['count_over_time', 'count_over_time', 'bytes_over_time']),
        log: stages.logQuery([], [...chosen, random.pick(noErrors)]),
      });
      const grouping = {
        mode: random.pick(['by', 'by', 'without'] as const),
        names: times(2, () => random.pick(names)),
      };
      const metric = metrics.aggregate('sum', range, grouping, true);
      const query = metric.text + ending;
      const expected = metric.over(records, query)(10_000);
      expect(await samplesOf(segment, query), query).toEqual(
        Object.fromEntries(expected.map(({ labels, value }) => [keyOf(labels), value])),
      );
    }
  });
  await fc.assert(property, { numRuns: rounds(25, 250), seed: testSeed() });
});

it('counts by the summaries of segments that share sources, but not attributes, as the naive evaluator counts', async () => {
  const random = new SeededRandom(testSeed());
  const sources: Line['labels'][] = [{ app: 'x', a: 'x' }, { app: 'y', a: '1', b: 'x' }, { app: 'y' }];
  const parts = times(4, (part) =>
    randomLines(random).map((line) => ({
      ...line,
      labels: random.pick(sources),
      attributes: part % 2 === 0 ? {} : { [part === 1 ? 'a' : 'b']: random.pick(texts) },
    })),
  );
  const works = parts.map((lines, part) => writeBatches(folder, [batchOf(100 * part, lines)]));
  const input = { topic: 'web', shard: 0, limits, range: { fromSeq: 0, toSeq: 400 }, budgetMs: Infinity, works };
  const dropErrors = { ...stages.dropOrKeep('drop', [['__error__']]), text: '| drop __error__' };
  const parsers = [stages.json, stages.logfmt, dropErrors];
  const rowsOf = vi.spyOn(SegmentBlocks.prototype, 'rowsOf');
  onTestFinished(() => rowsOf.mockRestore());
  for (let round = rounds(60, 600); round > 0; round -= 1) {
    const [filtered = '', grouped = ''] = times(2, () => random.pick(['app', 'app', 'a', 'b', 'app_extracted']));
    const filter = stages.labelFilter(stages.equals(filtered, random.pick(['', 'x']), random.below(2) === 0));
    const range = metrics.overTime({
      ...{ rangeMs: 10_000, offsetMs: 0, share: 0, isRangeFirst: false },
      operation: 'count_over_time',
      log: stages.logQuery([], [...random.pick([parsers, []]), filter]),
    });
    const metric = metrics.aggregate('sum', range, { mode: 'by', names: [grouped] }, true);
    const query = metric.text + random.pick(['', asInLoki]);
    rowsOf.mockClear();
    const output = searchSegments({ ...input, search: { type: 'samples', query, leaf: 0, steps } });
    const series = await seriesOf(query, output.type === 'searched' ? [output.partial] : [], steps);
    const expected = metric.over(recordsOf(parts.flat()), query)(10_000);
    expect(new Map(series.map(({ labels, values }) => [keyOf(objectOf(labels)), values[0]])), query).toEqual(
      new Map(expected.map(({ labels, value }) => [keyOf(labels), value])),
    );
    if (filtered === 'app' && grouped === 'app') expect(rowsOf, query).not.toHaveBeenCalled();
  }
});

const habits: Record<string, (at: number) => string> = {
  text: (at) => `Accepted key from 10.0.${at % 3}.${at} port ${at % 4}`,
  colour: (at) => `\u001b[32mok\u001b[0m port=${at % 4}`,
  packed: (at) => JSON.stringify({ user: `u${at}`, _entry: `port=${at % 4}` }),
  json: (at) => JSON.stringify({ app: `a${at % 2}`, msg: `request ${at} on ${at % 4}`, net: { 'peer-port': at % 4 } }),
};

it.each([
  ['text', '| pattern "<_> from <ip> port <port>"'],
  ['text', '| regexp `from (?P<ip>[0-9.]+) port (?P<port>\\d)`'],
  ['text', '| decolorize | pattern "<_> port <port>"'],
  ['colour', '| decolorize |= "ok port" | logfmt'],
  ['colour', '| logfmt --strict'],
  ['packed', '| unpack | logfmt | user!=""'],
  ['json', '| json port=`net["peer-port"]`'],
  ['json', '| json | line_format "{{.msg}}" |= "request" | pattern "<_> on <port>"'],
  ['json', '| json | app_extracted!="" | label_format port=`{{.msg | trunc -1}}`'],
])('makes no record of %s lines for %s', async (app, pipeline) => {
  const lines = times(400, (at) => ({ value: habits[app]!(at), timeNanos: BigInt(at + 1), labels: { app } }));
  const { segment } = writeLines(folder, lines, { blockBytes: 4096 });
  const recordAt = vi.spyOn(BlockRows.prototype, 'recordAt');
  const samples = await samplesOf(
    segment,
    `sum by (port) (sum_over_time({} ${pipeline} | port > 1 | label_format n="{{.port}}" | unwrap n [10s]))`,
  );
  expect(samples).toEqual({ [keyOf({ port: '2' })]: 200, [keyOf({ port: '3' })]: 300 });
  expect(recordAt).not.toHaveBeenCalled();
  const hits = hitsOf(segment, `{} ${pipeline} | port="3" | line_format "{{__line__}}!"`, 5);
  expect([hits.map(({ seq }) => seq), recordAt.mock.calls.length]).toEqual([[3, 7, 11, 15, 19], 5]);
  recordAt.mockRestore();
});

it('makes records only of the hits that it returns, though every block has some', async () => {
  const lines = times(2000, (at) => ({
    value: JSON.stringify({ status: at % 3 === 0 ? 503 : 200 }),
    timeNanos: BigInt(at + 1) * 1_000_000n,
    labels: { pod: `pod-${at % 10}` },
  }));
  const { segment } = writeLines(folder, lines, { blockBytes: 4096 });
  const recordAt = vi.spyOn(BlockRows.prototype, 'recordAt');
  const hits = hitsOf(segment, '{} | json | line_format "{{.pod}}" | status=503', 8);
  expect([hits.map(({ seq }) => seq), recordAt.mock.calls.length]).toEqual([times(8, (at) => 3 * at), 8]);
  recordAt.mockRestore();
});

it('serves patterns, alerts and erasures too', () => {
  const lines = times(30, (at) => ({ value: at < 29 ? `{"n":${at},"who":"ada"}` : '{"who":"ada",', timeNanos: 1n }));
  const { segment } = writeLines(folder, lines);
  const query = '{} | json | line_format "{{.who}} came" | who="ada" | n !~ ".."';
  const recordAt = vi.spyOn(BlockRows.prototype, 'recordAt');
  const { partial } = search(segment, {
    type: 'shapes',
    query,
    time: allTime,
    originNanos: 0n,
    leftOut: 0,
    bytesMax: 1e6,
  });
  const pages = decodePages(partial).map(({ kinds, seqs }) => [kinds.map(({ example }) => example), seqs.length]);
  expect([pages, recordAt.mock.calls.length]).toEqual([[[['ada came'], 11]], 11]);
  recordAt.mockRestore();

  // The line that is cut short might have had a longer number.
  expect(hitsOf(segment, inErasureMode(query)).map(({ seq }) => seq)).toEqual(times(10, (at) => at));

  const rules = [{ expr: query, by: [], wanted: [], matchesMax: 1 }];
  const range = { fromSeq: 0, toSeq: lines.length };
  const { results } = matchBatches({ topic: 'web', shard: 0, batches: [batchOf(0, lines)], range, rules });
  expect(results).toMatchObject([
    [{ count: 11, samples: expect.arrayContaining([expect.objectContaining({ line: 'ada came' })]) as unknown }],
  ]);
});

it('takes linear time for a chain of stages that each read two labels of the one before', async () => {
  const { segment } = writeLines(
    folder,
    times(4, (at) => ({ value: `a=${at % 2} b=x`, timeNanos: 1n })),
  );
  const chain =
    '| label_format c=a | label_format a=c | label_format b=`{{.b}}{{if .a}}{{end}}`, a=`{{.a}}{{if .b}}{{end}}`';
  const samples = await samplesOf(segment, `sum by (a, b) (count_over_time({} | logfmt ${chain.repeat(30)} [10s]))`);
  expect(Object.values(samples)).toEqual([2, 2]);
});

it('fails a metric query on a template that fails, though nobody reads its line', async () => {
  const { segment } = writeLines(
    folder,
    times(4, (at) => ({ value: `n=${at}`, timeNanos: 1n })),
  );
  const query = 'sum(count_over_time({} | logfmt | line_format "{{div 1 .n}}" [10s]))';
  await expect(samplesOf(segment, query)).rejects.toSatisfy((error) => isLogboomError(error, 'QUERY_FAILED'));
});
