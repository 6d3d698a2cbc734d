/** The indexer from the mark of an erasure to its purge. */
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { deleteStreamCommand } from '../../../../src/core/streams/index.js';
import { nodeDisk } from '../../../../src/lib/platform/node-disk.js';
import { allTime } from '../../../../src/services/query/common/records.js';
import type { HitsSearch } from '../../../../src/services/query/common/shard-search.js';
import { SealedBench } from '../index/sealed-bench.js';

const all: HitsSearch = { type: 'hits', query: '{}', time: allTime, direction: 'forward', limit: 1000, bytesMax: 1e9 };

async function benchWith(batches: number): Promise<SealedBench> {
  const bench = await SealedBench.open();
  await bench.append(batches);
  return bench;
}

async function expectRest(bench: SealedBench): Promise<void> {
  const { hits } = await bench.search(all);
  expect(hits.map(({ seq }) => seq)).toEqual([...bench.lines.keys()].filter((seq) => !bench.erased.has(seq)));
}

const purge = (bench: SealedBench, lsn = bench.partition.log.length) => bench.indexer.purge(new Map([[1, lsn]]));
const purged = (bench: SealedBench) => expect.poll(() => purge(bench)).toEqual({ isDone: true, waitsFor: '' });

describe('a marked sealed segment', () => {
  it('is scanned only for searches of its time, gets no derived file, and is searched again when it is replaced', async () => {
    const bench = await benchWith(15);
    const [, middle] = [await bench.seal(5), await bench.seal(5), await bench.seal(5)];
    await bench.release();
    await expectRest(bench);
    bench.erase(10, 20);
    await expectRest(bench);
    const later = { ...allTime, startNanos: BigInt(bench.lines[20]!.timeMs) * 1_000_000n };
    const scanned = async (time = allTime) => (await bench.search({ ...all, time })).work.recordsUnindexed;
    expect([await scanned(), await scanned(later)]).toEqual([10, 0]);
    await bench.pass(40);
    expect(bench.builds).toEqual([]);

    await bench.rewrite(middle);
    expect(bench.sealed[1]).toMatchObject({ generation: 1, search: { blockCount: 0 } });
    await expectRest(bench);
    expect([await scanned(), bench.warnings]).toEqual([0, []]);
  });

  it('that is plain gets its derived file only after it is replaced', async () => {
    const bench = await benchWith(5);
    const segment = await bench.seal(5, 'plain');
    bench.erase(3, 4);
    await bench.pass(3);
    expect(bench.builds).toEqual([]);
    await bench.rewrite(segment);
    await bench.pass(3);
    expect(await bench.layout()).toEqual(['derived 0-10']);
    await expectRest(bench);
  });
});

describe('a derived file from before an erasure', () => {
  it.each([false, true])('is not used, and is soon replaced (after a restart: %s)', async (restarts) => {
    const bench = await benchWith(5);
    await bench.pass();
    const [old] = bench.derivedFiles;
    bench.erase(3, 4);
    if (restarts) bench.restart();
    expect(await bench.layout()).toEqual([]);
    await bench.pass();
    expect([await bench.layout(), bench.derivedFiles.includes(old!)]).toEqual([['derived 0-10'], false]);
    await expectRest(bench);
  });

  it('that is being built is not used, and the purge waits for it', async () => {
    const bench = await benchWith(5);
    let goOn: (() => void) | undefined;
    bench.beforeBuild = () => new Promise<void>((resolve) => (goOn = resolve));
    const passing = bench.pass();
    await expect.poll(() => goOn).toBeDefined();
    bench.erase(3, 4);
    // No file can be built from now on, so any that is there is an old one.
    bench.beforeBuild = () => Promise.reject(new Error('no thread'));
    purge(bench);
    await expectRest(bench);
    expect(purge(bench).isDone).toBe(false);
    goOn!();
    await purged(bench);
    expect([bench.builds, bench.derivedFiles]).toEqual([[[0, 10]], []]);
    await passing;
    await expectRest(bench);
  });
});

describe('a purge', () => {
  it('waits for its LSN, and keeps the files that have nothing to hide', async () => {
    const bench = await benchWith(5);
    bench.erase(3, 4);
    await bench.pass();
    const files = bench.derivedFiles;
    expect(purge(bench, bench.partition.log.length + 1)).toEqual({
      isDone: false,
      waitsFor: expect.stringContaining('to apply LSN') as unknown,
    });
    await purged(bench);
    expect([files.length, bench.derivedFiles]).toEqual([1, files]);
  });

  it('replaces a file with expired records at once', async () => {
    const bench = await benchWith(5);
    await bench.pass();
    const { id: streamId, bytesThrough } = bench.stream;
    bench.partition.run({ type: 'set-first-seq', streamId, firstSeq: 2, bytesBefore: bytesThrough / 5 });
    await purged(bench);
    expect(bench.derivedFiles).toHaveLength(1);
    expect(await bench.layout()).toEqual(['derived 2-10']);
  });

  it('deletes the files of a stream that was deleted before a restart', async () => {
    const bench = await benchWith(5);
    await bench.pass();
    bench.partition.run(deleteStreamCommand(bench.stream));
    bench.restart();
    expect(bench.derivedFiles).toHaveLength(1);
    await purged(bench);
    expect(bench.derivedFiles).toEqual([]);
  });

  it('syncs the deletion of the last file, which the indexer has made by itself', async () => {
    const bench = await benchWith(5);
    await bench.pass();
    bench.partition.run(deleteStreamCommand(bench.stream));
    await bench.pass();
    expect(bench.derivedFiles).toEqual([]);
    const syncs = vi.spyOn(nodeDisk, 'syncDirectory');
    onTestFinished(() => syncs.mockRestore());
    await purged(bench);
    expect(syncs).toHaveBeenCalledWith(expect.stringMatching(/\/search-index$/));
  });
});
