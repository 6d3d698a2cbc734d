/**
 * A member that makes the calls itself, and breaks the rules that the client library keeps. It falls silent while it works on,
 * commits with leases long after it has lost them, and sends old commits again. The server alone must keep the group safe.
 */
import type { Connection } from '../../src/client/routing/connection.js';
import { GroupStart } from '../../src/lib/proto/generated/logboom/v1/groups.js';
import { methods } from '../../src/lib/proto/methods.js';
import type { ClientProcess } from '../clients/client-machine.js';
import { GroupActor, type ActorParts } from './group-actor.js';
import { groupName as group, topicName as topic } from './group-books.js';

interface Lease {
  readonly memberId: string;
  readonly shard: number;
  readonly generation: number;
  readonly stream: string;
  readonly streamEpoch: number;
  readonly firstSeq: number;
  nextSeq: number;
}

const lostLeasesMax = 6;

export class RawMember extends GroupActor {
  readonly #process: ClientProcess;
  readonly #connection: Connection;
  readonly #sessionTimeoutMs: number;
  #runs = 0;
  #owned: Lease[] = [];
  #lost: Lease[] = [];
  #silentUntilMs = 0;

  constructor(parts: ActorParts) {
    super(parts, 'raw member');
    this.#process = this.startProcess();
    this.#connection = this.connect(this.#process);
    this.#sessionTimeoutMs = this.random.pick([2000, 4000]);
  }

  /** It ends without a word: its leases have to expire. */
  async run(): Promise<void> {
    while (this.isRunning()) {
      await this.attempt(() => this.#step());
      await this.sleep(this.random.between(100, 900));
    }
    this.#connection.close();
    await this.#process.client.close();
  }

  get #memberId(): string {
    return `${this.name}, run ${this.#runs}`;
  }

  async #step(): Promise<void> {
    const { random } = this;
    const { nowMs } = this.cluster.world;
    if (nowMs >= this.#silentUntilMs) {
      await this.#heartbeat();
      if (random.chance(500 / this.plan.mishapEveryMs)) await this.#drop();
    }
    if (this.#owned.length > 0) await this.#workOn(random.pick(this.#owned));
    if (this.#lost.length > 0 && random.chance(0.4)) await this.#workOn(random.pick(this.#lost));
  }

  async #heartbeat(): Promise<void> {
    const memberId = this.#memberId;
    // Now and then it refuses to release what was taken from it.
    const claimed = this.random.chance(0.2) ? [...this.#owned, ...this.#lost] : this.#owned;
    const request = {
      group,
      memberId,
      clientId: this.name,
      topics: [topic],
      start: this.plan.startsAtNewest ? GroupStart.GROUP_START_NEWEST : GroupStart.GROUP_START_OLDEST,
      sessionTimeoutMs: this.#sessionTimeoutMs,
      owned: claimed.map(({ shard, generation }) => ({ topic, shard, generation })),
    };
    const { shards } = await this.#connection.unary(methods.GroupHeartbeat, request, { idempotent: true });
    this.#own(
      shards.map(({ lease, stream, streamEpoch, nextSeq }) => {
        const { shard = 0, generation = 0 } = lease ?? {};
        const known = claimed.find((other) => other.shard === shard && other.generation === generation);
        return known ?? { memberId, shard, generation, stream, streamEpoch, firstSeq: nextSeq, nextSeq };
      }),
    );
  }

  #own(leases: Lease[]): void {
    this.#lost = [...this.#lost, ...this.#owned].filter((lease) => !leases.includes(lease)).slice(-lostLeasesMax);
    this.#owned = leases;
  }

  /** Falls silent, or leaves and comes back as another member. */
  async #drop(): Promise<void> {
    this.#silentUntilMs = this.cluster.world.nowMs + this.random.between(0.5, 3) * this.#sessionTimeoutMs;
    if (this.random.chance(0.6)) return;
    const memberId = this.#memberId;
    this.#runs += 1;
    this.#own([]);
    await this.#connection.unary(methods.LeaveGroup, { group, memberId }, { idempotent: true });
  }

  async #workOn(lease: Lease): Promise<void> {
    const { memberId, shard, generation, streamEpoch } = lease;
    const isOld = lease.nextSeq > lease.firstSeq && this.random.chance(0.2);
    if (isOld) this.cluster.count('commits of older positions sent');
    else await this.readOn(this.#process, lease);
    const nextSeq = isOld ? this.random.integer(lease.firstSeq, lease.nextSeq - 1) : lease.nextSeq;
    const commits = [{ generation, checkpoint: { topic, shard, nextSeq, streamEpoch } }];
    await this.#connection.unary(methods.CommitCheckpoints, { group, memberId, commits }, { idempotent: true });
  }
}
