/**
 * A checkpoint that has moved also stands for records in the shards that the agent has left. Its _trail_ names the last one in each.
 * A restore takes every shard back to another moment, so it may keep the checkpoint and lose those records.
 */
import { isLogboomError } from '../../../lib/base/errors.js';
import { shardName } from '../../../lib/base/shards.js';
import type { LogboomClient } from '../../../client/index.js';

interface LastRecord {
  readonly shard: number;
  readonly streamEpoch: number;
  readonly seq: number;
}

export type Trail = readonly LastRecord[];

export interface TrailLookup {
  readonly client: LogboomClient;
  readonly topic: string;
  readonly producerId: string;
  /** The present epoch of each shard of the topic. */
  readonly streamEpochs: readonly number[];
  readonly signal: AbortSignal;
}

/** A shard that has its later record has the earlier ones too, so one entry for each shard is enough. */
export const trailWith = (trail: Trail, last: LastRecord): Trail => [
  ...trail.filter(({ shard }) => shard !== last.shard),
  last,
];

/**
 * Returns undefined if a restore has lost one of the records. Retention loses none in this sense. The result has the present epochs,
 * because a stream remembers only its last few.
 */
export async function confirmedTrail(trail: Trail, lookup: TrailLookup): Promise<Trail | undefined> {
  const confirmed: LastRecord[] = [];
  for (const last of trail) {
    const streamEpoch = lookup.streamEpochs[last.shard];
    if (streamEpoch === undefined) return undefined;
    if (streamEpoch !== last.streamEpoch && !(await isKept(last, lookup))) return undefined;
    confirmed.push({ ...last, streamEpoch });
  }
  return confirmed;
}

/** The refusal of an earlier epoch says up to which seq its records were kept. */
async function isKept({ shard, streamEpoch, seq }: LastRecord, lookup: TrailLookup): Promise<boolean> {
  const { client, topic, producerId, signal } = lookup;
  try {
    await client.checkpoints.read(shardName(topic, shard), producerId, { signal, expectedEpoch: streamEpoch });
    return true;
  } catch (error) {
    if (!isLogboomError(error, 'STREAM_EPOCH_MISMATCH')) throw error;
    return seq < Number(error.facts['fork_seq'] ?? 0);
  }
}
