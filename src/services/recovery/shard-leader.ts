/** Carries out the steps of a recovery in place, on the leader of the shard. See docs/decisions/0070-undo-gives-back-the-stream.md. */
import type { Sealing } from '../../core/sealing/sealing.js';
import {
  batchNear,
  createStreamCommand,
  encodeCommand,
  expectResult,
  forkSeqOf,
  historyReader,
  isRecovering,
  lostPart,
  requireStreamById,
  restoreSalt,
  type StreamsCommand,
  type StreamsResult,
  type StreamView,
} from '../../core/streams/index.js';
import { Semaphore } from '../../lib/async/semaphore.js';
import { InvariantViolation } from '../../lib/base/assert.js';
import { invalidField, isLogboomError, LogboomError } from '../../lib/base/errors.js';
import { sleep } from '../../lib/base/ports/clock.js';
import { nextIdentity } from '../../lib/base/ports/random.js';
import { ownTopicMark, shardIndexOf, topicOfStream } from '../../lib/base/shards.js';
import type { IndexEntry } from '../../lib/base/state-machine.js';
import { requireUnreserved, type NodeServiceParts } from '../../server/api/index.js';
import { streamsLimitsOf } from '../../server/cluster/common/partition-options.js';
import type { StreamsReplica } from '../../server/cluster/index.js';
import { overlaps, type SeqRange } from './seq-ranges.js';
import { stepTimeoutMs, type ShardSteps, type StepAnswer, type StepRequest } from './shard-steps.js';
import type { SnapshotCache } from './snapshot-cache.js';
import type { SnapshotShard } from './snapshot-shard.js';

export interface ShardLeaderParts extends NodeServiceParts {
  readonly sealing: Pick<Sealing, 'recover' | 'waitsForSnapshot'>;
  readonly snapshots: SnapshotCache;
}

/** One call of `fill`. */
interface Filling extends StepRequest<'fill'> {
  readonly replica: StreamsReplica;
  readonly streamId: number;
  readonly source: SnapshotShard;
  readonly signal: AbortSignal;
}

/** Retention, sealing or another run may change a stream's front between a look and a command. */
const attemptsMax = 5;
/** So many pieces of checkpoints take about 1 MiB. */
const producerEntriesMax = 128;
const snapshotPollMs = 250;
const snapshotWaitMsMax = 10 * 60_000;

export class ShardLeader implements ShardSteps {
  readonly #parts: ShardLeaderParts;
  /** One step changes a stream at a time, which bounds the memory. */
  readonly #turn = new Semaphore(1);
  /** The key is the partition id. */
  readonly #waits = new Map<number, { readonly sinceMs: number; readonly askedMs: number }>();

  constructor(parts: ShardLeaderParts) {
    this.#parts = parts;
  }

  async inspect({ stream }: StepRequest<'inspect'>, signal: AbortSignal): Promise<StepAnswer<'inspect'>> {
    const replica = await this.#leading(stream, signal);
    const { archivedLsn = 0 } = replica.status;
    const live = replica.machine.ownerOfName(stream);
    if (live === undefined) return { archivedLsn };
    const { id, epoch, forks, firstSeq, nextSeq, recovery, sharding } = live;
    const { topicId = epoch, shardCount = 1, isDeleting = false } = sharding ?? {};
    const lost = replica.machine.segments.lostOf(id).map(({ fromSeq, toSeq }) => ({ fromSeq, toSeq }));
    const flags = {
      isDeleting,
      isAutomatic: live.isAutomatic === true,
      isReserved: live.fencingToken === ownTopicMark,
    };
    return {
      archivedLsn,
      live: { id, epoch, forks, firstSeq, nextSeq, recovery, lost, topicId, shardCount, ...flags },
    };
  }

  /** The producers come before any record, so that a stream with records can be finished when its snapshots are gone. */
  begin(request: StepRequest<'begin'>, signal: AbortSignal): Promise<null> {
    return this.#inTurn(request.stream, signal, async (replica, live) => {
      const isBegun = live?.recovery?.manifest === request.manifest && live.nextSeq === request.endSeq;
      if (isBegun && live.firstSeq < live.nextSeq) return null;
      const source = await this.#open(replica, request).catch((error: unknown) => {
        if (!isBegun || !isLogboomError(error, 'SNAPSHOT_NOT_FOUND')) throw error;
      });
      if (source === undefined) return null;
      const stream = isBegun ? live : await this.#create(replica, live, source, request);
      // Another run may have finished it.
      if (!isRecovering(stream)) return null;
      const command = { type: 'recover-producers', streamId: stream.id, isLast: false } as const;
      const entries: IndexEntry[] = [];
      const store = (): Promise<void> => this.#change(replica, { ...command, entries: entries.splice(0) });
      for await (const entry of source.producerEntriesAt(request.endSeq))
        if (entries.push(entry) === producerEntriesMax) await store();
      if (entries.length > 0) await store();
      return null;
    });
  }

  async #create(
    replica: StreamsReplica,
    live: StreamView | undefined,
    source: SnapshotShard,
    request: StepRequest<'begin'>,
  ): Promise<StreamView> {
    const { environment, configuration } = this.#parts;
    const { stream: name, manifest, endSeq, topicId = source.stream.epoch } = request;
    const isSuccessor = (stream: StreamView): boolean =>
      stream.recovery !== undefined &&
      forkSeqOf(stream, source.stream.epoch) === endSeq &&
      ['', manifest].includes(stream.recovery.manifest);
    if (live !== undefined && isSuccessor(live)) return live;
    const { timeResets, ...old } = await source.streamUpTo(endSeq);
    const creation = { name: topicOfStream(name), config: request.config, fencingToken: '', ifNotExists: true };
    const { config, streamsMax } = createStreamCommand(creation, old.epoch, streamsLimitsOf(configuration));
    const shardCount = shardIndexOf(name) === 0 ? request.shardCount : 0;
    const sharding = { topicId, revision: 1, shardCount, plannedShards: shardCount, isDeleting: false };
    const changed = { config, sharding: request.shardCount > 1 ? sharding : undefined, isClosed: undefined };
    const stream = { ...old, ...changed, bytesBefore: old.bytesThrough, recovery: undefined };
    // The recovery and its epoch get one time, by which readers tell this epoch from that of a restore.
    const nowMs = environment.clock.wallMs();
    const salt = restoreSalt(nowMs, nextIdentity(environment.random));
    const command = { type: 'recover-stream', stream, timeResets, manifest, salt, streamsMax } as const;
    const created = expectResult(await this.#propose(replica, command, nowMs), 'stream-created').stream;
    if (!isSuccessor(created)) throw changedMeanwhile(name);
    return created;
  }

  /** Puts the newest records of the range back that the stream lacks. The answer has the seq below which it may lack more. */
  fill(request: StepRequest<'fill'>, signal: AbortSignal): Promise<StepAnswer<'fill'>> {
    return this.#inTurn(request.stream, signal, async (replica, live) => {
      const source = await this.#open(replica, request);
      source.requireRange(request);
      const sharedSeq = live?.id === source.stream.id ? Infinity : live && forkSeqOf(live, source.stream.epoch);
      if (live === undefined || request.toSeq > (sharedSeq ?? 0)) throw changedMeanwhile(request.stream);
      if (await this.#waitsForSnapshot(replica, signal)) return { nextSeq: request.toSeq, bytes: 0 };
      for (let attempt = 1; ; attempt += 1) {
        try {
          return await this.#fillOnce({ ...request, replica, streamId: live.id, source, signal });
        } catch (error) {
          if (!isLogboomError(error, 'SEQ_MISMATCH') || attempt === attemptsMax) throw error;
        }
      }
    });
  }

  finish({ stream, endSeq }: StepRequest<'finish'>, signal: AbortSignal): Promise<null> {
    return this.#inTurn(stream, signal, async (replica, live) => {
      if (live?.recovery === undefined) throw changedMeanwhile(stream);
      if (!isRecovering(live)) return null;
      if (live.nextSeq !== endSeq) throw changedMeanwhile(stream);
      await this.#change(replica, { type: 'recover-producers', streamId: live.id, entries: [], isLast: true });
      this.#parts.snapshots.close();
      return null;
    });
  }

  /** The caller asks again, so that no erasure waits for the snapshot too. */
  async #waitsForSnapshot({ partitionId }: StreamsReplica, signal: AbortSignal): Promise<boolean> {
    const { sealing, environment } = this.#parts;
    const nowMs = environment.clock.monotonicMs();
    const wait = this.#waits.get(partitionId);
    const sinceMs = wait !== undefined && nowMs - wait.askedMs < stepTimeoutMs ? wait.sinceMs : nowMs;
    this.#waits.delete(partitionId);
    if (!(await sealing.waitsForSnapshot(partitionId))) return false;
    if (nowMs - sinceMs > snapshotWaitMsMax) {
      const message = `partition ${partitionId} has taken no snapshot of the recovered history, which must leave the disks before more returns; see \`logboom status\`, and run the recovery again`;
      throw new LogboomError('REPOSITORY_UNAVAILABLE', message, { facts: { partition: partitionId } });
    }
    this.#waits.set(partitionId, { sinceMs, askedMs: nowMs });
    await sleep(environment.clock, snapshotPollMs, signal);
    return true;
  }

  async #fillOnce(filling: Filling): Promise<StepAnswer<'fill'>> {
    const { replica, streamId, source, fromSeq, toSeq, lostToSeq } = filling;
    const current = (): StreamView => requireStreamById(replica.machine, streamId);
    await this.#showFirstSegment(filling, current());
    const hole = replica.machine.segments.lostOf(streamId).findLast((lost) => overlaps([lost], [{ fromSeq, toSeq }]));
    if (hole !== undefined)
      return this.#putBack(filling, { fromSeq: Math.max(fromSeq, hole.fromSeq), toSeq: Math.min(toSeq, hole.toSeq) });
    const { firstSeq } = current();
    if (firstSeq <= fromSeq) return { nextSeq: fromSeq, bytes: 0 };
    if (firstSeq > Math.max(toSeq, lostToSeq)) {
      if (isRecovering(current())) throw changedMeanwhile(filling.stream);
      const gap = source.gapOf({ fromSeq, toSeq }, 'the topic has deleted the records behind them meanwhile', false);
      return { nextSeq: fromSeq, bytes: 0, gap };
    }
    if (firstSeq > toSeq) await this.#declareLost(filling, { fromSeq: toSeq, toSeq: firstSeq });
    const step = await this.#putBack(filling, { fromSeq, toSeq: Math.min(toSeq, firstSeq) });
    if (step.gap !== undefined) await this.#declareLost(filling, step.gap);
    return step;
  }

  /** A file stays until its last record is deleted, so the first one may have some of the records. */
  async #showFirstSegment({ replica, source, fromSeq }: Filling, { id, firstSeq }: StreamView): Promise<void> {
    const first = replica.machine.segments.of(id).at(0);
    if (first === undefined || Math.max(first.fromSeq, fromSeq) >= firstSeq) return;
    const bytesBefore = fromSeq > first.fromSeq ? (await source.boundaryAt(fromSeq)).bytes : first.bytesBefore;
    const command = { streamId: id, firstSeq: Math.max(first.fromSeq, fromSeq), bytesBefore };
    await this.#change(replica, { type: 'lower-first-seq', ...command });
  }

  async #putBack({ replica, streamId, source, signal }: Filling, wanted: SeqRange): Promise<StepAnswer<'fill'>> {
    const { sealing, configuration } = this.#parts;
    const found = await source.readLast(wanted, configuration.sealing);
    if ('damaged' in found) return { nextSeq: found.fromSeq, bytes: 0, gap: found };
    await sealing.recover(replica.partitionId, { ...found, facts: { ...found.facts, streamId } }, signal);
    const bytes = found.batches.reduce((sum, { header }) => sum + header.uncompressedBytes, 0);
    return { nextSeq: found.facts.fromSeq, bytes };
  }

  /** Seqs have no holes, so records that no snapshot gives keep their place as lost ones. The range ends at the first seq. */
  async #declareLost({ replica, streamId, source, signal }: Filling, { fromSeq, toSeq }: SeqRange): Promise<void> {
    const stream = requireStreamById(replica.machine, streamId);
    const before = await source.boundaryAt(fromSeq);
    const next =
      toSeq < stream.nextSeq ? await batchNear(historyReader(replica, { signal }), stream, toSeq) : undefined;
    const segment = lostPart({
      ...{ id: 0, sealLsn: 0, streamId, fromSeq, toSeq },
      bytesBefore: before.bytes,
      bytesThrough: stream.bytesThrough - stream.storedBytes,
      firstAppendTimeMs: before.timeMs,
      last: { lsn: before.lsn, appendTimeMs: next?.appendTimeMs ?? stream.lastAppendMs },
    });
    await this.#change(replica, { type: 'recover-segment', segment });
  }

  async #open(
    replica: StreamsReplica,
    { stream, manifest, erasures }: Pick<StepRequest<'fill'>, 'stream' | 'manifest' | 'erasures'>,
  ): Promise<SnapshotShard> {
    const source = await this.#parts.snapshots.open(stream, manifest, erasures);
    if (source.lsn <= (replica.status.archivedLsn ?? 0)) return source;
    throw invalidField('manifest', `Snapshot ${manifest} is of another copy of the cluster; plan the recovery again.`);
  }

  async #leading(stream: string, signal: AbortSignal): Promise<StreamsReplica> {
    const { services, cluster } = this.#parts;
    const id = services.router.partitionOf(stream);
    if (cluster.leaders.routeOf(id)?.type !== 'local') throw cluster.leaders.notLeader(id);
    const replica = services.router.replica(id);
    await replica.awaitLinearizable(signal);
    return replica;
  }

  async #inTurn<Result>(
    stream: string,
    signal: AbortSignal,
    step: (replica: StreamsReplica, live: StreamView | undefined) => Promise<Result>,
  ): Promise<Result> {
    const release = await this.#turn.acquire(1, signal);
    let replica: StreamsReplica | undefined;
    try {
      replica = await this.#leading(stream, signal);
      const live = replica.machine.ownerOfName(stream);
      requireUnreserved(stream, live, this.#parts.cluster.featureLevel(), 'recovered in place');
      this.#parts.cluster.requireSpace(replica.partitionId);
      return await step(replica, live);
    } catch (error) {
      if (error instanceof InvariantViolation) replica?.fail(error);
      throw error;
    } finally {
      release();
    }
  }

  async #change(replica: StreamsReplica, command: StreamsCommand): Promise<void> {
    expectResult(await this.#propose(replica, command), 'stream-updated');
  }

  async #propose(
    replica: StreamsReplica,
    command: StreamsCommand,
    timeMs = this.#parts.environment.clock.wallMs(),
  ): Promise<StreamsResult> {
    const stamp = { timeMs, featureLevel: this.#parts.cluster.featureLevel() };
    return (await replica.propose(encodeCommand(command, stamp))).result;
  }
}

const changedMeanwhile = (stream: string): LogboomError =>
  new LogboomError('STREAM_EPOCH_MISMATCH', `${stream} has changed since the recovery was planned; run it again.`, {
    facts: { stream },
  });
