/** The streams of one cluster that a group, an export and a state follow. They are written whenever the operator's are. */
import type { LogboomClient } from '../../../src/client/index.js';
import { shardName } from '../../../src/lib/base/shards.js';
import { Actor } from '../../clients/actor.js';
import type { HoldersPlan } from '../../plan.js';
import type { Operator } from '../operator.js';
import { HeldStream } from './held-stream.js';

export const heldTopic = 'held';
const stateStream = 'held-state';
const appendEveryMs = 800;

export class Holdings extends Actor {
  readonly operator: Operator;
  readonly plan: HoldersPlan;
  /** The shards of the topic that the group and the export share. */
  readonly shards: readonly HeldStream[];
  readonly state: HeldStream;
  /** The ids of the records that have reached the group, in any cluster. */
  readonly delivered: Set<string>;
  readonly #client: LogboomClient;
  /** The streams that are to get a record although the operator has paused. */
  readonly #wanted = new Set<HeldStream>();
  readonly #reachableAtMs: number;
  #exists: boolean;
  /** No stream has gone back or begun an epoch since this time. */
  #settledAtMs = Infinity;

  /** @param earlier of the cluster whose disks or snapshots this one begins with */
  constructor(operator: Operator, plan: HoldersPlan, earlier: Holdings | undefined) {
    const { cluster, writer } = operator;
    super({ cluster, id: 3, isRunning: () => writer.state !== 'abandoned' }, 'holders', `writer of ${cluster.name}`);
    this.operator = operator;
    this.plan = plan;
    this.shards = Array.from(
      { length: plan.export.shards },
      (_, shard) => new HeldStream(shardName(heldTopic, shard), operator, earlier?.shards[shard]),
    );
    this.state = new HeldStream(stateStream, operator, earlier?.state);
    this.delivered = earlier?.delivered ?? new Set();
    this.#exists = earlier !== undefined;
    this.#reachableAtMs = cluster.world.nowMs + this.random.pick([0, 12_000, 12_000]);
    this.#client = this.startProcess().client;
    const writing = [...this.shards, this.state].map((stream) => this.#write(stream));
    void Promise.all(writing).then(() => this.#client.close());
  }

  /** Holders often reach a copy of the cluster late, so that its records have passed their positions and only a stamp can tell. */
  get isReachable(): boolean {
    return !this.operator.hasRival || this.cluster.world.nowMs >= this.#reachableAtMs;
  }

  async create(): Promise<void> {
    const { operator, shards } = this;
    const { topics } = operator.client;
    await operator.insist('a topic', () => topics.create(heldTopic, { shards: shards.length, ifNotExists: true }));
    await operator.insist('a topic', () => topics.create(stateStream, { shards: 1, ifNotExists: true }));
    this.#exists = true;
  }

  /** Resolves when every stream has got further records. */
  async writeToAll(): Promise<void> {
    for (const stream of [...this.shards, this.state]) this.#wanted.add(stream);
    await this.operator.until('records for the holders', () => this.#wanted.size === 0);
  }

  /** Returns whether a holder that began at that time may have a position that is not valid any more. */
  mayHaveGoneBackSince(timeMs: number): boolean {
    return this.operator.hasRival || timeMs < this.#settledAtMs;
  }

  /** Call it before the streams begin new epochs for no fault of their own. */
  unsettle(): void {
    this.#settledAtMs = Infinity;
  }

  /** Call it when the cluster has recovered from a mistake. */
  settle(): void {
    const { nowMs } = this.cluster.world;
    if (this.mayHaveGoneBackSince(nowMs)) this.#settledAtMs = nowMs;
  }

  protected override isExpected(error: unknown): boolean {
    return !this.isRunning() || super.isExpected(error);
  }

  async #write(stream: HeldStream): Promise<void> {
    const { random } = this;
    while (this.isRunning()) {
      const isWanted = this.#wanted.has(stream);
      if (isWanted || (this.#exists && this.operator.writer.state === 'writing')) {
        const isStored = await this.attempt(() => stream.append(this.#client, random.integer(1, 3)));
        if (isStored && isWanted) this.#wanted.delete(stream);
      }
      await this.sleep(random.between(0, 2 * appendEveryMs));
    }
  }
}
