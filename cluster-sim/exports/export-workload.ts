/** A topic and its export: a writer, and an operator who grows, recreates, pauses and flushes, until all is in objects. */
import { isLogboomError } from '../../src/lib/base/errors.js';
import { shardName } from '../../src/lib/base/shards.js';
import type { Connection } from '../../src/client/routing/connection.js';
import { methods } from '../../src/lib/proto/methods.js';
import { Actor, type ActorPlace } from '../clients/actor.js';
import type { ClientProcess } from '../clients/client-machine.js';
import type { ExportPlan } from '../plan.js';
import type { ExportBook } from './export-book.js';
import { exportsLocation, type ExportWorld } from './export-world.js';

const topic = 'exported';
const name = 'archive';
const location = `${exportsLocation}/${name}`;
const recordBytes = 100;
/** More than any run writes. */
const holdBytes = 64 * 1024 * 1024;
/** As docs/read/groups.md promises. */
const holdTakesMs = 1000;
const idempotent = { idempotent: true };
/** What the store's faults, a pause and a topic that is created again are answered with. */
const expectedReasons = ['EXPORT_FAILED', 'EXPORT_LOCATION_UNUSABLE', 'STREAM_NOT_FOUND'] as const;

export class ExportWorkload extends Actor {
  readonly #plan: ExportPlan;
  readonly #book: ExportBook;
  readonly #process: ClientProcess;
  readonly #connection: Connection;
  #shardCount = 0;
  /** By shard: the end of what was acknowledged in the topic as it is now. */
  #ends: number[] = [];
  #issued = 0;
  #isTopicChanging = false;
  #appending: Promise<unknown> = Promise.resolve();

  constructor(place: ActorPlace, plan: ExportPlan, world: ExportWorld) {
    super(place, 'export', 'operator of an export');
    this.#plan = plan;
    this.#book = world.bookOf(location);
    this.#process = this.startProcess();
    this.#connection = this.connect(this.#process);
  }

  async run(): Promise<void> {
    await this.#createTopic();
    await this.#insist(() => this.#createExport());
    await this.cluster.world.sleep(holdTakesMs);
    await Promise.all([this.#write(), this.#operate()]);
    await this.#insist(async () => {
      // A pause that had no answer may arrive at any time.
      await this.#connection.unary(methods.ResumeExport, { name }, idempotent);
      await this.#flush(true);
    });
    this.cluster.count('exports that ended without lag');
    this.#connection.close();
    await this.#process.client.close();
  }

  protected override isExpected(error: unknown): boolean {
    return expectedReasons.some((reason) => isLogboomError(error, reason)) || super.isExpected(error);
  }

  async #createTopic(): Promise<void> {
    const { shards, retentionBytes } = this.#plan;
    await this.#insist(() => this.#process.client.topics.create(topic, { shards, retentionBytes, ifNotExists: true }));
    this.#shardCount = shards;
    this.#ends = [];
  }

  async #createExport(): Promise<void> {
    const { fileBytes, fileAgeMs, hasHold } = this.#plan;
    const definition = { name, topic, location, fileBytes, fileAgeMs, holdBytes: hasHold ? holdBytes : 0 };
    // An attempt that failed may have left its marker.
    await this.#connection
      .unary(methods.CreateExport, { definition, adopt: true }, idempotent)
      .catch((error: unknown) => {
        if (!isLogboomError(error, 'EXPORT_ALREADY_EXISTS')) throw error;
      });
  }

  async #write(): Promise<void> {
    while (this.isRunning()) {
      if (!this.#isTopicChanging) await (this.#appending = this.attempt(() => this.#append()));
      await this.sleep(this.random.exponential(150));
    }
  }

  async #append(): Promise<void> {
    const shard = this.random.integer(0, this.#shardCount - 1);
    const values = Array.from({ length: this.random.integer(1, 4) }, () =>
      `${topic}-${(this.#issued += 1)}`.padEnd(recordBytes, '-.'),
    );
    const { firstSeq, streamEpoch } = await this.#process.client.append(shardName(topic, shard), values);
    this.#book.acknowledged({ shard, epoch: streamEpoch, fromSeq: firstSeq, values });
    this.#ends[shard] = firstSeq + values.length;
  }

  async #operate(): Promise<void> {
    const { random } = this;
    let recreatesAtMs = this.#plan.recreatesAtMs ?? Infinity;
    while (this.isRunning()) {
      await this.sleep(random.exponential(2000));
      if (this.cluster.world.nowMs >= recreatesAtMs) {
        recreatesAtMs = Infinity;
        await this.#recreate();
      }
      if (this.#shardCount < this.#plan.shardsMax && random.chance(0.2)) await this.#grow();
      if (random.chance(0.1)) await this.#pause();
      if (random.chance(0.3)) await this.attempt(() => this.#flush(false));
    }
  }

  async #grow(): Promise<void> {
    const shards = this.#shardCount + 1;
    await this.#insist(() => this.#process.client.topics.update(topic, { shards }));
    this.#shardCount = shards;
    this.cluster.count('topics of exports grown');
  }

  /** Each deletion names the epoch, so that one that arrives late does not take the new topic. */
  async #recreate(): Promise<void> {
    this.#isTopicChanging = true;
    await this.#appending;
    let expectedEpoch = 0;
    await this.#insist(async () => {
      const { stream } = await this.#connection.unary(methods.GetStream, { name: topic }, idempotent);
      expectedEpoch = stream?.epoch ?? 0;
    });
    await this.#insist(() =>
      this.#connection
        .unary(methods.DeleteTopic, { name: topic, expectedEpoch }, idempotent)
        .catch((error: unknown) => {
          if (!isLogboomError(error, 'STREAM_NOT_FOUND')) throw error;
        }),
    );
    await this.#createTopic();
    this.#isTopicChanging = false;
    this.cluster.count('topics of exports created again');
  }

  async #pause(): Promise<void> {
    await this.attempt(() => this.#connection.unary(methods.PauseExport, { name }, idempotent));
    await this.sleep(this.random.exponential(3000));
    await this.#insist(() => this.#connection.unary(methods.ResumeExport, { name }, idempotent));
    this.cluster.count('exports paused');
  }

  /** @param isLast nobody writes any more, so also the records of appends without an answer count */
  async #flush(isLast: boolean): Promise<void> {
    const describe = () => this.#connection.unary(methods.DescribeExport, { name }, idempotent);
    const ends = isLast ? (await describe()).shards.map(({ endSeq }) => endSeq) : [];
    const acknowledged = [...this.#ends];
    await this.#connection.unary(methods.FlushExport, { name }, idempotent);
    const { shards, export: summary } = await describe();
    const { hasHold, retentionBytes } = this.#plan;
    for (let index = 0; index < this.#shardCount; index++) {
      const shard = shards[index];
      if (shard === undefined || shard.streamEpoch === 0) {
        if (isLast) return this.#flush(isLast);
        continue;
      }
      const endSeq = Math.max(ends[index] ?? 0, acknowledged[index] ?? 0);
      this.#book.flushed(shard, endSeq, retentionBytes > 0 && !hasHold);
    }
    this.cluster.count('exports flushed');
    if (summary?.lostRecords !== 0) this.cluster.count('gaps reported by exports');
  }

  async #insist(work: () => Promise<unknown>): Promise<void> {
    while (!(await this.attempt(work)));
  }
}
