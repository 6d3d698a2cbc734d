/** Rules and what they watch: writers of lines and of levels, and an operator who adds rules, shards and a topic, and lists and silences alerts. */
import { isLogboomError } from '../../src/lib/base/errors.js';
import { shardName } from '../../src/lib/base/shards.js';
import type { Alert, LogboomClient } from '../../src/client/index.js';
import { Actor, type ActorPlace } from '../clients/actor.js';
import type { AlertPlan } from '../plan.js';
import type { AlertWorld } from './alert-world.js';
import {
  kindOf,
  levelTopic,
  logRules,
  logTopics,
  metricRule,
  recordingRule,
  seriesName,
  type LogRule,
} from './rules.js';

const [firstTopic, laterTopic] = logTopics;
const levelShards = 2;

export class AlertWorkload extends Actor {
  readonly #plan: AlertPlan;
  readonly #books: Pick<AlertWorld, 'matches' | 'series' | 'isKnownToAll'>;
  readonly #client: LogboomClient;
  readonly #shardCounts = new Map<string, number>();
  readonly #rules = new Map<LogRule, 'sent' | 'in force'>();

  constructor(place: ActorPlace, plan: AlertPlan, books: AlertWorld) {
    super(place, 'alerts', 'operator of alerts');
    this.#plan = plan;
    this.#books = books;
    this.#client = this.startProcess().client;
    books.deleteRecordingRule = async () => {
      const { client } = this.startProcess();
      await this.#applyLevels(client, []);
      await client.close();
    };
  }

  async run(): Promise<void> {
    await Promise.all([this.#watchLines(), this.#watchLevels()]);
    await this.#client.close();
  }

  async #watchLines(): Promise<void> {
    await this.#createTopic(firstTopic);
    await this.attempt(() => this.#append());
    await this.#applyLogRule('Named');
    await Promise.all([this.#write(), this.#write(), this.#operate()]);
  }

  async #watchLevels(): Promise<void> {
    await this.#insist(() => this.#client.topics.create(levelTopic, { shards: levelShards, ifNotExists: true }));
    await this.#applyLevels(this.#client, [recordingRule]);
    await Promise.all([this.#list(), ...Array.from({ length: levelShards }, (_, shard) => this.#toggle(shard))]);
  }

  #applyLevels(client: LogboomClient, recordings: readonly (typeof recordingRule)[]): Promise<void> {
    const { forMs, intervalMs } = this.#plan;
    const group = { name: 'levels', intervalMs, rules: [{ ...metricRule, forMs }, ...recordings] };
    return this.#insist(() => client.alerts.apply('simulated', [group]));
  }

  async #createTopic(topic: string): Promise<void> {
    const { shards } = this.#plan;
    await this.#insist(() => this.#client.topics.create(topic, { shards, ifNotExists: true }));
    this.#shardCounts.set(topic, shards);
  }

  async #applyLogRule(alert: LogRule): Promise<void> {
    const labels = { kind: '{{ $labels.kind }}' };
    const rule = { alert, expr: logRules[alert], labels, keepFiringForMs: this.#plan.quietMs };
    this.#rules.set(alert, 'sent');
    await this.#insist(() => this.#client.alerts.apply('simulated', [{ name: alert, rules: [rule] }]));
    this.#rules.set(alert, 'in force');
  }

  async #write(): Promise<void> {
    while (this.isRunning()) {
      await this.attempt(() => this.#append());
      await this.sleep(this.random.exponential(400));
    }
  }

  async #append(): Promise<void> {
    const { random } = this;
    const [topic, shardCount] = random.pick([...this.#shardCounts]);
    const stream = shardName(topic, random.integer(0, shardCount - 1));
    const values = Array.from({ length: random.integer(1, 3) }, () =>
      random.chance(this.#plan.matchChance) ? `boom ${random.pick(['disk', 'heap', 'lock'])}` : 'all is well',
    );
    const rules: LogRule[] = topic === firstTopic ? ['Named', 'Open'] : ['Open'];
    const inForce = rules.filter((rule) => this.#rules.get(rule) === 'in force');
    const { firstSeq } = await this.#client.append(stream, values);
    for (const [index, kind] of values.map(kindOf).entries()) {
      if (kind === undefined) continue;
      const record = { stream, seq: firstSeq + index, kind };
      for (const rule of inForce) this.#books.matches.concerns(rule, record);
      for (const rule of rules) if (!this.#rules.has(rule)) this.#books.matches.precedes(rule, record);
      this.cluster.count('matching records acknowledged');
    }
  }

  async #operate(): Promise<void> {
    const grow = async (): Promise<void> => {
      const shards = (this.#shardCounts.get(firstTopic) ?? 0) + 1;
      await this.#insist(() => this.#client.topics.update(firstTopic, { shards }));
      this.#shardCounts.set(firstTopic, shards);
      this.cluster.count('shards added under rules');
    };
    const addTopic = async (): Promise<void> => {
      await this.#createTopic(laterTopic);
      if (this.#rules.has('Open')) this.cluster.count('topics created under rules');
    };
    const steps = this.random.shuffled([grow, grow, addTopic, () => this.#applyLogRule('Open')]);
    for (const step of steps) {
      await this.sleep(this.random.between(0, this.cluster.plan.durationMs / steps.length));
      if (this.isRunning()) await step();
    }
  }

  /** Most series last long enough to fire, and some do not. */
  async #toggle(shard: number): Promise<void> {
    const { series } = this.#books;
    const { hasTrueClocks, forMs, intervalMs } = this.#plan;
    const { world } = this.cluster;
    for (let records = 1, storedMs = 0; this.isRunning(); records += 1) {
      const begins = records % 2 === 1;
      if (begins) series.begins(seriesName(shard, records));
      else
        series.ends(seriesName(shard, records - 1), hasTrueClocks && world.nowMs - storedMs > forMs + 2 * intervalMs);
      await this.#insist(() => this.#appendLevel(shardName(levelTopic, shard), records));
      storedMs = world.nowMs;
      await this.sleep(begins ? this.random.between(0, 4 * forMs) : this.random.exponential(1500));
    }
  }

  /** An earlier attempt may have been stored. */
  async #appendLevel(stream: string, records: number): Promise<void> {
    await this.#client.append(stream, ['level'], { expectedNextSeq: records - 1 }).catch((error: unknown) => {
      if (!isLogboomError(error, 'SEQ_MISMATCH')) throw error;
    });
  }

  async #list(): Promise<void> {
    while (this.isRunning()) {
      await this.attempt(async () => {
        const check = this.#books.series.beginListing();
        const { alerts } = await this.#client.alerts.list({ rule: metricRule.alert });
        check(alerts.filter(({ labels }) => labels['alertname'] === metricRule.alert));
        this.cluster.count('alerts listed', alerts.length);
        const known = alerts.find(({ fingerprint }) => this.#books.isKnownToAll(fingerprint));
        if (known !== undefined && this.random.chance(0.5)) await this.#toggleSilence(known);
      });
      await this.sleep(this.random.exponential(700));
    }
  }

  async #toggleSilence(alert: Alert): Promise<void> {
    const { alerts } = this.#client;
    try {
      await (alert.silence ? alerts.endSilence(alert) : alerts.silence(alert, this.random.integer(1000, 10_000)));
      this.cluster.count(alert.silence ? 'silences ended early' : 'alerts silenced');
    } catch (error) {
      // The alert may have resolved meanwhile.
      if (!isLogboomError(error, 'RULE_GROUP_NOT_FOUND')) throw error;
    }
  }

  async #insist(work: () => Promise<unknown>): Promise<void> {
    while (!(await this.attempt(work)));
  }
}
