/** Brings deleted records back from the snapshot repository, on the node that coordinates erasures. See docs/operate/recovery.md. */
import { isRecovering, validateTopicName } from '../../core/streams/index.js';
import { withAnySignal } from '../../lib/async/abort.js';
import { Semaphore } from '../../lib/async/semaphore.js';
import { invalidField, isLogboomError, LogboomError } from '../../lib/base/errors.js';
import { LruCache } from '../../lib/base/lru-cache.js';
import { fifthFeatureLevel, requireFeatureLevel, sixthFeatureLevel } from '../../lib/base/feature-level.js';
import { sleep } from '../../lib/base/ports/clock.js';
import { shardName, topicShardsMax } from '../../lib/base/shards.js';
import type * as messages from '../../lib/proto/generated/logboom/v1/recovery.js';
import { configMessage, type CallContext, type NodeService, type ServiceMethods } from '../../server/api/index.js';
import { streamsLimitsOf } from '../../server/cluster/common/partition-options.js';
import type { CopyLock } from '../erasure/common/copy-lock.js';
import type { StoredErasure } from '../erasure/common/table.js';
import { copySome, type CopyParts, type CopyStep } from './copy.js';
import { PastTopic, type PastTopicParts } from './past-topic.js';
import { planRecovery } from './plan.js';
import { progressReader } from './progress.js';
import { ShardLeader, type ShardLeaderParts } from './shard-leader.js';
import { serveShardSteps, stepTimeoutMs, type ShardSteps } from './shard-steps.js';
import { SnapshotCache, type SnapshotCacheParts } from './snapshot-cache.js';
import { erasuresDuringDeletion, erasuresSince, type SnapshotShard } from './snapshot-shard.js';
import { beganMsOf } from './timeline.js';

export interface RecoveryServiceParts extends Omit<ShardLeaderParts, 'snapshots'>, SnapshotCacheParts {
  readonly copyLock: CopyLock;
}

type Accepting = Pick<messages.RecoverRecordsRequest, 'topic' | 'acceptedErasures'> & { readonly into?: string };

/** An erasure waits at most this long for an append. */
const appendTimeoutMs = 30_000;
/** The calls that fill one shard share an audit event for this long. */
const auditEveryMs = 60 * 60_000;

export class RecoveryService implements NodeService<'RecoveryService'> {
  readonly methods: ServiceMethods<'RecoveryService'> = {
    planRecovery: (request, context) => this.#inTurn(request, context, () => this.#plan(request, context)),
    recoverRecords: async (request, context) => {
      const { range } = request;
      if (range === undefined) return this.#inTurn(request, context, () => this.#finish(request, context));
      const { throttleMs, ...step } = await this.#inTurn(request, context, () =>
        range.inPlace ? this.#fill(request, range, context) : this.#copy(request, range, context),
      );
      if (throttleMs > 0) await sleep(this.#parts.environment.clock, throttleMs, context.signal);
      return step;
    },
    recoverStreams: (request, context) =>
      this.#inTurn({ ...request, into: request.topic }, context, async () => {
        const { shardCount, streams } = request;
        requireFeatureLevel('recovering a stream itself', sixthFeatureLevel, this.#parts.cluster.featureLevel());
        if (shardCount > topicShardsMax || streams.length === 0 || streams.some(({ shard }) => shard >= shardCount))
          throw invalidField('streams', 'give the streams of a plan');
        await this.#auditStreams(request, context);
        await (request.finish ? this.#finishStreams(request, context) : this.#beginStreams(request, context));
        return {};
      }),
  };

  readonly #parts: RecoveryServiceParts;
  /** One call runs at a time, which bounds the memory. */
  readonly #turn = new Semaphore(1);
  readonly #audited: LruCache<true>;
  readonly #snapshots: SnapshotCache;
  readonly #steps: ShardSteps;

  constructor(parts: RecoveryServiceParts) {
    this.#parts = parts;
    this.#audited = new LruCache(2 ** 20, { clock: parts.environment.clock, ageMsMax: auditEveryMs });
    this.#snapshots = new SnapshotCache(parts);
    this.#steps = serveShardSteps(parts, new ShardLeader({ ...parts, snapshots: this.#snapshots }));
  }

  stop(): void {
    this.#snapshots.close();
  }

  async #inTurn<Result>(
    { topic, into }: Pick<messages.PlanRecoveryRequest, 'topic' | 'into'>,
    { caller, signal }: CallContext,
    work: () => Promise<Result>,
  ): Promise<Result> {
    caller.require({ on: 'stream', anyOf: ['read'] }, topic);
    caller.require({ on: 'stream', anyOf: ['append'] }, into);
    for (const name of [topic, into]) validateTopicName(name, 1);
    requireFeatureLevel('recovering a topic', fifthFeatureLevel, this.#parts.cluster.featureLevel());
    const release = await this.#turn.acquire(1, signal);
    return work().finally(release);
  }

  async #plan(
    request: messages.PlanRecoveryRequest,
    { authorization, signal }: CallContext,
  ): Promise<messages.PlanRecoveryResponse> {
    const { api, copyLock, environment, configuration, cluster } = this.#parts;
    if (request.beforeUnixMs <= 0 || Number.isNaN(new Date(request.beforeUnixMs).getTime()))
      throw invalidField('before_unix_ms', 'a recovery needs a time after 1970');
    const parts = {
      api,
      erasures: await copyLock.copying([request.topic, request.into], signal, (erasures) => erasures),
      inspect: cluster.featureLevel() >= sixthFeatureLevel ? this.#steps.inspect : undefined,
      nowMs: environment.clock.wallMs(),
      diskPercent: configuration.retention.diskPercent,
      ...this.#pastParts(signal),
    };
    return planRecovery(parts, request, { authorization, signal });
  }

  async #copy(
    request: messages.RecoverRecordsRequest,
    range: messages.RecoveryRange,
    context: CallContext,
  ): Promise<CopyStep> {
    const { api, environment, configuration } = this.#parts;
    const { topic, into, expectedEpoch } = request;
    const { authorization, signal } = context;
    if (range.shard >= topicShardsMax) throw invalidField('range', 'give a range of a plan');
    const erasures = await this.#locked(request, context, (all) => all);
    const source = await this.#snapshots.open(shardName(topic, range.shard), range.manifest, idsOf(erasures));
    const stream = shardName(into, range.shard);
    const readProgress = progressReader(api, stream, { authorization, signal });
    const readNextSeq = async (): Promise<number> =>
      (await api.call('GetStream', { name: stream }, { authorization, signal })).stream?.nextSeq ?? 0;
    await this.#audit(request, () => Promise.resolve(source), range, erasures, context);
    const append: CopyParts['append'] = (batch) =>
      this.#locked(request, context, () => {
        // The append outlasts a caller that leaves, because the lock must be held until its outcome is known.
        const call = { authorization, deadlineUnixMs: environment.clock.wallMs() + appendTimeoutMs };
        return api.call('Append', { ...batch, stream, expectedEpoch, fromIngest: into === topic }, call);
      });
    const { compressor } = environment;
    const limits = streamsLimitsOf(configuration);
    return copySome({ compressor, limits, source, readProgress, readNextSeq, append }, range);
  }

  async #fill(
    request: messages.RecoverRecordsRequest,
    range: messages.RecoveryRange,
    context: CallContext,
  ): Promise<CopyStep> {
    const { topic, into } = request;
    if (into !== topic || range.shard >= topicShardsMax) throw invalidField('range', 'give a range of a plan');
    const stream = shardName(topic, range.shard);
    const erasures = await this.#locked(request, context, (all) => all);
    await this.#audit(
      request,
      () => this.#snapshots.open(stream, range.manifest, idsOf(erasures)),
      range,
      erasures,
      context,
    );
    const step = await this.#lockedStep(request, context, (ids, signal) =>
      this.#steps.fill({ ...range, lostToSeq: range.lostToSeq ?? 0, stream, erasures: ids }, signal),
    );
    return { gap: undefined, ...step, erasedRecords: 0, untimedRecords: 0, throttleMs: 0 };
  }

  /** The first shard is hidden first and shown last, so that nobody sees a part of the topic. */
  async #beginStreams(request: messages.RecoverStreamsRequest, context: CallContext): Promise<void> {
    const { topic: name, streams, shardCount } = request;
    const config = configMessage((await this.#prepareTopic(request, context)) ?? {});
    let topicId: number | undefined;
    for (const { shard, manifest, endSeq } of streams.toSorted((a, b) => a.shard - b.shard)) {
      if (shard > 0) topicId ??= (await this.#steps.inspect({ stream: name }, context.signal)).live?.topicId;
      const step = { stream: shardName(name, shard), manifest, endSeq, shardCount, topicId, config };
      await this.#lockedStep(request, context, (erasures, each) => this.#steps.begin({ ...step, erasures }, each));
    }
  }

  /** An empty topic that has the name lends its shards, and keeps the settings that somebody has chosen. Returns the settings. */
  async #prepareTopic(
    { topic: name, streams, config, shardCount: shards }: messages.RecoverStreamsRequest,
    { authorization, signal }: CallContext,
  ): Promise<messages.RecoverStreamsRequest['config']> {
    const { api } = this.#parts;
    const call = { authorization, signal };
    const hasFirst = streams.some(({ shard }) => shard === 0);
    const { live } = await this.#steps.inspect({ stream: name }, signal);
    if (live?.isDeleting === true) {
      await api.call('DeleteTopic', { name, expectedEpoch: live.epoch }, call).catch((error: unknown) => {
        // The cluster may have finished the deletion meanwhile.
        if (!isLogboomError(error, 'STREAM_NOT_FOUND')) throw error;
      });
    }
    if (live === undefined || live.isDeleting) {
      if (!hasFirst) await api.call('CreateTopic', { name, config, shards, ifNotExists: true }, call);
      return config;
    }
    if (isRecovering(live)) return config;
    // A topic that counts no shard is being created.
    if (live.shardCount === 0) await api.call('EnsureTopic', { name }, call);
    const { stream } = await api.call('GetStream', { name }, call);
    if ((stream?.shardCount ?? 0) < shards) await api.call('UpdateTopic', { name, shards }, call);
    return hasFirst && live.isAutomatic ? config : stream?.config;
  }

  async #finishStreams(request: messages.RecoverStreamsRequest, context: CallContext): Promise<void> {
    const { topic, streams, shardCount } = request;
    const { authorization, signal } = context;
    for (let shard = shardCount - 1; shard >= 0; shard -= 1) {
      const stream = shardName(topic, shard);
      const endSeq = streams.find((each) => each.shard === shard)?.endSeq;
      if (endSeq !== undefined)
        await this.#lockedStep(request, context, (_, each) => this.#steps.finish({ stream, endSeq }, each));
      // This creates a shard that no snapshot had, and gives the others the topic's id and settings.
      if (shard > 0) await this.#parts.api.call('SyncShard', { name: stream }, { authorization, signal });
    }
  }

  #finish(request: messages.RecoverRecordsRequest, context: CallContext): Promise<object> {
    this.#snapshots.close();
    return this.#locked(request, context, () => {
      this.#parts.copyLock.noteFinishedRecovery();
      return {};
    });
  }

  /** Runs `work` while no erasure searches, and none concerns the recovery. */
  #locked<Result>(
    request: Accepting,
    { signal }: CallContext,
    work: (erasures: readonly StoredErasure[]) => Promise<Result> | Result,
  ): Promise<Result> {
    const { topic, into = topic } = request;
    return this.#parts.copyLock.copying([topic, into], signal, (all) => work(requireAccepted(all, request)));
  }

  /** The step outlasts a caller that leaves, because the lock must be held until its outcome is known. */
  #lockedStep<Result>(
    request: Accepting,
    context: CallContext,
    step: (erasures: string[], signal: AbortSignal) => Promise<Result>,
  ): Promise<Result> {
    const { environment, drain } = this.#parts;
    return this.#locked(request, context, async (erasures) => {
      const limit = new AbortController();
      const timer = environment.clock.setTimer(stepTimeoutMs, () =>
        limit.abort(new LogboomError('DEADLINE_EXCEEDED', 'a step of the recovery took too long; run it again')),
      );
      return withAnySignal([drain, limit.signal], (signal) => step(idsOf(erasures), signal)).finally(() =>
        timer.cancel(),
      );
    });
  }

  /** The ranges have events of their own. A topic may have none, and an erasure may have passed it over while it was hidden. */
  async #auditStreams(request: messages.RecoverStreamsRequest, context: CallContext): Promise<void> {
    const { topic, finish } = request;
    const erasures = await this.#locked(request, context, (all) => all);
    const { live } = await this.#steps.inspect({ stream: topic }, context.signal);
    const despite = finish && live?.recovery ? erasuresSince(live.recovery.beganMs, topic, erasures) : [];
    if (finish && despite.length === 0) return;
    const details = { stream: topic, into: topic, despite_erasures: despite };
    await this.#parts.services.audit.record({ action: 'recover', topics: [topic], ...details }, context);
  }

  async #audit(
    { topic, into, expectedEpoch }: messages.RecoverRecordsRequest,
    open: () => Promise<SnapshotShard>,
    { shard, manifest }: messages.RecoveryRange,
    erasures: readonly StoredErasure[],
    context: CallContext,
  ): Promise<void> {
    context.onRead?.(topic);
    const key = JSON.stringify([context.caller.name, topic, shard, manifest, into, expectedEpoch, erasures.length]);
    if (this.#audited.get(key) !== undefined) return;
    const source = await open();
    const later = source.laterErasures(erasures);
    const despite = new Set([
      ...later,
      ...(await this.#erasuresDuringDeletion(topic, source, erasures, context.signal)),
    ]);
    this.#audited.set(key, true, 128);
    const topics = [...new Set([topic, into])];
    const details = { stream: source.stream.name, into, despite_erasures: [...despite] };
    await this.#parts.services.audit.record({ action: 'recover', topics, ...details }, context);
  }

  async #erasuresDuringDeletion(
    topic: string,
    { stream }: SnapshotShard,
    erasures: readonly StoredErasure[],
    signal: AbortSignal,
  ): Promise<string[]> {
    if (erasures.length === 0) return [];
    const past = new PastTopic(this.#pastParts(signal), topic);
    const last = await past.lastOfFirstShard(await past.shardsBefore(beganMsOf(stream) + 1));
    return last === undefined ? [] : erasuresDuringDeletion(last, erasures);
  }

  #pastParts(signal: AbortSignal): PastTopicParts {
    return {
      partitionOf: (stream) => this.#parts.services.router.partitionOf(stream),
      sourceOf: (id) => this.#snapshots.sourceOf(id, signal),
    };
  }
}

const idsOf = (erasures: readonly StoredErasure[]): string[] => erasures.map(({ id }) => id);

function requireAccepted(
  erasures: readonly StoredErasure[],
  { acceptedErasures }: Accepting,
): readonly StoredErasure[] {
  const other = erasures.find(({ id }) => !acceptedErasures.includes(id));
  if (other === undefined) return erasures;
  const message = `the recovery has stopped, because erasure ${other.id} may not have searched all of its records`;
  throw new LogboomError('ERASURE_PENDING', message, { facts: { erasure: other.id } });
}
