/** Copies deleted records from the snapshot repository into a topic, on the node that coordinates erasures. See docs/operate/recovery.md. */
import { noRepository, type RepositoryAccess } from '../../core/partition/index.js';
import { validateTopicName } from '../../core/streams/index.js';
import { Semaphore } from '../../lib/async/semaphore.js';
import { invalidField, LogboomError } from '../../lib/base/errors.js';
import { LruCache } from '../../lib/base/lru-cache.js';
import { fifthFeatureLevel, requireFeatureLevel } from '../../lib/base/feature-level.js';
import type { PartitionId } from '../../lib/base/ids.js';
import { sleep, type Timer } from '../../lib/base/ports/clock.js';
import type { SegmentCodec } from '../../lib/base/ports/segment-codec.js';
import { shardName, topicShardsMax } from '../../lib/base/shards.js';
import type * as messages from '../../lib/proto/generated/logboom/v1/recovery.js';
import type { CallContext, NodeService, NodeServiceParts, ServiceMethods } from '../../server/api/index.js';
import { streamsLimitsOf } from '../../server/cluster/common/partition-options.js';
import type { CopyLock } from '../erasure/common/copy-lock.js';
import type { StoredErasure } from '../erasure/common/table.js';
import { copySome, type CopyParts, type CopyStep } from './copy.js';
import { PastTopic, type PastTopicParts } from './past-topic.js';
import { planRecovery } from './plan.js';
import { progressReader } from './progress.js';
import { erasuresDuringDeletion, SnapshotShard, type SnapshotSource } from './snapshot-shard.js';

export interface RecoveryServiceParts extends NodeServiceParts {
  readonly repository: RepositoryAccess | undefined;
  readonly codec: SegmentCodec;
  readonly copyLock: CopyLock;
}

/** An erasure waits at most this long for an append. */
const appendTimeoutMs = 30_000;
const keepOpenMs = 60_000;
/** The calls that fill one shard share an audit event for this long. */
const auditEveryMs = 60 * 60_000;

export class RecoveryService implements NodeService<'RecoveryService'> {
  readonly methods: ServiceMethods<'RecoveryService'> = {
    planRecovery: (request, context) => this.#inTurn(request, context, () => this.#plan(request, context)),
    recoverRecords: async (request, context) => {
      const { range } = request;
      if (range === undefined) return this.#inTurn(request, context, () => this.#finish(request, context));
      const { throttleMs, ...step } = await this.#inTurn(request, context, () => this.#copy(request, range, context));
      if (throttleMs > 0) await sleep(this.#parts.environment.clock, throttleMs, context.signal);
      return step;
    },
  };

  readonly #parts: RecoveryServiceParts;
  /** One call runs at a time, which bounds the memory. */
  readonly #turn = new Semaphore(1);
  readonly #audited: LruCache<true>;
  /** The next call usually continues in the same snapshot and segment. */
  #open: { readonly key: string; readonly shard: SnapshotShard; readonly timer: Timer } | undefined;

  constructor(parts: RecoveryServiceParts) {
    this.#parts = parts;
    this.#audited = new LruCache(2 ** 20, { clock: parts.environment.clock, ageMsMax: auditEveryMs });
  }

  stop(): void {
    this.#close();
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
    const { api, copyLock, environment, configuration } = this.#parts;
    if (request.beforeUnixMs <= 0 || Number.isNaN(new Date(request.beforeUnixMs).getTime()))
      throw invalidField('before_unix_ms', 'a recovery needs a time after 1970');
    const parts = {
      api,
      erasures: await copyLock.copying(signal, (erasures) => erasures),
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
    const { api, copyLock, environment, configuration } = this.#parts;
    const { topic, into, expectedEpoch } = request;
    const { authorization, signal } = context;
    if (range.shard >= topicShardsMax) throw invalidField('range', 'give a range of a plan');
    const erasures = await copyLock.copying(signal, (all) => requireAccepted(all, request));
    const source = await this.#openShard(shardName(topic, range.shard), range.manifest, erasures);
    const stream = shardName(into, range.shard);
    const readProgress = progressReader(api, stream, { authorization, signal });
    const readNextSeq = async (): Promise<number> =>
      (await api.call('GetStream', { name: stream }, { authorization, signal })).stream?.nextSeq ?? 0;
    await this.#audit(request, source, erasures, context);
    const append: CopyParts['append'] = (batch) =>
      copyLock.copying(signal, (all) => {
        requireAccepted(all, request);
        // The append outlasts a caller that leaves, because the lock must be held until its outcome is known.
        const call = { authorization, deadlineUnixMs: environment.clock.wallMs() + appendTimeoutMs };
        return api.call('Append', { ...batch, stream, expectedEpoch, fromIngest: into === topic }, call);
      });
    const { compressor } = environment;
    const limits = streamsLimitsOf(configuration);
    return copySome({ compressor, limits, source, readProgress, readNextSeq, append }, range);
  }

  #finish(request: messages.RecoverRecordsRequest, { signal }: CallContext): Promise<object> {
    const { copyLock } = this.#parts;
    this.#close();
    return copyLock.copying(signal, (erasures) => {
      requireAccepted(erasures, request);
      copyLock.noteFinishedRecovery();
      return {};
    });
  }

  async #audit(
    { topic, into, expectedEpoch }: messages.RecoverRecordsRequest,
    source: SnapshotShard,
    erasures: readonly StoredErasure[],
    context: CallContext,
  ): Promise<void> {
    context.onRead?.(topic);
    const later = source.laterErasures(erasures);
    const key = JSON.stringify([context.caller.name, source.stream.epoch, into, expectedEpoch, later, erasures.length]);
    if (this.#audited.get(key) !== undefined) return;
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
    const last = await past.lastOfFirstShard(await past.shardsBefore(stream.createdMs + 1));
    return last === undefined ? [] : erasuresDuringDeletion(last, erasures);
  }

  #pastParts(signal: AbortSignal): PastTopicParts {
    return {
      partitionOf: (stream) => this.#parts.services.router.partitionOf(stream),
      sourceOf: (id) => this.#sourceOf(id, signal),
    };
  }

  #sourceOf(partitionId: PartitionId, signal: AbortSignal): SnapshotSource {
    const { repository, codec } = this.#parts;
    if (repository === undefined) throw noRepository(partitionId);
    return { archive: repository.archive(partitionId), codec, signal };
  }

  async #openShard(name: string, manifest: string, erasures: readonly StoredErasure[]): Promise<SnapshotShard> {
    const { services, environment, drain } = this.#parts;
    const source = this.#sourceOf(services.router.partitionOf(name), drain);
    // An erasure may have deleted the snapshot, whose records must then not come from memory.
    const key = JSON.stringify([name, manifest, erasures.map(({ id }) => id)]);
    const shard = this.#open?.key === key ? this.#open.shard : await SnapshotShard.open(source, manifest, name);
    this.#close();
    this.#open = { key, shard, timer: environment.clock.setTimer(keepOpenMs, () => this.#close()) };
    return shard;
  }

  #close(): void {
    this.#open?.timer.cancel();
    this.#open = undefined;
  }
}

function requireAccepted(
  erasures: readonly StoredErasure[],
  { acceptedErasures }: messages.RecoverRecordsRequest,
): readonly StoredErasure[] {
  const other = erasures.find(({ id }) => !acceptedErasures.includes(id));
  if (other === undefined) return erasures;
  const message = `the recovery has stopped, because erasure ${other.id} may not have searched all of its records`;
  throw new LogboomError('ERASURE_PENDING', message, { facts: { erasure: other.id } });
}
