/** Searches that give shares to replicas with other files. The clock moves by a millisecond with each local task. */
import { mkdtempSync } from 'node:fs';
import fc from 'fast-check';
import { beforeEach, describe, expect, test } from 'vitest';
import { LogboomError } from '../../../../src/lib/base/errors.js';
import type { Workers } from '../../../../src/lib/platform/worker-pool.js';
import { Peers, type SharingRule } from '../../../../src/services/query/common/peers.js';
import { allTime, type SeqRange } from '../../../../src/services/query/common/records.js';
import type {
  HitKey,
  SearchSharing,
  ShardResult,
  ShardSearch,
} from '../../../../src/services/query/common/shard-search.js';
import { pinnedShareOf } from '../../../../src/services/query/fan-out/shards.js';
import { Searcher } from '../../../../src/services/query/shard/searcher.js';
import { SeededRandom } from '../../../integration/support/random.js';
import { ManualClock } from '../../../support/manual-clock.js';
import { rounds } from '../../../support/rounds.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';
import { times } from '../naive/random-records.js';
import { alone } from './alone.js';
import { FakeShard, limits, type Line } from './fake-shard.js';

let folder = '';
beforeEach(async () => void (folder = await temporaryDirectory()));

const eager: SharingRule = { blocksMin: 1, largeMs: 1, shareMsMax: 20, graceMs: 10 };

interface Node {
  readonly level?: number;
  readonly isLinked?: boolean;
  readonly state?: string;
}

/** The other nodes have the ids 2, 3 and so on. */
function peersOf(clock: ManualClock, others: readonly Node[], rule: SharingRule | undefined, blockCount = 100) {
  const outcomes: string[] = [];
  const counter = { add: (_: number, { outcome }: { outcome: string }) => void outcomes.push(outcome) };
  const replicas = [{}, ...others].map(({ state = 'active' }: Node, at) => ({ nodeId: at + 1, state }));
  const parts = {
    environment: { clock, metrics: { counter: () => counter } },
    services: { router: { replica: () => ({ machine: { segments: { of: () => ({ total: { blockCount } }) } } }) } },
    cluster: {
      levelOfNode: (id: number) => others[id - 2]?.level ?? 5,
      nodes: {
        partitions: [{ id: 1, replicas }],
        known: [...others, {}].map((_, at) => ({ id: at + 2, advertisedAddresses: ['somewhere'] })),
        isLinked: (id: number) => others[id - 2]?.isLinked ?? true,
      },
    },
  };
  return { peers: new Peers(parts as never, rule), outcomes };
}

type Conduct = 'answers' | 'is lost' | 'hangs' | 'ignores the ranges' | 'has trimmed';

function replicaOf(lines: readonly Line[], segmentBatches: number): FakeShard {
  const layout = { batchRecords: 3, segmentBatches, blockBytes: 256, isSlow: true };
  const shard = new FakeShard(mkdtempSync(`${folder}/`), lines, layout);
  shard.segments.forEach((segment, at) => (shard.segments[at] = { ...segment, isSealed: true }));
  return shard;
}

function cluster([leader, ...followers]: readonly FakeShard[], conductOf: () => Conduct, rule?: SharingRule) {
  const clock = new ManualClock();
  const { peers, outcomes } = peersOf(
    clock,
    times(followers.length, () => ({})),
    rule,
  );
  const how = { signal: new AbortController().signal, onProgress(): void {} };
  let [tasks, answering] = [0, 0];
  const sharing: SearchSharing = {
    peers,
    async search({ nodeId }, { ranges, search }) {
      const conduct = conductOf();
      if (conduct === 'is lost') throw new LogboomError('NODE_UNREACHABLE', 'the node is down');
      if (conduct === 'hangs') return new Promise(() => {});
      const follower = followers[nodeId - 2]!;
      const bounds = { fromSeq: ranges[0]!.fromSeq, toSeq: ranges.at(-1)!.toSeq };
      const budget = { endMs: Infinity, backlog: { unsearched: ranges, held: [] } };
      answering += 1;
      const options = conduct === 'ignores the ranges' ? how : { ...how, budget };
      const found = await follower.searcher().search(alone(follower, bounds), search, options);
      answering -= 1;
      return conduct === 'has trimmed' ? { ...found, hits: [], trimmed: [bounds] } : found;
    },
  };
  const workers: Workers = {
    run(...task) {
      tasks += 1;
      return leader!.workers.run(...task).finally(() => ((tasks -= 1), void clock.advance(1)));
    },
  };
  const searcher = new Searcher({
    workers,
    index: leader!,
    configuration: { query: { threads: 2, ...limits } },
    clock,
  });
  async function search(range: SeqRange, asked: ShardSearch): Promise<ShardResult> {
    // Time passes quickly while the search waits for a node that hangs.
    const ticks = setInterval(() => tasks + answering === 0 && void clock.advance(50), 1);
    return searcher.search(alone(leader!, range), asked, { ...how, sharing }).finally(() => clearInterval(ticks));
  }
  return { search, outcomes };
}

const linesOf = (count: number, timeOf: (seq: number) => number, isHit: () => boolean): Line[] =>
  times(count, (seq) => ({
    line: `${isHit() ? 'hit' : 'other'} ${seq} ${'.'.repeat(30)}`,
    timeNanos: BigInt(timeOf(seq)),
    labels: { app: 'web' },
  }));

const hitsSearch = { type: 'hits', query: '{} |~ "^[a-m]"', time: allTime, bytesMax: 2 ** 20 } as const;

test('pages and lists are exact whatever the other replicas do', async () => {
  const seen = new Set<string>();
  const property = fc.asyncProperty(fc.noBias(fc.noShrink(fc.nat())), async (seed) => {
    const random = new SeededRandom(seed);
    const timeOf = random.pick([(seq: number) => seq, () => 7, () => random.below(50)]);
    const hitEvery = random.pick([2, 20]);
    const lines = linesOf(random.between(150, 300), timeOf, () => random.below(hitEvery) === 0);
    const replicas = times(3, () => replicaOf(lines, random.between(3, 9)));
    const faults: Conduct[] = ['is lost', 'hangs', 'ignores the ranges', 'has trimmed'];
    const { search, outcomes } = cluster(
      replicas,
      () => (random.below(3) > 0 ? 'answers' : random.pick(faults)),
      eager,
    );
    const whole = { fromSeq: random.below(10), toSeq: lines.length - random.below(10) };

    const sources = { type: 'sources', selector: '{}', time: allTime, by: [], namesOnly: false, limit: 9 } as const;
    const { partial, work } = await search(whole, sources);
    const how = { signal: new AbortController().signal, onProgress(): void {} };
    const own = await replicas[0]!.searcher().search(alone(replicas[0]!, whole), sources, how);
    expect(Buffer.from(partial)).toEqual(Buffer.from(own.partial));
    expect(work.recordsDone).toBe(work.recordsTotal);

    const direction = random.pick(['forward', 'backward'] as const);
    const limit = random.pick([4, 30, 1000]);
    const found: number[] = [];
    let after: HitKey | undefined;
    for (let range = whole, hasMore = true; hasMore;) {
      const page = await search(range, { ...hitsSearch, direction, limit, after });
      found.push(...page.hits.map(({ seq }) => seq));
      [after, hasMore, range] = [page.hits.at(-1), page.hasMore, { ...range, fromSeq: page.restFromSeqs[0]! }];
    }
    const expected = times(whole.toSeq, (seq) => seq)
      .filter((seq) => seq >= whole.fromSeq && lines[seq]!.line.startsWith('hit'))
      .sort((a, b) => Number(lines[a]!.timeNanos - lines[b]!.timeNanos));
    expect(found).toEqual(direction === 'forward' ? expected : expected.reverse());
    for (const outcome of outcomes) seen.add(outcome);
  });
  await fc.assert(property, { numRuns: rounds(12, 200) });
  expect([...seen]).toEqual(expect.arrayContaining(['done', 'failed', 'late']));
});

describe('a search of twenty segments', () => {
  const range = { fromSeq: 0, toSeq: 300 };
  const all = { ...hitsSearch, direction: 'forward', limit: 1000 } as const;
  const replicas = (): FakeShard[] =>
    times(3, () =>
      replicaOf(
        linesOf(300, Number, () => true),
        5,
      ),
    );

  test('stays on its node if it is quick', async () => {
    const { search, outcomes } = cluster(replicas(), () => 'answers', { ...eager, largeMs: 1000 });
    expect((await search(range, all)).hits).toHaveLength(300);
    expect(outcomes).toEqual([]);
  });

  test('asks a lost node once, and gives its share to another', async () => {
    const conducts: Conduct[] = ['is lost'];
    const { search, outcomes } = cluster(replicas(), () => conducts.pop() ?? 'answers', eager);
    expect((await search(range, all)).hits).toHaveLength(300);
    expect(outcomes.filter((outcome) => outcome !== 'done')).toEqual(['failed']);
    expect(outcomes.length).toBeGreaterThan(1);
  });

  test('does not wait for shares once its page is full', async () => {
    const { search, outcomes } = cluster(replicas(), () => 'hangs', eager);
    expect((await search(range, { ...all, limit: 14 })).hits).toHaveLength(14);
    expect(outcomes).toEqual(['unneeded', 'unneeded']);
  });
});

test('shares go only to linked nodes of this release that have a whole replica of a large shard', () => {
  const others = [{}, { level: 4 }, { isLinked: false }, { state: 'joining' }];
  const idsOf = (blockCount: number): number[] =>
    peersOf(new ManualClock(), others, undefined, blockCount)
      .peers.of(1 as never, 1)
      .map(({ nodeId }) => nodeId);
  expect([idsOf(63), idsOf(64)]).toEqual([[], [2]]);
});

test('a node rests after two late shares in a row', async () => {
  const clock = new ManualClock();
  const { peers } = peersOf(clock, [{}], undefined);
  const counts = (['late', 'done', 'late', 'late'] as const).map((outcome) => {
    peers.note(2 as never, outcome);
    return peers.of(1 as never, 1).length;
  });
  expect(counts).toEqual([1, 1, 1, 0]);
  await clock.advance(10_000);
  expect(peers.of(1 as never, 1)).toHaveLength(1);
});

test("a share is pinned to the giver's last erasure", () => {
  const stream = { name: 'web#1', epoch: 3, erasures: { lastLsn: 70 } };
  const pinned = pinnedShareOf(stream as never, { fromSeq: 5, toSeq: 9 });
  expect(pinned).toMatchObject({ stream: 'web#1', epoch: 3, firstSeq: 5, nextSeq: 9, erasedLsn: 70 });
});
