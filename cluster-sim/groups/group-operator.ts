/** Creates the topic and lets it grow, watches the group's checkpoints, resets them, and at the end waits for the lag to go. */
import { isLogboomError } from '../../src/lib/base/errors.js';
import type { Connection } from '../../src/client/routing/connection.js';
import { GroupStart } from '../../src/lib/proto/generated/logboom/v1/groups.js';
import { methods, type RequestInit, type ResponseOf } from '../../src/lib/proto/methods.js';
import type { ClientProcess } from '../clients/client-machine.js';
import { epochMs } from '../nodes/node-clock.js';
import { GroupActor, type ActorParts } from './group-actor.js';
import { groupName as group, recordBytes, topicName as topic } from './group-books.js';

/** More than any run writes. */
const holdBytes = 64 * 1024 * 1024;
/** As docs/read/groups.md promises. */
const holdTakesMs = 1000;
const lookEveryMs = 400;
const growEveryMs = 10_000;
const idempotent = { idempotent: true };

export class GroupOperator extends GroupActor {
  /** As far as it was acknowledged. */
  shardCount = 0;
  /** What it saw last of the lag. */
  progress = '';
  readonly #process: ClientProcess;
  readonly #connection: Connection;
  #checkpoints: readonly { readonly shard: number; readonly nextSeq: number }[] = [];

  constructor(parts: ActorParts) {
    super(parts, 'operator');
    this.#process = this.startProcess();
    this.#connection = this.connect(this.#process);
  }

  async createTopic(): Promise<void> {
    const { shards, retentionBytes, growth } = this.plan;
    const { topics } = this.#process.client;
    await this.#insist(async () => {
      const created = growth
        ? topics.ensure(topic)
        : topics.create(topic, { shards, retentionBytes, ifNotExists: true });
      // EnsureTopic does not finish an interrupted creation, so the topic may have one shard.
      this.shardCount = (await created).shardCount;
    });
  }

  /** The group exists by now. */
  async setHold(): Promise<void> {
    const request = { group, hold: { topic, bytes: holdBytes } };
    await this.#insist(() => this.#connection.unary(methods.UpdateGroup, request, idempotent));
    await this.cluster.world.sleep(holdTakesMs);
  }

  async run(): Promise<void> {
    const { random, plan } = this;
    while (this.isRunning()) {
      await this.attempt(() => this.#look());
      if (plan.growth !== undefined) await this.attempt(() => this.#countShards());
      if (this.#mayGrow() && random.chance(lookEveryMs / (plan.growth ? growEveryMs / 2 : growEveryMs)))
        await this.#grow();
      if (plan.resetEveryMs > 0 && random.chance(lookEveryMs / plan.resetEveryMs)) await this.#reset();
      if (random.chance(0.1)) await this.attempt(() => this.#describe());
      await this.sleep(random.exponential(lookEveryMs));
    }
  }

  /** Resolves when the group has committed every record. Nobody writes any more. */
  async awaitNoLag(): Promise<void> {
    for (let isDone = false; !isDone; await this.cluster.world.sleep(lookEveryMs)) {
      await this.attempt(async () => {
        const { group: summary, shards } = await this.#describe();
        if (this.plan.growth !== undefined && (await this.#countShards()) !== shards.length) return;
        this.progress = shards
          .map(
            ({ shard, memberId, lagRecords, error }) => `shard ${shard} of "${memberId}" lags ${error || lagRecords}`,
          )
          .join(', ');
        if (summary?.lagRecords !== 0) return;
        if (shards.length !== this.shardCount)
          this.broken(`the group has ${shards.length} of ${this.shardCount} shards`);
        await this.#look();
        for (const { shard, firstSeq, endSeq } of shards) this.books.ended(shard, firstSeq, endSeq);
        isDone = true;
      });
    }
    this.cluster.count('groups that ended without lag');
    this.#connection.close();
    await this.#process.client.close();
  }

  /** The books check the answer. */
  async #look(): Promise<void> {
    this.#checkpoints = (await this.#connection.unary(methods.GetCheckpoints, { group }, idempotent)).checkpoints;
  }

  async #describe(): Promise<ResponseOf<'DescribeGroup'>> {
    const described = await this.#connection.unary(methods.DescribeGroup, { group }, idempotent);
    const { hasHold, retentionBytes } = this.plan;
    if (hasHold && described.shards.some(({ lagRecords }) => lagRecords * recordBytes > 2 * retentionBytes))
      this.cluster.count('holds that kept records from retention');
    return described;
  }

  async #countShards(): Promise<number> {
    const { keyedShardCount } = this.books;
    const shardCount = Math.max(1, (await this.#process.client.streams.get(topic)).shardCount);
    this.cluster.verdict.require(
      shardCount <= (keyedShardCount ?? Infinity),
      'keyed-topics-do-not-grow',
      () => `${topic} has ${shardCount} shards, and had ${keyedShardCount} after a keyed append`,
    );
    if (shardCount > this.shardCount) this.cluster.count('topics that grew by themselves');
    this.shardCount = shardCount;
    return shardCount;
  }

  /** A topic that may grow by itself gets some time for that, because a growth by hand ends it. */
  #mayGrow(): boolean {
    const { growth, shardsMax, shards } = this.plan;
    if (this.shardCount >= shardsMax || growth?.keyedAfterMs !== undefined) return false;
    return growth === undefined || this.shardCount > shards || this.random.chance(0.3);
  }

  async #grow(): Promise<void> {
    const shards = Math.max(this.shardCount, this.plan.growth?.maxShards ?? 0) + 1;
    await this.#insist(() => this.#process.client.topics.update(topic, { shards }));
    this.shardCount = shards;
    this.cluster.count('topics of groups grown');
  }

  async #reset(): Promise<void> {
    const request = { group, topic, dryRun: this.random.chance(0.15), ...this.#drawTarget() };
    const isAnswered = await this.attempt(() =>
      this.#connection.unary(methods.ResetGroup, request, { idempotent: false }).catch((error: unknown) => {
        // Retention has deleted the position.
        if (!isLogboomError(error, 'RECORD_TRIMMED') || this.plan.retentionBytes === 0) throw error;
      }),
    );
    if (!isAnswered) this.cluster.count('group resets without an answer');
  }

  #drawTarget(): RequestInit<'ResetGroup'> {
    const { random } = this;
    // Mostly to a position: where such a reset leads is known also when its answer is lost.
    if (this.#checkpoints.length > 0 && random.chance(0.6)) {
      const { shard, nextSeq } = random.pick(this.#checkpoints);
      return { shards: [shard], seq: Math.max(0, nextSeq - random.integer(0, 20)) };
    }
    const shards = random.chance(0.5) ? [] : [random.integer(0, this.shardCount - 1)];
    const timeUnixMs = Math.floor(epochMs + this.cluster.world.nowMs - random.between(0, 10_000));
    const { GROUP_START_OLDEST: oldest, GROUP_START_NEWEST: newest } = GroupStart;
    return { shards, ...random.pick([{ timeUnixMs }, { end: oldest }, { end: newest }]) };
  }

  async #insist(work: () => Promise<unknown>): Promise<void> {
    while (!(await this.attempt(work)));
  }
}
