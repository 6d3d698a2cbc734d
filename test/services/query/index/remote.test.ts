/** Searches and the indexer, when sealed segments have left the disk. */
import { rmSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import type { StreamView } from '../../../../src/core/streams/index.js';
import { Semaphore } from '../../../../src/lib/async/semaphore.js';
import { ListSourcesResponse } from '../../../../src/lib/proto/generated/logboom/v1/query.js';
import { allTime } from '../../../../src/services/query/common/records.js';
import { usedRangeOf } from '../../../../src/services/query/common/segments.js';
import type { HitsSearch, ShardResult, ShardSearch } from '../../../../src/services/query/common/shard-search.js';
import { combined } from '../../../../src/services/query/index/combined-segments.js';
import { sealedViewOf } from '../../../../src/services/query/index/sealed-view.js';
import { shardPartsOf } from '../../../../src/services/query/shard/parts.js';
import { descriptorOf, StoredTable } from '../../../core/streams/support/stored-table.js';
import { SealedBench } from './sealed-bench.js';

const nanos = (ms: number): bigint => BigInt(ms) * 1_000_000n;
const all: HitsSearch = { type: 'hits', query: '{}', time: allTime, direction: 'forward', limit: 1000, bytesMax: 1e9 };
const sources: ShardSearch = { type: 'sources', selector: '{}', time: allTime, by: [], namesOnly: false, limit: 9 };
const partial = { gapReasons: ['DATA_CORRUPT', 'REPOSITORY_UNAVAILABLE'] };
const seqsOf = ({ hits }: ShardResult): number[] => hits.map(({ seq }) => seq);
const countOf = (result: ShardResult): number => ListSourcesResponse.decode(result.partial).sources[0]?.records ?? 0;
const between = (from: number, to: number): number[] => Array.from({ length: to - from }, (_, at) => from + at);

/** Segments of ten records. All but the last two are in the repository alone. */
async function benchWith(segments: number, how: Parameters<SealedBench['seal']>[1] = 'stored'): Promise<SealedBench> {
  const bench = await SealedBench.open();
  await bench.append(5 * segments);
  for (let count = 0; count < segments; count += 1) await bench.seal(5, how);
  await bench.evict(segments - 2);
  return bench;
}

describe('a search of the repository', () => {
  it('finds all by the columns, in many segments at once, and counts what it has fetched', async () => {
    const bench = await benchWith(12);
    const found = await bench.search(all);
    expect(seqsOf(found)).toEqual(between(0, 120));
    expect(found.work).toMatchObject({ recordsScanned: 120, recordsUnindexed: 0, recordsDone: 120 });
    const counted = await bench.search(sources);
    expect([countOf(counted), bench.repository.callsAtOnceMax]).toEqual([120, 10]);
    expect(counted.work.remoteRequests).toBeGreaterThanOrEqual(10);
    expect(counted.work.remoteBytes).toBeLessThan(found.work.remoteBytes);
  });

  it('keeps the ranges of no more segments than the memory for them allows', async () => {
    const bench = await benchWith(6);
    const memory = (bench.repository.memory = new Semaphore(2 * 2 ** 20));
    expect([countOf(await bench.search(sources)), bench.repository.callsAtOnceMax, memory.used]).toEqual([60, 2, 0]);
  });

  it('asks for no segment of another time, and for none that a page does not need', async () => {
    const bench = await benchWith(12);
    const asked = async (search: ShardSearch): Promise<number[]> => {
      await bench.search(search);
      return [...new Set(bench.repository.asked.splice(0))].sort((a, b) => a - b);
    };
    const [startNanos, endNanos] = [nanos(bench.lines[30]!.timeMs), nanos(bench.lines[50]!.timeMs)];
    expect(await asked({ ...all, time: { startNanos, endNanos } })).toEqual([30, 40]);
    const steps = { firstNanos: endNanos - nanos(1), stepNanos: nanos(1), count: 1 };
    expect(await asked({ type: 'samples', query: 'count_over_time({}[8ms])', leaf: 0, steps })).toEqual([30, 40]);
    expect(await asked({ ...all, direction: 'backward', limit: 20 })).toEqual([]);
    expect(await asked({ ...all, direction: 'backward', limit: 25 })).toEqual([90]);
    expect(await asked({ ...all, limit: 3 })).toEqual([0]);
  });

  it('goes on from it when a file is evicted or damaged in the middle of a segment', async () => {
    const bench = await benchWith(2);
    let tasks = 0;
    bench.flip(bench.sealed[1]!, 0);
    bench.duringSearch = async () => ++tasks === 2 && bench.evict(1);
    const found = await bench.search(all);
    expect([seqsOf(found), found.work.recordsScanned, found.work.recordsUnindexed]).toEqual([between(0, 20), 20, 0]);
    await bench.indexer.stop();
    expect(bench.files.damaged).toMatchObject([{ segment: { fromSeq: 10 } }]);
  });

  it('has wrong bytes mended, and counts nothing twice', async () => {
    const bench = await benchWith(3);
    bench.repository.spoilt.add(bench.sealed[0]!.id);
    expect(seqsOf(await bench.search({ ...all, direction: 'backward' }))).toEqual(between(0, 30).reverse());
    expect(bench.repository.spoilt.size).toBe(0);
  });
});

describe.each(['stored', 'plain'] as const)('with %s files', (how) => {
  it('a repository that is away fails a search, or is one gap that costs few requests', async () => {
    const bench = await benchWith(80, how);
    bench.repository.isAway = true;
    for (const search of [all, sources])
      await expect(bench.search(search)).rejects.toMatchObject({ reason: 'REPOSITORY_UNAVAILABLE' });
    bench.repository.asked.length = 0;
    const [found, counted] = [await bench.search(all, partial), await bench.search(sources, partial)];
    expect([seqsOf(found), countOf(counted)]).toEqual([between(780, 800), 20]);
    for (const { gaps } of [found, counted])
      expect(gaps).toMatchObject([{ fromSeq: 0, toSeq: 780, reason: 'REPOSITORY_UNAVAILABLE' }]);
    expect(bench.repository.asked.length).toBeLessThan(40);
  });

  it('lost objects are gaps, and the rest is answered', async () => {
    const bench = await benchWith(8, how);
    for (const at of [1, 2, 4]) bench.repository.lost.add(bench.sealed[at]!.id);
    await expect(bench.search(all)).rejects.toMatchObject({ reason: 'DATA_CORRUPT', message: 'it has lost seq 10' });
    const [found, counted] = [await bench.search(all, partial), await bench.search(sources, partial)];
    expect([seqsOf(found), countOf(counted)]).toEqual([
      [...between(0, 10), ...between(30, 40), ...between(50, 80)],
      50,
    ]);
    for (const { gaps } of [found, counted])
      expect(gaps.map(({ fromSeq, toSeq }) => `${fromSeq}-${toSeq}`)).toEqual(['10-30', '40-50']);
  });

  it('a local file without a copy is a gap too', async () => {
    const bench = await SealedBench.open();
    bench.hasOtherCopies = false;
    await bench.append(15);
    const [, lost] = [await bench.seal(5, how), await bench.seal(5, how), await bench.seal(5, how)];
    await bench.release();
    rmSync(bench.files.pathOf(lost));
    const found = await bench.search(all, partial);
    expect(seqsOf(found)).toEqual([...between(0, 10), ...between(20, 30)]);
    expect(found.gaps).toMatchObject([{ fromSeq: 10, toSeq: 20, reason: 'DATA_CORRUPT' }]);
  });

  it('the indexer keeps and builds nothing of what has left the disk, and misses nothing', async () => {
    const bench = await SealedBench.open();
    await bench.append(10);
    await bench.pass();
    expect(bench.derivedFiles).toHaveLength(1);
    for (let count = 0; count < 2; count += 1) await bench.seal(5, how);
    await bench.pass();
    await bench.evict(2);
    await bench.pass(40);
    bench.restart();
    await bench.pass(40);
    expect([bench.derivedFiles, bench.builds.length, bench.warnings, bench.repository.asked]).toEqual([[], 1, [], []]);
    expect([bench.gauges.get('unindexed_records'), bench.files.damaged]).toEqual([0, []]);
  });
});

it('a search fails with the error of a replica that stops between two of its jobs', async () => {
  const bench = await benchWith(8);
  const failure = new Error('the replica has stopped');
  bench.duringSearch = async () => (bench.failure = failure);
  await expect(bench.search({ ...all, direction: 'backward' })).rejects.toBe(failure);
});

it('a lost object does not fail a page that ends before it', async () => {
  const bench = await benchWith(8);
  bench.repository.lost.add(bench.sealed[2]!.id);
  const page = await bench.search({ ...all, limit: 15 });
  expect(bench.repository.asked).toContain(20);
  expect([seqsOf(page), page.gaps, page.hasMore]).toEqual([between(0, 15), [], true]);
});

describe('of 20,000 segments', () => {
  const stream = {
    id: 1,
    timeResets: [],
    erasures: { lastLsn: 0, marks: [] },
    config: { localBytes: 1 },
  } as unknown as StreamView;
  const range = { fromSeq: 0, toSeq: 20_000 };

  /** Each segment has one record, whose time in ms is its seq. The record at seq 700 has the time 15,001. */
  async function history() {
    const stored = await StoredTable.with(
      between(0, 20_000).map((seq) => descriptorOf({ id: seq + 1, fromSeq: seq }, seq === 700 ? 15_001 : seq)),
    );
    const state = { looks: 0, lateId: -1 };
    const hasId = (id: number): boolean => ++state.looks > 0 && id > 19_000 && id !== state.lateId;
    const files = { hasId, has: ({ id }: { id: number }) => hasId(id), pathOf: () => 'a file', damaged: [] };
    const cold = { holds: ({ sealLsn }: { sealLsn: number }) => sealLsn < 19_900 };
    const replica = {
      machine: { segments: stored.table, streamById: () => stream },
      segments: { files, cold },
    } as never;
    return { stored, state, replica, view: stream, sealed: sealedViewOf(replica, stream) };
  }

  it('a seal, a retirement and a file that comes late look at few', async () => {
    const { stored, state, replica, sealed } = await history();
    state.looks = 0;
    expect(sealedViewOf(replica, stream, sealed)).toBe(sealed);
    stored.retire(1, 3);
    stored.table.add(descriptorOf({ id: (state.lateId = 20_001), fromSeq: 20_000 }), stored.transaction);
    stored.commit();
    const late = sealedViewOf(replica, stream, sealed);
    expect(late.absent).toHaveLength(1);
    state.lateId = -1;
    expect(sealedViewOf(replica, stream, late)).toMatchObject({ absent: [], localSeq: 19_000, blockCount: 19_998 });
    // The ids of the 1,000 local files are looked at once.
    expect(state.looks).toBeLessThan(1000 + 200);
    expect(stored.reads.descriptors).toBe(0);
  });

  it('a search reads the descriptors of its time alone, and a bundle keeps its range through a merge', async () => {
    const viewed = await history();
    const { stored } = viewed;
    const time = { startNanos: nanos(15_000), endNanos: nanos(15_003) };
    const parts = [...shardPartsOf(range, combined(viewed, { range, time }, []))];
    expect(parts.map(({ type, fromSeq }) => `${type} ${fromSeq}`).join(', ')).toBe(
      'bundle 0, segment 700, bundle 701, segment 15000, segment 15001, segment 15002, bundle 15003',
    );
    expect(parts.reduce((sum, { blockCount }) => sum + blockCount, 0)).toBe(20_000);
    expect(stored.reads.descriptors).toBe(4);

    const bundles = combined(viewed, { range, time: undefined }, []);
    stored.table.replace(descriptorOf({ id: 20_001, fromSeq: 1, toSeq: 255 }), stored.transaction);
    stored.commit();
    const opened = bundles.slice(0, 2).flatMap((bundle) => ('open' in bundle ? bundle.open() : []));
    expect(opened.map(usedRangeOf).map(({ fromSeq, toSeq }) => `${fromSeq}-${toSeq}`)).toEqual([
      '0-1',
      '1-128',
      '128-255',
      '255-256',
    ]);
  });
});
