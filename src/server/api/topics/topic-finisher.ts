/**
 * Finishes the changes of topics whose callers have gone, and syncs the further shards that were left hidden or closed. Every step
 * may be repeated, so it does no harm if a caller is still at work.
 */
import { isOfPartialTopic, type StreamView } from '../../../core/streams/index.js';
import { PeriodicTask } from '../../../lib/async/periodic-task.js';
import { fourthFeatureLevel } from '../../../lib/base/feature-level.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import { shardIndexOf } from '../../../lib/base/shards.js';
import type { Partitions } from '../../cluster/index.js';
import type { Configuration } from '../../config/index.js';
import { attempt, ledStreams } from './background-work.js';
import type { ShardSteps } from './shard-steps.js';
import { isUnfinished, type TopicChanges } from './topic-changes.js';

export interface TopicFinisherParts {
  readonly environment: Environment;
  readonly configuration: Configuration;
  readonly featureLevel: () => number;
  readonly partitions: Partitions;
  readonly shardSteps: Pick<ShardSteps, 'sync'>;
  readonly topicChanges: Pick<TopicChanges, 'finish'>;
}

const intervalMsMax = 10_000;
const warning = 'the change of a topic cannot be finished now';

export class TopicFinisher {
  readonly #parts: TopicFinisherParts;
  readonly #task: PeriodicTask;

  constructor(parts: TopicFinisherParts) {
    this.#parts = parts;
    const intervalMs = Math.min(parts.configuration.retention.checkIntervalMs, intervalMsMax);
    this.#task = new PeriodicTask(parts.environment.clock, intervalMs, (signal) => this.#round(signal));
  }

  run(): void {
    this.#task.run('later');
  }

  stop(): Promise<void> {
    return this.#task.stop();
  }

  async #round(stopping: AbortSignal): Promise<void> {
    const { environment, featureLevel, partitions, shardSteps, topicChanges } = this.#parts;
    if (featureLevel() < fourthFeatureLevel) return;
    const isDue = (stream: StreamView): boolean =>
      stream.isClosed === true || isOfPartialTopic(stream) || isUnfinished(stream);
    for (const { stream } of ledStreams(partitions, isDue)) {
      const { name } = stream;
      await attempt(environment, { name, stopping, warning }, (signal) =>
        shardIndexOf(name) === 0 ? topicChanges.finish(name, signal) : shardSteps.sync(name, signal),
      );
    }
  }
}
