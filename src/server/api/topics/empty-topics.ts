/**
 * Deletes the topics that senders have created, when they have been empty for `newTopics.deleteEmptyAfterMs`. The leader of a
 * topic's first shard runs a two-phase commit:
 *
 *     close the further shards at the plan's revision  ▶  mark the topic if it still has that revision  ▶  delete as usual
 *
 * A closed shard refuses appends, and opens when it is synced with another revision. So no shard can take a record while the
 * mark can still succeed. An attempt is called off by raising the revision. The leader of a closed shard asks for that by
 * itself, in topic-finisher.ts, so a crash leaves no shard closed.
 */
import { mayDelete } from '../../../core/retention/deletion-rule.js';
import { isEmptySince, type StreamView } from '../../../core/streams/index.js';
import { PeriodicTask } from '../../../lib/async/periodic-task.js';
import { trustedWallMs } from '../../../lib/base/ports/clock.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import { anyone } from '../../auth/authenticator.js';
import type { AgreedSettings, Partitions } from '../../cluster/index.js';
import type { Configuration } from '../../config/index.js';
import type { StreamMethods } from '../streams/stream-service.js';
import type { Audit } from './audit.js';
import { attempt, ledStreams } from './background-work.js';
import type { ShardSteps } from './shard-steps.js';
import { succeeds } from './shard-sync.js';
import type { TopicChanges } from './topic-changes.js';

export interface EmptyTopicsParts {
  readonly environment: Environment;
  readonly configuration: Configuration;
  readonly settings: AgreedSettings;
  readonly partitions: Partitions;
  readonly streams: StreamMethods;
  readonly shardSteps: ShardSteps;
  readonly topicChanges: Pick<TopicChanges, 'finish'>;
  readonly audit: Audit;
  /** Returns the topics of all consumer groups and exports. These stay, because a deletion would fail their consumers. */
  readonly consumedTopics: (signal: AbortSignal) => Promise<readonly string[]>;
}

const searchIntervalMsMax = 600_000;
/** A round that deletes many topics asks again for the consumed ones after this time. */
const consumedFreshMs = 1000;

export class EmptyTopics {
  readonly #parts: EmptyTopicsParts;
  /** Each search takes the agreed value anew, and keeps it to its end. It is never below this node's own. */
  #emptyMs: number;
  readonly #task: PeriodicTask | undefined;

  constructor(parts: EmptyTopicsParts) {
    this.#parts = parts;
    this.#emptyMs = parts.configuration.newTopics.deleteEmptyAfterMs;
    if (this.#emptyMs === 0) return;
    const { checkIntervalMs } = parts.configuration.retention;
    const searchMs = Math.max(checkIntervalMs, Math.min(Math.ceil(this.#emptyMs / 10), searchIntervalMsMax));
    this.#task = new PeriodicTask(parts.environment.clock, searchMs, (signal) => this.#deleteDue(signal));
  }

  run(): void {
    this.#task?.run('later');
  }

  async stop(): Promise<void> {
    await this.#task?.stop();
  }

  async #deleteDue(stopping: AbortSignal): Promise<void> {
    const { clock } = this.#parts.environment;
    const nowMs = trustedWallMs(clock);
    const { deleteEmptyAfterMs } = this.#parts.settings.agreed.newTopics;
    if (nowMs === undefined || deleteEmptyAfterMs === 0) return;
    this.#emptyMs = deleteEmptyAfterMs;
    const sinceMs = nowMs - this.#emptyMs;
    const isDue = (stream: StreamView): boolean =>
      stream.isAutomatic === true && stream.sharding?.isDeleting !== true && isEmptySince(stream, sinceMs);
    let consumed = new Set<string>();
    let askedMs = Number.NEGATIVE_INFINITY;
    for (const { stream: first, facts } of ledStreams(this.#parts.partitions, isDue)) {
      if (clock.monotonicMs() - askedMs > consumedFreshMs) {
        const topics = await this.#attempt(first, stopping, this.#parts.consumedTopics);
        if (topics === undefined) return;
        [consumed, askedMs] = [new Set(topics), clock.monotonicMs()];
      }
      if (mayDelete('empty-topic', { ...facts, isConsumed: consumed.has(first.name) }))
        await this.#delete(first, stopping);
    }
  }

  async #delete(first: StreamView, stopping: AbortSignal): Promise<void> {
    const { shardSteps, topicChanges } = this.#parts;
    // The check changes nothing, so a topic with one busy shard never has its other shards closed.
    const check = (signal: AbortSignal): Promise<boolean> => shardSteps.ifEmpty('check', first, this.#emptyMs, signal);
    if (!(await this.#attempt(first, stopping, check))) return;
    const isMarked = await shardSteps.whileClosing(first.name, () =>
      this.#attempt(first, stopping, (signal) => this.#closeAndMark(first, signal)),
    );
    if (first.sharding === undefined) return;
    const { plannedShards } = first.sharding;
    await this.#attempt(first, stopping, (signal) =>
      isMarked ? topicChanges.finish(first.name, signal) : shardSteps.syncUpTo(first.name, plannedShards, signal),
    );
  }

  async #closeAndMark(first: StreamView, signal: AbortSignal): Promise<boolean> {
    const { streams, shardSteps, audit } = this.#parts;
    const { name, id: streamId, sharding } = first;
    if (!(await shardSteps.ifEmpty('close', first, this.#emptyMs, signal))) return false;
    const revision = sharding?.revision ?? 0;
    const command = { type: 'delete-empty-topic', streamId, revision, emptyMs: this.#emptyMs } as const;
    const mark = (): Promise<unknown> => (sharding ? streams.update(name, command) : streams.remove(name, command));
    return succeeds(audit.deletion(name, { caller: anyone }, mark, { cause: 'empty' }));
  }

  #attempt<Result>(
    { name }: StreamView,
    stopping: AbortSignal,
    work: (signal: AbortSignal) => Promise<Result>,
  ): Promise<Result | undefined> {
    return attempt(this.#parts.environment, { name, stopping, warning: 'an empty topic cannot be deleted now' }, work);
  }
}
