/** The server, as a lane sees it. */
import { isLogboomError } from '../../../lib/base/errors.js';
import { shardName } from '../../../lib/base/shards.js';
import type { TopicTime } from '../common/source.js';
import type { LogboomClient } from '../../../client/index.js';
import type { LaneWriter } from '../../sending/lane.js';
import { HomeShard, type HomeOptions } from './home-shard.js';
import type { ServerLimits } from './limits.js';

/**
 * Identifies one incarnation of a topic. A restore changes `clusterId` and `epoch`. Deleting and re-creating the topic
 * changes `createdMs` and `epoch`.
 */
export interface TopicIncarnation {
  /** This is missing in the state that release 0.2.0 stored. */
  readonly clusterId?: string | undefined;
  readonly createdMs: number;
  readonly epoch: number;
}

/** The writer of one shard. */
export interface ShardWriter extends LaneWriter {
  readonly stream: string;
  readonly life: TopicIncarnation;
  readonly limits: ServerLimits;
  readonly topicTime?: TopicTime | undefined;
  readonly isTopicMasked?: boolean | undefined;
  /** Refreshes `topicTime` and `isTopicMasked` in the background. On failure, the previous values stay. */
  refreshTopic?(): void;
  /** Returns false if a change to the stream or the producer would make `send` fail. */
  isCurrent(): Promise<boolean>;
  /** Returns whether the topic has grown, so that the next `open` would move to another shard. It never fails. */
  shouldMove?(): Promise<boolean>;
}

export interface OpenOptions {
  /** Whether a missing topic is created. */
  readonly mayCreate: boolean;
  readonly signal: AbortSignal;
  /** Runs when nothing was stored for a while. The writer keeps retrying. */
  readonly onInterruption: (error: Error) => void;
  readonly onMove?: HomeOptions['onMove'];
}

export interface Server {
  /** @throws ProducerTakenError if another process has taken the producer since this object last opened it */
  open(topic: string, producerId: string, options: OpenOptions): Promise<ShardWriter>;
}

export class ProducerTakenError extends Error {
  override readonly name = 'RivalError';

  constructor(topic: string, producerId: string) {
    super(
      `another agent with the identity ${JSON.stringify(producerId)} has taken over the topic ${JSON.stringify(topic)}. ` +
        'If a machine or a state directory was copied, give one of the two another name and an empty state directory',
    );
  }
}

/** Giving up costs only a reread of the unacknowledged records. */
const giveUpAfterMs = 5 * 60_000;

export function serverOf(client: LogboomClient): Server {
  /** The shard of each topic to which this process last wrote, with the epochs under which it did. */
  const held = new Map<string, { readonly stream: string; readonly epoch: number; readonly streamEpoch: number }>();
  return {
    async open(topic, producerId, { mayCreate, signal, onInterruption, onMove }) {
      const { time, timeZone, ...life } = await lifeOf(client, topic, mayCreate, signal);
      let topicTime: TopicTime = { time, timeZone };
      let refreshing: Promise<unknown> | undefined;
      const chosen = await client.shardOf(topic, { producerId }, { signal });
      let isMasked = (await client.producer(chosen.stream, producerId, { signal })).masked;
      const mine = held.get(topic);
      if (mine !== undefined) {
        const now = await client.producer(mine.stream, producerId, { signal }).catch(unlessMissing);
        if (now?.streamEpoch === mine.streamEpoch && now.epoch > mine.epoch)
          throw new ProducerTakenError(topic, producerId);
        // An attempt that fails may have raised the epoch all the same.
        held.delete(topic);
      }
      const home = new HomeShard(client, topic, producerId, { signal, giveUpAfterMs, onInterruption, onMove });
      const { shard, writer } = await home.takeOver(chosen);
      const stream = shardName(topic, shard);
      const { entries, version, epoch, streamEpoch } = writer.saved;
      let hasCheckpoint = version > 0;
      const { recordBytes, batchBytes, batchRecords, labels, checkpoints } = writer.limits;
      held.set(topic, { stream, epoch, streamEpoch });
      // The cluster id is fetched last, so that a checkpoint lost in a restore is never paired with the old cluster's
      // id.
      const { clusterId } = await client.cluster.describe({ ownView: true, signal }).catch((error: unknown) => {
        writer.close();
        throw error;
      });
      return {
        stream,
        life: { ...life, clusterId },
        get topicTime() {
          return topicTime;
        },
        get isTopicMasked() {
          return isMasked;
        },
        refreshTopic() {
          refreshing ??= Promise.all([
            client.streams.get(topic, { signal }),
            client.producer(stream, producerId, { signal }),
          ])
            .then(([now, { masked }]) => {
              isMasked = masked;
              if (now.time !== topicTime.time || now.timeZone !== topicTime.timeZone)
                topicTime = { time: now.time, timeZone: now.timeZone };
            })
            .catch(() => undefined)
            .finally(() => (refreshing = undefined));
        },
        limits: {
          recordBytes,
          attributes: labels.attributesPerRecord,
          labels: labels.labelsPerSet,
          labelBytes: labels.labelBytesPerSet,
          batchBytes,
          batchRecords,
          changeEntries: checkpoints.changeEntries,
        },
        saved: version === 0 ? undefined : entries,
        send(records, edit) {
          hasCheckpoint = true;
          return writer.send(records, edit);
        },
        shouldMove: async () => hasCheckpoint && (await home.shouldLeave(shard)),
        async isCurrent() {
          const now = await client.producer(stream, producerId, { signal }).catch(unlessMissing);
          return now?.epoch === epoch && now.streamEpoch === streamEpoch;
        },
        close: () => writer.close(),
      };
    },
  };
}

async function lifeOf(
  client: LogboomClient,
  topic: string,
  mayCreate: boolean,
  signal: AbortSignal,
): Promise<TopicIncarnation & TopicTime> {
  const { createdMs, epoch, time, timeZone } = await client.streams
    .get(topic, { signal })
    .catch(async (error: unknown) => {
      if (!mayCreate || !isLogboomError(error, 'STREAM_NOT_FOUND')) throw error;
      await client.topics.ensure(topic, { signal });
      return client.streams.get(topic, { signal });
    });
  return { createdMs, epoch, time, timeZone };
}

function unlessMissing(error: unknown): undefined {
  if (!isLogboomError(error, 'STREAM_NOT_FOUND')) throw error;
}
