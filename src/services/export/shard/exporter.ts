/** Exports the shards that this node leads. It has no timer: the coordinator's polls start all of its work. */
import { SingleFlight, type BackgroundJobs } from '../../../lib/async/background-jobs.js';
import { isLogboomError, messageOf } from '../../../lib/base/errors.js';
import type { Router } from '../../../server/api/index.js';
import { InvariantViolation } from '../../../lib/base/assert.js';
import { jitteredBackoffMs } from '../../../lib/async/backoff.js';
import { asPartitionId } from '../../../lib/base/ids.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import type { Counter } from '../../../lib/base/ports/metrics.js';
import { Semaphore } from '../../../lib/async/semaphore.js';
import { shardIndexOf } from '../../../lib/base/shards.js';
import type { Leaders, StreamsReplica } from '../../../server/cluster/index.js';
import type { PollRequest, Report, StepRequest } from '../common/calls.js';
import type { Definition, ExportShardState } from '../common/state.js';
import type { ExportFileWriters } from '../files/types.js';
import type { ExportStores } from '../locations/stores.js';
import { assess, type ShardExportTask } from './cutting.js';
import { ShardStep, type ShardStepParts } from './steps.js';

export interface ExporterParts {
  readonly environment: Environment;
  readonly router: Router;
  readonly leaders: Leaders;
  readonly stores: ExportStores;
  readonly writers: ExportFileWriters;
  readonly concurrentFiles: number;
  readonly featureLevel: () => number;
  readonly save: (step: StepRequest) => Promise<boolean>;
  /** Aborts when the node stops. */
  readonly signal: AbortSignal;
  /** The node waits for these jobs when it stops. */
  readonly background: BackgroundJobs;
}

interface Job {
  /** The task from the newest poll. */
  task: ShardExportTask;
  readonly steps: SingleFlight;
  failure: Report['failure'];
  retryAtMs: number;
  /** The time at which the job's last step ended, or of its first poll. */
  steppedMs: number;
}

interface LocalExport {
  readonly name: string;
  /** The export's share of `export.concurrentFiles`, so that a store that hangs does not hold up other exports. */
  readonly slots: Semaphore;
  /** The key is the stream's name. */
  readonly jobs: Map<string, Job>;
  polledMs: number;
}

const retryLimits = { minMs: 1000, maxMs: 15_000 };
/** An export that was not polled for this long has been deleted, or its shards are led elsewhere. */
const forgetAfterMs = 10 * 60_000;
const failureCharactersMax = 1000;

export class Exporter {
  readonly #parts: ExporterParts;
  readonly #slots: Semaphore;
  readonly #exports = new Map<number, LocalExport>();
  readonly #counters: Readonly<Record<'objects' | 'bytes' | 'records' | 'failures', Counter>>;

  constructor(parts: ExporterParts) {
    this.#parts = parts;
    this.#slots = new Semaphore(parts.concurrentFiles);
    const { metrics } = parts.environment;
    this.#counters = {
      objects: metrics.counter('logboom_export_objects_total', 'Data objects that this node has written, by export.'),
      bytes: metrics.counter(
        'logboom_export_bytes_total',
        'Bytes of the data objects that this node has written, by export.',
      ),
      records: metrics.counter(
        'logboom_export_records_total',
        'Rows in the data objects that this node has written, by export.',
      ),
      failures: metrics.counter(
        'logboom_export_failures_total',
        'Failed attempts by this node to export a shard, by export.',
      ),
    };
  }

  /** Returns the reports in the order of the shards. @throws LogboomError NOT_LEADER */
  async handle({ partition, isConfirmed, shards, ...shared }: PollRequest, signal: AbortSignal): Promise<Report[]> {
    const replica = this.#parts.router.replica(asPartitionId(partition));
    if (!replica.isLeader) throw this.#parts.leaders.notLeader(replica.partitionId);
    if (isConfirmed) await replica.awaitLinearizable(signal);
    const local = this.#localOf(shared.definition);
    return Promise.all(shards.map((shard) => this.#handleShard(replica, local, { ...shared, ...shard })));
  }

  #localOf({ id, name }: Definition): LocalExport {
    const { environment, concurrentFiles } = this.#parts;
    const nowMs = environment.clock.monotonicMs();
    const share = Math.max(1, Math.floor(concurrentFiles / 2));
    const local = this.#exports.get(id) ?? {
      name,
      slots: new Semaphore(share),
      jobs: new Map<string, Job>(),
      polledMs: 0,
    };
    local.polledMs = nowMs;
    this.#exports.set(id, local);
    for (const [otherId, other] of this.#exports) {
      if (nowMs - other.polledMs < forgetAfterMs || [...other.jobs.values()].some((job) => job.steps.isRunning))
        continue;
      this.#exports.delete(otherId);
      environment.metrics.forget({ export: other.name });
    }
    return local;
  }

  async #handleShard(replica: StreamsReplica, local: LocalExport, task: ShardExportTask): Promise<Report> {
    const { clock } = this.#parts.environment;
    const stream = replica.machine.streamByName(task.stream);
    const steps = new SingleFlight(this.#parts.background);
    const fresh = { task, steps, failure: undefined, retryAtMs: 0, steppedMs: clock.monotonicMs() };
    const job = local.jobs.get(task.stream) ?? fresh;
    local.jobs.set(task.stream, job);
    const { isDue, lagMs, isInDoubt } = await assess(replica, stream, task, clock, clock.monotonicMs() - job.steppedMs);
    job.task = task;
    if (!isDue || task.definition.isPaused) job.failure = undefined;
    else if (task.until !== undefined || clock.monotonicMs() >= job.retryAtMs)
      void job.steps.run(() => this.#run(replica, local, job));
    if (stream === undefined) return { failure: job.failure };
    const { epoch, forks, firstSeq, nextSeq: endSeq, sharding } = stream;
    const facts = { epoch, forks, firstSeq, endSeq, shardCount: sharding?.shardCount ?? 1, lagMs };
    return { facts, isInDoubt, failure: job.failure };
  }

  async #run(replica: StreamsReplica, local: LocalExport, job: Job): Promise<void> {
    const { signal, environment } = this.#parts;
    const { clock } = environment;
    try {
      // A poll that read the table while a step was being stored has an older state than the step's result.
      for (let state: ExportShardState | undefined = job.task.state; ;) {
        const release = await local.slots.acquire(1, signal);
        try {
          const polled = job.task.state;
          const newest: ExportShardState = polled.progress.revision > state.progress.revision ? polled : state;
          state = await this.#step(replica, { ...job.task, state: newest }, clock.monotonicMs() - job.steppedMs);
        } finally {
          release();
        }
        if (state === undefined) break;
        job.failure = undefined;
        job.steppedMs = clock.monotonicMs();
      }
    } catch (error) {
      if (error instanceof InvariantViolation) replica.fail(error);
      else if (!signal.aborted && !isRace(error)) this.#fail(job, error);
    }
  }

  /** Returns the new state, or undefined if there is nothing to do now. */
  async #step(replica: StreamsReplica, task: ShardExportTask, idleMs: number): Promise<ExportShardState | undefined> {
    const { stores, signal, environment } = this.#parts;
    const isDue = async (stream: ShardStepParts['stream']): Promise<boolean> =>
      (await assess(replica, stream, task, environment.clock, idleMs)).isDue;
    if (task.definition.isPaused || !replica.isLeader) return undefined;
    if (!(await isDue(replica.machine.streamByName(task.stream)))) return undefined;
    const store = await stores.open(task.definition, 'write', signal);
    const release = await this.#slots.acquire(1, signal);
    try {
      await replica.awaitLinearizable(signal);
      const stream = replica.machine.streamByName(task.stream);
      if (!(await isDue(stream))) return undefined;
      return await new ShardStep({ ...this.#partsFor(task), replica, stream, store }, task).take();
    } finally {
      release();
    }
  }

  #partsFor({
    definition: { name, id },
    stream,
  }: ShardExportTask): Omit<ShardStepParts, 'replica' | 'stream' | 'store'> {
    const { writers, signal, save, environment, featureLevel } = this.#parts;
    const labels = { export: name };
    return {
      writers,
      signal,
      featureLevel,
      nowMs: () => environment.clock.wallMs(),
      save: (state) =>
        save({ name, id, stream, state }).catch((error: unknown) => {
          // The coordinator is gone. The next one's poll shows whether the step was stored.
          if (isLogboomError(error, 'DEADLINE_EXCEEDED')) return false;
          throw error;
        }),
      onObject: ({ bytes, rows }) => {
        this.#counters.objects.add(1, labels);
        this.#counters.bytes.add(bytes, labels);
        this.#counters.records.add(rows, labels);
      },
      onGap: ({ fromSeq, toSeq }) => {
        const what = toSeq === undefined ? 'the stream of an export was deleted' : 'an export has lost records';
        environment.logger.warn(what, { export: name, stream, fromSeq, toSeq });
      },
    };
  }

  #fail(job: Job, error: unknown): void {
    const { clock, random, logger } = this.#parts.environment;
    const { definition, stream } = job.task;
    const message = messageOf(error).slice(0, failureCharactersMax);
    const count = (job.failure?.count ?? 0) + 1;
    if (count === 1)
      logger.warn('export failed; retrying', {
        export: definition.name,
        shard: shardIndexOf(stream),
        error,
      });
    job.failure = { message, count };
    job.retryAtMs = clock.monotonicMs() + jitteredBackoffMs(retryLimits, count, random);
    this.#counters.failures.add(1, { export: definition.name });
  }
}

/**
 * These errors are retryable, but can last: a worker's time limit, no disk space for the positions, and an unavailable
 * repository.
 */
const lastingReasons: readonly string[] = ['DEADLINE_EXCEEDED', 'DISK_FULL', 'REPOSITORY_UNAVAILABLE'];

/** Returns whether an election, retention or a deletion interrupted the step. The next poll starts from the new state. */
const isRace = (error: unknown): boolean =>
  isLogboomError(error) &&
  !lastingReasons.includes(error.reason) &&
  (error.retryable || error.reason === 'RECORD_TRIMMED' || error.reason === 'STREAM_NOT_FOUND');
