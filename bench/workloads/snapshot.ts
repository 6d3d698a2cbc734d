import { mkdtemp, rm } from 'node:fs/promises';
import path from 'node:path';
import { performance } from 'node:perf_hooks';
import { setTimeout as delay } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { crc32 as zlibCrc32 } from 'node:zlib';
import { asLsn, asNodeId, asPartitionId, asReplicaId, asTerm } from '../../src/lib/base/ids.js';
import { Codec } from '../../src/lib/base/ports/compressor.js';
import { ProtobufWriter } from '../../src/lib/base/protobuf.js';
import { FileObjectStore } from '../../src/core/object-store/file.js';
import { nodeDisk } from '../../src/lib/platform/node-disk.js';
import { nodeEnvironmentParts } from '../../src/lib/platform/node-environment.js';
import { ServerZstd } from '../../src/lib/zstd/server-zstd.js';
import { noReservations } from '../../src/core/disk-space/disk-space.js';
import {
  type PartitionArchive,
  restoreSnapshot,
  SnapshotRepository,
  type WrittenSnapshot,
} from '../../src/core/snapshot/index.js';
import {
  ApplyTransaction,
  LevelDbProvider,
  openStateStore,
  type StateStore,
} from '../../src/core/state-store/index.js';
import {
  appendCommand,
  createStreamCommand,
  defaultStreamsLimits,
  encodeCommand,
  requireStream,
  StreamsStateMachine,
} from '../../src/core/streams/index.js';
import { spreadOf } from '../support/statistics.js';
import { costOf } from '../support/task-cost.js';
import type { Appender } from '../../src/client/index.js';
import type { Payloads } from '../support/payloads.js';
import type { Figures, Workload, WorkloadContext } from '../support/workload.js';

const { clock, random, crc32, sha256 } = nodeEnvironmentParts;
const mebibyte = 1 << 20;
/** At the rate that is aimed at, writing takes as long as the command line says. */
const megabytesPerSecond = 100;
const laterBytes = 10 * mebibyte;
const batchBytes = 64 * 1024;
const groupBatches = 64;
const streams = 8;

/** A partition on disk, filled past the network and the log. */
class Partition {
  readonly #store: StateStore;
  readonly #machine = new StreamsStateMachine({ producersCachedMax: 1000 });
  readonly #payloads: Payloads;
  #timeMs = 1_700_000_000_000;

  private constructor(store: StateStore, payloads: Payloads) {
    this.#store = store;
    this.#payloads = payloads;
  }

  static async create(directory: string, payloads: Payloads): Promise<Partition> {
    const store = await openStateStore({
      directory,
      provider: new LevelDbProvider(nodeEnvironmentParts),
      clock,
      crc32,
    });
    const partition = new Partition(store, payloads);
    await partition.#machine.load(store);
    const commands = Array.from({ length: streams }, (_, number) => {
      const request = {
        name: `s${number}`,
        config: { retentionAgeMs: 0, retentionBytes: 0 },
        fencingToken: '',
        ifNotExists: false,
      };
      return encodeCommand(createStreamCommand(request, number + 1, defaultStreamsLimits), {
        timeMs: partition.#timeMs,
      });
    });
    await partition.#apply(commands);
    return partition;
  }

  async append(bytes: number): Promise<void> {
    for (let left = Math.ceil(bytes / batchBytes); left > 0; left -= groupBatches) {
      const length = Math.min(left, groupBatches);
      await this.#apply(Array.from({ length }, (_, at) => this.#append(`s${at % streams}`)));
      if (this.#store.stats.dirtyBytes > 48 * mebibyte) await this.#store.flush();
    }
    await this.#store.flush();
  }

  #append(stream: string): Uint8Array {
    const value = this.#payloads.next('random', batchBytes);
    const payload = new ProtobufWriter().message(1, new ProtobufWriter().bytes(1, value)).finish();
    const batch = {
      codec: Codec.none,
      recordCount: 1,
      uncompressedBytes: payload.length,
      contentCrc: zlibCrc32(payload),
      payload,
    };
    const view = requireStream(this.#machine, stream);
    return encodeCommand(appendCommand(view, batch, {}, defaultStreamsLimits), { timeMs: ++this.#timeMs });
  }

  async #apply(commands: readonly Uint8Array[]): Promise<void> {
    const transaction = new ApplyTransaction(this.#store, crc32);
    for (const command of commands) {
      const lsn = asLsn(transaction.appliedLsn + 1);
      transaction.begin(lsn);
      this.#machine.apply(lsn, command, transaction);
      transaction.end();
    }
    await this.#store.write(transaction.finish());
    for (const _topic of this.#machine.publish());
  }

  async write(archive: PartitionArchive): Promise<WrittenSnapshot> {
    const state = await this.#store.snapshot();
    try {
      const facts = {
        lsn: state.appliedLsn,
        term: asTerm(1),
        confState: { voters: [asReplicaId(1)], votersOutgoing: [], learners: [], learnersNext: [], autoLeave: false },
        stateHash: state.stateHash,
        replicaId: asReplicaId(1),
        nodeId: asNodeId(1),
        softwareVersion: 'bench',
      };
      return await archive.write({ state, view: await this.#machine.logicalView(state), facts });
    } finally {
      await state.close();
    }
  }

  close(): Promise<void> {
    return this.#store.close();
  }
}

/** Write all, append 10 MiB, write again, restore: everything on one disk, the repository too. */
async function snapshots({ node, payloads, seconds }: WorkloadContext): Promise<Figures> {
  // As the launcher of a node does (docs/internals/performance.md): this runs in the process of the benchmark.
  setFlagsFromString('--heap-growing-percent=300');
  const parent = path.dirname(node.dataDirectory);
  const directory = await mkdtemp(path.join(parent, 'snapshots-'));
  const compressor = new ServerZstd();
  try {
    const store = await FileObjectStore.open({
      directory: path.join(directory, 'repository'),
      disk: nodeDisk,
      clock,
      random,
    });
    const repository = await SnapshotRepository.open({ store, clock, crc32, sha256, compressor, random });
    const archive = repository.partition('bench', asPartitionId(1));
    const partition = await Partition.create(path.join(directory, 'source'), payloads);
    await partition.append(seconds * megabytesPerSecond * 1e6);

    const { result: first, cost: writing } = await costOf(async () => {
      const written = await partition.write(archive);
      await archive.confirm(await archive.readBack(written.name), written.name);
      return written;
    });
    await partition.append(laterBytes);
    const second = await partition.write(archive);
    await partition.close();
    const { cost: restoring } = await costOf(() =>
      restoreSnapshot({
        source: archive,
        manifest: second.manifest,
        directory: path.join(directory, 'target'),
        disk: nodeDisk,
        space: noReservations,
        storeProvider: new LevelDbProvider(nodeEnvironmentParts),
        crc32,
        logicalView: (state) => new StreamsStateMachine({ producersCachedMax: 1 }).logicalView(state),
      }),
    );
    const writtenMb = (first.uploadedBytes + first.reusedBytes) / 1e6;
    const restoredMb = second.manifest.chunks.reduce((sum, chunk) => sum + chunk.bytes, 0) / 1e6;
    return {
      writeMbPerSecond: (writtenMb * 1e3) / writing.ms,
      writeCpuMsPerMb: writing.cpuMs / writtenMb,
      writeLoopDelayMsMax: writing.loopDelayMsMax,
      writeMemoryMbMax: writing.anonymousMbMax,
      restoreMbPerSecond: (restoredMb * 1e3) / restoring.ms,
      restoreCpuMsPerMb: restoring.cpuMs / restoredMb,
      restoreLoopDelayMsMax: restoring.loopDelayMsMax,
      restoreMemoryMbMax: restoring.anonymousMbMax,
      laterUploadMb: second.uploadedBytes / 1e6,
      laterReusedMb: second.reusedBytes / 1e6,
    };
  } finally {
    await compressor.stop();
    await rm(directory, { recursive: true, force: true });
  }
}

const rounds = 6;
const settleMs = 500;
const inFlight = 256;
const recordBytes = 4 * 1024;

/** Appends of 4 KiB, so many in flight, until it is ended. */
class AppendLoad {
  acknowledged = 0;
  /** What all appends wait for before the next one. */
  held: Promise<void> | undefined;
  #isOver = false;
  readonly #ended: Promise<unknown>;

  constructor(appender: Appender, payloads: Payloads) {
    const lane = async (): Promise<void> => {
      while (!this.#isOver) {
        if (this.held !== undefined) await this.held;
        await appender.append({ value: payloads.next('random', recordBytes) });
        this.acknowledged += 1;
      }
    };
    this.#ended = Promise.all(Array.from({ length: inFlight }, lane)).then(() => appender.close());
  }

  async perSecond(ms: number): Promise<number> {
    const [before, startedMs] = [this.acknowledged, performance.now()];
    await delay(ms);
    return ((this.acknowledged - before) * 1000) / (performance.now() - startedMs);
  }

  async end(): Promise<void> {
    this.#isOver = true;
    await this.#ended;
  }
}

/** The sum of all series of that name, and with that label where one is given. */
const metricOf = (text: string, name: string, label = ''): number =>
  [...text.matchAll(new RegExp(`^${name}(?:\\{[^}]*${label}[^}]*\\})? ([0-9.e+]+)$`, 'gm'))].reduce(
    (sum, [, value]) => sum + Number(value),
    0,
  );

/**
 * Appends, and snapshots of the same partition one after another in half of the time: how much of the throughput they take. In
 * turns, each round in the other order than the one before, for the machine drifts. The snapshot that is under way at the end of a
 * measurement is waited for without appends: it would have ever more to carry. On one disk, the repository too.
 */
async function appendsBesideSnapshots({ client, node, payloads, seconds }: WorkloadContext): Promise<Figures> {
  const { partition } = await client.streams.create('append');
  const load = new AppendLoad(await client.appender('append', { codec: 'none' }), payloads);
  const appendsPerSecond = async (): Promise<number> => {
    await delay(settleMs);
    return load.perSecond((seconds * 1000) / (2 * rounds));
  };
  let snapshotsTaken = 0;
  const appendsPerSecondBeside = async (): Promise<number> => {
    let isMeasured = false;
    const taking = (async () => {
      for (; !isMeasured; snapshotsTaken += 1) await client.cluster.createSnapshot(partition, { deadlineMs: 300_000 });
    })();
    const found = await appendsPerSecond();
    isMeasured = true;
    load.held = taking;
    await taking;
    load.held = undefined;
    return found;
  };
  await delay(1000);
  const lossPercents: number[] = [];
  for (let round = 0; round < rounds; round += 1) {
    const first = round % 2 === 0 ? await appendsPerSecond() : undefined;
    const beside = await appendsPerSecondBeside();
    lossPercents.push(100 * (1 - beside / (first ?? (await appendsPerSecond()))));
  }
  await load.end();
  const { min, median, max } = spreadOf(lossPercents);
  return {
    lossPercentMedian: median,
    lossPercentMin: min,
    lossPercentMax: max,
    appendedMb: (load.acknowledged * recordBytes) / 1e6,
    snapshotsTaken,
    uploadedMb: metricOf(await node.metrics(), 'logboom_snapshot_bytes_total', 'kind="uploaded"') / 1e6,
  };
}

/** Appends that never pause, with the snapshots that the node takes by itself: they hurry when the log has become long. */
async function endlessAppends({ client, node, payloads, seconds }: WorkloadContext): Promise<Figures> {
  await client.streams.create('append');
  const load = new AppendLoad(await client.appender('append', { codec: 'none' }), payloads);
  await delay(1000);
  const parts = 6;
  const figures: Record<string, number> = {};
  for (let part = 1; part <= parts; part += 1) {
    figures[`mbPerSecond${part}of${parts}`] = ((await load.perSecond((seconds * 1000) / parts)) * recordBytes) / 1e6;
    figures[`walMb${part}of${parts}`] = metricOf(await node.metrics(), 'logboom_wal_bytes') / 1e6;
  }
  await load.end();
  const metrics = await node.metrics();
  return {
    ...figures,
    snapshotsTaken: metricOf(metrics, 'logboom_snapshot_seconds_count'),
    snapshotSecondsSum: metricOf(metrics, 'logboom_snapshot_seconds_sum'),
  };
}

export const snapshotWorkloads: readonly Workload[] = [
  {
    name: 'snapshot',
    description:
      'a partition of 64 KiB incompressible batches archived, archived again after 10 MiB more, and restored',
    targets: [
      { figure: 'writeMbPerSecond', at: 'least', value: 100 },
      { figure: 'restoreMbPerSecond', at: 'least', value: 100 },
      { figure: 'laterUploadMb', at: 'most', value: (15 * mebibyte) / 1e6 },
    ],
    seconds: 10,
    run: snapshots,
  },
  {
    name: 'snapshot-beside-appends',
    description: 'what snapshots, one after another, take of the throughput of 4 KiB appends, 256 in flight',
    targets: [{ figure: 'lossPercentMedian', at: 'most', value: 20 }],
    seconds: 48,
    run: appendsBesideSnapshots,
  },
  {
    name: 'endless-appends',
    description:
      'throughput of 4 KiB appends, 256 in flight, and the length of the log, beside the snapshots that are taken by themselves',
    targets: [],
    seconds: 150,
    nodeFlags: ['--snapshots-automatic=true', '--trim-mode=archived', '--trim-delay-ms=0'],
    run: endlessAppends,
  },
];
