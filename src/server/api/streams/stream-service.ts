/** The cold methods of StreamService: streams and producers. */
import { LogboomError } from '../../../lib/base/errors.js';
import {
  fifthFeatureLevel,
  fourthFeatureLevel,
  requireFeatureLevel,
  secondFeatureLevel,
  sixthFeatureLevel,
  thirdFeatureLevel,
} from '../../../lib/base/feature-level.js';
import {
  asksForUnlisted,
  isSystemStream,
  isUnlisted,
  shardIndexOf,
  topicOfStream,
  unlistedTopics,
} from '../../../lib/base/shards.js';
import { nextIdentity } from '../../../lib/base/ports/random.js';
import { deletionFactsOf, deletionLimit, mayDelete, shareFactsOf } from '../../../core/retention/deletion-rule.js';
import {
  awayMarkOf,
  batchHolding,
  createStreamCommand,
  deleteStreamCommand,
  encodeCommand,
  expectResult,
  forkSeqOf,
  getProducer,
  hiddenError,
  historyReader,
  isCreating,
  isSameConfig,
  protectionError,
  requireEpoch,
  requireStream,
  resetTimeCommand,
  restoreTimeMs,
  updateStreamCommand,
  type Sharding,
  type StreamConfig,
  type StreamsCommand,
  type StreamsLimits,
  type StreamsResult,
  type StreamView,
} from '../../../core/streams/index.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import {
  mapSettings,
  numericSettingNames,
  pickSettings,
  retentionNames,
  streamSettingNames,
  topicSettings,
} from '../../../lib/base/topic-settings.js';
import type { AppendAdmission } from '../common/admission.js';
import { isPartitionRequested, listAllStreams, userStreamCount } from './list-streams.js';
import { streamPermissions } from '../../auth/permissions.js';
import { fromNewestState, type ReadBounds } from './read-bounds.js';
import { streamMessage, type TierSizes } from './stream-message.js';
import { requireUnreserved } from '../common/reserved-topics.js';
import type { Router } from '../common/routing.js';
import type { CallContext } from '../common/context.js';
import type { StreamsReplica } from '../../cluster/index.js';
import type * as messages from '../../../lib/proto/generated/logboom/v1/streams.js';

export interface StreamServiceParts {
  readonly environment: Environment;
  readonly router: Router;
  readonly admission: AppendAdmission;
  readonly limits: StreamsLimits;
  readonly sealing: TierSizes;
  /** Returns the cluster's feature level, which limits the commands that may be written to the log. */
  readonly featureLevel: () => number;
  /** The maximum number of streams on the whole node. */
  readonly streamsMax: number;
  /** Whether `retention.diskPercent` is set. */
  readonly hasDiskShare: boolean;
  readonly bounds: ReadBounds;
  /** Resolves when a replica here shows everything that was acknowledged before the call. */
  readonly confirm: (replica: StreamsReplica, signal: AbortSignal) => Promise<void>;
}

interface Created {
  readonly stream: StreamView;
  readonly created: boolean;
}

export class StreamMethods {
  readonly #parts: StreamServiceParts;

  constructor(parts: StreamServiceParts) {
    this.#parts = parts;
  }

  async createStream(request: messages.CreateStreamRequest): Promise<messages.CreateStreamResponse> {
    const { admission, limits, environment } = this.#parts;
    admission.requireDiskSpace();
    const { name, config = { retentionAgeMs: 0, retentionBytes: 0 }, fencingToken, ifNotExists } = request;
    const epoch = nextIdentity(environment.random);
    // The default may have changed since the stream was created, so it matches any retention. The state machine cannot tell that.
    const comparesHere = request.defaultRetention === true && !ifNotExists;
    const creation = { name, config, fencingToken, ifNotExists: ifNotExists || comparesHere };
    const { stream, created } = await this.#create(name, createStreamCommand(creation, epoch, limits));
    if (stream.sharding?.isDeleting === true) throw hiddenError(stream);
    if (isCreating(stream))
      throw new LogboomError('TOPIC_CHANGE_INTERRUPTED', hiddenError(stream).message, { facts: { topic: name } });
    const wanted = { ...config, ...pickSettings(stream.config, retentionNames) };
    if (comparesHere && !(isSameConfig(stream.config, wanted) && stream.fencingToken === fencingToken)) {
      const message = `Stream ${JSON.stringify(name)} exists with another configuration or fencing token.`;
      throw new LogboomError('STREAM_ALREADY_EXISTS', message, { facts: { stream_epoch: stream.epoch } });
    }
    return { stream: this.messageOf(stream), created };
  }

  async getStream(
    { name, bound }: messages.GetStreamRequest,
    context: CallContext,
  ): Promise<messages.GetStreamResponse> {
    const { router, bounds } = this.#parts;
    const replica = router.replicaOfStream(name);
    const minLsn = bound?.stale ? 0 : bound?.atLeastLsn;
    await bounds.reached(replica, minLsn, context);
    return bounds.readConfirmingAbsence(replica, minLsn, context, () => {
      const stream = requireStream(replica.machine, name);
      return {
        stream: this.messageOf(stream, replica),
        epochs: epochsOf(stream),
        appliedLsn: replica.lsns.applied,
      };
    });
  }

  /** Lists the streams of the partitions that have a replica here. */
  async listStreams(
    request: messages.ListStreamsRequest,
    { signal, caller, staleView }: CallContext,
  ): Promise<messages.ListStreamsResponse> {
    const isRequested = (partitionId: number): boolean => isPartitionRequested(partitionId, request);
    const replicas = staleView
      ? staleView.replicas(isRequested)
      : [...this.#parts.router.replicas()].filter(({ partitionId }) => isRequested(partitionId));
    if (!staleView) await Promise.all(replicas.map((replica) => this.#parts.confirm(replica, signal)));
    const hidden = asksForUnlisted(request.prefix)
      ? []
      : unlistedTopics.filter((name) => replicas.some(({ machine }) => isUnlisted(machine.streamByName(name))));
    const machines = new Map(replicas.map(({ partitionId, machine }) => [partitionId, machine]));
    const ownerOf = (name: string): StreamView | undefined =>
      machines.get(this.#parts.router.partitionOf(name))?.ownerOfName(name);
    // Further shards can be used a moment before their topic. A list that has its first shard need not show that moment.
    const isEarly = (name: string): boolean =>
      shardIndexOf(name) > 0 && isCreating(ownerOf(topicOfStream(name)) ?? {}) && ownerOf(name)?.nextSeq === 0;
    const isVisible = (name: string): boolean =>
      !isSystemStream(name) && !hidden.includes(name) && !isEarly(name) && caller.mayOn(name, streamPermissions);
    const { streams, nextPageToken } = listAllStreams(replicas, request, this.#parts.environment.crc32, isVisible);
    return {
      streams: streams.map(({ replica, stream }) => this.messageOf(stream, replica)),
      nextPageToken,
    };
  }

  async updateStream(
    request: messages.UpdateStreamRequest,
    { signal }: CallContext,
  ): Promise<messages.UpdateStreamResponse> {
    const { router, limits } = this.#parts;
    const replica = router.replicaOfStream(request.name);
    const { fencingToken, expectedFencingToken } = request;
    const settings = pickSettings(request, [...streamSettingNames, 'indexDisabled']);
    const changes = { ...settings, fencingToken, expectedFencingToken };
    const command = await fromNewestState(
      replica,
      () => {
        const stream = requireStream(replica.machine, request.name);
        // The command names the stream by its id, so it cannot reach a successor.
        requireEpoch(stream, request.expectedEpoch);
        return updateStreamCommand(stream, changes, limits);
      },
      signal,
    );
    const resetMs = request.resetAppendTimeUnixMs;
    const reset = resetMs === undefined ? undefined : resetTimeCommand(command.streamId, resetMs);
    if (reset) requireFeatureLevel('a reset of append times', secondFeatureLevel, this.#parts.featureLevel());
    const { deleteBeforeSeq } = request;
    const cut = deleteBeforeSeq === undefined ? undefined : await this.#cutAt(request, deleteBeforeSeq, signal);
    let stream = await this.update(request.name, command);
    // The reset and the deletion come after the update, which checks the fencing token.
    if (reset) stream = await this.update(request.name, reset);
    if (cut) {
      expectResult(await this.#proposeFor(request.name, cut), 'first-seq-set');
      stream = requireStream(replica.machine, request.name);
    }
    return { stream: this.messageOf(stream, replica) };
  }

  async deleteStream(
    request: messages.DeleteStreamRequest,
    { signal }: CallContext,
  ): Promise<messages.DeleteStreamResponse> {
    const replica = this.#parts.router.replicaOfStream(request.name);
    const command = await fromNewestState(
      replica,
      () => deleteStreamCommand(requireStream(replica.machine, request.name), request.expectedEpoch),
      signal,
    );
    return this.remove(request.name, command);
  }

  async getProducer(
    request: messages.GetProducerRequest,
    { signal }: CallContext,
  ): Promise<messages.GetProducerResponse> {
    const replica = this.#parts.router.replicaOfStream(request.stream);
    await replica.awaitLinearizable(signal);
    const stream = requireStream(replica.machine, request.stream);
    const producer = getProducer(replica.reader, stream, request.producerId);
    if (!producer) return { epoch: 0, nextRecordNumber: 0, streamEpoch: stream.epoch, known: false, lastSeq: 0 };
    const { epoch, nextRecordNumber, lastSeq } = producer;
    const known = awayMarkOf(replica.reader, stream, request.producerId) === undefined;
    return { epoch, nextRecordNumber, streamEpoch: stream.epoch, known, lastSeq };
  }

  // api/topics builds its changes from the following methods. Each runs on the stream's leader.

  /** Returns the stream with all changes that were acknowledged before the call, even if it is hidden. */
  async newest(name: string, signal: AbortSignal): Promise<StreamView | undefined> {
    signal.throwIfAborted();
    const replica = this.#parts.router.replicaOfStream(name);
    await replica.awaitLinearizable(signal);
    return replica.machine.ownerOfName(name);
  }

  /**
   * Returns an existing stream of this name with the configuration that it has.
   *
   * @param shardingOf takes the new stream's epoch, and returns undefined for a topic of one shard
   */
  createShard(
    name: string,
    config: StreamConfig,
    shardingOf: (epoch: number) => Sharding | undefined,
    { isAutomatic = false }: { readonly isAutomatic?: boolean } = {},
  ): Promise<Created> {
    const { admission, limits, environment } = this.#parts;
    admission.requireDiskSpace();
    const epoch = nextIdentity(environment.random);
    const request = { name: topicOfStream(name), config, fencingToken: '', ifNotExists: true };
    const isMarked = isAutomatic && this.#parts.featureLevel() >= fourthFeatureLevel;
    const command = { ...createStreamCommand(request, epoch, limits), ...(isMarked && { isAutomatic: isMarked }) };
    const sharding = shardingOf(epoch);
    return this.#create(name, sharding === undefined ? command : { ...command, type: 'create-shard', name, sharding });
  }

  async update(name: string, command: StreamsCommand): Promise<StreamView> {
    return expectResult(
      await this.#proposeFor(name, this.#atThisLevel(name, this.#withoutUnsupportedRemovals(command))),
      'stream-updated',
    ).stream;
  }

  async remove(name: string, command: StreamsCommand): Promise<messages.DeleteStreamResponse> {
    const { firstSeq, nextSeq } = expectResult(await this.#proposeFor(name, command), 'stream-deleted');
    return { firstSeq, nextSeq };
  }

  messageOf(
    stream: StreamView,
    replica: StreamsReplica = this.#parts.router.replicaOfStream(stream.name),
  ): messages.Stream {
    const message = streamMessage(stream, replica, this.#parts.sealing);
    if (!this.#parts.hasDiskShare) return message;
    const facts = shareFactsOf(replica, stream, this.#parts.featureLevel());
    const { keptBy = 'applies', isTemporary } = deletionLimit('disk-share', facts);
    return { ...message, diskShare: isTemporary ? 'applies' : keptBy };
  }

  /** Returns undefined if no whole batch is before `seq`. */
  async #cutAt(
    request: messages.UpdateStreamRequest,
    seq: number,
    signal: AbortSignal,
  ): Promise<StreamsCommand | undefined> {
    const { name } = request;
    const replica = this.#parts.router.replicaOfStream(name);
    await replica.awaitLinearizable(signal);
    const stream = requireStream(replica.machine, name);
    // Apply checks this too, but only after the rest of the request has taken effect.
    if (!mayDelete('delete-records', deletionFactsOf(replica.machine, stream)))
      throw protectionError(name, 'delete-records');
    if (seq > stream.nextSeq) {
      throw new LogboomError('SEQ_BEYOND_END', `${name} ends at ${stream.nextSeq}, and has no position ${seq}`, {
        facts: { stream: name, seq, next_seq: stream.nextSeq },
      });
    }
    const batch =
      seq < stream.nextSeq && seq > stream.firstSeq
        ? await batchHolding(historyReader(replica, { signal }), stream, seq)
        : undefined;
    const firstSeq = seq === stream.nextSeq ? seq : (batch?.firstSeq ?? 0);
    // The batch may be sealed by the time that the command is applied.
    const maySeal = this.#parts.featureLevel() >= thirdFeatureLevel;
    const bytesBefore = batch && maySeal ? batch.bytesThrough - batch.storedBytes : undefined;
    const unlessProtected = this.#parts.featureLevel() >= fifthFeatureLevel;
    // A running stream may begin a new epoch before the command is applied.
    const expectedEpoch = this.#parts.featureLevel() >= sixthFeatureLevel ? request.expectedEpoch : undefined;
    return firstSeq > stream.firstSeq
      ? { type: 'set-first-seq', streamId: stream.id, firstSeq, bytesBefore, unlessProtected, expectedEpoch }
      : undefined;
  }

  /** Drops the removal of limits that the cluster's feature level cannot encode. No stream can have such a limit yet. */
  #withoutUnsupportedRemovals(command: StreamsCommand): StreamsCommand {
    if (command.type !== 'update-stream' && command.type !== 'update-shard') return command;
    const level = this.#parts.featureLevel();
    const unsupported = numericSettingNames.filter((name) => (topicSettings[name].feature?.level ?? 0) > level);
    if (unsupported.some((name) => command[name])) return command;
    return { ...command, ...mapSettings(unsupported, () => undefined) };
  }

  /** Level 1 has no switch of the index, and needs none to leave the index on. */
  #atThisLevel(name: string, command: StreamsCommand): StreamsCommand {
    const { featureLevel, router } = this.#parts;
    if (command.type !== 'update-stream' || command.indexDisabled !== false) return command;
    const isOff = router.replicaOfStream(name).machine.streamByName(name)?.config.indexDisabled === true;
    return isOff || featureLevel() >= secondFeatureLevel ? command : { ...command, indexDisabled: undefined };
  }

  async #create(name: string, command: Extract<StreamsCommand, { ifNotExists: boolean }>): Promise<Created> {
    const { machine } = this.#parts.router.replicaOfStream(name);
    const stream = machine.ownerOfName(name);
    // A user who created a reserved topic could choose its retention.
    requireUnreserved(name, stream, this.#parts.featureLevel(), 'created or written to');
    // The check is advisory: streams that other partitions create at this moment are not counted.
    if (stream === undefined) this.#requireBelowStreamLimit();
    // Apply counts all streams of the partition, and those that nodes make for themselves must not take a user's place.
    const streamsMax = command.streamsMax + machine.streamCount - userStreamCount(machine);
    const hasUid = shardIndexOf(name) === 0 && this.#parts.featureLevel() >= sixthFeatureLevel;
    const creation = { ...command, streamsMax, ...(hasUid && { hasUid }) };
    return expectResult(await this.#proposeFor(name, creation), 'stream-created');
  }

  async #proposeFor(name: string, command: StreamsCommand): Promise<StreamsResult> {
    const { environment, featureLevel, router } = this.#parts;
    if ('sharding' in command) requireShardsLevel(featureLevel());
    const replica = router.replicaOfStream(name);
    const stamp = { timeMs: Math.floor(environment.clock.wallMs()), featureLevel: featureLevel() };
    // Every other command here is a step of a deletion or of a change of settings, which are the ways out of a full
    // disk.
    const freesSpace = command.type !== 'create-stream' && command.type !== 'create-shard';
    return (await replica.propose(encodeCommand(command, stamp), { freesSpace })).result;
  }

  #requireBelowStreamLimit(): void {
    const { router, streamsMax } = this.#parts;
    let streams = 0;
    for (const { machine } of router.replicas()) streams += userStreamCount(machine);
    if (streams < streamsMax) return;
    throw new LogboomError(
      'STREAM_LIMIT_REACHED',
      `the node holds ${streams} streams; limits.streams allows ${streamsMax}`,
      {
        facts: { limit: 'limits.streams', used: streams, max: streamsMax },
      },
    );
  }
}

/** @throws LogboomError FEATURE_LEVEL_UNSUPPORTED */
export function requireShardsLevel(level: number): void {
  requireFeatureLevel('a topic of several shards', secondFeatureLevel, level);
}

function epochsOf(stream: StreamView): messages.StreamEpoch[] {
  const recoveredMs = Math.floor((stream.recovery?.beganMs ?? 0) / 1000) * 1000;
  return [...stream.forks, stream].map(({ epoch }, index) => {
    const before = stream.forks[index - 1];
    const beganUnixMs = before === undefined ? stream.createdMs : (restoreTimeMs(before.epoch, epoch) ?? 0);
    const recovered = before !== undefined && recoveredMs > 0 && beganUnixMs === recoveredMs;
    return { epoch, beganUnixMs, endSeq: forkSeqOf(stream, epoch) ?? stream.nextSeq, ...(recovered && { recovered }) };
  });
}
