/** A consumer group and all that goes on around it, from the creation of its topic until it has no lag. */
import { shardName } from '../../src/lib/base/shards.js';
import type { StreamBooks } from '../checkers/stream-books.js';
import type { Cluster } from '../nodes/cluster.js';
import type { GroupPlan } from '../plan.js';
import { GroupActor, type ActorParts } from './group-actor.js';
import { GroupBooks, recordBytes, topicName } from './group-books.js';
import { GroupOperator } from './group-operator.js';
import { LibraryMember } from './library-member.js';
import { RawMember } from './raw-member.js';

export class GroupWorkload {
  readonly #cluster: Cluster;
  readonly #plan: GroupPlan;
  readonly #books: GroupBooks;
  readonly #operator: GroupOperator;
  readonly #writer: TopicWriter;
  readonly #members: readonly LibraryMember[];
  readonly #rawMembers: readonly RawMember[];
  #awaited = 'its topic';

  constructor(cluster: Cluster, streams: StreamBooks, plan: GroupPlan, isRunning: () => boolean) {
    this.#cluster = cluster;
    this.#plan = plan;
    const books = (this.#books = new GroupBooks(cluster, streams, plan));
    let id = 0;
    const parts = (): ActorParts => ({ cluster, books, plan, id: (id += 1), isRunning });
    this.#operator = new GroupOperator(parts());
    this.#writer = new TopicWriter(parts());
    this.#members = Array.from({ length: plan.members }, () => new LibraryMember(parts()));
    this.#rawMembers = Array.from({ length: plan.rawMembers }, () => new RawMember(parts()));
  }

  /** For the report of a run that does not end. */
  get name(): string {
    return `a group that waits for ${this.#awaited} ${this.#operator.progress}`;
  }

  async run(): Promise<void> {
    const operator = this.#operator;
    await operator.createTopic();
    const members = this.#members.map((member) => member.run());
    const rawMembers = this.#rawMembers.map((member) => member.run());
    this.#awaited = 'its first leases';
    while (!this.#books.hasBegun) await this.#cluster.world.sleep(100);
    this.#awaited = 'its operator, writer or raw members';
    if (this.#plan.hasHold) await operator.setHold();
    await Promise.all([operator.run(), this.#writer.run(() => operator.shardCount), ...rawMembers]);
    this.#awaited = 'a lag of 0:';
    await operator.awaitNoLag();
    this.#awaited = 'its members to leave';
    for (const member of this.#members) member.end();
    await Promise.all(members);
  }
}

class TopicWriter extends GroupActor {
  #issued = 0;

  constructor(parts: ActorParts) {
    super(parts, 'writer');
  }

  async run(shardCount: () => number): Promise<void> {
    const { client } = this.startProcess();
    let known = shardCount();
    while (this.isRunning()) {
      // A group from the newest record could miss only what a new shard gets before its first lease.
      const isNew = this.plan.startsAtNewest && known < shardCount();
      const shard = isNew ? known++ : this.random.integer(0, shardCount() - 1);
      const values = Array.from({ length: this.random.integer(1, 4) }, () =>
        `${topicName}-${(this.#issued += 1)}`.padEnd(recordBytes, '.'),
      );
      this.books.issued(values);
      await this.attempt(async () => {
        const { firstSeq } = await client.append(shardName(topicName, shard), values);
        this.books.written(shard, firstSeq, values);
      });
      await this.sleep(this.random.exponential(250));
    }
    await client.close();
  }
}
