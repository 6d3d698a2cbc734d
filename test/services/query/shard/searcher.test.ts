import { randomBytes } from 'node:crypto';
import fc from 'fast-check';
import { beforeEach, describe, expect, test } from 'vitest';
import { LogboomError } from '../../../../src/lib/base/errors.js';
import type { Workers } from '../../../../src/lib/platform/worker-pool.js';
import { Hit, ListSourcesResponse, QueryResponse } from '../../../../src/lib/proto/generated/logboom/v1/query.js';
import { allTime } from '../../../../src/services/query/common/records.js';
import type { SeqRange, TimeRange } from '../../../../src/services/query/common/records.js';
import type {
  HitKey,
  HitsSearch,
  ShardBacklog,
  ShardResult,
  ShardSearch,
  SearchStats,
} from '../../../../src/services/query/common/shard-search.js';
import type { RecordSpan } from '../../../../src/services/query/common/segments.js';
import { bothSpans, touches } from '../../../../src/services/query/common/spans.js';
import { evaluateTask } from '../../../../src/services/query/metrics/tasks.js';
import type { ScanInput } from '../../../../src/services/query/scan/batch-scan.js';
import { unpackBatches } from '../../../../src/services/query/scan/packing.js';
import { scanTask } from '../../../../src/services/query/scan/tasks.js';
import { isBehind } from '../../../../src/services/query/scan/top-hits.js';
import { ManualClock } from '../../../support/manual-clock.js';
import { rounds } from '../../../support/rounds.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';
import { bytesOf, FakeShard, limits } from './fake-shard.js';
import type { Layout, Line, SegmentState } from './fake-shard.js';
import { alone } from './alone.js';

let folder = '';
beforeEach(async () => void (folder = await temporaryDirectory()));

const second = 1_000_000_000n;
const options = { signal: new AbortController().signal, onProgress: () => undefined };
const everything = (shard: FakeShard): SeqRange => ({ fromSeq: 0, toSeq: shard.stream().nextSeq });
const run = (shard: FakeShard, search: ShardSearch, range = everything(shard)): Promise<ShardResult> =>
  shard.searcher().search(alone(shard, range), search, options);
const hitsOf = (search: Partial<HitsSearch> = {}): HitsSearch => ({
  type: 'hits',
  query: '{}',
  time: allTime,
  direction: 'backward',
  limit: 100,
  bytesMax: 2 ** 20,
  ...search,
});
const linesOf = (count: number, line: (seq: number) => Partial<Line> = () => ({})): Line[] =>
  Array.from({ length: count }, (_, seq) => ({
    line: `error ${seq}.`,
    timeNanos: BigInt(seq) * second,
    labels: { app: 'web' },
    ...line(seq),
  }));

const filters: Record<string, (line: Line) => boolean> = {
  '{}': () => true,
  '{app="web"}': ({ labels }) => labels.app === 'web',
  '{user="error"}': ({ attributes }) => attributes?.['user'] === 'error',
  '{} |= "error"': ({ line }) => line.includes('error'),
  '{app!="web"} |= "disk" |= "error"': ({ line, labels }) =>
    labels.app !== 'web' && line.includes('disk') && line.includes('error'),
  '{} |= "错误" or "ok"': ({ line }) => /错误|ok/.test(line),
  '{} |~ "(?i)disk"': ({ line }) => /disk/iu.test(line),
  '{} != "error"': ({ line }) => !line.includes('error'),
};

const seconds = fc.integer({ min: -2, max: 12 }).map((count) => BigInt(count) * second);
const small = fc.integer({ min: 1, max: 4 });
const words = fc.constantFrom('error', 'disk', 'DI\u017f\u212a', 'Disk', 'ok', '错误', 'err');
const cases = fc.record({
  lines: fc.array(
    fc.record({
      line: fc.array(words, { maxLength: 3 }).map((each) => each.join(' ')),
      timeNanos: seconds,
      labels: fc.record({ app: fc.constantFrom('web', 'db', 'error') }),
      attributes: fc.constantFrom<Record<string, string>>({}, {}, {}, { user: 'error' }),
    }),
    { maxLength: 80, size: 'max' },
  ),
  isInOrder: fc.boolean(),
  layout: fc.record({
    batchRecords: small,
    segmentBatches: fc.integer({ min: 1, max: 16 }),
    blockBytes: fc.constantFrom(16, 64, 1024),
    isSlow: fc.boolean(),
    batchesMax: fc.integer({ min: 1, max: 9 }),
    states: fc.array(
      fc.constantFrom<SegmentState>('whole', 'whole', 'absent', 'deleted', 'damaged in its last block'),
      {
        minLength: 1,
      },
    ),
  }),
  cuts: fc.tuple(fc.nat(9), fc.nat(9)),
  time: fc.option(fc.record({ startNanos: seconds, endNanos: seconds.map((end) => end + 5n * second) }), {
    nil: allTime,
    freq: 2,
  }),
  query: fc.constantFrom(...Object.keys(filters)),
});

interface Case {
  readonly lines: readonly Line[];
  readonly isInOrder: boolean;
  readonly layout: Layout;
  readonly cuts: readonly [number, number];
  readonly time: TimeRange;
  readonly query: string;
}

function setUp({ lines: given, isInOrder, layout, cuts, query }: Case, time: TimeRange) {
  const lines = isInOrder ? given.toSorted((a, b) => Number(a.timeNanos - b.timeNanos)) : given;
  const shard = new FakeShard(folder, lines, layout);
  // As in a real index, a search that begins again is not offered the files that it has found damaged.
  shard.segmentsOf = async () => shard.segments.filter((each) => !shard.discarded.includes(each));
  const fromSeq = Math.min(cuts[0], lines.length);
  const range = { fromSeq, toSeq: Math.max(fromSeq, lines.length - cuts[1]) };
  const matches = lines
    .map((line, seq) => ({ ...line, seq }))
    .slice(range.fromSeq, range.toSeq)
    .filter((line) => filters[query]?.(line) && line.timeNanos >= time.startNanos && line.timeNanos < time.endNanos);
  return { shard, range, matches };
}

function expectTruthful(
  work: SearchStats,
  shard: FakeShard,
  { fromSeq, toSeq }: SeqRange,
  isRuledOut: (segment: RecordSpan) => boolean = () => false,
): void {
  const segments = shard.segments.filter(
    (each) => Math.max(fromSeq, each.fromSeq) < Math.min(toSeq, each.toSeq) && !shard.discarded.includes(each),
  );
  const blocksOf = (some: typeof segments): number => some.reduce((sum, { blockCount }) => sum + blockCount, 0);
  // After a few damaged files, a search opens no others, but it still skips those that their times rule out.
  const allowed = [blocksOf(segments), ...(shard.discarded.length > 3 ? [blocksOf(segments.filter(isRuledOut))] : [])];
  expect(allowed).toContain(work.blocksSkipped + work.blocksCounted + work.blocksScanned);
  expect([work.recordsDone, work.recordsTotal]).toEqual([toSeq - fromSeq, toSeq - fromSeq]);
  expect(shard.discarded.splice(0).filter(({ path }) => !shard.spoilt.has(path))).toEqual([]);
}

describe('with any layout of batches and any state of the index', () => {
  test('pages hold what filtering and sorting gives', async () => {
    const pages = fc.record({
      direction: fc.constantFrom('forward' as const, 'backward' as const),
      limit: fc.integer({ min: 1, max: 30 }),
      bytesMax: fc.constantFrom(1, 400, 2 ** 20, 2 ** 20),
    });
    const property = fc.asyncProperty(cases, pages, async (given, page) => {
      const { shard, range, matches } = setUp(given, given.time);
      const left = matches.toSorted((a, b) => Number(a.timeNanos - b.timeNanos));
      if (page.direction === 'backward') left.reverse();
      for (let after: HitKey | undefined, hasMore = true; hasMore;) {
        const search = hitsOf({ ...page, query: given.query, time: given.time, after });
        const result = await run(shard, search, range);
        const { hits } = result;
        const decoded = hits.map(({ bytes }) => Hit.decode(bytes));
        expect(decoded.map(({ topic, shard, seq, line }) => [topic, shard, seq, Buffer.from(line).toString()])).toEqual(
          left.splice(0, hits.length).map(({ seq, line }) => ['app', 3, seq, line]),
        );
        const isFull = (count: number): boolean =>
          count >= page.limit || hits.slice(0, count).reduce((sum, hit) => sum + hit.bytes.length, 0) >= page.bytesMax;
        expect(isFull(Math.max(0, hits.length - 1))).toBe(false);
        ({ hasMore } = result);
        if (hasMore) expect(isFull(hits.length)).toBe(true);
        expectTruthful(result.work, shard, range, (each) => !touches(each, given.time) || isBehind(each, search));
        after = hits.at(-1);
      }
      expect(left).toEqual([]);
    });
    await fc.assert(property, { numRuns: rounds(60, 600) });
  });

  test('a time that comes nearer during the search leaves out only hits beyond it', async () => {
    const directions = fc.constantFrom('forward' as const, 'backward' as const);
    const property = fc.asyncProperty(
      cases,
      directions,
      seconds,
      fc.nat(12),
      async (given, direction, until, delay) => {
        const { shard, range, matches } = setUp(given, given.time);
        const all = matches.toSorted((a, b) => Number(a.timeNanos - b.timeNanos));
        if (direction === 'backward') all.reverse();
        let asked = 0;
        const untilNanos = (): bigint | undefined => (asked++ < delay ? undefined : until);
        const search = hitsOf({ query: given.query, time: given.time, direction, limit: 12 });
        const { hits, restFromSeqs } = await shard
          .searcher()
          .search(alone(shard, range), search, { ...options, untilNanos });
        const before = (each: readonly HitKey[]): number[] =>
          each
            .filter(({ timeNanos }) => (direction === 'forward' ? timeNanos <= until : timeNanos >= until))
            .map(({ seq }) => seq);
        expect(before(hits)).toEqual(before(all).slice(0, 12));
        const omitted = all.filter(({ seq }) => !hits.some((hit) => hit.seq === seq));
        expect(omitted.filter(({ seq }) => seq < restFromSeqs[0]!)).toEqual([]);
      },
    );
    await fc.assert(property, { numRuns: rounds(40, 400) });
  });

  test('hits beyond a time are left out, and none of them lies below the seq that is told', async () => {
    const directions = fc.constantFrom('forward' as const, 'backward' as const);
    const property = fc.asyncProperty(cases, directions, seconds, small, async (given, direction, untilNanos, few) => {
      const { shard, range, matches } = setUp(given, given.time);
      const all = matches.toSorted((a, b) => Number(a.timeNanos - b.timeNanos));
      if (direction === 'backward') all.reverse();
      const limit = few ** 3;
      const search = hitsOf({ query: given.query, time: given.time, direction, untilNanos, limit });
      const { hits, hasMore, restFromSeqs } = await run(shard, search, range);
      const wanted = all.filter(({ timeNanos }) =>
        direction === 'forward' ? timeNanos <= untilNanos : timeNanos >= untilNanos,
      );
      expect(hits.map(({ seq }) => seq)).toEqual(wanted.slice(0, limit).map(({ seq }) => seq));
      if (wanted.length !== limit) expect(hasMore).toBe(wanted.length > limit);
      expect(restFromSeqs[0]).toBeLessThanOrEqual(
        Math.min(range.toSeq, ...all.slice(hits.length).map(({ seq }) => seq)),
      );
    });
    await fc.assert(property, { numRuns: rounds(40, 400) });
  });

  test('sources are counted as the records are', async () => {
    const property = fc.asyncProperty(cases, small, async (given, limit) => {
      const { query: selector, time } = given;
      const { shard, range, matches } = setUp(given, time);
      const search = { type: 'sources', selector, time, by: ['app'], namesOnly: false, limit } as const;
      const { partial, work } = await run(shard, search, range);
      const expected = [...new Set(matches.map(({ labels }) => labels.app))].sort().map((value) => {
        const own = matches.filter(({ labels }) => labels.app === value);
        return { labels: [{ key: 'app', value }], records: own.length, bytes: bytesOf(own) };
      });
      expect(ListSourcesResponse.decode(partial)).toMatchObject({
        sources: expected.slice(0, limit),
        truncated: expected.length > limit,
      });
      expectTruthful(work, shard, range, (each) => !touches(each, time));
      const names = await run(shard, { ...search, by: [], namesOnly: true }, range);
      expect(ListSourcesResponse.decode(names.partial)).toMatchObject({
        sources: [],
        labelNames: matches.length === 0 ? [] : ['app', 'topic'].slice(0, limit),
      });
    });
    await fc.assert(property, { numRuns: rounds(50, 500) });
  });

  test('samples are counted as the records are', async () => {
    const property = fc.asyncProperty(cases, seconds, async (given, firstNanos) => {
      const time = { startNanos: firstNanos - 8n * second + 1n, endNanos: firstNanos + 1n };
      const { shard, range, matches } = setUp(given, time);
      const query = `sum(count_over_time(${given.query} [8s]))`;
      const steps = { firstNanos, stepNanos: second, count: 1 };
      const { partial, work } = await run(shard, { type: 'samples', query, leaf: 0, steps }, range);
      const { messages } = await evaluateTask.run({ query, steps, isInstant: true, limits, partials: [partial] });
      const values = QueryResponse.decode(Buffer.concat(messages)).series.flatMap((series) => series.values);
      expect(values).toEqual(matches.length === 0 ? [] : [matches.length]);
      expectTruthful(work, shard, range);
    });
    await fc.assert(property, { numRuns: rounds(50, 500) });
  });
});

describe('the work of a search', () => {
  // A block has about 50 records.
  const layout = { batchRecords: 25, segmentBatches: 32, blockBytes: 750 };

  test('for the newest matches does not grow with the shard', async () => {
    for (const records of [1600, 8000]) {
      const shard = new FakeShard(folder, linesOf(records), layout);
      const { hits, hasMore, work } = await run(shard, hitsOf({ query: '{} |= "error"', limit: 40 }));
      expect([hits[0]?.seq, hits.length, hasMore]).toEqual([records - 1, 40, true]);
      expect(work.blocksScanned).toBeLessThanOrEqual(2);
      expect(work.recordsScanned).toBeLessThan(100);
    }
  });

  test.each(['forward', 'backward'] as const)(
    'is linear when paging %s through equal timestamps',
    async (direction) => {
      const shard = new FakeShard(
        folder,
        linesOf(2000, () => ({ timeNanos: 5n })),
        layout,
      );
      let [found, scanned] = [0, 0];
      for (let after: HitKey | undefined, hasMore = true; hasMore;) {
        const result = await run(shard, hitsOf({ direction, after, limit: 70 }));
        [after, hasMore] = [result.hits.at(-1), result.hasMore];
        found += result.hits.length;
        scanned += result.work.recordsScanned;
      }
      expect(found).toBe(2000);
      expect(scanned).toBeLessThan(4 * 2000);
    },
  );

  test('is one block for a rare text, and none for a count by label', async () => {
    const rareText = 'a rare id: 5f0c2d9e77b14a36';
    const shard = new FakeShard(
      folder,
      linesOf(2000, (seq) => (seq === 777 ? { line: rareText } : {})),
      layout,
    );
    const blocks = shard.segments.reduce((sum, { blockCount }) => sum + blockCount, 0);
    const rare = await run(shard, hitsOf({ query: `{} |= "${rareText}"` }));
    expect(rare).toMatchObject({
      hits: [{ seq: 777 }],
      hasMore: false,
      work: { blocksScanned: 1, blocksSkipped: blocks - 1 },
    });
    const query = 'sum by (app) (count_over_time({}[1d]))';
    const steps = { firstNanos: 3000n * second, stepNanos: second, count: 1 };
    const counted = await run(shard, { type: 'samples', query, leaf: 0, steps });
    expect([counted.work.blocksCounted, shard.loads]).toEqual([blocks, 0]);
  });

  test('is cut into tasks by uncompressed bytes', async () => {
    const line = 'x'.repeat(2 ** 20);
    const shard = new FakeShard(
      folder,
      linesOf(40, () => ({ line })),
      { batchRecords: 1, segmentBatches: 1, blockBytes: 1024, states: ['absent'] },
    );
    const batchCounts: number[] = [];
    const workers: Workers = {
      run(task, input, ...rest) {
        if (task.name === scanTask.name) batchCounts.push(unpackBatches((input as ScanInput).batches).length);
        return shard.workers.run(task, input, ...rest);
      },
    };
    const { work } = await shard
      .searcher(workers)
      .search(alone(shard, everything(shard)), hitsOf({ query: '{} |= "absent"' }), options);
    expect([shard.loads, work.recordsUnindexed]).toEqual([1, 40]);
    expect(Math.max(...batchCounts)).toBeLessThanOrEqual(16);
  });

  test('merges the results of more tasks than it holds', async () => {
    const one = { batchRecords: 1, segmentBatches: 1, blockBytes: 1024, batchesMax: 1, states: ['absent'] } as const;
    const shard = new FakeShard(folder, linesOf(600), one);
    const search = { type: 'sources', selector: '', time: allTime, by: [], namesOnly: false, limit: 9 } as const;
    expect(ListSourcesResponse.decode((await run(shard, search)).partial).sources).toMatchObject([{ records: 600 }]);
  });
});

describe('a search that is disturbed', () => {
  const layout = { batchRecords: 5, segmentBatches: 4, blockBytes: 100, batchesMax: 1, states: ['absent'] } as const;
  const all = hitsOf({ direction: 'forward', limit: 1000 });

  test.each([['absent'], ['deleted'], ['whole', 'absent']] as const)(
    'names what retention took, with segments %s',
    async (...states) => {
      const shard = new FakeShard(folder, linesOf(200), { ...layout, states });
      shard.firstSeq = 7;
      shard.beforeLoad = () => void (shard.firstSeq = shard.loads < 4 ? 7 : 153);
      const { hits, trimmed, work } = await run(shard, all);
      const lost = trimmed.flatMap(({ fromSeq, toSeq }) =>
        Array.from({ length: toSeq - fromSeq }, (_, at) => fromSeq + at),
      );
      expect([...hits.map(({ seq }) => seq), ...lost].sort((a, b) => a - b)).toEqual([...Array(200).keys()]);
      expect([trimmed[0], trimmed.at(-1)?.toSeq, work.recordsDone]).toEqual([{ fromSeq: 0, toSeq: 7 }, 153, 200]);
    },
  );

  test.each([false, true])(
    'takes the batches of segments without text when it needs them (slow: %s)',
    async (isSlow) => {
      const lines = linesOf(120, (seq) => ({
        line: Buffer.concat([Buffer.from(`error ${seq}.`), randomBytes(4000)]) as never,
      }));
      const shard = new FakeShard(folder, lines, { batchRecords: 2, segmentBatches: 20, blockBytes: 4096, isSlow });
      expect(shard.segments.map(({ hasText }) => hasText)).toEqual([false, false, false]);
      const steps = { firstNanos: 3000n * second, stepNanos: second, count: 1 };
      const count = async (filter: string): Promise<unknown> => {
        const query = `sum(count_over_time({} ${filter} [1d]))`;
        const { partial } = await run(shard, { type: 'samples', query, leaf: 0, steps });
        const { messages } = await evaluateTask.run({ query, steps, isInstant: true, limits, partials: [partial] });
        return QueryResponse.decode(Buffer.concat(messages)).series[0]?.values[0];
      };
      expect([await count(''), shard.loads]).toEqual([120, 0]);
      expect(await count('|= "error 11"')).toBe(11);
      expect((await run(shard, hitsOf({ limit: 3 }))).hits.map(({ seq }) => seq)).toEqual([119, 118, 117]);
      expect(shard.discarded).toEqual([]);
    },
  );

  test('begins again when a segment fails of which it has counted some blocks', async () => {
    const states = ['damaged in its last block'] as const;
    const shard = new FakeShard(folder, linesOf(200), { ...layout, segmentBatches: 40, states, isSlow: true });
    const { hits, work } = await run(shard, all);
    expect(hits.map(({ seq }) => seq)).toEqual([...Array(200).keys()]);
    expect([shard.discarded, work.recordsUnindexed]).toEqual([shard.segments, 200]);
  });

  test('fails with the first error, and starts nothing after it', async () => {
    const shard = new FakeShard(folder, linesOf(200), layout);
    shard.beforeLoad = () => {
      if (shard.loads >= 9) throw new LogboomError('DATA_CORRUPT', `load ${shard.loads}`);
    };
    await expect(run(shard, all)).rejects.toThrow('load 9');
    expect(shard.loads).toBeLessThan(12);
  });

  test('reports progress, and stops on abort while a load hangs', async () => {
    const shard = new FakeShard(folder, linesOf(200), layout);
    const leaving = new AbortController();
    const progress: SearchStats[] = [];
    let fail: (error: Error) => void = () => undefined;
    shard.beforeLoad = () => {
      if (shard.loads < 9) return undefined;
      leaving.abort(new Error('the caller left'));
      return new Promise((_, reject) => (fail = reject));
    };
    const search = shard.searcher().search(alone(shard, everything(shard)), all, {
      signal: leaving.signal,
      onProgress: (work) => progress.push(work),
    });
    await expect(search).rejects.toThrow('the caller left');
    fail(new Error('late, and heard by nobody'));
    await new Promise((resolve) => setImmediate(resolve));
    expect([shard.loads, progress]).toMatchObject([9, [{ recordsTotal: 200 }]]);
  });
});

test.each([[['whole']], [[...Array<SegmentState>(150).fill('whole'), 'absent', 'deleted']]] as SegmentState[][][])(
  'a long history is ruled out by bundles of segments, and a late record in one is found (%#)',
  async (states) => {
    const late = 140;
    const lines = linesOf(600, (seq) => (seq === late ? { timeNanos: 590n * second } : {}));
    const shard = new FakeShard(folder, lines, { batchRecords: 2, segmentBatches: 1, blockBytes: 1024, states });
    const bundles = Array.from({ length: Math.ceil(shard.segments.length / 50) }, (_, at) => {
      const segments = shard.segments.slice(50 * at, 50 * (at + 1));
      return {
        ...segments.reduce<RecordSpan>(bothSpans, segments[0]!),
        blockCount: segments.length,
        open: () => segments,
      };
    });
    shard.segmentsOf = async () => bundles;
    const time = { startNanos: 590n * second, endNanos: 593n * second };
    const found = await run(shard, hitsOf({ time, direction: 'forward' }));
    expect(found.hits.map(({ seq }) => seq)).toEqual([late, 590, 591, 592]);
    expect(found.work.recordsDone).toBe(600);
    const whole = await run(shard, hitsOf({ limit: 1000 }), { fromSeq: 3, toSeq: 511 });
    expect([whole.hits.length, new Set(whole.hits.map(({ seq }) => seq)).size]).toEqual([508, 508]);

    let looks = 0;
    for (const segment of shard.segments) {
      const { maxNanos } = segment;
      Object.defineProperty(segment, 'maxNanos', { get: () => ((looks += 1), maxNanos) });
    }
    expect((await run(shard, hitsOf({ limit: 2 }))).hits.map(({ seq }) => seq)).toEqual([599, 598]);
    expect(looks).toBeLessThan(states.length === 1 ? 100 : 200);
  },
);

test('pages of a count without time to spare count each record once, although the segments change', async () => {
  const time = { startNanos: 1n, endNanos: 9n * second + 1n };
  const steps = { firstNanos: 9n * second, stepNanos: second, count: 1 };
  const property = fc.asyncProperty(cases, async (drawn) => {
    const layouts = [2, 3].map((segmentBatches) =>
      setUp({ ...drawn, layout: { ...drawn.layout, segmentBatches, isSlow: true } }, time),
    );
    const query = `sum(count_over_time(${drawn.query} [9s]))`;
    let backlog: ShardBacklog | undefined;
    let total = 0;
    for (let page = 0; backlog?.unsearched.length !== 0; page += 1) {
      expect(page).toBeLessThanOrEqual(drawn.lines.length);
      const { shard, range } = layouts[page % 2]!;
      const budget = { endMs: -Infinity, backlog };
      const { partial, rest } = await shard
        .searcher()
        .search(alone(shard, range), { type: 'samples', query, leaf: 0, steps }, { ...options, time, budget });
      const { messages } = await evaluateTask.run({ query, steps, isInstant: true, limits, partials: [partial] });
      total += QueryResponse.decode(Buffer.concat(messages)).series[0]?.values[0] ?? 0;
      backlog = { unsearched: rest!.unsearched, held: [] };
    }
    expect(total).toBe(layouts[0]!.matches.length);
  });
  await fc.assert(property, { numRuns: rounds(25, 300) });
});

describe('a search that summaries decide', () => {
  /** Returns the most tasks that ran at once. Only the oldest line is from the application `db`. */
  async function widthOf(query: string, taskMs: number, states: SegmentState[] = ['whole']): Promise<number> {
    const lines = linesOf(300, (seq) => ({ labels: { app: seq === 0 ? 'db' : 'web' } }));
    const shard = new FakeShard(folder, lines, { batchRecords: 1, segmentBatches: 1, blockBytes: 1024, states });
    const clock = new ManualClock();
    let [running, width] = [0, 0];
    const workers: Workers = {
      run(task, input) {
        width = Math.max(width, ++running);
        clock.nowMs += taskMs;
        return shard.workers.run(task, input).finally(() => (running -= 1));
      },
    };
    const { hits } = await shard
      .searcher(workers, 2, clock)
      .search(alone(shard, everything(shard)), hitsOf({ query }), options);
    expect(hits).toHaveLength(1);
    return width;
  }

  test('stays with one worker, whose caches have them', async () => {
    expect(await widthOf('{app="db"}', 1)).toBe(1);
  });

  test('takes more workers once it has lasted long', async () => {
    expect(await widthOf('{app="db"}', 300)).toBeGreaterThan(1);
  });

  test('holds back no scan of the records between its segments', async () => {
    expect(await widthOf('{app="db"}', 0, ['whole', 'absent'])).toBeGreaterThan(1);
  });

  test('holds back no search of the text', async () => {
    expect(await widthOf('{} |= "error 0."', 1)).toBeGreaterThan(1);
  });
});
