/** Values of the index database; the keys are in keys.ts, the drawings in docs/formats/streams.md. */
import { encodeUtf8 } from '../../../lib/base/bytes.js';
import { LayoutReader, LayoutWriter, readLayout, textBytes } from '../../../lib/base/fixed-layout.js';
import { asSeq } from '../../../lib/base/ids.js';
import { topicSettingNames, withoutUnset, type TopicSettingName } from '../../../lib/base/topic-settings.js';
import type { LaterConfigFields, Sharding, StreamConfig, StreamRecovery, StreamView } from '../common/types.js';

const version = 1;
/** The layout for a stream that was restored. */
const forkedVersion = 2;
/** The layout for a stream whose topic has several shards; since feature level 2. */
const shardedVersion = 3;
/** The layout for a stream without a search index; since feature level 2. A flag says whether sharding fields follow. */
const unindexedVersion = 4;
/**
 * The layout for a stream with a time setting; since feature level 3. It is version 4, then the switch of the index and
 * the setting.
 */
const timedVersion = 5;
/** The layout for a stream with local limits; since feature level 3. It is version 5, then the two limits. */
const tieredVersion = 6;
/** The layout for a stream with a rate limit; since feature level 3. It is version 6, then the limit and its shares. */
const limitedVersion = 7;
/** The layout for a stream that is automatic or closed; since feature level 4. It is version 7, then these two flags. */
const flaggedVersion = 8;
/** The layout for a protected stream; since feature level 5. It is version 8, then a flag for the protection. */
const protectedVersion = 9;
/** The layout for a stream with a keyed writer; since feature level 5. It is version 9, then a flag for that. */
const keyedVersion = 10;
/** The layout for a stream that keeps every record; since feature level 5. It is version 10, then a flag for that. */
const keepAllVersion = 11;
/** The layout for a stream that has got deleted records back; since feature level 6. It is version 11, then the recovery. */
const recoveredVersion = 12;
/**
 * The layout for a first shard with a uid, asked shards or Kafka's configs; since feature level 6. It is version 11, then a flag that
 * says whether the recovery follows, then these three.
 */
const identifiedVersion = 13;
/** The layout for a producer that has changed its checkpoint or was fenced without records; since feature level 2. */
const checkpointedVersion = 2;
const withProducer = 1;

/** A batch's entry in the batch index. */
export interface BatchValue {
  readonly lsn: number;
  readonly recordCount: number;
  /** The size of the payload, as stored. */
  readonly storedBytes: number;
  readonly appendTimeMs: number;
  /** The cumulative stored bytes of all batches that the stream ever had, including this one. */
  readonly bytesThrough: number;
  readonly producer: { readonly lsn: number; readonly firstNumber: number } | undefined;
}

export function encodeBatchValue(value: BatchValue): Uint8Array {
  const { producer } = value;
  const writer = new LayoutWriter(version, producer === undefined ? 34 : 50)
    .uint8(producer === undefined ? 0 : withProducer)
    .uint64(value.lsn)
    .uint32(value.recordCount)
    .uint32(value.storedBytes)
    .uint64(value.appendTimeMs)
    .uint64(value.bytesThrough);
  if (producer !== undefined) writer.uint64(producer.lsn).uint64(producer.firstNumber);
  return writer.finish();
}

export function decodeBatchValue(bytes: Uint8Array): BatchValue {
  const reader = new LayoutReader('batch index entry', bytes, version);
  const flags = reader.uint8();
  if ((flags & ~withProducer) !== 0) throw reader.corrupt(`unknown flags ${flags}`);
  const value = {
    lsn: reader.uint64(),
    recordCount: reader.uint32(),
    storedBytes: reader.uint32(),
    appendTimeMs: reader.uint64(),
    bytesThrough: reader.uint64(),
    producer: flags === withProducer ? { lsn: reader.uint64(), firstNumber: reader.uint64() } : undefined,
  };
  reader.end();
  return value;
}

/** The summary of a checkpoint, stored in its producer's value. */
export interface CheckpointHead {
  /** The number of changes so far. */
  readonly version: number;
  /** The CRC-32 of the latest change, to distinguish a duplicate from a different change with the same version. */
  readonly changeCrc: number;
  readonly entryCount: number;
  /** The total size of keys and values. */
  readonly bytes: number;
  /** The entry time of the latest change or fence. */
  readonly activeMs: number;
}

/** A producer of a stream. */
export interface ProducerValue {
  /** The LSN of the entry that created this state. The producer's batches and checkpoint are keyed by it. */
  readonly lsn: number;
  readonly epoch: number;
  /** While this is 0 the producer has no records, and `lastSeq` and `lastAppendMs` are 0. */
  readonly nextNumber: number;
  readonly lastSeq: number;
  readonly lastAppendMs: number;
  readonly checkpoint?: CheckpointHead | undefined;
}

export function encodeProducerValue(value: ProducerValue): Uint8Array {
  const { checkpoint } = value;
  const writer = (checkpoint === undefined ? new LayoutWriter(version, 41) : new LayoutWriter(checkpointedVersion, 73))
    .uint64(value.lsn)
    .uint64(value.epoch)
    .uint64(value.nextNumber)
    .uint64(value.lastSeq)
    .uint64(value.lastAppendMs);
  if (checkpoint !== undefined) {
    const { changeCrc, entryCount, bytes, activeMs } = checkpoint;
    writer.uint64(checkpoint.version).uint32(changeCrc).uint32(entryCount).uint64(bytes).uint64(activeMs);
  }
  return writer.finish();
}

export function decodeProducerValue(bytes: Uint8Array): ProducerValue {
  const layout = bytes[0] === checkpointedVersion ? checkpointedVersion : version;
  const reader = new LayoutReader('producer', bytes, layout);
  const value = {
    lsn: reader.uint64(),
    epoch: reader.uint64(),
    nextNumber: reader.uint64(),
    lastSeq: reader.uint64(),
    lastAppendMs: reader.uint64(),
    checkpoint: layout === checkpointedVersion ? decodeCheckpointHead(reader) : undefined,
  };
  reader.end();
  return value;
}

function decodeCheckpointHead(reader: LayoutReader): CheckpointHead {
  return {
    version: reader.uint64(),
    changeCrc: reader.uint32(),
    entryCount: reader.uint32(),
    bytes: reader.uint64(),
    activeMs: reader.uint64(),
  };
}

/** A piece of the value of a checkpoint's entry. */
export interface CheckpointPieceValue {
  /** The size of the whole value. */
  readonly valueBytes: number;
  readonly piece: Uint8Array;
}

export function encodeCheckpointPiece({ valueBytes, piece }: CheckpointPieceValue): Uint8Array {
  return new LayoutWriter(version, 5 + piece.length).uint32(valueBytes).raw(piece).finish();
}

export function decodeCheckpointPiece(bytes: Uint8Array): CheckpointPieceValue {
  const reader = new LayoutReader("piece of a checkpoint's entry", bytes, version);
  return { valueBytes: reader.uint32(), piece: reader.rest() };
}

/** A batch's entry in its producer's index. */
export interface ProducerBatchValue {
  readonly firstSeq: number;
  readonly recordCount: number;
  readonly contentCrc: number;
  readonly uncompressedBytes: number;
  readonly epoch: number;
  readonly lsn: number;
}

export function encodeProducerBatchValue(value: ProducerBatchValue): Uint8Array {
  return new LayoutWriter(version, 37)
    .uint64(value.firstSeq)
    .uint32(value.recordCount)
    .uint32(value.contentCrc)
    .uint32(value.uncompressedBytes)
    .uint64(value.epoch)
    .uint64(value.lsn)
    .finish();
}

export function decodeProducerBatchValue(bytes: Uint8Array): ProducerBatchValue {
  const reader = new LayoutReader("producer's batch entry", bytes, version);
  const value = {
    firstSeq: reader.uint64(),
    recordCount: reader.uint32(),
    contentCrc: reader.uint32(),
    uncompressedBytes: reader.uint32(),
    epoch: reader.uint64(),
    lsn: reader.uint64(),
  };
  reader.end();
  return value;
}

/**
 * A stream's stored value. It is written at creation and when the configuration, first seq or producer count changes,
 * but not on every append. So `nextSeq`, `bytesThrough` and `lastAppendMs` may be outdated. On load, the newest batch
 * index entry overrides them if it is newer.
 */
export interface StreamValue extends Omit<
  StreamView,
  'id' | 'firstSeq' | 'nextSeq' | 'storedBytes' | 'erasures' | 'timeResets'
> {
  readonly firstSeq: number;
  readonly nextSeq: number;
  /** The stored bytes of all batches below `firstSeq`. */
  readonly bytesBefore: number;
}

/** The first version of the layout that stores each setting. */
const versionOfSetting: Readonly<Record<TopicSettingName, number>> = {
  retentionAgeMs: version,
  retentionBytes: version,
  indexDisabled: unindexedVersion,
  time: timedVersion,
  timeZone: timedVersion,
  localAgeMs: tieredVersion,
  localBytes: tieredVersion,
  rateLimit: limitedVersion,
  protected: protectedVersion,
  keepAll: keepAllVersion,
  kafkaConfigs: identifiedVersion,
};

/** Returns the oldest version that can hold the value. */
function layoutOf(value: StreamValue): number {
  const { config, sharding, forks, isAutomatic, isClosed, isKeyed, recovery } = value;
  if (value.topicUid || value.askedShards) return identifiedVersion;
  let layout = sharding !== undefined ? shardedVersion : forks.length > 0 ? forkedVersion : version;
  if (isAutomatic || isClosed) layout = flaggedVersion;
  if (isKeyed) layout = keyedVersion;
  if (recovery !== undefined) layout = recoveredVersion;
  for (const name of topicSettingNames) if (config[name]) layout = Math.max(layout, versionOfSetting[name]);
  return layout;
}

export function encodeStreamValue(value: StreamValue): Uint8Array {
  const { forks, sharding, recovery } = value;
  const name = encodeUtf8(value.name);
  const token = encodeUtf8(value.fencingToken);
  const layout = layoutOf(value);
  const forkBytes = layout === version ? 0 : 1 + 16 * forks.length;
  const shardingBytes = Number(layout >= unindexedVersion) + (sharding === undefined ? 0 : 25);
  const time = encodeUtf8(value.config.time ?? '');
  const timeZone = encodeUtf8(value.config.timeZone ?? '');
  const timeBytes = layout >= timedVersion ? 1 + textBytes(time) + textBytes(timeZone) : 0;
  const limits = limitsOf(value.config, layout);
  const length = 77 + textBytes(name) + textBytes(token) + forkBytes + shardingBytes + timeBytes + 8 * limits.length;
  const flags: (boolean | undefined)[] = layout >= flaggedVersion ? [value.isAutomatic, value.isClosed] : [];
  if (layout >= protectedVersion) flags.push(value.config.protected);
  if (layout >= keyedVersion) flags.push(value.isKeyed);
  if (layout >= keepAllVersion) flags.push(value.config.keepAll);
  if (layout >= identifiedVersion) flags.push(recovery !== undefined);
  const manifest = encodeUtf8(recovery?.manifest ?? '');
  const recoveryBytes = recovery === undefined ? 0 : 16 + textBytes(manifest);
  const kafkaConfigs = encodeUtf8(value.config.kafkaConfigs ?? '');
  const topicBytes = layout >= identifiedVersion ? 12 + textBytes(kafkaConfigs) : 0;
  const writer = new LayoutWriter(layout, length + flags.length + recoveryBytes + topicBytes)
    .uint64(value.epoch)
    .uint64(value.createdMs)
    .uint64(value.config.retentionAgeMs)
    .uint64(value.config.retentionBytes)
    .uint64(value.firstSeq)
    .uint64(value.nextSeq)
    .uint64(value.bytesBefore)
    .uint64(value.bytesThrough)
    .uint64(value.lastAppendMs)
    .uint32(value.producerCount)
    .text(name)
    .text(token);
  if (layout !== version) writer.uint8(forks.length);
  for (const { epoch, seq } of forks) writer.uint64(epoch).uint64(seq);
  if (layout >= unindexedVersion) writer.uint8(Number(sharding !== undefined));
  if (sharding !== undefined) {
    const { topicId, revision, shardCount, plannedShards, isDeleting } = sharding;
    writer.uint64(topicId).uint64(revision).uint32(shardCount).uint32(plannedShards).uint8(Number(isDeleting));
  }
  const { indexDisabled = false } = value.config;
  if (layout >= timedVersion) writer.uint8(Number(indexDisabled)).text(time).text(timeZone);
  for (const limit of limits) writer.uint64(limit);
  for (const flag of flags) writer.uint8(Number(flag === true));
  if (recovery !== undefined) writer.uint64(recovery.belowSeq).uint64(recovery.beganMs).text(manifest);
  if (layout >= identifiedVersion)
    writer
      .uint64(value.topicUid ?? 0)
      .uint32(value.askedShards ?? 0)
      .text(kafkaConfigs);
  return writer.finish();
}

function limitsOf(config: StreamConfig, layout: number): number[] {
  const { localAgeMs = 0, localBytes = 0, rateLimit = 0, rateShares = 0 } = config;
  if (layout < tieredVersion) return [];
  return layout === tieredVersion ? [localAgeMs, localBytes] : [localAgeMs, localBytes, rateLimit, rateShares];
}

export function decodeStreamValue(bytes: Uint8Array): StreamValue {
  const stored = bytes[0] ?? version;
  const layout = stored > version && stored <= identifiedVersion ? stored : version;
  const reader = new LayoutReader('stream', bytes, layout);
  const value = {
    epoch: reader.uint64(),
    createdMs: reader.uint64(),
    config: {
      retentionAgeMs: reader.uint64(),
      retentionBytes: reader.uint64(),
      ...(layout === unindexedVersion && { indexDisabled: true }),
    },
    firstSeq: reader.uint64(),
    nextSeq: reader.uint64(),
    bytesBefore: reader.uint64(),
    bytesThrough: reader.uint64(),
    lastAppendMs: reader.uint64(),
    producerCount: reader.uint32(),
    name: reader.text(),
    fencingToken: reader.text(),
  };
  const forkCount = layout === version ? 0 : reader.uint8();
  const forks = Array.from({ length: forkCount }, () => ({ epoch: reader.uint64(), seq: asSeq(reader.uint64()) }));
  const isSharded = layout >= unindexedVersion ? decodeFlag(reader) : layout === shardedVersion;
  const sharded = isSharded ? { sharding: decodeSharding(reader) } : {};
  const config = layout >= timedVersion ? { ...value.config, ...decodeOptionalConfig(reader, layout) } : value.config;
  const flags = layout >= flaggedVersion && {
    ...(decodeFlag(reader) && { isAutomatic: true as const }),
    ...(decodeFlag(reader) && { isClosed: true as const }),
  };
  const protection = layout >= protectedVersion && decodeFlag(reader) && { protected: true };
  const keyed = layout >= keyedVersion && decodeFlag(reader) && { isKeyed: true as const };
  const keeping = layout >= keepAllVersion && decodeFlag(reader) && { keepAll: true };
  const hasRecovery = layout >= identifiedVersion ? decodeFlag(reader) : layout === recoveredVersion;
  const recovered = hasRecovery && { recovery: decodeRecovery(reader) };
  const [topicUid, askedShards] = layout >= identifiedVersion ? [reader.uint64(), reader.uint32()] : [0, 0];
  const kafka = layout >= identifiedVersion && withoutUnset({ kafkaConfigs: reader.text() });
  reader.end();
  return {
    ...value,
    config: { ...config, ...protection, ...keeping, ...kafka },
    forks,
    ...sharded,
    ...flags,
    ...keyed,
    ...recovered,
    ...(topicUid > 0 && { topicUid }),
    ...(askedShards > 0 && { askedShards }),
  };
}

function decodeRecovery(reader: LayoutReader): StreamRecovery {
  return { belowSeq: reader.uint64(), beganMs: reader.uint64(), manifest: reader.text() };
}

function decodeOptionalConfig(reader: LayoutReader, layout: number): Partial<LaterConfigFields> {
  const indexDisabled = decodeFlag(reader);
  const time = reader.text();
  const timeZone = reader.text();
  const [localAgeMs, localBytes] = layout >= tieredVersion ? [reader.uint64(), reader.uint64()] : [0, 0];
  const [rateLimit, rateShares] = layout >= limitedVersion ? [reader.uint64(), reader.uint64()] : [0, 0];
  return withoutUnset<Omit<LaterConfigFields, 'protected' | 'keepAll' | 'kafkaConfigs'>>({
    indexDisabled,
    time,
    timeZone,
    localAgeMs,
    localBytes,
    rateLimit,
    rateShares,
  });
}

function decodeSharding(reader: LayoutReader): Sharding {
  const numbers = {
    topicId: reader.uint64(),
    revision: reader.uint64(),
    shardCount: reader.uint32(),
    plannedShards: reader.uint32(),
  };
  return { ...numbers, isDeleting: decodeFlag(reader) };
}

function decodeFlag(reader: LayoutReader): boolean {
  const flags = reader.uint8();
  if (flags > 1) throw reader.corrupt(`unknown flags ${flags}`);
  return flags === 1;
}

/** Encodes one number: the LSN of a deletion, or the seq below which all is cleared. */
export function encodeNumberValue(value: number): Uint8Array {
  return new LayoutWriter(version, 9).uint64(value).finish();
}

export function decodeNumberValue(bytes: Uint8Array): number {
  return readLayout('number', bytes, version, (reader) => reader.uint64());
}
