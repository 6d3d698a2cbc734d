/**
 * A consumer of Kafka's consumer protocol. The simulator has no Kafka listener, so it makes the listener's calls on the node. It
 * falls silent, is slow to give shards up, loses responses, restarts as a static member, and commits in epochs that have ended.
 */
import { isLogboomError, LogboomError } from '../../src/lib/base/errors.js';
import { shardName } from '../../src/lib/base/shards.js';
import type { Connection } from '../../src/client/routing/connection.js';
import { methods } from '../../src/lib/proto/methods.js';
import type { KafkaAssignment, KafkaMembers, KafkaProfile } from '../../src/services/groups/external-groups.js';
import type { ClientProcess } from '../clients/client-machine.js';
import { partitionOfStream } from '../stream-places.js';
import { GroupActor, type ActorParts } from './group-actor.js';
import { groupName as group, topicName as topic } from './group-books.js';

interface Lease {
  readonly memberId: string;
  readonly shard: number;
  readonly stream: string;
  /** Only the books use it. The server gets the epoch. */
  readonly generation: number;
  /** The member's epoch when it last had the lease. */
  epoch: number;
  nextSeq: number;
}

const sessionTimeoutMs = 4000;
const lostLeasesMax = 6;
const heartbeatWaitMs = 3000;

export class KafkaConsumer extends GroupActor {
  readonly #process: ClientProcess;
  readonly #connection: Connection;
  readonly #instanceId: string | undefined;
  readonly #profile: KafkaProfile;
  #runs = 0;
  #epoch = 0;
  #owned: Lease[] = [];
  #lost: Lease[] = [];
  #silentUntilMs = 0;
  #isEnded = false;
  /** It stays with a node until a call fails, so it also calls coordinators that were deposed. */
  #coordinator: number | undefined;

  constructor(parts: ActorParts) {
    super(parts, 'Kafka consumer');
    this.#process = this.startProcess();
    this.#connection = this.connect(this.#process);
    this.#instanceId = this.random.chance(0.5) ? this.name : undefined;
    const subscription = { assignor: 'uniform', topicNames: [topic], pattern: '', matches: [] };
    this.#profile = { clientId: this.name, clientHost: '', rebalanceTimeoutMs: 3000, ...subscription };
  }

  /** It goes on after the faults, to work off the lag, until this is called. */
  end(): void {
    this.#isEnded = true;
  }

  async run(): Promise<void> {
    while (!this.#isEnded) {
      if (!(await this.attempt(() => this.#step()))) this.#coordinator = undefined;
      await this.cluster.world.sleep(this.random.between(100, 500));
    }
    this.#connection.close();
    await this.#process.client.close();
  }

  protected override isExpected(error: unknown): boolean {
    return isLogboomError(error, 'MEMBER_FENCED') || super.isExpected(error);
  }

  get #memberId(): string {
    return `${this.name}, run ${this.#runs}`;
  }

  async #step(): Promise<void> {
    if (this.cluster.world.nowMs >= this.#silentUntilMs) {
      await this.#heartbeat();
      if (this.#isFaulty(300 / this.plan.mishapEveryMs)) await this.#drop();
    }
    for (const lease of this.#owned) await this.#workOn(lease);
    if (this.#lost.length > 0 && this.#isFaulty(0.4)) await this.#workOn(this.random.pick(this.#lost));
  }

  #isFaulty(odds: number): boolean {
    return this.cluster.faultsOn && this.random.chance(odds);
  }

  async #heartbeat(): Promise<void> {
    const claimed = this.#isFaulty(0.2) ? [...this.#owned, ...this.#lost] : this.#owned;
    const owned = this.#isFaulty(0.3) ? undefined : claimed.map(({ shard }) => ({ topic, shard }));
    const identity = { memberId: this.#memberId, instanceId: this.#instanceId, epoch: this.#epoch };
    const heartbeat = { ...identity, sessionTimeoutMs, profile: this.#profile, owned };
    const result = await this.#call((members) => members.heartbeat(group, heartbeat, {}), heartbeatWaitMs);
    if (this.#isFaulty(0.05)) return;
    if (typeof result !== 'string') return this.#takeUp(result);
    if (result.endsWith('-members') || result === 'profile-missing') this.broken(`a heartbeat gets ${result}`);
    if (this.#epoch > 0) this.cluster.count('Kafka consumers that joined again');
    this.#epoch = 0;
    this.#own([]);
  }

  async #takeUp({ epoch, shards }: KafkaAssignment): Promise<void> {
    const memberId = this.#memberId;
    if (epoch < Math.max(1, this.#epoch)) this.broken(`the epoch goes from ${this.#epoch} to ${epoch}`);
    this.#epoch = epoch;
    const earlier = [...this.#owned, ...this.#lost];
    const leases: Lease[] = [];
    for (const { shard, generation } of shards) {
      this.books.given(memberId, shard, generation);
      const known = earlier.find((lease) => lease.shard === shard && lease.generation === generation);
      const lease = known ?? {
        memberId,
        shard,
        stream: shardName(topic, shard),
        generation,
        epoch,
        nextSeq: await this.#committed(shard),
      };
      lease.epoch = epoch;
      leases.push(lease);
    }
    this.#own(leases);
  }

  async #committed(shard: number): Promise<number> {
    const { checkpoints } = await this.#connection.unary(methods.GetCheckpoints, { group }, { idempotent: true });
    return checkpoints.find((checkpoint) => checkpoint.shard === shard)?.nextSeq ?? 0;
  }

  #own(leases: Lease[]): void {
    this.#lost = [...this.#lost, ...this.#owned].filter((lease) => !leases.includes(lease)).slice(-lostLeasesMax);
    this.#owned = leases;
  }

  /** Falls silent, or leaves and comes back with another member id. */
  async #drop(): Promise<void> {
    this.#silentUntilMs = this.cluster.world.nowMs + this.random.between(0, 2) * sessionTimeoutMs;
    if (this.random.chance(0.5)) return;
    const identity = { memberId: this.#memberId, instanceId: undefined };
    this.#runs += 1;
    this.#epoch = 0;
    this.#own([]);
    await this.#call((members) => members.leave(group, identity, true, {}), heartbeatWaitMs);
  }

  /** A Kafka commit may move a checkpoint back, so the next one waits until this one can no longer take effect. */
  async #workOn(lease: Lease): Promise<void> {
    await this.readOn(this.#process, lease);
    const { memberId, shard, generation, epoch, nextSeq } = lease;
    const checkpoint = { topic, shard, nextSeq, streamEpoch: 0, metadata: '', commitTimeUnixMs: 0 };
    const onResponse = this.books.commit({ memberId, commits: [{ generation, checkpoint }] });
    const commits = [{ checkpoint, remove: false }];
    onResponse({ results: await this.#call((members) => members.commit(group, { memberId, epoch }, commits, {})) });
  }

  async #call<Result>(work: (members: KafkaMembers) => Promise<Result>, waitMs = Infinity): Promise<Result> {
    const { cluster } = this;
    const { world } = cluster;
    this.#coordinator ??= cluster.leaderOf(partitionOfStream('@groups', cluster.plan.partitions))?.id;
    const node = cluster.nodes.find(({ id }) => id === this.#coordinator);
    const { manager } = node ?? {};
    const server = node?.memberProgram?.server;
    const isServing = (): boolean => manager !== undefined && node?.isUp === true && node.manager === manager;
    const outcomes: PromiseSettledResult<Result>[] = [];
    if (server !== undefined && isServing()) {
      node?.clock.inProcess(() => {
        void Promise.allSettled([work(server.groups.external.members)]).then((settled) => outcomes.push(...settled));
      });
    }
    const untilMs = world.nowMs + waitMs;
    while (outcomes.length === 0 && isServing() && world.nowMs < untilMs) await world.sleep(this.random.between(1, 40));
    const [outcome] = outcomes;
    if (outcome === undefined || !isServing())
      throw new LogboomError('SHUTTING_DOWN', 'the coordinator has not answered');
    if (outcome.status === 'rejected') throw outcome.reason as Error;
    return outcome.value;
  }
}
