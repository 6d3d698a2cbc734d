import { rmSync, symlinkSync } from 'node:fs';
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { resetTimeCommand, updateStreamCommand } from '../../../../src/core/streams/index.js';
import { isLogboomError } from '../../../../src/lib/base/errors.js';
import { Hit, ListSourcesResponse } from '../../../../src/lib/proto/generated/logboom/v1/query.js';
import { allTime } from '../../../../src/services/query/common/records.js';
import type { HitsSearch } from '../../../../src/services/query/common/shard-search.js';
import { testSeed } from '../../../integration/support/random.js';
import { rounds } from '../../../support/rounds.js';
import { SealedBench } from './sealed-bench.js';
import { allSegments } from './all-segments.js';

const nanos = (ms: number): bigint => BigInt(ms) * 1_000_000n;
const all: HitsSearch = { type: 'hits', query: '{}', time: allTime, direction: 'forward', limit: 1000, bytesMax: 1e9 };

function resetTime({ partition, stream, lines }: SealedBench, timeMs: number): void {
  partition.timeMs = timeMs;
  partition.run(resetTimeCommand(stream.id, timeMs));
  for (const line of lines) line.timeMs = Math.min(line.timeMs, timeMs);
}

async function benchWith(batches: number): Promise<SealedBench> {
  const bench = await SealedBench.open();
  await bench.append(batches);
  return bench;
}

describe('the segments of a search', () => {
  it('are the sealed ones and then the derived ones, and a seal inside a derived file costs no build', async () => {
    const bench = await benchWith(5);
    await bench.pass();
    await bench.append(10);
    await bench.pass(4);
    await bench.seal(8);
    expect(await bench.layout()).toEqual(['sealed 0-16', 'derived 16-30']);
    await bench.pass();
    expect(bench.derivedFiles).toHaveLength(2);
    await bench.release();
    await bench.pass(6);
    expect(bench.derivedFiles).toHaveLength(1);
    bench.restart();
    await bench.pass();
    expect(await bench.layout()).toEqual(['sealed 0-16', 'derived 16-30']);
    expect(bench.builds).toHaveLength(2);
    expect(bench.gauges.get('unindexed_records')).toBe(0);
    const { hits, work } = await bench.search(all);
    expect([hits.length, work.recordsScanned, work.recordsUnindexed]).toEqual([30, 30, 0]);

    await bench.seal(7);
    await bench.pass(7);
    expect([bench.derivedFiles, bench.warnings]).toEqual([[], []]);
    expect(Object.fromEntries(bench.gauges)).toMatchObject({ bytes: 0, unindexed_records: 0, waiting_streams: 0 });
    expect(bench.gauges.get('blocks')).toBe(bench.sealed.reduce((sum, { search }) => sum + search!.blockCount, 0));
  });

  it.each(['plain', 'of another version'] as const)(
    'have a derived file in place of a sealed one that is %s',
    async (how) => {
      const bench = await benchWith(15);
      for (const each of ['stored', how, 'stored'] as const) await bench.seal(5, each);
      await bench.release();
      await bench.pass();
      expect(await bench.layout()).toEqual(['sealed 0-10', 'derived 10-20', 'sealed 20-30']);
    },
  );

  it('have one in place of a sealed file in which a reset has changed a time', async () => {
    const bench = await benchWith(10);
    await bench.seal(5);
    await bench.seal(5);
    await bench.release();
    await bench.pass();
    resetTime(bench, bench.lines[12]!.timeMs);
    expect(await bench.layout()).toEqual(['sealed 0-10']);
    await bench.append(5);
    await bench.seal(5);
    await bench.pass();
    expect(await bench.layout()).toEqual(['sealed 0-10', 'derived 10-20', 'sealed 20-30']);
  });

  it('leave a file that the replica lacks to its repair, and its batches are scanned meanwhile', async () => {
    const bench = await benchWith(5);
    const segment = await bench.seal(5, 'absent');
    await bench.pass(5);
    expect([bench.builds, bench.gauges.get('unindexed_records')]).toEqual([[], 10]);
    expect((await bench.search(all)).hits).toHaveLength(10);
    await bench.repair(segment);
    await bench.pass();
    expect([await bench.layout(), bench.gauges.get('unindexed_records')]).toEqual([['sealed 0-10'], 0]);
  });

  it('are the sealed ones alone when the index is off', async () => {
    const bench = await benchWith(10);
    await bench.seal(5);
    bench.partition.run(updateStreamCommand(bench.stream, { indexDisabled: true }, bench.partition.limits));
    await bench.pass();
    expect([await bench.layout(), bench.builds]).toEqual([['sealed 0-10'], []]);
  });

  it('count a damaged sealed file as unindexed, which is reported and kept, and which holds up no other build', async () => {
    const bench = await benchWith(15);
    await bench.seal(5, 'plain');
    const segment = await bench.seal(5);
    await bench.release();
    bench.flip(segment, 1);
    await expect(bench.search(all)).rejects.toMatchObject({ reason: 'SEGMENT_UNAVAILABLE' });
    expect(bench.files.damaged).toMatchObject([{ segment: { id: segment.id } }]);
    await bench.pass(40);
    expect(await bench.layout()).toEqual(['derived 0-10', 'sealed 10-20', 'derived 20-30']);
    expect(bench.gauges.get('unindexed_records')).toBe(10);
    bench.flip(segment, 0);
    await bench.repair(segment);
    await bench.pass();
    expect(await bench.layout()).toEqual(['derived 0-10', 'sealed 10-20', 'derived 20-30']);
    expect([bench.gauges.get('unindexed_records'), bench.warnings]).toEqual([0, []]);
  });

  it.each(['on', 'off'])(
    'keep the times of a lost file, so that only searches of those fail, with the index %s',
    async (index) => {
      const bench = await benchWith(15);
      const [, lost] = [await bench.seal(5), await bench.seal(5), await bench.seal(5)];
      await bench.release();
      if (index === 'off')
        bench.partition.run(updateStreamCommand(bench.stream, { indexDisabled: true }, bench.partition.limits));
      rmSync(bench.files.pathOf(lost));
      await expect(bench.search(all)).rejects.toMatchObject({ reason: 'SEGMENT_UNAVAILABLE' });
      expect(bench.files.has(lost)).toBe(false);
      await bench.pass(40);
      const seqsOf = async (search: Partial<HitsSearch>) =>
        (await bench.search({ ...all, ...search })).hits.map(({ seq }) => seq);
      expect(await seqsOf({ time: { ...allTime, startNanos: nanos(bench.lines[20]!.timeMs) } })).toHaveLength(10);
      expect(await seqsOf({ direction: 'backward', limit: 3 })).toEqual([29, 28, 27]);
      await expect(bench.search(all)).rejects.toMatchObject({ reason: 'SEGMENT_UNAVAILABLE' });
    },
  );

  it('are the sealed ones alone when the folder of the derived ones cannot be read', async () => {
    const bench = await benchWith(10);
    await bench.seal(5);
    const root = `${bench.files.directory}/../search-index`;
    symlinkSync('search-index', root);
    expect(await bench.layout()).toEqual(['sealed 0-10']);
    expect(bench.warnings).toEqual(['files of the search index cannot be listed or deleted']);
  });

  it('keep a sound sealed file that a search has failed on', async () => {
    const bench = await benchWith(5);
    await bench.seal(5);
    bench.indexer.discard((await allSegments(bench.indexer, bench.stream))[0]!);
    await bench.indexer.stop();
    expect(await bench.layout()).toEqual(['sealed 0-10']);
  });
});

describe('beside the sealer, the indexer', () => {
  it('builds nothing of a fast stream until it stops, and then only its end', async () => {
    const bench = await benchWith(0);
    await bench.pass();
    for (let second = 0; second < 12; second += 1) {
      await bench.append(9);
      await bench.pass();
      if (second % 3 === 2) await bench.seal(26);
    }
    expect([bench.builds, bench.passes]).toEqual([[], 1]);
    await bench.pass(3);
    expect(bench.builds).toEqual([[208, 216]]);
  });

  it('keeps up with a slow stream that is searched now and then', async () => {
    const bench = await benchWith(0);
    for (let batch = 0; batch < 26; batch += 1) {
      await bench.append(1);
      if (batch % 10 === 0) await bench.layout();
      await bench.pass();
      expect(bench.gauges.get('unindexed_records')).toBe(0);
    }
  });

  it('builds nothing twice of a slow stream that nobody searches, and catches up after a search', async () => {
    const bench = await benchWith(0);
    await bench.pass();
    for (let second = 1; second <= 85; second += 1) {
      await bench.append(1);
      await bench.pass();
      if (second === 50) await bench.seal(50);
    }
    expect(bench.builds).toEqual([]);
    await bench.layout();
    await bench.append(1);
    await bench.pass();
    expect(bench.gauges.get('unindexed_records')).toBe(0);
  });

  it('leaves no more than 128 blocks unindexed for want of searches', async () => {
    const bench = await benchWith(0);
    await bench.pass();
    const unindexed = [];
    for (let second = 0; second < 200; second += 1) {
      await bench.append(1);
      await bench.pass();
      if (second === 100) expect(bench.passes).toBeGreaterThanOrEqual(3);
      unindexed.push(bench.gauges.get('unindexed_records')!);
    }
    // A block has 1,024 bytes, and a record weighs a little more than its 390.
    expect(Math.max(...unindexed)).toBeGreaterThan(200);
    expect(Math.max(...unindexed)).toBeLessThan((128 * 1024) / 390);
  });

  it('leaves a backlog to a sealer that is at work, until that seals none of it for 30 intervals', async () => {
    const bench = await benchWith(75);
    bench.partition.run({ type: 'begin-segment', streamId: bench.stream.id });
    await bench.pass(20);
    await bench.seal(27);
    await bench.pass(20);
    expect([bench.builds, bench.passes, bench.gauges.get('unindexed_records')]).toEqual([[], 0, 96]);
    await bench.pass(12);
    expect([bench.builds.length, bench.gauges.get('unindexed_records')]).toEqual([2, 0]);
    expect(bench.passes).toBeGreaterThan(0);
  });

  it.each([true, false])(
    'waits only once for a fast stream that is searched and never sealed; with sealing on: %s',
    async (isSealing) => {
      const bench = await benchWith(0);
      bench.isSealing = isSealing;
      await bench.pass();
      for (let second = 0; second < 34; second += 1) {
        await bench.append(3);
        await bench.layout();
        await bench.pass();
        expect(bench.gauges.get('unindexed_records')).toBe(isSealing && second < 30 ? bench.lines.length : 0);
      }
    },
  );

  it('builds nothing of a tail on a follower, and all of it as soon as that leads', async () => {
    const bench = await benchWith(20);
    bench.isLeader = false;
    await bench.pass(5);
    expect([bench.builds, bench.passes, bench.gauges.get('unindexed_records')]).toEqual([[], 5, 0]);
    bench.isLeader = true;
    await bench.pass();
    expect(bench.builds).toEqual([[0, 40]]);
  });

  it('builds on a follower when sealing is off', async () => {
    const bench = await benchWith(5);
    bench.isLeader = bench.isSealing = false;
    await bench.pass();
    expect(bench.builds).toEqual([[0, 10]]);
  });

  it('builds on a follower for an hour after it was searched', async () => {
    const bench = await benchWith(5);
    bench.isLeader = false;
    await bench.pass();
    await allSegments(bench.indexer, bench.stream);
    await bench.pass();
    bench.clock.nowMs += 3_589_000;
    await bench.append(1);
    await bench.pass(20);
    await bench.append(1);
    await bench.pass(20);
    expect(bench.builds).toEqual([
      [0, 10],
      [10, 12],
    ]);
  });
});

const share = fc.integer({ min: 0, max: 100 }).map((percent) => percent / 100);
const pick = <Item>(items: readonly Item[], at: number): Item | undefined => items[Math.round(at * (items.length - 1))];

const changes = {
  append: (bench, at) => bench.append(1 + 12 * at),
  seal: (bench, at) => seal(bench, at, 'stored'),
  sealOther: (bench, at) => seal(bench, at, pick(['absent', 'plain', 'of another version'] as const, at)),
  release: (bench) => bench.release(),
  evict: (bench, at) => bench.evict(Math.round(at * bench.sealed.length)),
  index: (bench, at) => bench.pass(at < 0.5 ? 1 : 7),
  restart: (bench) => bench.restart(),
  elect: (bench, at) => (bench.isLeader = at < 0.5),
  repair: (bench) => Promise.all(bench.sealed.map((segment) => bench.repair(segment))),
  damage(bench, at) {
    const segment = pick(
      bench.sealed.filter((each) => bench.files.has(each) && !spoilt.has(each)),
      at,
    );
    if (segment === undefined) return;
    spoilt.add(segment);
    if (at < 0.2) rmSync(bench.files.pathOf(segment));
    else bench.flip(segment, (at * 7.3) % 1);
  },
  trim(bench, at) {
    const { id: streamId, firstSeq, nextSeq } = bench.stream;
    const before = bench.sealed;
    const anywhere = firstSeq + 2 * Math.floor((at * (nextSeq - firstSeq)) / 4);
    const seq = Math.round(100 * at) % 2 === 0 ? anywhere : (pick(before, at / 2)?.toSeq ?? anywhere);
    // All batches have the same size.
    const bytesBefore = (bench.stream.bytesThrough * seq) / nextSeq;
    const result = bench.partition.run({ type: 'set-first-seq', streamId, firstSeq: seq, bytesBefore });
    expect(result).toMatchObject({ firstSeq: seq });
    for (const each of before.slice(0, before.length - bench.sealed.length))
      rmSync(bench.files.pathOf(each), { force: true });
  },
  erase(bench, at) {
    const fromSeq = Math.floor(at * (bench.lines.length - 1));
    bench.erase(fromSeq, Math.min(bench.lines.length, fromSeq + (Math.round(100 * at) % 3 === 0 ? 20 : 2)));
  },
  rewrite: (bench, at) => bench.rewrite(pick(bench.marked, at)),
  reset: (bench, at) => resetTime(bench, pick(bench.lines, at)!.timeMs),
} satisfies Record<string, (bench: SealedBench, at: number) => unknown>;

const spoilt = new WeakSet<object>();

async function seal(bench: SealedBench, at: number, how: Parameters<SealedBench['seal']>[1]): Promise<void> {
  if ((bench.sealed.at(-1)?.toSeq ?? bench.stream.firstSeq) < bench.stream.nextSeq)
    await bench.seal(Math.ceil(1 + 8 * at), how);
}

type Change = readonly [keyof typeof changes, number];
const changeOf = (...names: Change[0][]) => fc.tuple(fc.constantFrom(...names), share);
const step = fc.record({
  before: fc.array(changeOf(...(Object.keys(changes) as Change[0][]), 'append', 'seal', 'seal', 'index', 'rewrite'), {
    minLength: 2,
    maxLength: 6,
  }),
  during: fc.array(changeOf('seal', 'release', 'index', 'repair', 'trim', 'damage', 'evict', 'rewrite'), {
    maxLength: 4,
  }),
  from: share,
});

/** Pages through the odd lines from a time on, and counts all lines. Answers whether nothing failed. */
async function compare(bench: SealedBench, from: number): Promise<boolean> {
  const startMs = pick(bench.lines, from / 2)!.timeMs;
  const time = { ...allTime, startNanos: nanos(startMs) };
  const retained = () => bench.lines.map((line, seq) => ({ ...line, seq })).slice(bench.stream.firstSeq);
  const expected = () => retained().filter(({ seq, timeMs }) => timeMs >= startMs && !bench.erased.has(seq));
  try {
    const found: { seq: number; text: string; timeMs: number }[] = [];
    for (let page, after; page?.hasMore !== false; after = page.hits.at(-1)) {
      page = await bench.search({ ...all, query: '{} |= "odd"', time, limit: 9, after });
      for (const { seq, timeNanos, bytes } of page.hits)
        found.push({
          seq,
          timeMs: Number(timeNanos / 1_000_000n),
          text: Buffer.from(Hit.decode(bytes).line).toString(),
        });
    }
    const odd = expected().filter(({ seq }) => seq % 2 === 1);
    expect(found.filter(({ seq }) => seq >= bench.stream.firstSeq)).toEqual(odd);
    const most = expected().length;
    const { partial } = await bench.search({
      type: 'sources',
      selector: '{}',
      time,
      by: [],
      namesOnly: false,
      limit: 9,
    });
    const count = ListSourcesResponse.decode(partial).sources[0]?.records ?? 0;
    expect(count).toSatisfy((records: number) => records <= most && records >= expected().length);
    return true;
  } catch (error) {
    if (!isLogboomError(error, 'SEGMENT_UNAVAILABLE')) throw error;
    // The file may have been repaired while the search's other tasks ended.
    const failed = bench.sealed.find(({ id }) => id === error.facts['segment']);
    if (bench.files.damaged.length > 0 || (failed !== undefined && spoilt.has(failed))) return false;
    throw error;
  }
}

it('whatever happens to segments before and during a search, it is right or can be retried', async () => {
  const property = fc.asyncProperty(fc.array(step, { minLength: 4, maxLength: 8 }), async (steps) => {
    const bench = await benchWith(12);
    for (const { before, during, from } of steps) {
      for (const [name, at] of before) await changes[name](bench, at);
      const pending = [...during];
      let last: Promise<unknown> = Promise.resolve();
      bench.duringSearch = () => {
        const change = pending.shift();
        return (last = last.then(() => change && changes[change[0]](bench, change[1])));
      };
      for (let tries = 0; !(await compare(bench, from)); tries += 1) {
        expect(tries).toBeLessThan(20);
        await last;
        await changes.repair(bench);
      }
      await last;
    }
    await bench.indexer.stop();
  });
  await fc.assert(property, { numRuns: rounds(15, 150), seed: testSeed() });
});
