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
import { requireUnreserved, type NodeServiceParts } from '../../server/api/index.js';
import { streamsLimitsOf } from '../../server/cluster/common/partition-options.js';
import type { StreamsReplica } from '../../server/cluster/index.js';
import { overlaps, type SeqRange } from './seq-ranges.js';
import type { ShardSteps, StepAnswer, StepRequest } from './shard-steps.js';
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
const snapshotPollMs = 250;

export class ShardLeader implements ShardSteps {
  readonly #parts: ShardLeaderParts;
  /** One step changes a stream at a time, which bounds the memory. */
  readonly #turn = new Semaphore(1);

  constructor(parts: ShardLeaderParts) {
    this.#parts = parts;
  }

  async inspect({ stream, snapshotLsn }: StepRequest<'inspect'>, signal: AbortSignal): Promise<StepAnswer<'inspect'>> {
    const replica = await this.#leading(stream, signal);
    const isOwnHistory = hasArchived(replica, snapshotLsn);
    const live = replica.machine.ownerOfName(stream);
    if (live === undefined) return { isOwnHistory };
    const { id, epoch, forks, firstSeq, nextSeq, recovery } = live;
    const lost = replica.machine.segments.lostOf(id).map(({ fromSeq, toSeq }) => ({ fromSeq, toSeq }));
    const flags = {
      isAutomatic: live.isAutomatic === true,
      isDeleting: live.sharding?.isDeleting === true,
      isReserved: live.fencingToken === ownTopicMark,
    };
    return { isOwnHistory, live: { id, epoch, forks, firstSeq, nextSeq, recovery, lost, ...flags } };
  }

  begin(request: StepRequest<'begin'>, signal: AbortSignal): Promise<null> {
    const { environment, configuration } = this.#parts;
    const { stream: name, manifest, endSeq, topic } = request;
    return this.#inTurn(name, signal, async (replica, live) => {
      const source = await this.#open(replica, request);
      const isBegun = (stream: StreamView | undefined): boolean =>
        stream?.recovery !== undefined && forkSeqOf(stream, source.stream.epoch) === endSeq;
      if (isBegun(live)) return null;
      const { timeResets, ...old } = await source.streamUpTo(endSeq);
      const creation = { name: topicOfStream(name), config: request.config, fencingToken: '', ifNotExists: true };
      const { config, streamsMax } = createStreamCommand(creation, old.epoch, streamsLimitsOf(configuration));
      const shardCount = shardIndexOf(name) === 0 ? topic.shardCount : 0;
      const sharding = { topicId: topic.id, revision: 1, shardCount, plannedShards: shardCount, isDeleting: false };
      const result = await this.#propose(replica, {
        type: 'recover-stream',
        stream: {
          ...old,
          bytesBefore: old.bytesThrough,
          config,
          sharding: topic.shardCount > 1 ? sharding : undefined,
          isClosed: undefined,
          recovery: undefined,
        },
        timeResets,
        manifest,
        salt: restoreSalt(environment.clock.wallMs(), nextIdentity(environment.random)),
        streamsMax,
      });
      if (!isBegun(expectResult(result, 'stream-created').stream)) throw changedMeanwhile(name);
      return null;
    });
  }

  /** Puts the newest records of the range back that the stream lacks. The answer has the seq below which it may lack more. */
  fill(request: StepRequest<'fill'>, signal: AbortSignal): Promise<StepAnswer<'fill'>> {
    const { sealing, environment } = this.#parts;
    return this.#inTurn(request.stream, signal, async (replica, live) => {
      const source = await this.#open(replica, request);
      source.requireRange(request);
      const sharedSeq = live?.id === source.stream.id ? Infinity : live && forkSeqOf(live, source.stream.epoch);
      if (live === undefined || request.toSeq > (sharedSeq ?? 0)) throw changedMeanwhile(request.stream);
      if (await sealing.waitsForSnapshot(replica.partitionId)) {
        await sleep(environment.clock, snapshotPollMs, signal);
        return { nextSeq: request.toSeq, bytes: 0 };
      }
      for (let attempt = 1; ; attempt += 1) {
        try {
          return await this.#fillOnce({ ...request, replica, streamId: live.id, source, signal });
        } catch (error) {
          if (!isLogboomError(error, 'SEQ_MISMATCH') || attempt === attemptsMax) throw error;
        }
      }
    });
  }

  finish({ stream, erasures, endSeq }: StepRequest<'finish'>, signal: AbortSignal): Promise<null> {
    return this.#inTurn(stream, signal, async (replica, live) => {
      if (live?.recovery === undefined) throw changedMeanwhile(stream);
      if (!isRecovering(live)) return null;
      if (live.nextSeq !== endSeq) throw changedMeanwhile(stream);
      const source = await this.#open(replica, { stream, manifest: live.recovery.manifest, erasures });
      const command = { type: 'recover-producers', streamId: live.id } as const;
      await source.forEachProducerEntry((entries) => this.#change(replica, { ...command, entries, isLast: false }));
      await this.#change(replica, { ...command, entries: [], isLast: true });
      this.#parts.snapshots.close();
      return null;
    });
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
    if (hasArchived(replica, source.lsn)) return source;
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

  async #propose(replica: StreamsReplica, command: StreamsCommand): Promise<StreamsResult> {
    const { environment, cluster } = this.#parts;
    const stamp = { timeMs: environment.clock.wallMs(), featureLevel: cluster.featureLevel() };
    return (await replica.propose(encodeCommand(command, stamp))).result;
  }
}

const hasArchived = ({ segments }: StreamsReplica, lsn: number): boolean => segments.cold.holds({ sealLsn: lsn });

const changedMeanwhile = (stream: string): LogboomError =>
  new LogboomError('STREAM_EPOCH_MISMATCH', `${stream} has changed since the recovery was planned; run it again.`, {
    facts: { stream },
  });
