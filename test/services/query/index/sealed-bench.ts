/** A replica in memory whose stream `web` is sealed into real files, with an indexer and a searcher on it. */
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { addErased, loadSegmentRange } from '../../../../src/core/sealing/segment-loader.js';
import { DiskSpace } from '../../../../src/core/disk-space/disk-space.js';
import { SegmentFiles } from '../../../../src/core/partition/segments/segment-files.js';
import { SegmentCache, SegmentReads } from '../../../../src/core/partition/segments/segment-reads.js';
import {
  expectResult,
  isMarkedForErasure,
  nextPhysicalDeletion,
  type SealedSegment,
} from '../../../../src/core/streams/index.js';
import { headerAt } from '../../../../src/lib/base/ports/segment-codec.js';
import { noLogger } from '../../../../src/lib/base/ports/logger.js';
import { noMetrics } from '../../../../src/lib/base/ports/metrics.js';
import { nodeEnvironmentParts } from '../../../../src/lib/platform/node-environment.js';
import type { StreamsReplica } from '../../../../src/server/cluster/common/partitions.js';
import { localShard } from '../../../../src/services/query/common/local-shard.js';
import { usedRangeOf } from '../../../../src/services/query/common/segments.js';
import type {
  ShardResult,
  ShardSearch,
  ShardSearchOptions,
} from '../../../../src/services/query/common/shard-search.js';
import { Indexer } from '../../../../src/services/query/index/indexer.js';
import { writeSegmentTask } from '../../../../src/services/query/index/tasks.js';
import { scanTasks } from '../../../../src/services/query/scan/tasks.js';
import { inProcessSegmentCodec } from '../../../../cluster-sim/nodes/in-process-codec.js';
import { Searcher } from '../../../../src/services/query/shard/searcher.js';
import { TestPartition } from '../../../core/streams/support/partition.js';
import { testCompressor } from '../../../core/streams/support/records.js';
import { ManualClock } from '../../../support/manual-clock.js';
import { inlineWorkers } from '../../../support/query.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';
import { FakeRepository } from './fake-repository.js';
import { randomHex } from '../segment/support.js';
import { alone } from '../shard/alone.js';
import { allSegments } from './all-segments.js';

const { disk, sha256, crc32 } = nodeEnvironmentParts;
const batchTools = { compressor: testCompressor, crc32 };
/** No batch here is compressed. */
const asItIs = (_: unknown, bytes: Uint8Array) => Promise.resolve(bytes);
const codec = inProcessSegmentCodec({ disk, compressor: { ...testCompressor, compress: asItIs, decompress: asItIs } });
const blockBytes = 1024;
const signal = new AbortController().signal;

export class SealedBench {
  readonly partition = new TestPartition();
  readonly clock = new ManualClock();
  readonly gauges = new Map<string, number>();
  readonly warnings: string[] = [];
  /** The range of each derived file that was built. */
  readonly builds: [number, number][] = [];
  /** By seq. */
  readonly lines: { text: string; timeMs: number }[] = [];
  readonly erased = new Set<number>();
  readonly files: SegmentFiles;
  readonly repository: FakeRepository;
  indexer: Indexer;
  isSealing = true;
  isLeader = true;
  hasOtherCopies = true;
  /** The replica has stopped, and throws this. */
  failure: Error | undefined;
  passes = 0;
  /** Runs before each task of a search. */
  duringSearch: () => Promise<unknown> = () => Promise.resolve();
  beforeBuild: () => Promise<unknown> = () => Promise.resolve();
  readonly #directory: string;
  readonly #replica: StreamsReplica;
  readonly #built = new Map<number, Uint8Array>();
  readonly #hex = randomHex(7);

  static async open(config: Parameters<TestPartition['create']>[1] = {}): Promise<SealedBench> {
    const directory = await temporaryDirectory();
    const files = await SegmentFiles.open({ disk, sha256, logger: noLogger }, `${directory}/1.segments`);
    const objects = await SegmentFiles.open({ disk, sha256, logger: noLogger }, `${directory}/objects`);
    const bench = new SealedBench(directory, files, objects);
    bench.partition.create('web', config);
    return bench;
  }

  private constructor(directory: string, files: SegmentFiles, objects: SegmentFiles) {
    const { partition } = this;
    [this.#directory, this.files] = [directory, files];
    const readsOf = (own: SegmentFiles) => new SegmentReads(own, new SegmentCache(codec), () => this.hasOtherCopies);
    const cold = (this.repository = new FakeRepository(objects, readsOf(objects)));
    partition.featureLevel = 3;
    partition.timeMs = 1_800_000_000_000;
    const machine = () => {
      if (this.failure !== undefined) throw this.failure;
      return partition.machine;
    };
    const isLeader = () => this.isLeader;
    this.#replica = {
      partitionId: 1,
      get isLeader() {
        return isLeader();
      },
      get machine() {
        return machine();
      },
      reader: partition.store,
      segments: { files, cold, batchTools, reads: cold.behind(files, readsOf(files)) },
      get lsns() {
        return { applied: partition.log.length };
      },
    } as unknown as StreamsReplica;
    this.indexer = this.restart();
  }

  get stream() {
    return this.partition.view('web');
  }

  get sealed(): readonly SealedSegment[] {
    return [...this.partition.machine.segments.of(this.stream.id)];
  }

  restart(): Indexer {
    const inline = inlineWorkers([writeSegmentTask]);
    const run = async (task: typeof writeSegmentTask, input: Parameters<typeof task.run>[0]) => {
      await this.beforeBuild();
      const outcome = await inline.run(task, input);
      if (outcome.type === 'written')
        for (const { fromSeq, toSeq } of outcome.slices) this.builds.push([fromSeq, toSeq]);
      return outcome;
    };
    const count = (name: string, added: number) => (this.passes += name.endsWith('rounds_total') ? added : 0);
    return (this.indexer = new Indexer({
      environment: {
        clock: this.clock,
        disk,
        logger: { ...noLogger, warn: (message) => this.warnings.push(message) },
        metrics: {
          ...noMetrics,
          gauge: (name) => ({ set: (value) => this.gauges.set(name.replace('logboom_index_', ''), value) }),
          counter: (name) => ({ add: (added) => void count(name, added) }),
        },
      },
      configuration: { query: { blockBytes, indexIntervalMs: 1000 }, sealing: { segmentBytes: 2 ** 25 } },
      space: new DiskSpace({ disk, clock: this.clock }, this.#directory),
      workers: { run },
      router: { replicas: () => [this.#replica], replicaOfStream: () => this.#replica },
      dataDirectory: this.#directory,
      isSealing: () => this.isSealing,
    }));
  }

  /** Two records a batch. They have no time of their own. */
  async append(batches: number): Promise<void> {
    for (let batch = 0; batch < batches; batch += 1) {
      const timeMs = Math.max((this.partition.timeMs += 1), this.stream.lastAppendMs);
      const texts = ['even', 'odd'].map((word) => `${word} ${this.#hex(8)} `.padEnd(390, 'was served. '));
      await this.partition.mustAppend('web', texts);
      this.lines.push(...texts.map((text) => ({ text, timeMs })));
    }
  }

  async seal(
    batchesMax: number,
    how: 'stored' | 'absent' | 'plain' | 'of another version' = 'stored',
  ): Promise<SealedSegment> {
    const { partition, stream } = this;
    const { id } = expectResult(partition.run({ type: 'begin-segment', streamId: stream.id }), 'segment-begun');
    const draft = codec.draft({ topic: 'web', blockBytes: how === 'plain' ? undefined : blockBytes });
    const range = { streamId: stream.id, fromSeq: this.sealed.at(-1)?.toSeq ?? stream.firstSeq, toSeq: stream.nextSeq };
    const bounds = { ...range, weightMax: Infinity, batchesMax, spanMsMax: Infinity };
    const { facts } = await loadSegmentRange(
      { replica: { reader: partition.store }, environment: batchTools },
      { ...bounds, marks: stream.erasures.marks },
      draft,
      signal,
    );
    const { bytes, search } = await draft.finish(id, signal);
    const file = { id, sha256: await sha256(bytes), fileBytes: bytes.length, sealLsn: 0, generation: 0 };
    const segment = {
      ...facts,
      ...file,
      search: search && how === 'of another version' ? { ...search, version: search.version + 1 } : search,
    };
    this.#built.set(id, bytes);
    if (how !== 'absent') await this.repair(segment);
    expectResult(partition.run({ type: 'seal-segment', segment }), 'segment-sealed');
    return segment;
  }

  erase(fromSeq: number, toSeq: number): void {
    const command = { type: 'erase-records', streamId: this.stream.id, ranges: [fromSeq, toSeq] } as const;
    expectResult(this.partition.run(command), 'records-erased');
    for (let seq = fromSeq; seq < toSeq; seq += 1) this.erased.add(seq);
  }

  get marked(): SealedSegment[] {
    return this.sealed.filter(({ id, fromSeq, toSeq }) => isMarkedForErasure(this.stream, fromSeq, toSeq, id));
  }

  /** Replaces the segment, and deletes its file at once. */
  async rewrite(old: SealedSegment | undefined): Promise<void> {
    if (old === undefined) return;
    const { partition, stream } = this;
    const path = `${this.#directory}/${old.id}-copy`;
    writeFileSync(path, this.#built.get(old.id)!);
    const table = await codec.table(path, signal);
    const indexes = [...table.lsns.keys()];
    const payloads = await codec.payloads(path, { indexes, isCompact: true }, signal);
    const draft = codec.draft({ topic: 'web', blockBytes: old.search?.blockBytes });
    const batches = indexes.map((index) => ({ header: headerAt(table, index), payload: payloads[index]! }));
    await addErased(draft, batches, stream.erasures.marks, batchTools);
    const { id } = expectResult(partition.run({ type: 'begin-segment', streamId: stream.id }), 'segment-begun');
    const { bytes, search } = await draft.finish(id, signal);
    const file = { id, sha256: await sha256(bytes), fileBytes: bytes.length, generation: old.generation + 1 };
    const segment = { ...old, ...file, search };
    this.#built.set(id, bytes);
    await this.repair(segment);
    expectResult(partition.run({ type: 'seal-segment', segment }), 'segment-sealed');
    rmSync(this.files.pathOf(old), { force: true });
  }

  repair(segment: SealedSegment): Promise<void> {
    return this.files.store(segment, { bytes: () => Promise.resolve(this.#built.get(segment.id)!) });
  }

  /** Puts all segments into the repository, and evicts the files of the oldest so many. */
  async evict(count: number): Promise<void> {
    for (const segment of this.sealed) await this.repository.put(segment, this.#built.get(segment.id)!);
    await this.release();
    const { clearing } = this.partition.machine;
    for (const segment of this.sealed.slice(0, count))
      if (segment.toSeq <= clearing.storedFrom(segment.streamId)) await this.files.evict(segment);
  }

  /** @param where as a share of the file */
  flip(segment: SealedSegment, where: number): void {
    const bytes = readFileSync(this.files.pathOf(segment));
    bytes[Math.floor(where * (bytes.length - 1))]! ^= 1;
    writeFileSync(this.files.pathOf(segment), bytes);
  }

  async release(): Promise<void> {
    const { machine, store } = this.partition;
    const budget = {
      persistedLsn: store.appliedLsn,
      batchesMax: 1000,
      hasFile: (each: SealedSegment) => this.files.has(each),
    };
    for (let step; (step = await nextPhysicalDeletion(machine, store, budget)) !== undefined; step.done())
      store.deletePhysically(step.deletion);
  }

  /** One round of the indexer for each. */
  async pass(seconds = 1): Promise<void> {
    for (let second = 0; second < seconds; second += 1) {
      this.clock.nowMs += 1000;
      await this.indexer.catchUp();
    }
  }

  /** What a search is told, such as `sealed 0-20`. */
  async layout(): Promise<string[]> {
    return (await allSegments(this.indexer, this.stream)).map((segment) => {
      const { fromSeq, toSeq } = usedRangeOf(segment);
      return `${segment.path.startsWith(this.files.directory) ? 'sealed' : 'derived'} ${fromSeq}-${toSeq}`;
    });
  }

  get derivedFiles(): string[] {
    const root = `${this.#directory}/search-index`;
    const names = existsSync(root) ? readdirSync(root, { recursive: true, encoding: 'utf8' }) : [];
    return names.filter((name) => name.endsWith('.seg'));
  }

  search(search: ShardSearch, more: Partial<ShardSearchOptions> = {}): Promise<ShardResult> {
    const inline = inlineWorkers(scanTasks);
    const run: typeof inline.run = async (task, input) => {
      await this.duringSearch();
      return inline.run(task, 'budgetMs' in input ? { ...input, budgetMs: 0 } : input);
    };
    const configuration = { query: { threads: 1, series: 1000, resultBytes: 2 ** 20 } };
    const searcher = new Searcher({ workers: { run }, index: this.indexer, configuration, clock: this.clock });
    const { id, firstSeq: fromSeq, nextSeq: toSeq } = this.stream;
    return searcher.search(alone(localShard(this.#replica, id), { fromSeq, toSeq }), search, {
      signal,
      onProgress() {},
      ...more,
    });
  }
}
