/** The operator deletes a topic or shortens its retention, and recovers it in runs that are killed, beside erasures and collection. */
import type { LogRecord, RecoveryPlan } from '../../src/client/index.js';
import { isLogboomError } from '../../src/lib/base/errors.js';
import { shardName } from '../../src/lib/base/shards.js';
import type { RandomStream } from '../engine/random.js';
import type { Mistake, Plan } from '../plan.js';
import { call, isSecret, MistakenRecords, unlessAbsent } from './mistaken-records.js';
import { NotYet, type Operator } from './operator.js';

type Deletion = Extract<Mistake, { readonly kind: 'deletion' }>;

const topic = 'mistaken';
const recoverableMs = 40_000;
const skewMsMax = 400;

/** The cluster collects each snapshot soon after its time. Its clocks catch up with the fastest, because the operator has to name a time. */
export function forRecovery({ snapshots, clocks }: Plan, random: RandomStream): Partial<Plan> {
  const aheadMs = Math.max(0, ...clocks.map(({ skewMs }) => skewMs));
  return {
    ...(snapshots && { snapshots: { ...snapshots, recoverableMs, graceMs: 10_000, collectEveryMs: 2500 } }),
    clocks: Array.from({ length: 3 }, () => ({ skewMs: aheadMs + random.integer(0, skewMsMax), drift: 0 })),
  };
}

export class DeletedTopic {
  readonly #operator: Operator;
  readonly #random: RandomStream;
  readonly #mistake: Deletion;
  readonly #records: MistakenRecords;
  #hasErased = false;
  /** Whether the recovery has asked for an erasure to be repeated. */
  #owesErasure = false;
  /** From this time of the world on, the snapshots may be gone. */
  #keptUntilMs = Infinity;

  constructor(operator: Operator, random: RandomStream, mistake: Deletion) {
    this.#operator = operator;
    this.#random = random;
    this.#mistake = mistake;
    this.#records = new MistakenRecords(operator, random);
  }

  async run(): Promise<void> {
    const operator = this.#operator;
    const random = this.#random;
    const { cluster, client } = operator;
    const { world } = cluster;
    const { shards, erases } = this.#mistake;
    const settings = { ...call, shards, localBytes: random.pick([0, 1]) };
    await operator.insist('a topic', () => client.topics.create(topic, settings));
    await this.#underFaults(() => this.#write(random.integer(5, 20), true));
    const early = cluster.liveSegments.filter(({ stream }) => stream.startsWith(topic));
    await this.#write(random.integer(5, 25), true);
    const live = new Set(cluster.liveSegments.map(({ sha256 }) => sha256));
    cluster.count('segments merged before a deletion', early.filter(({ sha256 }) => !live.has(sha256)).length);
    operator.writer.pause();
    if (erases === 'before') await this.#erase();
    await operator.insist('the last snapshots', () => operator.snapshotAll());
    this.#keptUntilMs = world.nowMs + recoverableMs;
    await world.sleep(2 * skewMsMax);
    const beforeUnixMs = random.pick(cluster.nodes).clock.wallMs();
    await world.sleep(3 * skewMsMax);
    await this.#write(3, false);
    await this.#err();
    if (erases === 'after') await this.#erase();
    operator.writer.resume();
    await world.sleep(random.pick([0, 5000, 15_000]));
    await this.#watched(() => this.#recover(beforeUnixMs));
    const mayBeGone = world.nowMs >= this.#keptUntilMs;
    if (this.#owesErasure) await this.#erase();
    await operator.insist('the recovered records', () => this.#check(mayBeGone));
    await operator.insist('the contents of the replicas', () => cluster.compareContents());
    if (!mayBeGone) cluster.count(`${this.#mistake.how} topics recovered`);
  }

  get #streams(): string[] {
    return Array.from({ length: this.#mistake.shards }, (_, shard) => shardName(topic, shard));
  }

  async #underFaults(work: () => Promise<unknown>): Promise<void> {
    const { cluster } = this.#operator;
    cluster.beginFaults();
    const timer = cluster.world.after(8000, () => cluster.endFaults());
    await work();
    timer.cancel();
    cluster.endFaults();
  }

  async #write(batches: number, isPromised: boolean): Promise<void> {
    const operator = this.#operator;
    const { client, cluster } = operator;
    const { shards } = await operator.insist('the shards', () => client.topics.ensure(topic, call));
    for (let batch = 0; batch < batches; batch += 1) {
      const { name, epoch } = this.#random.pick(shards);
      await this.#records.append(name, epoch, isPromised);
      await cluster.world.sleep(this.#random.between(0, 400));
    }
  }

  async #err(): Promise<void> {
    const operator = this.#operator;
    const { topics } = operator.client;
    const { how } = this.#mistake;
    if (how !== 'shortened') {
      await operator.insist('a deletion', () => topics.delete(topic, call).catch(unlessAbsent));
      // A sender creates the topic again, and the recovery takes its place for as long as it has no records.
      if (how === 'replaced' || this.#random.chance(0.3)) await this.#write(how === 'replaced' ? 3 : 0, false);
      return;
    }
    const retentionBytes = this.#random.pick([200, 400]);
    await operator.insist('a typo', () => topics.update(topic, { ...call, retentionBytes }));
    await this.#write(10, false);
    await operator.until('retention', async () =>
      (await topics.get(topic, call)).shards.every(({ storedBytes }) => storedBytes <= retentionBytes),
    );
    await operator.insist('a correction', () => topics.update(topic, { ...call, retentionBytes: 0 }));
  }

  /** A reader and the producers try the topic all through a recovery in place. */
  async #watched(recover: () => Promise<void>): Promise<void> {
    if (this.#mistake.how === 'replaced') return recover();
    const operator = this.#operator;
    const recovery = { isOver: false };
    const watch = async (): Promise<void> => {
      while (!recovery.isOver) {
        await operator.tryOnce(() => this.#look(this.#random.pick(this.#streams)).catch(unlessAbsent));
        await operator.cluster.world.sleep(this.#random.between(0, 300));
      }
    };
    await Promise.all([watch(), recover().finally(() => (recovery.isOver = true))]);
  }

  async #look(stream: string): Promise<void> {
    const operator = this.#operator;
    const { client, cluster } = operator;
    // This is a sender's empty topic.
    if ((await client.streams.get(stream, call)).nextSeq === 0) return;
    const records = await operator.read(stream);
    this.#records.checkPlaces(stream, records);
    const isDue = this.#mistake.how === 'deleted' && cluster.world.nowMs < this.#keptUntilMs;
    const missing = isDue ? this.#records.missingAt(stream, records) : undefined;
    const what = (): string => `${stream} can be read before the recovery has put "${missing}" back`;
    cluster.verdict.require(missing === undefined, 'topics-are-whole', what);
    await this.#records.repeatOneOf(records);
  }

  /** Two commands run side by side, and a third after their success. Their time moves a little. */
  async #recover(beforeUnixMs: number): Promise<void> {
    const operator = this.#operator;
    const command = (killChance: number): Promise<void> =>
      operator.insist('the recovery of a topic', async () => {
        const plan = await this.#plan(beforeUnixMs + this.#random.integer(0, skewMsMax));
        if (plan !== undefined) await this.#run(plan, killChance);
      });
    if (this.#mistake.erases === 'midway') {
      const plan = await operator.insist('a plan', () => this.#plan(beforeUnixMs));
      if (plan !== undefined) await operator.tryOnce(() => this.#run(plan, 1));
      await this.#erase();
      // This stands for a command that was suspended during the erasure.
      if (plan !== undefined) await operator.tryOnce(() => this.#run(plan, 0));
    }
    await this.#underFaults(() => Promise.all([command(0.5), command(0.2)]));
    await command(0);
  }

  /** Returns undefined if the snapshots have nothing, which `#check` judges. */
  async #plan(beforeUnixMs: number): Promise<RecoveryPlan | undefined> {
    try {
      return await this.#operator.client.recovery.plan(topic, { beforeUnixMs });
    } catch (error) {
      if (!isLogboomError(error, 'SNAPSHOT_NOT_FOUND') || 'manifest' in error.facts) throw error;
      return undefined;
    }
  }

  async #run(plan: RecoveryPlan, killChance: number): Promise<void> {
    const { client, cluster } = this.#operator;
    const despiteErasures = plan.laterErasures.length > 0;
    this.#owesErasure ||= despiteErasures && this.#hasErased && this.#mistake.erases !== 'before';
    if (plan.copiedRecords > 0 && plan.records > 0) cluster.count('topic recoveries resumed');
    const onProgress = (): void => {
      if (this.#random.chance(killChance)) throw new NotYet('the command was killed');
    };
    const { erasedRecords } = await client.recovery.run(plan, { despiteErasures, onProgress });
    cluster.count('erased records left out of a recovery', erasedRecords);
  }

  /** Erases the secrets that a search would find now. */
  async #erase(): Promise<void> {
    const operator = this.#operator;
    const { client, book, cluster } = operator;
    operator.writer.pause();
    await operator.insist('an erasure', async () => {
      const matches = [];
      const found = await client.topics.get(topic, call).catch(unlessAbsent);
      for (const { name: stream, epoch, partition } of found?.shards ?? []) {
        const secrets = (await operator.read(stream)).filter(({ text }) => isSecret(text));
        matches.push({ stream, epoch, ranges: secrets.flatMap(({ seq }) => [seq, seq + 1]) });
        if (secrets.length === 0) continue;
        book.purged = [...book.purged, partition];
        this.#keptUntilMs = cluster.world.nowMs;
      }
      await client.erasures.erase(JSON.stringify(matches), { ...call, topics: [topic] });
    });
    this.#hasErased = true;
    await operator.awaitErasures();
  }

  async #check(mayBeGone: boolean): Promise<void> {
    const { cluster } = this.#operator;
    const reads = new Map<string, LogRecord[]>();
    for (const stream of this.#streams)
      reads.set(stream, (await this.#operator.read(stream).catch(unlessAbsent)) ?? []);
    this.#records.checkTexts(reads, { mayBeGone, hasErased: this.#hasErased });
    if (this.#mistake.how === 'replaced') return;
    for (const [stream, records] of reads) {
      this.#records.checkPlaces(stream, records);
      const missing = mayBeGone ? undefined : this.#records.missingAt(stream, records);
      const what = (): string => `after a recovery, ${stream} lacks the seq of "${missing}"`;
      cluster.verdict.require(missing === undefined, 'nothing-acknowledged-is-lost', what);
      await this.#records.repeatOneOf(records);
      if (this.#mistake.erases === 'before')
        cluster.count(
          'erased records left out of a recovery',
          records.filter(({ erased, lost }) => erased && !lost).length,
        );
    }
  }
}
