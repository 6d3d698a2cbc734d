/** The reasons why a busy topic does not grow unasked, and the finding that names the command which grows it. */
import * as z from 'zod';
import type { StreamView } from '../../../core/streams/index.js';
import { formatBytes } from '../../../lib/base/format.js';
import { finding, type Finding } from '../diagnosis/finding.js';

export const obstacleSchema = z.object({
  cause: z.enum(['configured', 'byte-limit', 'keyed', 'kafka-group', 'failed']),
  shardCount: z.int(),
  /** The number of shards that the topic would get. */
  shards: z.int(),
  /** The error of a failed growth. */
  message: z.string().optional(),
});
export type Obstacle = z.infer<typeof obstacleSchema>;

/** Returns the obstacle that the topic's first shard shows by itself. */
export function obstacleIn({ config, isKeyed, isAutomatic }: StreamView): Obstacle['cause'] | undefined {
  if (config.retentionBytes || config.localBytes) return 'byte-limit';
  if (isKeyed) return 'keyed';
  return isAutomatic ? undefined : 'configured';
}

const texts: Readonly<Record<Obstacle['cause'], { readonly why: string; readonly advice: string }>> = {
  configured: {
    why: 'it was created or changed by hand',
    advice: 'If no reader depends on the order of its keys, run',
  },
  'byte-limit': {
    why: 'its limit in bytes holds for each shard',
    advice: 'If the disks can hold that limit for every new shard too, run',
  },
  keyed: {
    why: 'it has writers that give keys or choose their shards',
    advice: 'Growth changes the shard of most keys. If no reader depends on their order, run',
  },
  'kafka-group': {
    why: 'a group of Kafka consumers reads it',
    advice: 'Set auto.offset.reset=earliest, or they skip the first records of new shards. Then run',
  },
  failed: { why: 'the attempt has failed', advice: 'Remove the cause, or run' },
};

export function busyTopicFinding(topic: string, bytesPerSecond: number, obstacle: Obstacle): Finding {
  const { cause, shardCount, shards, message } = obstacle;
  const { why, advice } = texts[cause];
  const load = `${formatBytes(Math.round(bytesPerSecond))}/s in one shard`;
  return finding({
    code: 'TOPIC_BUSY',
    severity: 'note',
    what: `topic ${topic} takes ${load}, and does not grow by itself: ${why}${message ? ` (${message})` : ''}`,
    action: `${advice} \`logboom topic update ${topic} --shards ${shards}\`.`,
    details: { topic, cause, shard_count: String(shardCount), shards: String(shards) },
  });
}
