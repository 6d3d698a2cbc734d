/**
 * The books of a run's consumer group. They are kept from the calls on the wire, attempt by attempt, so they depend neither on
 * how the server stores a group nor on what the client library makes of an answer.
 */
import { shardName } from '../../src/lib/base/shards.js';
import { methods, type Method, type RequestOf, type ResponseOf } from '../../src/lib/proto/methods.js';
import { DeliveryBook } from './delivery-book.js';
import { GroupCheckpointBook, type Reset } from './group-checkpoint-book.js';
import { LeaseBook } from './lease-book.js';
import type { StreamBooks } from '../checkers/stream-books.js';
import type { CallWatcher } from '../network/grpc.js';
import type { Cluster } from '../nodes/cluster.js';
import type { GroupPlan } from '../plan.js';
import { partitionOfStream } from '../stream-places.js';

export const groupName = 'consumers';
export const topicName = 'consumed';
export const recordBytes = 40;

/** In the books of streams, the topic's shards are numbered from here. */
const firstStreamIndex = 210;
/** The topic is never deleted. */
const onlyEpoch = 1;
const text = new TextDecoder();

interface ShardBooks {
  readonly index: number;
  readonly resets: Reset[];
  readonly leases: LeaseBook;
  readonly checkpoints: GroupCheckpointBook;
  readonly deliveries: DeliveryBook;
  /** The node that coordinated when the shard's lease was last given or renewed. */
  coordinator: number | undefined;
}

interface MemberCommits {
  readonly memberId: string;
  readonly commits: readonly {
    readonly generation: number;
    readonly checkpoint?: { readonly shard: number; readonly nextSeq: number } | undefined;
  }[];
}

interface GivenRecord {
  readonly shard: number;
  readonly seq: number;
  readonly value: Uint8Array;
}

export class GroupBooks {
  /** The number of shards that the topic had after a keyed append was acknowledged. */
  keyedShardCount: number | undefined;
  readonly #cluster: Cluster;
  readonly #streams: StreamBooks;
  readonly #plan: GroupPlan;
  readonly #shards: readonly ShardBooks[];
  readonly #watchers: ReadonlyMap<string, (request: Buffer) => ReturnType<CallWatcher>>;

  constructor(cluster: Cluster, streams: StreamBooks, plan: GroupPlan) {
    this.#cluster = cluster;
    this.#streams = streams;
    this.#plan = plan;
    const { verdict } = cluster;
    this.#shards = Array.from({ length: plan.shardsMax }, (_, index) => {
      const name = `shard ${index} of ${topicName} (checkpoints in p${this.#partition})`;
      const resets: Reset[] = [];
      return {
        index,
        resets,
        leases: new LeaseBook(verdict, name),
        checkpoints: new GroupCheckpointBook(verdict, name, resets),
        deliveries: new DeliveryBook(verdict, name, resets),
        coordinator: undefined,
      };
    });
    this.#watchers = new Map([
      watcherOf(methods.GroupHeartbeat, (request) => this.#heartbeat(request)),
      watcherOf(methods.CommitCheckpoints, (request) => this.commit(request)),
      watcherOf(methods.GetCheckpoints, () => this.#read()),
      watcherOf(methods.ResetGroup, (request) => this.#reset(request)),
    ]);
  }

  readonly watch: CallWatcher = (path, request) => this.#watchers.get(path)?.(request);

  /** Whether the group's start is decided: it owes its members whatever is written from now on. */
  hasBegun(shardCount: number): boolean {
    return this.#shards.slice(0, shardCount).every(({ leases }) => leases.newest > 0);
  }

  issued(values: readonly string[]): void {
    this.#streams.issued(values);
  }

  written(shard: number, firstSeq: number, values: readonly string[]): void {
    this.#streams.acknowledged(firstStreamIndex + shard, onlyEpoch, firstSeq, values);
  }

  /** For a member whose heartbeats are no calls of the API. */
  given(memberId: string, shard: number, generation: number): void {
    this.#remark(`${memberId} is given shard ${shard}, generation ${generation}`);
    this.#shard(shard).leases.given(memberId, generation);
  }

  /** For a member that says itself where it goes on; of the others, their leases do. */
  resumes(member: string, shard: number, nextSeq: number): void {
    this.#shard(shard).deliveries.leased(member, nextSeq);
  }

  /** @param member the `client_id` of its heartbeats */
  delivered(member: string, { shard, seq, value }: GivenRecord): void {
    const { deliveries } = this.#shard(shard);
    this.#cluster.count(seq < deliveries.frontier ? 'records given to a group again' : 'records given to a group');
    deliveries.delivered(member, seq);
    this.#streams.read(firstStreamIndex + shard, onlyEpoch, [{ seq, value: text.decode(value) }]);
  }

  lost(member: string, shard: number, fromSeq: number, toSeq: number): void {
    const { deliveries } = this.#shard(shard);
    this.#remark(`${member} has lost seq ${fromSeq} up to ${toSeq} of shard ${shard}`);
    // One that lags behind its successor loses only what the group has processed.
    this.#cluster.verdict.require(
      !this.#plan.hasHold || toSeq <= deliveries.frontier,
      'every-record-reaches-the-group',
      () => `${shardName(topicName, shard)}: seq ${deliveries.frontier} up to ${toSeq} is lost in spite of a hold`,
    );
    deliveries.lost(member, fromSeq, toSeq);
  }

  /** When nobody writes any more, and the server says that the group has no lag. */
  ended(shard: number, firstSeq: number, endSeq: number): void {
    const written = this.#streams.floor(firstStreamIndex + shard)?.nextSeq ?? 0;
    this.#shard(shard).deliveries.ended(firstSeq, Math.max(endSeq, written));
  }

  get #partition(): number {
    return partitionOfStream('@groups', this.#cluster.plan.partitions);
  }

  #heartbeat({ memberId, clientId, owned }: RequestOf<'GroupHeartbeat'>): OnResponse<'GroupHeartbeat'> {
    const before = this.#shards.map(({ leases, checkpoints }) => ({ newest: leases.newest, floor: checkpoints.floor }));
    return ({ shards }) => {
      for (const { lease, nextSeq } of shards) {
        const { shard: index = -1, generation = 0 } = lease ?? {};
        const shard = this.#shard(index);
        const { leases, checkpoints, deliveries } = shard;
        const isRenewed = owned.some((other) => other.shard === index && other.generation === generation);
        const coordinator = this.#cluster.leaderOf(this.#partition)?.id ?? shard.coordinator;
        if (isRenewed && coordinator !== shard.coordinator) this.#cluster.count('leases kept under a new coordinator');
        shard.coordinator = coordinator;
        if (generation > leases.newest && (leases.ownerOf(leases.newest) ?? memberId) !== memberId)
          this.#cluster.count('shards that changed their owner');
        leases.given(memberId, generation);
        if (isRenewed) continue;
        this.#remark(`${clientId} is given shard ${index}, generation ${generation}, at seq ${nextSeq}`);
        const known = before[index];
        if (known !== undefined && generation > known.newest) checkpoints.read(nextSeq, known.floor);
        deliveries.checkpoint(nextSeq);
        deliveries.leased(clientId, nextSeq);
      }
    };
  }

  /** Call it when the commit is sent, and its result with the response. */
  commit({ memberId, commits }: MemberCommits): OnResponse<'CommitCheckpoints'> {
    const sentMs = this.#cluster.world.nowMs;
    const sent = commits.map(({ checkpoint, generation }) => {
      const { shard: index = -1, nextSeq = 0 } = checkpoint ?? {};
      const shard = this.#shard(index);
      shard.deliveries.checkpoint(nextSeq);
      return { shard, nextSeq, generation, inForce: shard.leases.inForce };
    });
    return ({ results }) => {
      for (const [at, { shard, nextSeq, generation, inForce }] of sent.entries()) {
        const reason = results[at]?.reason ?? 'no result';
        this.#remark(`commit of seq ${nextSeq} in shard ${shard.index}, generation ${generation}: ${reason || 'ok'}`);
        if (reason !== '') {
          if (generation < inForce) this.#cluster.count('commits of lost leases refused');
          continue;
        }
        this.#cluster.count('commits of members accepted');
        shard.leases.accepted(memberId, generation, inForce);
        shard.checkpoints.reached(nextSeq, sentMs);
      }
    };
  }

  #read(): OnResponse<'GetCheckpoints'> {
    const sentMs = this.#cluster.world.nowMs;
    const before = this.#shards.map((shard) => ({ shard, floor: shard.checkpoints.floor }));
    return (response) => {
      for (const { shard, floor } of before) {
        const nextSeq = response.checkpoints.find((found) => found.shard === shard.index)?.nextSeq ?? 0;
        shard.checkpoints.read(nextSeq, floor);
        shard.checkpoints.reached(nextSeq, sentMs);
        shard.deliveries.checkpoint(nextSeq);
      }
    };
  }

  #reset({ shards, seq, dryRun }: RequestOf<'ResetGroup'>): OnResponse<'ResetGroup'> {
    // A dry run explains nothing: the books notice if it moves a checkpoint.
    if (dryRun) return () => {};
    const sent = this.#shards
      .filter(({ index }) => shards.length === 0 || shards.includes(index))
      .map((shard) => {
        const reset = { least: seq ?? 0, greatest: seq ?? Infinity, answeredMs: Infinity };
        shard.resets.push(reset);
        return { shard, reset, newest: shard.leases.newest };
      });
    return ({ resets }) => {
      this.#cluster.count('group resets');
      for (const { shard, reset, newest } of sent) {
        const nextSeq = resets.find((done) => done.shard === shard.index)?.newNextSeq;
        if (nextSeq === undefined) {
          shard.resets.splice(shard.resets.indexOf(reset), 1);
          continue;
        }
        this.#remark(`shard ${shard.index} is reset to seq ${nextSeq}`);
        Object.assign(reset, { least: nextSeq, greatest: nextSeq, answeredMs: this.#cluster.world.nowMs });
        shard.leases.reset(newest);
      }
    };
  }

  #shard(index: number): ShardBooks {
    const shard = this.#shards[index];
    if (shard === undefined) throw new RangeError(`${topicName} has no shard ${index}`);
    return shard;
  }

  #remark(what: string): void {
    if (this.#cluster.isWatched) this.#cluster.tell(0, this.#partition, what);
  }
}

type OnResponse<Name extends keyof typeof methods> = (response: ResponseOf<Name>) => void;

function watcherOf<Request, Response>(
  method: Method<Request, Response>,
  onRequest: (request: Request) => (response: Response) => void,
): [string, (request: Buffer) => ReturnType<CallWatcher>] {
  const watcher = (request: Buffer): ReturnType<CallWatcher> => {
    const onResponse = onRequest(method.request.decode(request));
    return (response) => onResponse(method.response.decode(response));
  };
  return [method.path, watcher];
}
