/**
 * Deletes the oldest records while records take more than `retention.diskPercent` of the disks. A node that is above its share
 * sends a cutoff time to its peers. Each leader deletes up to the cutoff that a majority of its partition's voters asks for.
 * So one node with a small disk, a wrong setting or a wrong clock neither deletes anything nor prevents a deletion.
 *
 * A cutoff is a time and not an amount, so repeating it deletes nothing more, also after a change of leader.
 */
import * as z from 'zod';
import { majorityCutoffMs } from '../../../core/retention/cutoff.js';
import { DiskShare, type ShareProblem } from '../../../core/retention/disk-share.js';
import type { RetentionTask, ShareDeletion } from '../../../core/retention/retention-task.js';
import { orAborted } from '../../../lib/async/abort.js';
import { PeriodicTask } from '../../../lib/async/periodic-task.js';
import { InvariantViolation } from '../../../lib/base/assert.js';
import { isLogboomError } from '../../../lib/base/errors.js';
import type { NodeId } from '../../../lib/base/ids.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import type { Counter } from '../../../lib/base/ports/metrics.js';
import { topicOfStream } from '../../../lib/base/shards.js';
import { anyone } from '../../auth/authenticator.js';
import {
  serveJsonCall,
  type AgreedSettings,
  type ClusterView,
  type JsonCall,
  type PeerCalls,
} from '../../cluster/index.js';
import type { Configuration } from '../../config/index.js';
import type { Audit, AuditEvent } from './audit.js';

export interface ShareRetentionParts {
  readonly environment: Environment;
  readonly configuration: Configuration;
  readonly settings: AgreedSettings;
  readonly dataDirectory: string;
  readonly nodeId: NodeId;
  readonly view: ClusterView;
  readonly peers: PeerCalls;
  readonly audit: Audit;
  readonly tasks: () => readonly RetentionTask[];
}

/** A request stands for this many rounds, so that every leader acts on it, even if the first has freed enough. */
const requestRounds = 3;
const streamsPerEventMax = 100;

export class ShareRetention {
  readonly #parts: ShareRetentionParts;
  readonly #share: DiskShare;
  readonly #send: JsonCall<{ cutoffMs: number }, void>;
  readonly #rounds: PeriodicTask;
  readonly #deletedRecords: Counter;
  readonly #requests = new Map<NodeId, { readonly cutoffMs: number; readonly untilMs: number }>();
  readonly #deletions = new Map<RetentionTask, Promise<void>>();

  constructor(parts: ShareRetentionParts) {
    this.#parts = parts;
    const { clock, metrics } = parts.environment;
    const { diskPercent: percent, checkIntervalMs } = parts.configuration.retention;
    const minAgeMs = (): number => parts.settings.agreed.retention.diskMinAgeMs;
    this.#share = new DiskShare({ ...parts, percent, minAgeMs, featureLevel: () => parts.view.featureLevel });
    this.#send = serveJsonCall(parts.peers, {
      name: 'retention-cutoff',
      request: z.object({ cutoffMs: z.int() }),
      answer: z.void(),
      handle: ({ cutoffMs }, from) => Promise.resolve(this.#noteRequest(from, cutoffMs)),
    });
    this.#rounds = new PeriodicTask(clock, checkIntervalMs, (signal) => this.#round(signal));
    this.#deletedRecords = metrics.counter(
      'logboom_retention_disk_records_total',
      'Records deleted because records took more than retention.diskPercent of the disks.',
    );
  }

  get problem(): ShareProblem | undefined {
    return this.#share.problem;
  }

  run(): void {
    this.#rounds.run('later');
  }

  async stop(): Promise<void> {
    await this.#rounds.stop();
    await Promise.all(this.#deletions.values());
  }

  /** A node without the setting still follows the majority where it leads. */
  async #round(signal: AbortSignal): Promise<void> {
    const { configuration, tasks } = this.#parts;
    if (configuration.retention.diskPercent > 0)
      await this.#request(signal).catch((error: unknown) => this.#warn(error, signal));
    if (this.#requests.size === 0) return;
    for (const task of tasks()) {
      if (!task.replica.isLeader || this.#deletions.has(task)) continue;
      // The deletion is not awaited, so that a partition without a quorum blocks no other.
      const deletion = this.#delete(task, signal)
        .catch((error: unknown) =>
          error instanceof InvariantViolation ? task.replica.fail(error) : this.#warn(error, signal),
        )
        .finally(() => this.#deletions.delete(task));
      this.#deletions.set(task, deletion);
    }
  }

  async #request(signal: AbortSignal): Promise<void> {
    const { nodeId, tasks } = this.#parts;
    await orAborted(this.#share.review(), signal);
    const { cutoffMs } = this.#share;
    if (cutoffMs === 0) return;
    this.#noteRequest(nodeId, cutoffMs);
    // A peer that misses the request gets that of the next round.
    for (const peer of new Set(tasks().flatMap((task) => this.#votersOf(task))))
      if (peer !== nodeId) this.#send(peer, { cutoffMs }).catch(() => {});
  }

  #noteRequest(from: NodeId, cutoffMs: number): void {
    const { environment, configuration } = this.#parts;
    const untilMs = environment.clock.monotonicMs() + requestRounds * configuration.retention.checkIntervalMs;
    this.#requests.set(from, { cutoffMs, untilMs });
  }

  /** Replicas that are joining or lost count too, so that a rebuild never leaves the decision to one node. */
  #votersOf({ replica }: RetentionTask): NodeId[] {
    const replicas = this.#parts.view.partition(replica.partitionId)?.replicas ?? [];
    return [...new Set(replicas.filter(({ role }) => role === 'voter').map(({ nodeId }) => nodeId))];
  }

  async #delete(task: RetentionTask, signal: AbortSignal): Promise<void> {
    const { clock, logger } = this.#parts.environment;
    const nowMs = clock.monotonicMs();
    const requests = this.#votersOf(task).map((voter) => this.#requests.get(voter));
    const cutoffMs = majorityCutoffMs(
      requests.map((request) => (request && nowMs < request.untilMs ? request.cutoffMs : 0)),
    );
    if (cutoffMs === 0) return;
    const deletions: ShareDeletion[] = [];
    try {
      for await (const deletion of task.deleteBefore(cutoffMs, signal)) {
        // A crash may come before the audit event, so the log gets a line with the first deletion.
        if (deletions.length === 0)
          logger.info('the oldest records are being deleted (retention.diskPercent)', {
            partition: task.replica.partitionId,
            cutoffMs,
          });
        deletions.push(deletion);
        if (deletions.length === streamsPerEventMax) await this.#record(deletions.splice(0));
      }
    } finally {
      if (deletions.length > 0) await this.#record(deletions);
    }
  }

  #record(deletions: readonly ShareDeletion[]): Promise<void> {
    const records = deletions.reduce((sum, deletion) => sum + deletion.records, 0);
    this.#deletedRecords.add(records);
    const event: AuditEvent = {
      action: 'delete-records',
      topics: [...new Set(deletions.map(({ stream }) => topicOfStream(stream)))],
      cause: 'disk-share',
      before_seqs: Object.fromEntries(deletions.map(({ stream, firstSeq }) => [stream, firstSeq])),
      records,
      outcome: deletions.every(({ isConfirmed }) => isConfirmed) ? 'done' : 'unknown',
    };
    return this.#parts.audit.record(event, { caller: anyone });
  }

  #warn(error: unknown, stopping: AbortSignal): void {
    if (stopping.aborted || (isLogboomError(error) && error.retryable)) return;
    this.#parts.environment.logger.warn('retention by disk share failed', { error });
  }
}
