/**
 * Fetches the retention holds of all groups from the coordinator, for the leader of a shard. While the coordinator does
 * not respond, the cached holds apply. Their checkpoints are older, so retention keeps more, but never more than the
 * holds' sizes.
 */
import * as z from 'zod';
import { SingleFlight } from '../../lib/async/background-jobs.js';
import { isLogboomError } from '../../lib/base/errors.js';
import { secondFeatureLevel } from '../../lib/base/feature-level.js';
import type { PartitionId } from '../../lib/base/ids.js';
import type { Environment } from '../../lib/base/ports/environment.js';
import { shardIndexOf, topicOfStream } from '../../lib/base/shards.js';
import type { Hold, StreamView } from '../../core/streams/index.js';
import { serveLeaderCall, type LeaderCall, type LeaderCallParts } from '../../server/api/index.js';
import { seqIn } from './shards/positions.js';
import { positionSchema } from './shards/shard-probe.js';
import type { GroupTable } from './table/draft.js';
import type { GroupEntries } from './table/group-entries.js';

const holdsSchema = z.array(
  z.object({
    topic: z.string(),
    bytes: z.int(),
    checkpoints: z.array(positionSchema.extend({ shard: z.int() })),
  }),
);
type TopicHolds = z.infer<typeof holdsSchema>;

export interface HoldsParts extends LeaderCallParts {
  readonly environment: Environment;
  readonly table: GroupTable;
  readonly partitionId: () => PartitionId;
  readonly hasReplica: (partitionId: PartitionId) => boolean;
  readonly featureLevel: () => number;
  readonly signal: AbortSignal;
}

/**
 * A response is cached for one round of retention. A failure is cached for several, because a failing call takes
 * seconds.
 */
const reuseMs = { answer: 500, failure: 5000 };
/**
 * A node without a replica of `@groups` fetches the holds even when nothing is due, so that it has a cached copy in an
 * outage.
 */
const refreshMs = 30_000;

export class Holds {
  readonly #parts: HoldsParts;
  readonly #call: LeaderCall<null, TopicHolds>;
  readonly #asking = new SingleFlight();
  #answered: TopicHolds | undefined;
  /** Undefined means that any hold may exist. */
  #known: TopicHolds | undefined;
  #hasFailed = false;
  #askedMs = Number.NEGATIVE_INFINITY;

  constructor(parts: HoldsParts) {
    this.#parts = parts;
    this.#call = serveLeaderCall(parts, {
      name: 'group-holds',
      request: z.null(),
      answer: holdsSchema,
      handle: async () => {
        if (!parts.table.replica.isLeader) throw parts.leaders.notLeader(parts.partitionId());
        return holdsIn((await parts.table.readApplied()).entries);
      },
    });
  }

  /** Returns undefined if this node cannot know the holds. */
  async of(stream: StreamView): Promise<Hold[] | undefined> {
    if (this.#parts.featureLevel() < secondFeatureLevel) return [];
    await this.#askAfter(this.#hasFailed ? reuseMs.failure : reuseMs.answer);
    const topic = topicOfStream(stream.name);
    const index = shardIndexOf(stream.name);
    return this.#known
      ?.filter((hold) => hold.topic === topic)
      .map(({ bytes, checkpoints }) => {
        const checkpoint = checkpoints.find(({ shard }) => shard === index);
        return { seq: seqIn(stream, checkpoint) ?? 0, bytes };
      });
  }

  async refresh(): Promise<void> {
    const { featureLevel, hasReplica, partitionId } = this.#parts;
    if (featureLevel() < secondFeatureLevel || hasReplica(partitionId())) return;
    await this.#askAfter(this.#answered === undefined ? reuseMs.failure : refreshMs);
  }

  async #askAfter(ageMs: number): Promise<void> {
    const { clock } = this.#parts.environment;
    if (clock.monotonicMs() - this.#askedMs < ageMs) return;
    await this.#asking.run(() => this.#ask().finally(() => (this.#askedMs = clock.monotonicMs())));
  }

  async #ask(): Promise<void> {
    const { partitionId, signal, environment } = this.#parts;
    try {
      this.#answered = await this.#call(partitionId(), null, signal);
      this.#known = this.#answered;
      this.#hasFailed = false;
    } catch (error) {
      if (!isLogboomError(error)) throw error;
      const local = await this.#ofLocalReplica();
      // The replica alone proves nothing: it may be empty, or far behind.
      this.#known = this.#answered && [...(local ?? []), ...this.#answered];
      if (this.#known === undefined && !this.#hasFailed && !signal.aborted) {
        const facts = { partition: partitionId(), cause: error.message };
        environment.logger.warn('retention paused until this node has fetched the retention holds of groups', facts);
      }
      this.#hasFailed = true;
    }
  }

  async #ofLocalReplica(): Promise<TopicHolds | undefined> {
    try {
      return holdsIn((await this.#parts.table.readApplied()).entries);
    } catch (error) {
      if (!isLogboomError(error)) throw error;
      return undefined;
    }
  }
}

function holdsIn(entries: GroupEntries): TopicHolds {
  if (entries.counts.hold === 0) return [];
  return [...entries.groupNames(), ...entries.exportGroups].flatMap((name) => {
    const { hold, checkpoint } = entries.group(name);
    if (hold.size === 0) return [];
    const byTopic = new Map<string, TopicHolds[number]>();
    for (const [topic, bytes] of hold) byTopic.set(topic, { topic, bytes, checkpoints: [] });
    for (const [stream, { seq, epoch }] of checkpoint)
      byTopic.get(topicOfStream(stream))?.checkpoints.push({ shard: shardIndexOf(stream), seq, epoch });
    return [...byTopic.values()];
  });
}
