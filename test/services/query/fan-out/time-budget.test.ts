/** Pages with a time budget. Each shard is on a node of its own, and the clock moves by a millisecond with each task. */
import { mkdtempSync } from 'node:fs';
import fc from 'fast-check';
import { beforeEach, expect, test } from 'vitest';
import { LogboomError } from '../../../../src/lib/base/errors.js';
import type { Workers } from '../../../../src/lib/platform/worker-pool.js';
import { Hit, QueryRequest } from '../../../../src/lib/proto/generated/logboom/v1/query.js';
import { methods } from '../../../../src/lib/proto/methods.js';
import { allTime } from '../../../../src/services/query/common/records.js';
import type { ShardResult } from '../../../../src/services/query/common/shard-search.js';
import { logPage } from '../../../../src/services/query/fan-out/log-page.js';
import { encodeQueryPageToken } from '../../../../src/services/query/fan-out/page-token.js';
import { QueryRun } from '../../../../src/services/query/fan-out/query-run.js';
import type { RoutedSearch } from '../../../../src/services/query/fan-out/routed-searches.js';
import {
  budgetMessageOf,
  shardBudgetOf,
  ShardResponses,
  shardResponsesOf,
} from '../../../../src/services/query/fan-out/shard-messages.js';
import { shardOf, type PinnedShard } from '../../../../src/services/query/fan-out/shards.js';
import { logQueryOf } from '../../../../src/services/query/pipeline/query-cache.js';
import { Searcher } from '../../../../src/services/query/shard/searcher.js';
import { SeededRandom } from '../../../integration/support/random.js';
import { rounds } from '../../../support/rounds.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';
import { times } from '../naive/random-records.js';
import { alone } from '../shard/alone.js';
import { FakeShard, limits, type Line, type SegmentState } from '../shard/fake-shard.js';

let folder = '';
beforeEach(async () => void (folder = await temporaryDirectory()));

/** No index helps this filter. */
const query = '{} |~ "^[a-m]"';

const timings = {
  'in order': (seq: number) => seq,
  'in reverse': (seq: number) => -seq,
  'at one time': () => 7,
  'with late records': (seq: number, random: SeededRandom) => (random.below(8) === 0 ? random.below(seq + 1) : seq),
  shuffled: (_: number, random: SeededRandom) => random.below(50),
};
type Timing = keyof typeof timings;

function linesOf(random: SeededRandom, shard: number, count: number, timing: Timing, hitEvery: number): Line[] {
  return times(count, (seq) => ({
    line: `${random.below(hitEvery) === 0 ? 'hit' : 'other'} ${shard}:${seq}`,
    timeNanos: BigInt(timings[timing](seq, random)) * 1_000_000n,
    labels: { app: random.pick(['web', 'db']) },
  }));
}

interface Paging {
  readonly lines: readonly (readonly Line[])[];
  readonly direction: 'forward' | 'backward';
  readonly limit: number;
  readonly budgetMs: () => number | undefined;
  /** Returns the files that a shard has by now. */
  readonly shardAt: (index: number) => FakeShard;
  /** Whether a node of release 0.4.0, which ignores the budget, answers the next search. */
  readonly isOlder?: () => boolean;
  readonly level?: number;
  /** If set, every page must report a gap. */
  readonly allowPartial?: boolean;
  readonly timeoutMs?: number;
}

/** Checks every page against the sorted lines. */
async function readAll(paging: Paging): Promise<{ pages: number; recordsScanned: number; longestMs: number }> {
  const { lines, direction, limit, level = 5, allowPartial = false, timeoutMs = 60_000 } = paging;
  let nowMs = 0;
  const tokens = new Set<string>();
  const clock = { monotonicMs: () => nowMs, wallMs: () => nowMs } as never;
  const configuration = { query: { ...limits, threads: 2, hits: 1000, timeoutMs } };
  const { request: asked, response: answered } = methods.SearchShard;
  async function search(call: RoutedSearch): Promise<ShardResult> {
    const { index, firstSeq, nextSeq } = call.shards[0]!;
    const shard = paging.shardAt(index);
    // As a real index does, this one forgets a damaged file. Finding one is progress too, although no token shows it.
    shard.discard = (segment) => {
      const at = shard.segments.indexOf(segment);
      if (at >= 0) shard.segments.splice(at, 1);
      tokens.clear();
    };
    const workers: Workers = { run: (...task) => shard.workers.run(...task).finally(() => (nowMs += 1)) };
    const sent = asked.decode(asked.encode({ budget: call.budget && budgetMessageOf(call.budget, nowMs) }));
    const result = await new Searcher({ workers, index: shard, configuration, clock }).search(
      alone(shard, { fromSeq: firstSeq, toSeq: nextSeq }),
      call.search,
      { ...call, budget: paging.isOlder?.() ? undefined : shardBudgetOf(sent, nowMs) },
    );
    const responses = new ShardResponses();
    for (const message of shardResponsesOf(result)) responses.add(answered.decode(answered.encode(message)));
    return responses.result!;
  }
  const groupsOf = (all: PinnedShard[]): number[][] =>
    all.flatMap(({ firstSeq, nextSeq }, rank) => (firstSeq < nextSeq ? [[rank]] : []));
  const parts = {
    configuration,
    environment: { clock },
    cluster: { nodes: { known: [{ id: 1 }] }, levelOfNode: () => level },
  };
  const context = { signal: new AbortController().signal, caller: { require() {} } };

  const sign = direction === 'forward' ? 1n : -1n;
  const left = lines
    .flat()
    .filter(({ line }) => line.startsWith('hit'))
    .sort((a, b) => Number(a.timeNanos - b.timeNanos));
  if (direction === 'backward') left.reverse();
  // A token in the released format pins the shards.
  let pageToken = encodeQueryPageToken(
    { query, topics: [], time: allTime, direction },
    {
      shards: lines.map(({ length }, at) => ({
        ...shardOf(at === 0 ? 'app' : `app#${at}`),
        epoch: 1,
        firstSeq: 0,
        nextSeq: length,
      })),
      isPartial: false,
      last: { timeNanos: -sign * 10n ** 15n, rank: 0, seq: 0 },
    },
  );
  const work = { pages: 0, recordsScanned: 0, longestMs: 0 };
  let share = 0;
  while (pageToken !== '') {
    expect(tokens.has(pageToken), 'a page has made no progress').toBe(false);
    tokens.add(pageToken);
    const request = {
      ...QueryRequest.create(),
      query,
      limit,
      pageToken,
      allowPartial,
      budgetMs: paging.budgetMs(),
      direction: direction === 'forward' ? 0 : 1,
    } as const;
    const run = new QueryRun(
      { search, groupsOf } as never,
      { clock, threads: 2, receivedMs: nowMs },
      context as never,
      {} as never,
      allowPartial,
    );
    const { hits = [], nextPageToken = '', searched } = await logPage(parts as never, run, request, logQueryOf(query));
    expect(run.gaps.length > 0).toBe(allowPartial);
    expect(hits.length).toBeLessThanOrEqual(limit);
    expect(hits.map(({ bytes }) => String(Buffer.from(Hit.decode(bytes).line)))).toEqual(
      left.splice(0, hits.length).map(({ line }) => line),
    );
    if (searched !== undefined) {
      expect(searched.share).toBeGreaterThanOrEqual(share);
      expect(searched.share === 1).toBe(nextPageToken === '');
      share = searched.share;
    }
    if (searched?.timeUnixNanos !== undefined && left[0] !== undefined)
      expect(sign * left[0].timeNanos).toBeGreaterThanOrEqual(sign * BigInt(searched.timeUnixNanos));
    pageToken = nextPageToken;
    work.pages += 1;
    work.recordsScanned += run.stats.recordsScanned;
    work.longestMs = Math.max(work.longestMs, run.stats.elapsedMs);
  }
  expect(left).toEqual([]);
  return work;
}

test('pages with tiny budgets have every hit once and in order, while the files change between them', async () => {
  const states: SegmentState[] = ['whole', 'whole', 'whole', 'absent', 'deleted', 'damaged in its last block'];
  const property = fc.asyncProperty(fc.noBias(fc.noShrink(fc.nat())), async (seed) => {
    const random = new SeededRandom(seed);
    const hitEvery = random.pick([1, 2, 10]);
    const lines = times(1 + random.below(3), (shard) =>
      linesOf(random, shard, random.below(120), random.pick(Object.keys(timings) as Timing[]), hitEvery),
    );
    const layOut = (own: Line[]): FakeShard =>
      new FakeShard(mkdtempSync(`${folder}/`), own, {
        batchRecords: 3,
        segmentBatches: random.between(2, 12),
        blockBytes: random.pick([64, 1024]),
        isSlow: true,
        batchesMax: random.between(1, 9),
        states: times(3, () => random.pick(states)),
      });
    const layouts = lines.map((own) => [layOut(own), layOut(own)]);
    const budgets = random.pick([[0], [0, 1, 3], [0, 0, 0, 8, undefined]]);
    const hasOlder = random.below(4) === 0;
    await readAll({
      lines,
      direction: random.pick(['forward', 'backward'] as const),
      limit: random.pick([5, 30, 1000]),
      budgetMs: () => budgets[random.below(budgets.length)],
      shardAt: (index) => random.pick(layouts[index]!),
      timeoutMs: random.pick([4, 60_000]),
      isOlder: () => hasOlder && random.below(4) === 0,
    });
  });
  await fc.assert(property, { numRuns: rounds(12, 150) });
});

function oneShard(timing: Timing, hitEvery: number): Paging {
  const lines = linesOf(new SeededRandom(1), 0, 600, timing, hitEvery);
  const shard = new FakeShard(folder, lines, { batchRecords: 10, segmentBatches: 2, blockBytes: 4096, isSlow: true });
  return { lines: [lines], direction: 'backward', limit: 1000, budgetMs: () => 4, shardAt: () => shard };
}

test.each(Object.keys(timings) as Timing[])(
  'pages of records %s end in time, and read little twice',
  async (timing) => {
    const paging = oneShard(timing, 50);
    for (const direction of ['forward', 'backward'] as const) {
      const { pages, recordsScanned, longestMs } = await readAll({ ...paging, direction });
      expect(pages).toBeGreaterThan(3);
      expect(longestMs).toBeLessThan(8);
      expect(recordsScanned).toBeLessThan(630);
    }
  },
);

/** Without an index any record may be the first, so every hit waits for the end of the scan. */
function unindexed(hitEvery: readonly number[]): Paging {
  const lines = hitEvery.map((every, shard) => linesOf(new SeededRandom(shard + 1), shard, 600, 'in order', every));
  const layout = { batchRecords: 10, segmentBatches: 2, blockBytes: 4096, isSlow: true, batchesMax: 2 };
  const shards = lines.map((own) => new FakeShard(mkdtempSync(`${folder}/`), own, { ...layout, states: ['absent'] }));
  return { lines, direction: 'backward', limit: 1000, budgetMs: () => 1, shardAt: (index) => shards[index]! };
}

test.each([
  ['one node', () => unindexed([2])],
  // With this budget no hit is held, for which the clock would charge as much as for a thirtieth of the scan.
  ['one node that needs most of the time limit', () => ({ ...unindexed([1]), timeoutMs: 40, budgetMs: () => 4 })],
  ['one node with shuffled times', () => oneShard('shuffled', 1)],
  ['three nodes', () => unindexed([4, 4, 4])],
  ['three nodes of which one has the hits', () => unindexed([1, 1000, 1000])],
  ['three nodes that fill several pages', () => ({ ...unindexed([4, 4, 4]), limit: 200 })],
])('a budget adds little to the records scanned when many hits must wait: %s', async (_, pagingOf) => {
  const paging = pagingOf();
  for (const direction of ['forward', 'backward'] as const) {
    const whole = await readAll({ ...paging, direction, budgetMs: () => undefined });
    const paged = await readAll({ ...paging, direction });
    expect(paged.pages).toBeGreaterThan(whole.pages);
    expect(paged.recordsScanned).toBeLessThan(1.5 * whole.recordsScanned);
  }
});

test('pages end at about the time limit when many hits must wait for a longer scan', async () => {
  const { longestMs } = await readAll({ ...unindexed([3]), timeoutMs: 15 });
  // The tasks that have begun are finished, and the whole scan has 30.
  expect(longestMs).toBeLessThan(20);
});

test('short pages with partial results wait only once for a shard that is down', async () => {
  const paging = oneShard('in order', 50);
  let attempts = 0;
  const { pages } = await readAll({
    ...paging,
    lines: [...paging.lines, [{ line: 'other', timeNanos: 0n, labels: {} }]],
    allowPartial: true,
    shardAt: (index) => {
      if (index === 0) return paging.shardAt(index);
      attempts += 1;
      throw new LogboomError('NODE_UNREACHABLE', 'the node is down');
    },
  });
  expect(pages).toBeGreaterThan(3);
  expect(attempts).toBe(1);
});

test('pages are whole while the cluster has a node of release 0.4.0', async () => {
  expect(await readAll({ ...oneShard('in order', 50), level: 4 })).toMatchObject({ pages: 1 });
});
