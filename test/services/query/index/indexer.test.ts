import { randomBytes } from 'node:crypto';
import { cpSync, existsSync, mkdirSync, readdirSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { orAborted } from '../../../../src/lib/async/abort.js';
import { LogboomError } from '../../../../src/lib/base/errors.js';
import { asLsn } from '../../../../src/lib/base/ids.js';
import { Codec } from '../../../../src/lib/base/ports/compressor.js';
import { noLogger } from '../../../../src/lib/base/ports/logger.js';
import { noMetrics } from '../../../../src/lib/base/ports/metrics.js';
import type { StreamsReplica } from '../../../../src/server/cluster/common/partitions.js';
import { nodeEnvironmentParts } from '../../../../src/lib/platform/node-environment.js';
import type { Workers } from '../../../../src/lib/platform/worker-pool.js';
import { segmentWeightOf, type SearchSegment } from '../../../../src/services/query/common/segments.js';
import { localShard } from '../../../../src/services/query/common/local-shard.js';
import { finalWeightOf } from '../../../../src/services/query/index/build-choice.js';
import { Indexer } from '../../../../src/services/query/index/indexer.js';
import type { SegmentBuildRequest } from '../../../../src/services/query/index/build-messages.js';
import { writeSegmentTask } from '../../../../src/services/query/index/tasks.js';
import { unpackStored } from '../../../../src/services/query/segment/batch-facts.js';
import { decodeAllBatches } from '../../../../src/services/query/segment/decode.js';
import { SegmentUnreadable } from '../../../../src/lib/base/ports/segment-codec.js';
import { withSegmentFile } from '../../../../src/services/query/segment/segment-file.js';
import { deleteStreamCommand, resetTimeCommand, updateStreamCommand } from '../../../../src/core/streams/index.js';
import { DiskSpace } from '../../../../src/core/disk-space/disk-space.js';
import { MemoryTransaction } from '../../../core/streams/support/memory-store.js';
import { TestPartition } from '../../../core/streams/support/partition.js';
import { ManualClock } from '../../../support/manual-clock.js';
import { inlineWorkers } from '../../../support/query.js';
import { rounds } from '../../../support/rounds.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';
import { contentOf, randomHex } from '../segment/support.js';
import { tablePathOf } from '../../../../src/services/query/index/file-table.js';
import { allSegments } from './all-segments.js';

const hourMs = 3_600_000;

/** Undefined when the file is gone or damaged. */
function batchesOf(segment: SearchSegment): ReturnType<typeof decodeAllBatches> | undefined {
  try {
    return withSegmentFile(segment, decodeAllBatches)
      .map(({ facts, content }) => ({ content, facts: { ...facts, firstSeq: facts.firstSeq - segment.shared!.shift } }))
      .filter(({ facts }) => facts.firstSeq >= segment.fromSeq && facts.firstSeq < segment.toSeq);
  } catch (error) {
    if (error instanceof SegmentUnreadable) return undefined;
    throw error;
  }
}

const batchCounts = (segments: readonly SearchSegment[]): number[] =>
  segments.map(({ fromSeq, toSeq }) => (toSeq - fromSeq) / 2);

/** A node with one replica in memory, and its index in real files. */
class Bench {
  partition = new TestPartition();
  indexer: Indexer;
  hasReplica = true;
  freeBytes = 1e9;
  space!: DiskSpace;
  blockBytes = 1024;
  /** Runs while a task is under way. */
  duringTask: ((order: SegmentBuildRequest) => unknown) | undefined;
  readonly clock = new ManualClock();
  readonly root: string;
  readonly warnings: string[] = [];
  /** The topics of each task. */
  readonly tasks: string[] = [];
  readonly gauges = new Map<string, number>();
  readonly #directory: string;
  readonly #replica: StreamsReplica;
  readonly #hex = randomHex(7);

  constructor(directory: string) {
    this.#directory = directory;
    this.root = `${directory}/search-index`;
    this.partition.timeMs = 1_800_000_000_000;
    const partition = (): TestPartition => this.partition;
    this.#replica = {
      partitionId: 1,
      isLeader: true,
      segments: { files: { damaged: [] } },
      get machine() {
        return partition().machine;
      },
      get reader() {
        return partition().store;
      },
      get lsns() {
        return { applied: partition().log.length };
      },
    } as unknown as StreamsReplica;
    this.indexer = this.restart();
  }

  restart(): Indexer {
    const inline = inlineWorkers([writeSegmentTask]);
    const workers: Workers = {
      run: async (task, input, _, signal) => {
        this.tasks.push((input as SegmentBuildRequest).streams.map(({ topic }) => topic).join());
        await orAborted(Promise.resolve(this.duringTask?.(input as SegmentBuildRequest)), signal);
        return inline.run(task, input);
      },
    };
    const disk = { ...nodeEnvironmentParts.disk, freeBytes: () => Promise.resolve(this.freeBytes) };
    this.space = new DiskSpace({ disk, clock: this.clock }, this.#directory, { index: 500e6, replica: 100e6 });
    this.indexer = new Indexer({
      environment: {
        clock: this.clock,
        disk,
        logger: { ...noLogger, warn: (message) => this.warnings.push(message) },
        metrics: { ...noMetrics, gauge: (name) => ({ set: (value) => this.gauges.set(name, value) }) },
      },
      configuration: {
        query: { blockBytes: this.blockBytes, indexIntervalMs: 1000 },
        sealing: { segmentBytes: 2 ** 25 },
      },
      space: this.space,
      workers,
      router: { replicas: () => (this.hasReplica ? [this.#replica] : []), replicaOfStream: () => this.#replica },
      dataDirectory: this.#directory,
      isSealing: () => false,
    });
    return this.indexer;
  }

  /** Two records a batch; with the usual length, 30 batches are a whole segment. */
  async append(name: string, batches: number, digits = 400): Promise<void> {
    if (this.partition.machine.streamByName(name) === undefined) this.partition.create(name);
    for (let batch = 0; batch < batches; batch += 1) {
      this.partition.timeMs += 1;
      await this.partition.append(name, [this.#hex(digits), this.#hex(digits)], {}, Codec.none);
    }
  }

  trim(name: string, firstSeq: number): void {
    this.partition.run({ type: 'set-first-seq', streamId: this.partition.view(name).id, firstSeq });
  }

  resetTime(name: string, backMs: number): void {
    this.partition.timeMs -= backMs;
    this.partition.run(resetTimeCommand(this.partition.view(name).id, this.partition.timeMs));
  }

  /** The replica has only its first `entries`, in another store. */
  loseAllBut(entries: number): void {
    const { log, timeMs } = this.partition;
    this.partition = new TestPartition();
    this.partition.applyEntries(log.slice(0, entries));
    this.partition.timeMs = timeMs;
  }

  /** Twice, an hour apart, so that replaced files are gone and no failure is waited out. */
  async settle(): Promise<void> {
    for (let round = 0; round < 2; round += 1) {
      this.clock.nowMs += hourMs;
      await this.indexer.catchUp();
    }
  }

  segments(name: string): Promise<readonly SearchSegment[]> {
    return allSegments(this.indexer, this.partition.view(name));
  }

  files(): string[] {
    const names = existsSync(this.root) ? readdirSync(this.root, { recursive: true, encoding: 'utf8' }) : [];
    return names.filter((name) => name.endsWith('.seg')).map((name) => `${this.root}/${name}`);
  }

  /** Holds the segments against the stored batches. Answers how many retained records they have. */
  async indexed(name: string): Promise<number> {
    const { id, firstSeq, nextSeq } = this.partition.view(name);
    let [count, endSeq] = [0, 0];
    for (const segment of await this.segments(name)) {
      expect(segment.fromSeq).toBeGreaterThanOrEqual(endSeq);
      expect((endSeq = segment.toSeq)).toBeLessThanOrEqual(nextSeq);
      const batches = batchesOf(segment);
      if (batches === undefined) this.indexer.discard(segment);
      for (const { facts, content } of batches?.filter((each) => each.facts.firstSeq >= firstSeq) ?? []) {
        const range = { fromSeq: facts.firstSeq, toSeq: facts.firstSeq + 1 };
        const [stored] = await localShard(this.#replica, id).load(range, 1);
        const time = BigInt(stored!.appendTimeMs) * 1_000_000n;
        const isSame = facts.appendTimeMs === stored!.appendTimeMs && content.equals(contentOf(stored!));
        if (!isSame || time < segment.minNanos || time > segment.maxNanos) expect.fail(`seq ${facts.firstSeq} differs`);
        count += facts.recordCount;
      }
    }
    return count;
  }
}

async function indexedBench(batches: number): Promise<Bench> {
  const bench = new Bench(await temporaryDirectory());
  await bench.append('web', batches);
  await bench.settle();
  expect(await bench.indexed('web')).toBe(2 * batches);
  return bench;
}

describe('the indexer', () => {
  it('indexes what was stored before, and takes its files again after a restart', async () => {
    const bench = await indexedBench(70);
    const segments = await bench.segments('web');
    expect(batchCounts(segments)).toEqual([23, 23, 24]);
    bench.tasks.length = 0;
    bench.restart();
    expect(await bench.segments('web')).toEqual(segments);
    await bench.settle();
    expect([bench.tasks, bench.warnings]).toEqual([[], []]);
    expect(Object.fromEntries(bench.gauges)).toEqual({
      logboom_index_bytes: bench
        .files()
        .reduce((total, path) => total + statSync(path).size + statSync(tablePathOf(path)).size, 0),
      logboom_index_blocks: segments.reduce((total, { blockCount }) => total + blockCount, 0),
      logboom_index_unindexed_records: 0,
      logboom_index_waiting_streams: 0,
    });
  });

  it('builds the newest records first', async () => {
    const bench = new Bench(await temporaryDirectory());
    await bench.append('web', 140);
    const seen: unknown[] = [];
    bench.duringTask = async () => seen.push(await bench.segments('web'));
    await bench.indexer.catchUp();
    expect(seen[1]).toMatchObject([{ toSeq: 280 }]);
    expect([bench.tasks.length, await bench.indexed('web')]).toEqual([5, 280]);
  });

  it('deletes the folders of earlier releases, and files without a sound table', async () => {
    const bench = await indexedBench(3);
    const [file] = bench.files();
    truncateSync(tablePathOf(file!), 50);
    mkdirSync(`${bench.root}/1-1-77`);
    cpSync(file!, `${bench.root}/1-1-77/old.seg`);
    bench.restart();
    expect(await bench.segments('web')).toEqual([]);
    await bench.settle();
    expect([readdirSync(bench.root), existsSync(file!), await bench.indexed('web')]).toEqual([['0-0-0'], false, 6]);
  });

  it('stops without waiting for a build, and begins no other', async () => {
    const bench = new Bench(await temporaryDirectory());
    await bench.append('web', 70);
    bench.duringTask = () => new Promise(() => undefined);
    void bench.indexer.catchUp();
    await expect.poll(() => bench.tasks.length).toBe(1);
    await bench.indexer.stop();
    expect([bench.tasks.length, bench.warnings]).toEqual([1, []]);
  });

  it('gets on while retention deletes older records all the time', async () => {
    const bench = new Bench(await temporaryDirectory());
    bench.blockBytes = 2 ** 16;
    bench.restart();
    // A segment of these takes three loads.
    for (const [batches, digits] of [
      [20, 10],
      [12, 60_000],
    ] as const)
      await bench.append('web', batches, digits);
    bench.partition.store.beforeRead = () => bench.trim('web', Math.min(40, bench.partition.view('web').firstSeq + 2));
    await bench.indexer.catchUp();
    expect((await bench.segments('web')).at(-1)?.toSeq).toBe(64);
  });

  it('makes segments no larger for the largest blocks, since a build holds one in memory', () => {
    expect([896 * 2 ** 10, 16 * 2 ** 20].map(segmentWeightOf)).toEqual([28 * 2 ** 20, 32 * 2 ** 20]);
  });

  it('merges the files of a slow stream as soon as they make a final one, and builds each record twice at most', async () => {
    const bench = new Bench(await temporaryDirectory());
    bench.blockBytes = 2048;
    bench.restart();
    const finalWeight = finalWeightOf(bench.blockBytes);
    const built = new Map<string, SearchSegment>();
    for (let batch = 1; batch <= 200; batch += 1) {
      await bench.append('web', 1, 60);
      await bench.indexer.catchUp();
      const segments = await bench.segments('web');
      const smallWeight = segments.reduce((sum, { weight }) => sum + (weight < finalWeight ? weight : 0), 0);
      expect([segments.at(-1)?.toSeq, smallWeight < finalWeight]).toEqual([2 * batch, true]);
      for (const segment of segments) built.set(segment.path, segment);
    }
    await bench.settle();
    expect(batchCounts([...built.values()]).reduce((a, b) => a + b)).toBeLessThanOrEqual(2 * 200);
    expect(bench.files()).toHaveLength((await bench.segments('web')).length);
    expect(await bench.indexed('web')).toBe(400);
  });

  it("merges what is left of many files when a neighbour's records expire", async () => {
    const bench = new Bench(await temporaryDirectory());
    bench.blockBytes = 2 ** 15;
    bench.restart();
    for (let round = 1; round <= 70; round += 1) {
      await bench.append('kept', 1, 4);
      await bench.append('brief', 6);
      await bench.indexer.catchUp();
      bench.trim('brief', 12 * round);
      await bench.settle();
      expect((await bench.segments('kept')).length).toBe(round <= 64 ? round : round - 64);
    }
    expect(await bench.indexed('kept')).toBe(140);
  });

  it('gives the end of a busy stream one file a round', async () => {
    const bench = new Bench(await temporaryDirectory());
    await bench.append('web', 1);
    let builds = 0;
    bench.duringTask = ({ loads }) => loads.length > 0 && ((builds += 1), bench.append('web', 1));
    for (let round = 1; round <= 3; round += 1) {
      await bench.indexer.catchUp();
      expect([builds, await bench.indexed('web')]).toEqual([round, 2 * round]);
    }
  });

  it('leaves a merged file to the searches that were told of it', async () => {
    const bench = await indexedBench(4);
    const [told] = await bench.segments('web');
    await bench.append('web', 4);
    await bench.indexer.catchUp();
    expect(batchCounts(await bench.segments('web'))).toEqual([8]);
    expect(batchesOf(told!)).toHaveLength(4);
    bench.restart();
    expect(batchCounts(await bench.segments('web'))).toEqual([8]);
  });

  it('misses no growth during a step that found nothing to do', async () => {
    const bench = new Bench(await temporaryDirectory());
    bench.blockBytes = 4096;
    bench.restart();
    await bench.append('web', 1, 100);
    const more = await bench.partition.appendCommand('web', ['x'.repeat(2000)]);
    bench.partition.store.beforeRead = () => {
      bench.partition.store.beforeRead = undefined;
      bench.partition.run(more);
      bench.clock.nowMs += hourMs;
    };
    await bench.settle();
    expect(await bench.indexed('web')).toBe(3);
  });

  it('gives many streams one task and one file, with no scan of the store', async () => {
    const bench = new Bench(await temporaryDirectory());
    bench.blockBytes = 2 ** 16;
    bench.restart();
    for (let stream = 0; stream < 200; stream += 1) await bench.append(`tiny-${stream}`, 2, 5);
    await bench.settle();
    expect([bench.tasks.length, bench.files().length, bench.partition.store.scans]).toEqual([1, 1, 0]);
    bench.restart();
    for (const stream of [0, 77, 199]) expect(await bench.indexed(`tiny-${stream}`)).toBe(4);
  });

  it.each(['a purge', 'an hour'])(
    'removes a deleted stream from a shared file after %s, and keeps the others',
    async (when) => {
      const bench = new Bench(await temporaryDirectory());
      for (const name of ['a', 'b', 'c']) await bench.append(name, 1);
      await bench.settle();
      bench.partition.run(deleteStreamCommand(bench.partition.view('b')));
      if (when === 'a purge') await expect.poll(() => bench.indexer.purge(new Map([[1, 0]])).isDone).toBe(true);
      else await bench.settle().then(() => bench.settle());
      expect([bench.tasks, bench.files().length]).toEqual([['a,b,c', 'a,c'], 1]);
      expect([await bench.indexed('a'), await bench.indexed('c')]).toEqual([2, 2]);
    },
  );

  it('lets streams take turns', async () => {
    const bench = new Bench(await temporaryDirectory());
    await bench.append('large', 110);
    await bench.append('small', 33);
    await bench.indexer.catchUp();
    expect(bench.tasks).toEqual(['large', 'small', 'large', 'small', 'large', 'large']);
  });

  it('runs no task and makes no folder for little, and reads nothing while streams are idle', async () => {
    const bench = new Bench(await temporaryDirectory());
    bench.blockBytes = 4096;
    bench.restart();
    await bench.append('short', 1, 100);
    await bench.settle();
    expect([bench.tasks, existsSync(bench.root)]).toEqual([[], false]);
    await bench.append('web', 3);
    await bench.settle();
    bench.partition.store.beforeRead = () => expect.fail('the store is read');
    await bench.settle();
    expect(bench.warnings).toEqual([]);
  });

  it('deletes files behind retention, also when that was while the node was down', async () => {
    const bench = await indexedBench(70);
    bench.trim('web', 66);
    await bench.partition.clear();
    await bench.settle();
    await bench.settle();
    expect([bench.files().length, await bench.indexed('web')]).toEqual([2, 74]);
    expect((await bench.segments('web'))[0]?.fromSeq, 'no file keeps the deleted records').toBe(66);
    bench.trim('web', 140);
    bench.restart();
    await bench.settle();
    expect([bench.files(), bench.warnings]).toEqual([[], []]);
  });

  it('keeps no columns of deleted records in a file without text', async () => {
    const bench = new Bench(await temporaryDirectory());
    bench.partition.create('web');
    for (let batch = 0; batch < 6; batch += 1) await bench.partition.append('web', [randomBytes(4096)], {}, Codec.none);
    await bench.settle();
    expect(await bench.segments('web')).toMatchObject([{ fromSeq: 0, hasText: false }]);
    bench.trim('web', 1);
    await bench.settle();
    expect([await bench.segments('web'), bench.files().length]).toMatchObject([[{ fromSeq: 1, toSeq: 6 }], 1]);
  });

  it('deletes the index of a stream that is switched off, gone from the node, or deleted', async () => {
    const bench = await indexedBench(3);
    const { partition } = bench;
    const setDisabled = (indexDisabled: boolean): unknown =>
      partition.run(updateStreamCommand(partition.view('web'), { indexDisabled }, partition.limits));
    const afterwards = async (): Promise<number> => {
      await bench.settle();
      return bench.files().length;
    };
    setDisabled(true);
    expect(await bench.segments('web')).toEqual([]);
    expect(await afterwards()).toBe(0);
    setDisabled(false);
    expect(await afterwards()).toBe(1);
    bench.hasReplica = false;
    expect(await afterwards()).toBe(0);
    bench.hasReplica = true;
    expect(await afterwards()).toBe(1);
    partition.run(deleteStreamCommand(partition.view('web')));
    bench.restart();
    expect(await afterwards()).toBe(0);
  });

  it('builds a damaged or missing file again, and no other', async () => {
    const bench = await indexedBench(70);
    const segments = await bench.segments('web');
    truncateSync(segments[1]?.path ?? '', 100);
    bench.tasks.length = 0;
    expect(await bench.indexed('web')).toBe(94);
    await bench.settle();
    expect([await bench.segments('web'), bench.tasks]).toEqual([
      segments.with(1, { ...segments[1]!, path: expect.any(String) as string }),
      ['web'],
    ]);
    expect(await bench.indexed('web')).toBe(140);
    rmSync(bench.root, { recursive: true });
    await bench.settle();
    expect(await bench.indexed('web')).toBe(140);
  });
});

describe('an index is not taken for that of other records:', () => {
  it('of a stream that was made again, or forked, even when the files are copied to it', async () => {
    const bench = await indexedBench(3);
    const { partition } = bench;
    const folder = async (): Promise<string> => dirname((await bench.segments('web'))[0]?.path ?? '');
    const saved = await temporaryDirectory();
    const changes = [
      () => partition.run(deleteStreamCommand(partition.view('web'))),
      () => {
        const transaction = new MemoryTransaction(partition.store);
        transaction.lsn = asLsn(partition.log.push(new Uint8Array(0)));
        partition.machine.fork(transaction.lsn, [partition.view('web').id], 1, transaction);
        transaction.commit();
        partition.machine.publish();
      },
    ];
    for (const change of changes) {
      cpSync(await folder(), saved, { recursive: true });
      change();
      await bench.append('web', 3);
      expect(await bench.segments('web')).toEqual([]);
      await bench.settle();
      const own = await folder();
      expect(bench.files()).toHaveLength(1);
      rmSync(own, { recursive: true });
      cpSync(saved, own, { recursive: true });
      bench.restart();
      expect(await bench.segments('web')).toEqual([]);
      await bench.settle();
    }
    expect([bench.files().length, await bench.indexed('web')]).toEqual([1, 12]);
  });

  it.each(['a restart', 'a new store'])('of records that were lost and whose seqs were used again: %s', async (how) => {
    const bench = await indexedBench(40);
    bench.loseAllBut(1 + 36);
    await bench.append('web', 5);
    if (how === 'a restart') bench.restart();
    expect(await bench.indexed('web')).toBe(how === 'a restart' ? 40 : 0);
    bench.tasks.length = 0;
    await bench.settle();
    expect([await bench.indexed('web'), bench.tasks.length]).toEqual([82, 1]);
  });

  it('of records whose append time was set back', async () => {
    const bench = await indexedBench(32);
    bench.partition.timeMs += 10 * hourMs;
    await bench.append('web', 4);
    await bench.settle();
    bench.resetTime('web', 9 * hourMs);
    expect(await bench.indexed('web')).toBe(0);
    bench.duringTask = () => {
      bench.duringTask = undefined;
      bench.resetTime('web', hourMs / 2);
    };
    await bench.indexer.catchUp();
    await bench.indexed('web');
    await bench.settle();
    expect([bench.files().length, await bench.indexed('web')]).toEqual([2, 72]);
  });

  it('whatever happens, and whenever', async () => {
    const seq = (bench: Bench, draw: number): number => {
      const { firstSeq, nextSeq } = bench.partition.view('web');
      return firstSeq + 2 * (draw % ((nextSeq - firstSeq) / 2 + 1));
    };
    const file = (bench: Bench, draw: number): string | undefined => bench.files()[draw % bench.files().length];
    const events: Record<string, (bench: Bench, draw: number) => unknown> = {
      append: (bench, draw) => bench.append('web', 1 + (draw % 40)),
      appendLittle: (bench, draw) => bench.append('web', 1 + (draw % 5), 50),
      trim: (bench, draw) => bench.trim('web', seq(bench, draw)),
      reset: (bench, draw) => bench.resetTime('web', draw % 30),
      lose: (bench, draw) => bench.loseAllBut(Math.max(1, bench.partition.log.length - (draw % 10))),
      cut: (bench, draw) => file(bench, draw) && truncateSync(file(bench, draw) ?? '', draw % 300),
      wipe: (bench) => rmSync(bench.root, { recursive: true, force: true }),
      wait: (bench) => (bench.clock.nowMs += 3000),
      search: (bench) => bench.indexed('web'),
    };
    const event = fc.tuple(fc.constantFrom('append', ...Object.keys(events)), fc.nat(1000));
    const when = fc.constantFrom('before a round', 'during a task', 'before a restart', 'alone');
    const directory = await temporaryDirectory();
    const property = fc.asyncProperty(
      fc.array(fc.tuple(event, when), { minLength: 8, maxLength: 14 }),
      async (plan) => {
        const bench = new Bench(directory);
        rmSync(bench.root, { recursive: true, force: true });
        await bench.append('web', 3);
        for (const [[name, draw], moment] of plan) {
          const happen = (): unknown => ((bench.duringTask = undefined), events[name]?.(bench, draw));
          if (moment === 'during a task') {
            bench.duringTask = happen;
            await bench.append('web', 2);
          } else await happen();
          if (moment === 'before a restart') bench.restart();
          if (moment !== 'alone') await bench.indexer.catchUp();
          bench.duringTask = undefined;
          await bench.indexed('web');
        }
        // Damage is found by searches, one file at a time.
        for (let round = 0; round < 3; round += 1) await bench.indexed('web').then(() => bench.settle());
        const { firstSeq, nextSeq } = bench.partition.view('web');
        expect(nextSeq - firstSeq - (await bench.indexed('web'))).toBe(0);
        expect(bench.files().sort()).toEqual(
          [...new Set((await bench.segments('web')).map(({ path }) => path))].sort(),
        );
        expect(bench.warnings.filter((warning) => !warning.includes('missing or corrupt'))).toEqual([]);
      },
    );
    await fc.assert(property, { numRuns: rounds(5, 50) });
  });
});

describe('trouble costs only speed:', () => {
  it('nothing is written near the low-water mark, and it is said once', async () => {
    const bench = new Bench(await temporaryDirectory());
    bench.freeBytes = 440e6;
    for (const name of ['one', 'two', 'three']) await bench.append(name, 2);
    await bench.indexer.catchUp();
    expect([bench.tasks, bench.warnings.length]).toEqual([[], 1]);
    expect(bench.gauges.get('logboom_index_waiting_streams')).toBe(3);
    bench.freeBytes = 1e9;
    await bench.settle();
    expect(await bench.indexed('three')).toBe(4);
  });

  it('a deleted stream leaves a shared file also while no file can be written', async () => {
    const bench = new Bench(await temporaryDirectory());
    for (const name of ['a', 'b']) await bench.append(name, 1);
    await bench.settle();
    bench.freeBytes = 440e6;
    bench.partition.run(deleteStreamCommand(bench.partition.view('b')));
    await bench.append('a', 1);
    await bench.settle();
    expect(bench.files()).toEqual([]);
  });

  it('the oldest files give way when the disk runs short', async () => {
    const bench = await indexedBench(70);
    bench.freeBytes = 100e6 - 1;
    await bench.space.check();
    await bench.indexer.catchUp();
    expect([bench.files().length, (await bench.segments('web'))[0]?.fromSeq]).toEqual([2, 46]);
  });

  it('on a full disk, files go as soon as retention has deleted their records', async () => {
    const bench = await indexedBench(70);
    bench.freeBytes = 0;
    await bench.append('web', 2);
    for (let times = 0; times < 5; times += 1) await bench.settle();
    bench.trim('web', 92);
    await bench.indexer.catchUp();
    expect(bench.files()).toHaveLength(1);
  });

  it('records on which the worker dies hold up no others, and are tried again later', async () => {
    const bench = new Bench(await temporaryDirectory());
    await bench.append('web', 70);
    bench.duringTask = ({ loads }) => {
      if (loads.flatMap(({ bytes }) => unpackStored(bytes)).some(({ facts }) => facts.firstSeq === 70))
        throw new LogboomError('WORKER_FAILED', 'out of memory');
    };
    for (let second = 0; second < 20; second += 1) {
      await bench.indexer.catchUp();
      bench.clock.nowMs += 1000;
    }
    expect([bench.tasks.length, await bench.indexed('web')]).toEqual([3, 94]);
    bench.duringTask = undefined;
    await bench.settle();
    expect(await bench.indexed('web')).toBe(140);
  });

  it('a file that no merge can read is not built and merged without end', async () => {
    const bench = await indexedBench(4);
    await bench.append('web', 4);
    bench.tasks.length = 0;
    bench.duringTask = ({ merged }) => {
      if (merged[0] !== undefined && bench.tasks.length < 20) truncateSync(merged[0].segment.path, 10);
    };
    await bench.indexer.catchUp();
    expect([bench.tasks.length, await bench.indexed('web')]).toEqual([2, 8]);
    bench.duringTask = undefined;
    await bench.settle();
    expect(batchCounts(await bench.segments('web'))).toEqual([8]);
  });

  it('a folder that cannot be written is tried less and less often', async () => {
    const bench = new Bench(await temporaryDirectory());
    await bench.append('web', 2);
    bench.duringTask = () => writeFileSync(bench.root, 'in the way');
    for (let second = 0; second < 50; second += 1) {
      rmSync(bench.root, { force: true });
      await bench.indexer.catchUp();
      bench.clock.nowMs += 1000;
    }
    expect([bench.tasks.length, bench.warnings.length, await bench.segments('web')]).toEqual([6, 1, []]);
    bench.duringTask = undefined;
    rmSync(bench.root, { force: true });
    await bench.settle();
    expect(await bench.indexed('web')).toBe(4);
  });

  it.each(['lost', 'changed'])('the batches around one that the store has %s are indexed', async (how) => {
    const bench = new Bench(await temporaryDirectory());
    await bench.append('web', 5);
    const { records } = bench.partition.store;
    if (how === 'lost') records.delete(1 + 2);
    else records.get(1 + 2)![100]! ^= 1;
    await bench.settle();
    expect(await bench.segments('web')).toMatchObject([
      { fromSeq: 0, toSeq: 2 },
      { fromSeq: 4, toSeq: 10 },
    ]);
    expect(bench.warnings).toEqual(['search indexer skipped a corrupt batch']);
  });
});
