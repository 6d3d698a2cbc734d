/** Columns change no answer: any query gives for a segment what it gives for the batches, on lines as ragged as they come. */
import fc from 'fast-check';
import { beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { isLogboomError } from '../../../../src/lib/base/errors.js';
import { MadeValues } from '../../../../src/services/query/columns/line-columns.js';
import { storedNames } from '../../../../src/services/query/columns/names.js';
import { inErasureMode, inLokiMode } from '../../../../src/services/query/common/modes.js';
import { allTime, type QueryBatch } from '../../../../src/services/query/common/records.js';
import type { SearchSegment } from '../../../../src/services/query/common/segments.js';
import type { ShardSearch, SearchStats } from '../../../../src/services/query/common/shard-search.js';
import type { LogQuery } from '../../../../src/services/query/common/syntax.js';
import { parseQuery } from '../../../../src/services/query/logql/parse.js';
import { allLabels, theLine, withErrorPair } from '../../../../src/services/query/pipeline/effects.js';
import { impliedNamesOf } from '../../../../src/services/query/pipeline/implied.js';
import { compilePipeline } from '../../../../src/services/query/pipeline/pipeline.js';
import { planOf, wholeEntry, type Plan } from '../../../../src/services/query/pipeline/plan.js';
import { compilationOf } from '../../../../src/services/query/pipeline/stage.js';
import { BatchReader } from '../../../../src/services/query/records/batch-reader.js';
import { searchBatches } from '../../../../src/services/query/scan/batch-scan.js';
import { packBatches, type PackedHits } from '../../../../src/services/query/scan/packing.js';
import { SegmentBlocks } from '../../../../src/services/query/scan/segment-blocks.js';
import { searchSegments } from '../../../../src/services/query/scan/segment-search.js';
import { withSegmentFile } from '../../../../src/services/query/segment/segment-file.js';
import type { ColumnValues } from '../../../../src/services/query/segment/values.js';
import { SeededRandom, testSeed } from '../../../integration/support/random.js';
import { rounds } from '../../../support/rounds.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';
import { limits, seriesOf } from '../metrics/support.js';
import { times } from '../naive/random-records.js';
import { batchOf, writeBatches, type Line } from '../segment/support.js';
import { WantedRecords } from '../../../../src/services/query/common/wanted-records.js';

let folder = '';
beforeEach(async () => void (folder = await temporaryDirectory()));

const names = [
  'a',
  'b',
  'a_b',
  'n',
  'level',
  'app',
  'service_name',
  'detected_level',
  'a_extracted',
  '__error__',
  'severity_text',
];
const keys = [
  'a',
  'a',
  'b',
  'n',
  'n',
  'a.b',
  'a_b',
  'level',
  'app',
  'service_name',
  'detected_level',
  'a_extracted',
  '__error__',
  'scope_b',
  'scope_name',
];
/** In a line, this character stands for a byte that is not UTF-8. */
const notUtf8 = '~';
const texts = [
  '',
  'x',
  'x',
  'y',
  'error',
  '1',
  '2',
  '2.50',
  '-0',
  '1e1',
  '.5',
  '7.',
  '0.1234567890123456789',
  'NaN',
  '3ms',
  '2KB',
  '10.0.0.1',
  'é"\\',
  'z'.repeat(300),
  'x\ufffd',
  `x${notUtf8}`,
];
const jsonValues = [
  ...texts.map((text) => JSON.stringify(text)),
  '1',
  '2',
  '2.5',
  '-3',
  'true',
  'null',
  '[1]',
  '{}',
  '{"b":2}',
  '{"b":"x"}',
  '{"b":{"n":1}}',
];
const secondMs = 1000;

function raggedLines(random: SeededRandom): Line[] {
  const some = <Item>(all: readonly Item[]): Item[] => times(random.between(1, 6), () => random.pick(all));
  // Each stream has habits, so that some columns are clean, constant or absent.
  const [own, values, ofFields, fieldKeys] = [some(keys), some(jsonValues), some(texts), some(keys)];
  const pairs = (max: number): Record<string, string> =>
    Object.fromEntries(times(random.below(max + 1), () => [random.pick(fieldKeys), random.pick(ofFields)]));
  const sources = times(random.between(1, 4), () => pairs(2));
  const [attributesMax, hasManyKeys] = [random.pick([0, 0, 1, 3]), random.below(6) === 0];
  const key = (): string => random.pick(own);
  const spare = (): string[] => (hasManyKeys ? times(random.below(40), () => `k${random.below(3000)}`) : []);
  const json = (): string =>
    `{${[...spare(), ...times(random.below(5), key)].map((name) => `"${name}":${random.pick(values)}`).join(',')}}`;
  const logfmt = (): string =>
    [...spare(), ...times(random.between(1, 4), key)].map((name) => `${name}=${random.pick(values)}`).join(' ');
  const kinds = some([
    json,
    json,
    json,
    logfmt,
    logfmt,
    () => json().slice(0, -2),
    () => `${json()} rest`,
    () => `\ufeff${json()}`,
    () => `ERROR ${logfmt()}`,
    () => '',
    () => `\u001b[31m${random.pick([json, logfmt])()}\u001b[0m`,
    () => JSON.stringify({ [key()]: random.pick(ofFields), _entry: random.pick([json, logfmt])() }),
  ]);
  // With so many sources, labels are decoded on demand and neighbouring runs are joined.
  const hasPods = random.below(3) === 0;
  const levels = some(['', 'info', 'error']);
  return times(random.between(hasPods ? 70 : 1, 120), (at) => ({
    value: Buffer.from(random.pick(kinds)()).map((byte) => (byte === notUtf8.charCodeAt(0) ? 0xff : byte)),
    timeNanos:
      BigInt(random.pick([at >> 4, at >> 4, random.below(8)]) * secondMs) * 1_000_000n +
      BigInt(random.pick([0, 0, 1, -1, 5e8])),
    labels: { ...random.pick(sources), ...(hasPods && { pod: `p${at}`, severity: random.pick(levels) }) },
    attributes: pairs(attributesMax),
  }));
}

function logQuery(random: SeededRandom): string {
  const name = (): string => random.pick([...names, ...names.slice(0, 4), 'k7']);
  const matcher = (): string =>
    `${name()}${random.pick(['=', '!=', '!=', '=~', '!~'])}"${random.pick(['', '', 'x', '1', 'error', 'unknown_service', 'x\ufffd'])}"`;
  const comparison = (): string =>
    random.pick([
      matcher,
      matcher,
      () => `${name()} ${random.pick(['>', '<=', '==', '!='])} ${random.pick(['0', '2', '2.5', '1ms', '1KB'])}`,
      () => `${name()} = ip("10.0.0.0/8")`,
    ])();
  const condition = (): string =>
    random.below(3) > 0 ? comparison() : `(${condition()} ${random.pick(['and', 'or', 'or'])} ${condition()})`;
  const target = (): string => name().replace('__error__', 'b');
  const template = (): string =>
    `\`${random.pick([
      `{{.${name()}}}`,
      `{{.${name()}}}`,
      `a={{.${name()}}} n={{.${name()}}}`,
      `{"b":"{{.${name()}}}"}`,
      `{{div 2 .${name()}}}`,
      `{{if .${name()}}}x{{end}}`,
      '{{__line__}}',
      '{{len .}}',
      `{{index . "${name()}"}}`,
      `{{with .${name()}}}{{.}}{{$.${name()}}}{{end}}`,
      '{{__timestamp__ | unixEpoch}}',
    ])}\``;
  const stages = [
    ...times(3, () => () => '| json'),
    ...times(3, () => () => `| ${condition()}`),
    () => '| logfmt',
    () => '| logfmt',
    () => `| logfmt a, b="${random.pick(['n', 'a.b'])}"`,
    () => `| json a, b=\`${random.pick(['n', '["a_b"]', 'level', 'k7'])}\``,
    () => '| json a_b, n, app',
    () => '| __error__=""',
    () => '| drop __error__',
    () => `| ${random.pick(['drop', 'keep'])} ${name()}, ${random.pick([name, name, matcher])()}`,
    () =>
      `${random.pick(['|=', '|= "" !=', '|~', '|= anywhere', '|= "" != anywhere'])} "${random.pick(['', 'x', 'a', 'error'])}"`,
    () => `| json ${name()}=\`${random.pick(['a.b', 'a.b', '["a.b"]', 'a.b.n', 'n.b', 'a[0]', '[0]'])}\``,
    () => random.pick(['| logfmt --strict', '| unpack', '| decolorize']),
    () => `| line_format ${template()}`,
    ...times(2, () => () => `| label_format ${target()}=${random.pick([name, template])()}`),
    () => `| label_format a=${random.pick([name, template])()}, b=${random.pick([name, template])()}`,
    () => `| pattern \`${random.pick(['', '<_>=', '<_>":'])}<${name()}>${random.pick([' <_>', ',<k8>', ''])}\``,
    () => `| regexp \`${random.pick(['', '=', ':"'])}(?P<${name()}>[\\w.é]+)\``,
  ];
  return `{${times(random.below(2), matcher).join()}} ${times(random.below(6), () => random.pick(stages)()).join(' ')}`;
}

function metricQuery(random: SeededRandom): string {
  const log = `${logQuery(random)} ${random.pick(['', '| drop __error__', '| __error__=""'])}`;
  const range = `[${random.pick(['1s', '2s', '1500ms', '1m'])}]`;
  const grouping = `${random.pick(['by', 'by', 'by', 'without'])} (${times(random.below(4), () => random.pick(names)).join()})`;
  if (random.below(3) > 0)
    return `sum ${grouping} (${random.pick(['count_over_time', 'bytes_over_time'])}(${log} ${range}))`;
  const unwrap = `| unwrap ${random.pick(['a', 'n', 'n', 'duration(a)', 'bytes(n)'])} ${random.pick(['', '| __error__=""', '| __error__="" | b!="x"'])}`;
  const operation = random.pick([
    'avg_over_time(',
    'min_over_time(',
    'last_over_time(',
    'quantile_over_time(0.7, ',
    'stdvar_over_time(',
  ]);
  return `${operation}${log} ${unwrap} ${range}) ${grouping}`;
}

const steps = { firstNanos: 1_000_000_000n, stepNanos: 1_000_000_000n, count: 7 };
const samplesOf = (query: string): ShardSearch => ({ type: 'samples', query, leaf: 0, steps });

/** Answers the work on the segment, unless the query fails on both. */
async function compare(
  segment: SearchSegment,
  batches: readonly QueryBatch[],
  search: ShardSearch,
  fromSeq = 0,
): Promise<SearchStats | undefined> {
  const input = { search, topic: 'web', shard: 0, limits, range: { fromSeq, toSeq: segment.toSeq } };
  let work: SearchStats | undefined;
  const answerOf = async (run: () => { hits: PackedHits; partial: Uint8Array }): Promise<unknown> => {
    try {
      const { hits, partial } = run();
      if (search.type === 'samples') return await seriesOf(search.query, [partial], steps);
      return Buffer.concat([hits.bytes, partial]).toString('latin1');
    } catch (error) {
      if (!isLogboomError(error, 'QUERY_FAILED')) throw error;
      return error.reason;
    }
  };
  const expected = await answerOf(() => searchBatches({ ...input, batches: packBatches(batches) }));
  const actual = await answerOf(() => {
    const output = searchSegments({ ...input, works: [{ segment }], budgetMs: Infinity });
    if (output.type !== 'searched') throw new Error(output.type);
    ({ work } = output);
    return output;
  });
  expect(actual, search.type === 'sources' ? search.selector : search.query).toEqual(expected);
  return work;
}

it('any query gives the same on columns as on records', async () => {
  let counted = 0;
  const numRuns = rounds(40, 400);
  const property = fc.asyncProperty(fc.noBias(fc.noShrink(fc.nat())), async (seed) => {
    const random = new SeededRandom(seed);
    const lines = raggedLines(random);
    const batches = times(Math.ceil(lines.length / 10), (at) => batchOf(10 * at, lines.slice(10 * at, 10 * at + 10)));
    const { segment } = writeBatches(folder, batches, { blockBytes: random.pick([64, 1024, 2 ** 20]) });
    const inMode = (query: string): string =>
      random.pick([inLokiMode(query), inLokiMode(query), query, query, inErasureMode(query)]);
    const time = random.pick([allTime, { startNanos: 1_000_000_000n, endNanos: 5_000_000_001n }]);
    for (let round = 0; round < 8; round += 1) {
      const fromSeq = random.pick([0, 0, random.below(lines.length)]);
      counted += (await compare(segment, batches, samplesOf(inMode(metricQuery(random))), fromSeq))?.blocksCounted ?? 0;
      const page = {
        direction: random.pick(['forward', 'backward'] as const),
        limit: random.pick([3, 999]),
        bytesMax: 1e9,
      };
      await compare(segment, batches, { type: 'hits', query: inMode(logQuery(random)), time, ...page }, fromSeq);
    }
    const selector = inMode(logQuery(random).replace(/}.*/, '}'));
    await compare(segment, batches, { type: 'sources', selector, time, by: [], namesOnly: false, limit: 99 });
  });
  await fc.assert(property, { numRuns, seed: testSeed() });
  expect(counted).toBeGreaterThan(numRuns);
});

it('a plan changes nothing that is read', () => {
  const property = fc.property(fc.noBias(fc.noShrink(fc.nat())), (seed) => {
    const random = new SeededRandom(seed);
    const batch = batchOf(0, raggedLines(random));
    for (let round = 0; round < 20; round += 1) {
      const mode = random.pick([inLokiMode, inErasureMode, (query: string) => query]);
      const text = mode(`${logQuery(random)} ${logQuery(random).replace(/^.*?} /, '|= "" ')}`);
      const log = parseQuery(text) as LogQuery;
      const some = withErrorPair(times(random.below(3), () => random.pick([...names, theLine])));
      const reads = random.pick([wholeEntry, some, some]);
      const resultsOf = (plan: Plan): unknown[] => {
        const pipeline = compilePipeline(text, log, compilationOf(text), plan);
        const reader = new BatchReader('web');
        const results: unknown[] = [];
        for (reader.open(batch); reader.next();) {
          const entry = pipeline.run(reader);
          const read = (part: string): unknown => {
            if (part === theLine) return entry && Buffer.from(entry.line()).toString();
            if (part !== allLabels || entry === undefined) return entry?.label(part);
            const { labels, attributes, parsed, odd } = entry.fields();
            return [...[labels, attributes, parsed].map((kind) => [...kind].sort()), odd ?? []];
          };
          results.push(JSON.stringify(entry && reads.map(read)));
        }
        return results;
      };
      const asWritten = { ...log, decidingCount: log.stages.length };
      expect(resultsOf(planOf(log, reads)), `${text} for ${reads.join()}`).toEqual(resultsOf(asWritten));
    }
  });
  fc.assert(property, { numRuns: rounds(15, 150), seed: testSeed() });
});

it('takes as many regular expressions as a search of records does', async () => {
  const batches = [batchOf(0, [{ value: 'line', timeNanos: 0n, labels: { app: 'web' } }])];
  const query = `{${times(60, (at) => `app!~"${at}x{1000}"`).join()}}`;
  const page = { direction: 'forward', limit: 9, bytesMax: 1e9 } as const;
  await compare(writeBatches(folder, batches).segment, batches, { type: 'hits', query, time: allTime, ...page });
});

it('gives a record the level of its own source, though the query joins neighbouring sources', async () => {
  const lines = times(200, (at) => ({
    value: '{"n":1,"cut":',
    timeNanos: 500_000_000n,
    labels: { pod: `pod-${at}`, level: at % 4 === 0 ? 'error' : 'info' },
  }));
  const batches = [batchOf(0, lines)];
  const { segment } = writeBatches(folder, batches);
  for (const query of [
    'sum by (detected_level) (count_over_time({} | json | n=1 [1s]))',
    'sum(count_over_time({} | json | n=1 | detected_level="error" [1s]))',
  ])
    expect(await compare(segment, batches, samplesOf(query))).toMatchObject({ blocksScanned: 1 });
});

it('copies a block only a few times, however many fields a query extracts', async () => {
  const batches = [
    batchOf(
      0,
      times(5, (at) => ({ value: `{"list":["text ${at}"]}`, timeNanos: 500_000_000n })),
    ),
  ];
  const { segment } = writeBatches(folder, batches);
  const made = vi.spyOn(MadeValues.prototype, 'finish');
  onTestFinished(() => made.mockRestore());
  const log = `{} | json ${times(100, (at) => `f${at}="list[0]"`).join()}`;
  for (const grouping of ['by (f99, f80)', 'without (f0)']) {
    made.mockClear();
    const query = `sum ${grouping} (count_over_time(${log} [1s]))`;
    expect(await compare(segment, batches, samplesOf(query))).toMatchObject({ blocksScanned: 1 });
    expect(made.mock.calls.length).toBeLessThanOrEqual(64);
  }
});

it('keeps one array of codes for the services that many sources imply', async () => {
  const lines = times(200, (at) => ({
    value: 'line',
    timeNanos: 500_000_000n,
    labels: { app: `app-${at % 100}` },
    attributes: at % 3 === 0 ? { service_name: 'own' } : {},
  }));
  const batches = [batchOf(0, lines)];
  const { segment } = writeBatches(folder, batches);
  const query = inLokiMode('sum by (service_name) (count_over_time({service_name!="app-7"} [1s]))');
  expect((await compare(segment, batches, samplesOf(query)))?.blocksScanned).toBe(0);
  withSegmentFile(segment, (file) => {
    const rows = new SegmentBlocks(file, 'web', new WantedRecords(Float64Array.of(0, Infinity, 0))).rowsOf(0);
    const names = storedNames(impliedNamesOf(query));
    const arrays = rows.runs.map((run) => (names.column('service_name')(rows, run) as ColumnValues).codes);
    expect([arrays.length, new Set(arrays).size]).toEqual([100, 1]);
  });
});

it('leaves a line to the parser whose nested keys are far longer than itself', async () => {
  const nested = (key: string): string => `{"n":1,"${key}":{${times(100, (at) => `"k${at}":1`).join()}}}`;
  const search = samplesOf('sum by (n) (count_over_time({} | json [1s]))');
  for (const [length, blocksScanned] of [
    [20, 0],
    [500, 1],
  ] as const) {
    const batches = [batchOf(0, [{ value: nested('x'.repeat(length)), timeNanos: 500_000_000n }])];
    expect(await compare(writeBatches(folder, batches).segment, batches, search)).toMatchObject({ blocksScanned });
  }
});

it.each([
  ['text after the object', '{"n":2,"a":1,"a":1} rest'],
  ['long nested keys', `{"${'x'.repeat(500)}":{${times(100, (at) => `"k${at}":1`).join()}},"n":2}`],
])('finds the fields after `decolorize` in a line that the columns leave out: %s', async (_, value) => {
  const batches = [batchOf(0, [{ value, timeNanos: 500_000_000n }])];
  const { segment } = writeBatches(folder, batches);
  await compare(segment, batches, samplesOf('sum(sum_over_time({} | decolorize | json | unwrap n [1s]))'));
  await compare(segment, batches, samplesOf('sum by (n) (count_over_time({} | decolorize | json [1s]))'));
});

describe('a query reads no text', () => {
  const lines = times(3000, (at) => ({
    value: [
      `{"status":${200 + 100 * (at % 4)},"req":{"route":"/r${at % 7}"},"ms":${at}.5,"share":${at / 7919},"id":"id-${at * 7919}"}`,
      `took=${at % 50}ms at=${at % 3}`,
      'ERROR plain',
    ][at % 3]!,
    timeNanos: BigInt(at) * 2_000_000n,
    labels: { app: `app-${at % 3}`, pod: `pod-${at % 12}` },
    attributes: { zone: `z${at % 5}` },
  }));
  const batches = [batchOf(0, lines)];

  it.each([
    ['sum by (detected_level) (count_over_time({} |= "" | drop __error__ [1s]))', true],
    ['sum by (app, zone) (bytes_rate({zone=~"z[12]"} [1500ms]))', true],
    ['count_over_time({} [1s])', true],
    ['sum by (s) (count_over_time({} | json s=`["status"]` | drop __error__ [1s]))', true],
    ['sum(sum_over_time({app="app-0"} | json | unwrap share [1s]))', true],
    ['sum by (req) (count_over_time({app="app-0"} | json req [1s]))', false],
    ['sum by (status, at) (count_over_time({} | json | logfmt | drop __error__ [1s]))', true],
    ['sum by (app, service_name) (bytes_over_time({pod!="pod-1"} [1m] offset -10s))', true],
    ['absent_over_time({pod="pod-1"} [1s])', true],
    ['sum by (req_route) (count_over_time({} | json | status >= 400 or nobody="x" [1s]))', true],
    ['quantile_over_time(0.9, {app="app-0"} | json | unwrap ms [1s]) by (pod)', true],
    ['avg_over_time({app="app-1"} | logfmt | at != 2 | unwrap duration(took) [1s]) by (at)', true],
    ['sum by (code) (count_over_time({app="app-0"} | json | label_format code=status [1s]))', true],
    [
      'sum by (c) (count_over_time({app="app-0"} | json | label_format c=`{{div .status 100}}xx {{.zone}}` [1s]))',
      true,
    ],
    ['sum by (r) (count_over_time({app="app-0"} | json r="req.route", s="status" | s >= 300 [1s]))', true],
    ['sum by (status) (count_over_time({app="app-0"} | json | line_format "{{.id}}" | status > 200 [1s]))', true],
    ['sum(count_over_time({app="app-0"} | json | line_format "{{.status}} {{.req_route}}" |= "0 /r1" [1s]))', true],
    ['sum by (n) (count_over_time({app="app-0"} | json | line_format "{{.req_route}}" | pattern "/r<n>" [1s]))', true],
    [
      'sum by (zone) (count_over_time({} | decolorize | regexp "(?P<x>.)" | pattern "<y> <_>" | zone!="z1" [1s]))',
      true,
    ],
    ['sum by (pod) (count_over_time({pod=~".+"} | unpack | logfmt --strict | drop __error__ [1s]))', true],
    ['sum by (zone, at) (count_over_time({} | logfmt | drop zone="z1" | keep zone, at=~"[01]" [1s]))', true],
    ['count_over_time({app="app-1"} | logfmt [1s])', true],
    ['count_over_time({app="app-0"} | json | keep status [1s])', true],
    ['sum by (id) (count_over_time({app="app-0"} | json [1s]))', false],
    ['sum(count_over_time({} |= "plain" [1s]))', false],
  ])('for %s: %s', async (query, isOnColumns) => {
    const { segment } = writeBatches(folder, batches, { blockBytes: 2 ** 15 });
    for (const text of [query, inLokiMode(query)]) {
      const work = await compare(segment, batches, samplesOf(text));
      expect([work!.blocksCounted > 0, work!.blocksScanned === 0]).toEqual([isOnColumns, isOnColumns]);
    }
  });
});
