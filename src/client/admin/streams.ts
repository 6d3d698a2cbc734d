import { inspect } from 'node:util';
import { LogboomError } from '../../lib/base/errors.js';
import { shardIndexOf } from '../../lib/base/shards.js';
import {
  leavesRetentionOpen,
  localLimitNames,
  pickSettings,
  reportedSettings,
  streamSettingNames,
  topicSettings,
  type PublicSettingName,
} from '../../lib/base/topic-settings.js';
import { guardedBounds, type CallOptions, type Connection, type UnaryOptions } from '../routing/connection.js';
import { ClientError } from '../common/errors.js';
import { boundMessage, leaderNeeded, type ReadBound } from '../wire/read-bound.js';
import { methods } from '../../lib/proto/methods.js';
import type { Stream } from '../../lib/proto/generated/logboom/v1/streams.js';
import { reportListStaleness, type StaleOptions } from '../wire/staleness.js';

/** A stream as the server describes it. */
export interface StreamInfo {
  readonly name: string;
  /** The epoch changes when a stream of this name is deleted and created again. */
  readonly epoch: number;
  readonly partition: number;
  /** 0 sets no limit. See also `diskShare`. */
  readonly retentionAgeMs: number;
  readonly retentionBytes: number;
  /** Search builds no index of it; `client.topics.update` changes that. */
  readonly indexDisabled: boolean;
  /** How event times are found in lines that come without one: `auto`, `dmy`, `mdy` or `ymd`. */
  readonly time?: string;
  /** The zone of such times that name none. */
  readonly timeZone?: string;
  /** Sealed history that is older than this is only in the snapshot repository. Undefined sets no limit. */
  readonly localAgeMs?: number;
  /** The same for the oldest history of a stream or shard that would take more on a disk. */
  readonly localBytes?: number;
  /** The topic's limit in bytes per second; `client.topics.update` changes it. */
  readonly rateLimit?: number;
  /** Whether the topic refuses deletion and shorter retention; `client.topics.update` changes that. */
  readonly protected?: boolean;
  /** Whether the topic keeps every record, and takes no retention; `client.topics.update` changes that. */
  readonly keepAll?: boolean;
  /** Whether it was deleted, and stays hidden until its recovery is finished. Only a listing shows such a stream. */
  readonly recovering?: boolean | undefined;
  /**
   * A server with `retention.diskPercent` sets this. `applies` means that the oldest records may be deleted whatever the
   * retention, unless a group or an export holds them. Any other word says why the stream is spared.
   */
  readonly diskShare?: string | undefined;
  /** The position of the oldest record; equal to `nextSeq` when there is none. */
  readonly firstSeq: number;
  /** The position that the next record will have. */
  readonly nextSeq: number;
  /** The size of the batches as they were appended. Retention counts these bytes. */
  readonly storedBytes: number;
  /** The number of records that are in sealed segments. */
  readonly sealedRecords?: number;
  /** The disk space that the records use on each replica, after sealing. */
  readonly diskBytes?: number;
  /** The size of the sealed segments that are read from the snapshot repository. `diskBytes` does not include them. */
  readonly remoteBytes?: number;
  readonly createdMs: number;
  /** The time of the last append, or undefined before the first. */
  readonly lastAppendMs: number | undefined;
  /** The token is empty if none is set. */
  readonly fencingToken: string;
  readonly producerCount: number;
  /** A topic's first shard has the number of its shards, and further shards have 0. A stream on its own has 1. */
  readonly shardCount: number;
}

/** History beyond these limits leaves the disks for the snapshot repository. 0 sets no limit. They need feature level 3. */
export interface LocalLimits {
  readonly localAgeMs?: number | undefined;
  /** The limit for each shard. */
  readonly localBytes?: number | undefined;
}

/** Without either limit of retention, the server's default may apply, as for a topic. */
export interface CreateStreamOptions extends CallOptions, LocalLimits {
  readonly retentionAgeMs?: number | undefined;
  readonly retentionBytes?: number | undefined;
  readonly fencingToken?: string | undefined;
  /** Returns the existing stream, whatever its configuration, in place of STREAM_ALREADY_EXISTS. */
  readonly ifNotExists?: boolean | undefined;
}

export interface UpdateStreamOptions extends CallOptions, LocalLimits {
  readonly retentionAgeMs?: number | undefined;
  readonly retentionBytes?: number | undefined;
  /** An empty text removes the token. */
  readonly fencingToken?: string | undefined;
  /** The update fails with FENCING_TOKEN_MISMATCH unless the stream has this token now. An empty text means no token. */
  readonly expectedFencingToken?: string | undefined;
}

export const listPageMax = 1000;

/** Management of streams; `client.streams`. */
export class Streams {
  readonly #connection: Connection;

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  async create(name: string, options: CreateStreamOptions = {}): Promise<StreamInfo & { readonly created: boolean }> {
    const { fencingToken, ifNotExists = false } = options;
    const config = pickSettings(options, streamSettingNames);
    const value = { name, config, fencingToken, ifNotExists, defaultRetention: leavesRetentionOpen(config) };
    const response = await this.#connection.unary(methods.CreateStream, value, atLeader(name, options, ifNotExists));
    const info = infoOf(response.stream);
    if (response.created || !ifNotExists) requireLocalLimitsStored(info, options);
    return { ...info, created: response.created };
  }

  async get(name: string, options: CallOptions & ReadBound = {}): Promise<StreamInfo> {
    const request = { name, bound: boundMessage(options) };
    const response = await this.#connection.unary(methods.GetStream, request, {
      ...bounds(options),
      stream: leaderNeeded(name, options),
      idempotent: true,
    });
    return infoOf(response.stream);
  }

  /** Yields all streams, sorted by name. */
  async *list(
    options: CallOptions & StaleOptions & { readonly prefix?: string | undefined } = {},
  ): AsyncIterableIterator<StreamInfo> {
    const staleOptions = this.#connection.staleOptions(options);
    let pageToken = '';
    do {
      const value = { prefix: options.prefix, limit: listPageMax, pageToken, stale: staleOptions.stale };
      const response = await this.#connection.unary(methods.ListStreams, value, {
        ...bounds(options),
        idempotent: true,
      });
      reportListStaleness(response.staleness, staleOptions);
      yield* response.streams.map(infoOf);
      pageToken = response.nextPageToken;
    } while (pageToken !== '');
  }

  /** Changes only the settings that are given. */
  async update(name: string, options: UpdateStreamOptions): Promise<StreamInfo> {
    const { fencingToken, expectedFencingToken } = options;
    const value = { name, ...pickSettings(options, streamSettingNames), fencingToken, expectedFencingToken };
    const response = await this.#connection.unary(
      methods.UpdateStream,
      value,
      atLeader(name, options, expectedFencingToken === undefined),
    );
    const info = infoOf(response.stream);
    requireLocalLimitsStored(info, options);
    return info;
  }

  /**
   * Sets append times that a wrong clock put into the future back to the present, also those of stored records. The
   * present is the later of this machine's time and the server's.
   */
  async resetTime(name: string, options: CallOptions = {}): Promise<StreamInfo> {
    const value = { name, resetAppendTimeUnixMs: Math.floor(this.#connection.clock.wallMs()) };
    const response = await this.#connection.unary(methods.UpdateStream, value, atLeader(name, options));
    return infoOf(response.stream);
  }

  /**
   * Deletes the records before `seq`, whatever retention and holds would keep. A batch is never split, so `firstSeq` of
   * the result may be lower. It needs feature level 3.
   *
   * @throws LogboomError SEQ_BEYOND_END, TOPIC_PROTECTED, STREAM_EPOCH_MISMATCH
   */
  async deleteBefore(
    name: string,
    seq: number,
    options: CallOptions & { readonly expectedEpoch?: number | undefined } = {},
  ): Promise<StreamInfo> {
    if (!Number.isSafeInteger(seq) || seq < 0)
      throw new RangeError(`seq must be a whole number of at least 0, not ${inspect(seq)}`);
    // Without an epoch, a retry could reach a new stream of this name.
    const expectedEpoch = options.expectedEpoch ?? (await this.get(name, bounds(options))).epoch;
    const value = { name, deleteBeforeSeq: seq, expectedEpoch };
    const response = await this.#connection.unary(methods.UpdateStream, value, {
      ...guardedBounds(options),
      stream: name,
      idempotent: true,
    });
    return infoOf(response.stream);
  }

  /** Deletes the stream with all its records, and returns the range of positions that was deleted. */
  async delete(
    name: string,
    options: CallOptions & { readonly expectedEpoch?: number | undefined } = {},
  ): Promise<{ readonly firstSeq: number; readonly nextSeq: number }> {
    const value = { name, expectedEpoch: options.expectedEpoch };
    return this.#connection.unary(methods.DeleteStream, value, atLeader(name, options, false));
  }
}

export const bounds = ({ signal, deadlineMs }: CallOptions): CallOptions => ({ signal, deadlineMs });

/** Returns the options of a call that goes to the leader of `stream`. */
export const atLeader = (stream: string, options: CallOptions, idempotent = true): UnaryOptions => ({
  ...bounds(options),
  stream,
  idempotent,
});

/** A node of release 0.2.0 ignores the fields that it does not know. */
export function requireLocalLimitsStored(info: LocalLimits & { readonly name: string }, asked: LocalLimits): void {
  const missing = localLimitNames.find((name) => asked[name] && !info[name]);
  if (missing === undefined) return;
  const { noun, level } = topicSettings[missing].feature;
  throw new LogboomError(
    'FEATURE_LEVEL_UNSUPPORTED',
    `${info.name} did not take the ${noun}, which needs feature level ${level}: upgrade every node, then set it again`,
  );
}

export function infoOf(stream: Stream | undefined): StreamInfo {
  if (!stream) throw new ClientError('PROTOCOL', 'an answer without the stream');
  const { config, createdUnixMs, lastAppendUnixMs, shardCount, remoteBytes, ...rest } = stream;
  const { deleting: _deleting, topicUid: _topicUid, ...same } = rest;
  return {
    ...same,
    // Servers that do not seal send neither size.
    ...(remoteBytes > 0 ? { remoteBytes } : { diskBytes: same.diskBytes || same.storedBytes }),
    ...(reportedSettings(config) satisfies Pick<StreamInfo, PublicSettingName>),
    createdMs: createdUnixMs,
    lastAppendMs: lastAppendUnixMs === 0 ? undefined : lastAppendUnixMs,
    // Servers that know no topics send no count.
    shardCount: shardIndexOf(same.name) === 0 ? Math.max(1, shardCount) : 0,
  };
}
