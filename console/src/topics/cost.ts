/** Estimates how much room a topic takes, now and when its retention is full. */
import type { Cluster } from '../cluster/cluster.js';
import { bytesOf, diskBytesOf, remoteBytesOf, type Topic } from './topics.js';

const dayMs = 86_400_000;
/** Less history than this says too little about a day. */
export const spanMsMin = 10 * 60_000;

/** The size of one copy. */
export interface Size {
  readonly bytes: number;
  /** The part that is on a disk. The rest is only in the repository. */
  readonly diskBytes: number;
}

export interface Copies {
  readonly replicas: number;
  readonly hasRepository: boolean;
}

export const sizeOf = ({ shards }: Topic): Size => ({
  bytes: diskBytesOf(shards) + remoteBytesOf(shards),
  diskBytes: diskBytesOf(shards),
});

/** @param spanMs the age of the oldest record */
export const bytesPerDayOf = (topic: Topic, spanMs: number): number | undefined =>
  spanMs < spanMsMin ? undefined : (sizeOf(topic).bytes * dayMs) / spanMs;

/** Returns undefined without a retention, or if the size depends on an unknown `bytesPerDay`. */
export function fullSizeOf(topic: Topic, bytesPerDay: number | undefined): Size | undefined {
  const { config, shards, shard_count: count } = topic;
  const within = (ageMs = 0, bytes = 0): number =>
    Math.min(
      ageMs > 0 && bytesPerDay !== undefined ? (bytesPerDay * ageMs) / dayMs : Infinity,
      bytes * count || Infinity,
    );
  // Retention counts the batches as they were appended, and sealing changes their size.
  const sealedShare = sizeOf(topic).bytes / bytesOf(shards) || 1;
  const bytes = within(config.retention_age_ms, config.retention_bytes * sealedShare);
  if (bytes === Infinity) return undefined;
  return { bytes, diskBytes: Math.min(bytes, within(config.local_age_ms, config.local_bytes)) };
}

export function copiesOf({ shards }: Topic, { nodes, partitions }: Cluster): Copies {
  const own = partitions.filter(({ id }) => shards.some(({ partition }) => partition === id));
  return {
    // A learner is there only while a replica moves.
    replicas: Math.max(1, ...own.map(({ replicas }) => replicas.filter(({ learner }) => !learner).length)),
    hasRepository: nodes.some((node) => node.started_unix_ms > 0 && !node.lacks_repository),
  };
}

export const totalOf = ({ bytes, diskBytes }: Size, { replicas, hasRepository }: Copies): number =>
  replicas * diskBytes + (hasRepository ? bytes : 0);
