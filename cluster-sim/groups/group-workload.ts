/** A consumer group and all that goes on around it, from the creation of its topic until it has no lag. */
import { fifthFeatureLevel } from '../../src/lib/base/feature-level.js';
import { shardName } from '../../src/lib/base/shards.js';
import { BatchBuffer } from '../../src/client/append/batch-buffer.js';
import type { Connection } from '../../src/client/routing/connection.js';
import { methods } from '../../src/lib/proto/methods.js';
import type { StreamBooks } from '../checkers/stream-books.js';
import type { Cluster } from '../nodes/cluster.js';
import type { GroupPlan } from '../plan.js';
import { AgentFleet } from './agents.js';
import { GroupActor, type ActorParts } from './group-actor.js';
import { GroupBooks, recordBytes, topicName } from './group-books.js';
import { GroupOperator } from './group-operator.js';
import { strikeGrowth } from './growth-strikes.js';
import { KafkaConsumer } from './kafka-consumer.js';
import { LibraryMember } from './library-member.js';
import { RawMember } from './raw-member.js';

export class GroupWorkload {
  readonly #cluster: Cluster;
  readonly #plan: GroupPlan;
  readonly #books: GroupBooks;
  readonly #operator: GroupOperator;
  readonly #writer: TopicWriter;
  readonly #members: readonly (LibraryMember | KafkaConsumer)[];
  readonly #rawMembers: readonly RawMember[];
  readonly #agents: AgentFleet | undefined;
  readonly #keyedWriter: KeyedWriter | undefined;
  #awaited = 'its topic';

  constructor(cluster: Cluster, streams: StreamBooks, plan: GroupPlan, isRunning: () => boolean) {
    this.#cluster = cluster;
    this.#plan = plan;
    const books = (this.#books = new GroupBooks(cluster, streams, plan));
    let id = 0;
    const parts = (): ActorParts => ({ cluster, books, plan, id: (id += 1), isRunning });
    this.#operator = new GroupOperator(parts());
    this.#writer = new TopicWriter(parts());
    this.#members = [
      ...Array.from({ length: plan.members }, () => new LibraryMember(parts())),
      ...Array.from({ length: plan.kafkaMembers ?? 0 }, () => new KafkaConsumer(parts())),
    ];
    this.#rawMembers = Array.from({ length: plan.rawMembers }, () => new RawMember(parts()));
    this.#agents = plan.growth && new AgentFleet(parts);
    this.#keyedWriter = plan.growth && new KeyedWriter(parts());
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
    while (!this.#books.hasBegun(operator.shardCount)) await this.#cluster.world.sleep(100);
    this.#awaited = 'its operator, writer or raw members';
    if (this.#plan.hasHold) await operator.setHold();
    if (this.#plan.growth !== undefined) void strikeGrowth(this.#cluster);
    const writers = [this.#writer.run(() => operator.shardCount), this.#agents?.run(), this.#keyedWriter?.run()];
    await Promise.all([operator.run(), ...writers, ...rawMembers]);
    this.#awaited = "the check of its agents' lines";
    await this.#agents?.check();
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
    const process = this.startProcess();
    const { client } = process;
    const connection = this.plan.growth && this.connect(process);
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
        const stream = shardName(topicName, shard);
        const { firstSeq } = await (connection
          ? appendAsListener(connection, stream, values)
          : client.append(stream, values));
        this.books.written(shard, firstSeq, values);
      });
      await this.sleep(this.random.exponential(250));
    }
    connection?.close();
    await client.close();
  }
}

/** Only the appends of listeners without keys, and those of agents, let a topic grow by itself. */
function appendAsListener(
  connection: Connection,
  stream: string,
  values: readonly string[],
): Promise<{ firstSeq: number }> {
  const records = new BatchBuffer(0, 256, false);
  for (const value of values) {
    records.measure(value);
    records.add(value);
  }
  const batch = { recordCount: values.length, records: Buffer.from(records.payload) };
  return connection.unary(methods.Append, { stream, batch, fromIngest: true }, { stream, idempotent: false });
}

/** Appends once, at about the time when the topic would grow. */
class KeyedWriter extends GroupActor {
  constructor(parts: ActorParts) {
    super(parts, 'keyed writer');
  }

  async run(): Promise<void> {
    const afterMs = this.plan.growth?.keyedAfterMs;
    if (afterMs === undefined) return;
    const { client } = this.startProcess();
    await this.sleep(afterMs);
    for (let attempts = 1; this.isRunning() && this.books.keyedShardCount === undefined; attempts++) {
      const values = [`keyed-${attempts}`];
      this.books.issued(values);
      await this.attempt(async () => {
        // A node that has not learned of the level yet would not mark the topic.
        if (!this.cluster.nodes.every((node) => knowsLevel(node))) return this.sleep(200);
        await client.append(topicName, values);
        // An interrupted creation may still count the shards that it has planned.
        this.books.keyedShardCount = Math.max(this.plan.shards, (await client.streams.get(topicName)).shardCount);
        this.cluster.count('keyed appends to automatic topics');
      });
    }
    await client.close();
  }
}

const knowsLevel = (node: Cluster['nodes'][number]): boolean =>
  (node.memberProgram?.member?.view.featureLevel ?? fifthFeatureLevel) >= fifthFeatureLevel;
