/** Finds a topic as it was at some time, in the snapshots of its shards' partitions. */
import { forkSeqOf, type StreamOutline } from '../../core/streams/index.js';
import type { PartitionId } from '../../lib/base/ids.js';
import { shardName, topicShardsMax } from '../../lib/base/shards.js';
import { topicIdsOf } from '../../server/api/index.js';
import { producerOf, type Copies } from './progress.js';
import type { SnapshotSource } from './snapshot-shard.js';
import { Timeline, type ShardVersion } from './timeline.js';

export interface PastTopicParts {
  readonly partitionOf: (stream: string) => PartitionId;
  readonly sourceOf: (partitionId: PartitionId) => SnapshotSource;
}

/** A shard is undefined if no snapshot of that time has it. */
export type PastShards = readonly (ShardVersion | undefined)[];

export interface EarlierTime {
  readonly unixMs: number;
  /** Whether a shard of the same topic was gone, so that the others are only in snapshots that lag. */
  readonly wasDeleted: boolean;
  /** The records that were there then, and gone later. */
  readonly lost: readonly Pick<Copies, 'producerId' | 'seqs'>[];
}

export class PastTopic {
  readonly #parts: PastTopicParts;
  readonly #topic: string;
  readonly #lsnsMax: ReadonlyMap<PartitionId, number>;
  readonly #timelines = new Map<PartitionId, Timeline>();

  /** @param lsnsMax leaves out the later snapshots of these partitions */
  constructor(parts: PastTopicParts, topic: string, lsnsMax: ReadonlyMap<PartitionId, number> = new Map()) {
    this.#lsnsMax = lsnsMax;
    this.#parts = parts;
    this.#topic = topic;
  }

  async timelineOf(shard: number): Promise<Timeline> {
    const id = this.#parts.partitionOf(shardName(this.#topic, shard));
    const timeline =
      this.#timelines.get(id) ?? (await Timeline.open(this.#parts.sourceOf(id), this.#topic, this.#lsnsMax.get(id)));
    this.#timelines.set(id, timeline);
    return timeline;
  }

  /**
   * Returns the shards of the newest topic of this name. Each partition has snapshots of other moments, and the first shard's may
   * not know of the others, so all possible shards are looked for.
   */
  async shardsBefore(timeMs: number): Promise<PastShards> {
    const found: ShardVersion[][] = [];
    for (let shard = 0; shard < topicShardsMax; shard += 1)
      found.push(await (await this.timelineOf(shard)).versionsAround(timeMs, shardName(this.#topic, shard)));
    const [newest] = newestFirst(found.flat());
    if (newest === undefined) return [];
    const shards = found.map((versions) =>
      newestFirst(versions).find(({ stream }) => isSameTopic(stream, newest.stream)),
    );
    const count = shards.findLastIndex((shard) => shard !== undefined) + 1;
    return shards.slice(0, Math.max(count, shards[0]?.stream.sharding?.shardCount ?? 1));
  }

  /** Returns the first shard as the last of its snapshots has it. */
  async lastOfFirstShard([first]: PastShards): Promise<StreamOutline | undefined> {
    return first && (await (await this.timelineOf(0)).lastWhere(first, () => true)).stream;
  }

  /** Looks for the last time before a deletion or a shortened retention, which had left `shards` at `timeMs`. */
  async timeBeforeLoss(timeMs: number, shards: PastShards): Promise<EarlierTime | undefined> {
    const known = shards.find((shard) => shard !== undefined)?.stream;
    const times: number[] = [];
    const lost: Pick<Copies, 'producerId' | 'seqs'>[] = [];
    let wasDeleted = false;
    let count = Math.max(1, shards.length);
    for (let shard = 0; shard < count; shard += 1) {
      const later = shards[shard]?.stream;
      const timeline = await this.timelineOf(shard);
      const found = await timeline.lookBack(timeMs, shardName(this.#topic, shard), (stream) => {
        count = Math.max(count, stream.sharding?.shardCount ?? 1);
        return hasLostSince(stream, later, timeMs);
      });
      if (found === undefined) continue;
      const isSame = known !== undefined && isSameTopic(found.stream, known);
      wasDeleted ||= isSame && later === undefined;
      const { id, firstSeq: fromSeq, nextSeq } = found.stream;
      const toSeq = Math.min(nextSeq, later?.id === id ? later.firstSeq : Infinity);
      lost.push({ producerId: producerOf(found.stream), seqs: [{ fromSeq, toSeq }] });
      times.push(Math.min(found.createdUnixMs + 1, isSame ? Infinity : (known?.createdMs ?? Infinity)));
    }
    return times.length === 0 ? undefined : { unixMs: Math.max(...times), wasDeleted, lost };
  }
}

const newestFirst = (versions: readonly ShardVersion[]): ShardVersion[] =>
  versions.toSorted((a, b) => b.stream.createdMs - a.stream.createdMs);

const isSameTopic = (one: StreamOutline, other: StreamOutline): boolean =>
  topicIdsOf(one).some((id) => topicIdsOf(other).includes(id));

/** Returns whether records of `earlier` were gone at `timeMs` that its own retention would have kept. */
function hasLostSince(earlier: StreamOutline, later: StreamOutline | undefined, timeMs: number): boolean {
  if (earlier.firstSeq === earlier.nextSeq) return false;
  if (later === undefined) return true;
  if (earlier.id !== later.id)
    return earlier.firstSeq < later.firstSeq || earlier.nextSeq > (forkSeqOf(later, earlier.epoch) ?? 0);
  if (earlier.firstSeq >= later.firstSeq) return false;
  const limits = ['retentionAgeMs', 'retentionBytes'] as const;
  if (limits.some((limit) => (later.config[limit] || Infinity) < (earlier.config[limit] || Infinity))) return true;
  // No snapshot need have seen a typo that was soon corrected.
  const { retentionAgeMs, retentionBytes } = earlier.config;
  if (retentionBytes > 0) return later.storedBytes < earlier.storedBytes / 2 && later.firstSeq >= earlier.nextSeq;
  return retentionAgeMs === 0 || (later.firstSeq >= earlier.nextSeq && earlier.lastAppendMs + retentionAgeMs > timeMs);
}
