/** A stream as the API describes it. */
import { reportedSettings, type TopicSettingName, type TopicSettings } from '../../../lib/base/topic-settings.js';
import type { Sealing } from '../../../core/sealing/sealing.js';
import { isHidden, isRecovering, type StreamView } from '../../../core/streams/index.js';
import type * as messages from '../../../lib/proto/generated/logboom/v1/streams.js';
import type { StreamsReplica } from '../../cluster/index.js';

export type TierSizes = Pick<Sealing, 'bytesOf'>;

/** The signature compiles only while the proto's StreamConfig and the table of settings have the same fields. */
export function configMessage(
  config: TopicSettings<keyof messages.StreamConfig>,
): Pick<messages.StreamConfig, TopicSettingName> {
  return { ...reportedSettings(config), ...(config.kafkaConfigs && { kafkaConfigs: config.kafkaConfigs }) };
}

/** Returns undefined unless the whole stream has come back. */
export const recoveredSeqOf = ({ recovery }: StreamView): number | undefined =>
  recovery?.beganMs ? recovery.belowSeq : undefined;

export function streamMessage(stream: StreamView, replica: StreamsReplica, tiers: TierSizes): messages.Stream {
  const recoveredSeq = recoveredSeqOf(stream);
  return {
    name: stream.name,
    epoch: stream.epoch,
    partition: replica.partitionId,
    config: configMessage(stream.config),
    firstSeq: stream.firstSeq,
    nextSeq: stream.nextSeq,
    storedBytes: stream.storedBytes,
    ...sealedSizes(stream, replica, tiers),
    createdUnixMs: stream.createdMs,
    lastAppendUnixMs: stream.lastAppendMs,
    fencingToken: stream.fencingToken,
    producerCount: stream.producerCount,
    shardCount: stream.sharding?.shardCount ?? 1,
    deleting: isHidden(stream),
    ...(isRecovering(stream) && { recovering: true }),
    ...(recoveredSeq !== undefined && { recoveredSeq }),
    ...(stream.topicUid !== undefined && { topicUid: stream.topicUid }),
    ...(stream.erasures.lastLsn > 0 && { erasedLsn: stream.erasures.lastLsn }),
  };
}

function sealedSizes(
  stream: StreamView,
  { machine, partitionId }: StreamsReplica,
  tiers: TierSizes,
): Pick<messages.Stream, 'sealedRecords' | 'diskBytes' | 'remoteBytes'> {
  const last = machine.segments.of(stream.id).at(-1);
  if (last === undefined) return { sealedRecords: 0, diskBytes: stream.storedBytes, remoteBytes: 0 };
  const remoteBytes = tiers.bytesOf(partitionId, stream.id)?.remoteBytes ?? 0;
  // The view may be older than the segments.
  const unsealedBytes = Math.max(0, stream.bytesThrough - last.bytesThrough);
  return {
    sealedRecords: Math.min(last.toSeq, stream.nextSeq) - stream.firstSeq,
    diskBytes: machine.segments.fileBytesOf(stream.id) - remoteBytes + unsealedBytes,
    remoteBytes,
  };
}
