/** The engine on a clock that a test moves, with a table, logs and receivers in memory. */
import { setImmediate } from 'node:timers/promises';
import { expect, onTestFinished } from 'vitest';
import { InvariantViolation } from '../../../src/lib/base/assert.js';
import { LogboomError } from '../../../src/lib/base/errors.js';
import { fourthFeatureLevel } from '../../../src/lib/base/feature-level.js';
import { sleep } from '../../../src/lib/base/ports/clock.js';
import { noLogger } from '../../../src/lib/base/ports/logger.js';
import { noMetrics } from '../../../src/lib/base/ports/metrics.js';
import { shardIndexOf, shardName, topicOfStream } from '../../../src/lib/base/shards.js';
import { nodeEnvironmentParts } from '../../../src/lib/platform/node-environment.js';
import type { Init } from '../../../src/lib/proto/codec.js';
import type { AlertRule, RuleGroup, RuleStatus } from '../../../src/lib/proto/generated/logboom/v1/alerts.js';
import { methods } from '../../../src/lib/proto/methods.js';
import type { CallContext } from '../../../src/server/api/common/context.js';
import type { RecordIds } from '../../../src/server/api/index.js';
import { openAuthenticator } from '../../../src/server/auth/authenticator.js';
import type { LabelSet, AlertNotification, MetricSample, Receiver } from '../../../src/services/alerts/common/ports.js';
import type { AlertQueries, RuleMatches, ScannedRule } from '../../../src/services/alerts/common/queries.js';
import { chosenReceivers } from '../../../src/services/alerts/common/routing.js';
import { alertMetrics } from '../../../src/services/alerts/evaluation/metrics.js';
import type { EngineParts } from '../../../src/services/alerts/evaluation/parts.js';
import { AlertEngine } from '../../../src/services/alerts/evaluation/engine.js';
import { applyRuleGroups, deleteRuleGroups } from '../../../src/services/alerts/methods/changes.js';
import { alertFindings } from '../../../src/services/alerts/methods/findings.js';
import { listAlerts, listRuleGroups } from '../../../src/services/alerts/methods/listing.js';
import { endSilence, silenceAlerts } from '../../../src/services/alerts/methods/silences.js';
import { checkRulesTask, expandTask } from '../../../src/services/alerts/rules/tasks.js';
import { replaySeries } from '../../../src/services/alerts/search/replay.js';
import { planRulesTask } from '../../../src/services/alerts/search/tasks.js';
import {
  AlertEntries,
  type AlertsState,
  type AlertTable,
  type StateChange,
  type AlertTableValue,
} from '../../../src/services/alerts/state/entries.js';
import type { SampleRecord } from '../../../src/services/alerts/state/recordings.js';
import { ManualClock } from '../../support/manual-clock.js';

export class MemoryTable implements AlertTable {
  changeBytesMax = 2 ** 22;
  state: AlertsState = { epoch: 1, revision: 0, entries: new AlertEntries() };
  /** The next change is stored, and fails all the same. */
  losesAnswer = false;

  readonly read = (): Promise<AlertsState> => Promise.resolve(this.state);
  readonly readApplied = this.read;

  readonly change: AlertTable['change'] = async (signal, plan) => {
    signal.throwIfAborted();
    const { edits, result } = plan(this.state);
    if (JSON.stringify([...edits]).length > this.changeBytesMax) throw new LogboomError('BATCH_TOO_LARGE', 'too large');
    for (const [key, value] of edits) {
      if (value === undefined) this.state.entries.delete(key);
      else this.state.entries.set(key, JSON.parse(JSON.stringify(value)) as AlertTableValue);
    }
    this.state = { ...this.state, revision: this.state.revision + edits.size };
    if (!this.losesAnswer) return result;
    this.losesAnswer = false;
    throw new LogboomError('LEADERSHIP_LOST', 'the outcome is unknown');
  };
}

export class TestReceiver implements Receiver {
  readonly resendMs: number = 60_000;
  readonly taken: (AlertNotification & { readonly atMs: number })[] = [];
  readonly name: string;
  readonly attemptsMs: number[] = [];
  pace: Receiver['pace'];
  refusal = new Error('it is away');
  refuses: (notice: AlertNotification) => boolean = () => false;
  readonly #clock: ManualClock;

  constructor(name: string, clock: ManualClock) {
    this.name = name;
    this.#clock = clock;
  }

  /** Without those that only repeat the one before. */
  get story(): string[] {
    const all = this.taken.map(({ labels, state }) => `${labels['alertname']} ${state}`);
    return all.filter(
      (line, index) => line !== all.slice(0, index).findLast((each) => each.split(' ')[0] === line.split(' ')[0]),
    );
  }

  async send(notices: readonly AlertNotification[]): Promise<void> {
    this.attemptsMs.push(this.#clock.nowMs);
    if (notices.some(this.refuses)) throw this.refusal;
    this.taken.push(...notices.map((notice) => ({ ...notice, atMs: this.#clock.nowMs })));
  }
}

export class AlertWorld {
  readonly clock = new ManualClock();
  readonly table = new MemoryTable();
  readonly receivers = [new TestReceiver('a', this.clock), new TestReceiver('b', this.clock)] as const;
  readonly named: readonly TestReceiver[];
  readonly changes: StateChange[] = [];
  readonly logger = { ...noLogger };
  readonly sampleTopic = { firstSeq: 0, records: [] as SampleRecord[], losesAnswers: false };
  /** This list has every attempt to append a record to one of the two topics. */
  readonly appended: { id: string; record: string }[] = [];
  readonly destination = { isAway: false, taken: [] as MetricSample[] };
  readonly shards = new Map<string, { firstSeq: number; lines: string[]; isAway?: boolean; erasedLsn?: number }>();
  /** The result of every metric query. One with the word `slow` takes 20 seconds. */
  seriesAt: (timeMs: number) => readonly LabelSet[] = () => [];
  /** A scan with this rule ends its worker. */
  poison = '';
  /** Records before this seq cannot be read. */
  readableFromSeq = 0;
  mayRead: (author: string, topic: string) => boolean = () => true;
  author = '';
  /** The next leader's configuration lacks this receiver. */
  unknownReceiver = '';
  readonly evaluatedMs: number[] = [];
  scans = 0;
  /** A scan reads up to 100 records in this time. */
  scanMs = 0;
  featureLevel = fourthFeatureLevel;
  retentionAgeMs = 0;
  readonly queries = this.#queries();
  /** A test fails unless it has removed these messages. */
  readonly brokenInvariants: string[] = [];
  readonly #parts: EngineParts;
  #term: AlertEngine;

  /** @param names of the named receivers */
  constructor(names: readonly string[] = []) {
    this.named = names.map((name) =>
      Object.assign(new TestReceiver(name, this.clock), {
        resendMs: 4 * 3_600_000,
        takes: (labels: LabelSet) => chosenReceivers(labels, names).includes(name),
      }),
    );
    const surroundings = { externalLabels: {}, externalUrl: '' };
    this.#parts = {
      environment: { clock: this.clock, random: nodeEnvironmentParts.random, logger: this.logger },
      metrics: alertMetrics(noMetrics),
      table: this.table,
      featureLevel: () => this.featureLevel,
      receivers: [...this.receivers, ...this.named],
      queries: this.queries,
      samples: {
        append: async (records, ids) => {
          this.#noteIds('samples', records, ids);
          this.sampleTopic.records.push(...records);
          if (this.sampleTopic.losesAnswers) throw new LogboomError('LEADERSHIP_LOST', 'the outcome is unknown');
        },
        read: async (from) => {
          const seq = Math.max(from.seq, this.sampleTopic.firstSeq);
          return { epoch: 1, seq, records: this.sampleTopic.records.slice(seq, seq + 100) };
        },
      },
      destination: {
        send: async (samples) => {
          if (this.destination.isAway) throw new Error('it is away');
          this.destination.taken.push(...samples);
          return undefined;
        },
      },
      stopIfBroken: (error) => {
        if (!(error instanceof InvariantViolation)) return;
        this.brokenInvariants.push(error.message);
        this.#term.end(error);
      },
      language: {
        check: async (groups) => checkRulesTask.run(groups),
        expand: async (templates, data) => expandTask.run({ templates, data, ...surroundings }),
      },
      rightsOf: (author) => (topic) => this.mayRead(author, topic),
      record: async (changes, ids) => {
        this.#noteIds('changes', changes, ids);
        this.changes.push(...changes);
      },
    };
    this.#term = this.#lead();
    onTestFinished(() => this.#term.end(new Error('the test has ended')));
    onTestFinished(() => expect(this.brokenInvariants).toEqual([]));
  }

  async pass(seconds: number): Promise<void> {
    for (let step = 0; step < 4 * seconds; step++) {
      await this.clock.advance(250);
      await setImmediate();
    }
  }

  /** Nobody evaluates for so long. */
  async failOver(seconds: number, meanwhile = (): void => {}): Promise<void> {
    this.#term.end(new Error('deposed'));
    meanwhile();
    await this.clock.advance(1000 * seconds);
    this.#term = this.#lead();
  }

  append(stream: string, ...lines: string[]): void {
    const shard = this.shards.get(stream) ?? { firstSeq: 0, lines: [] };
    shard.lines.push(...lines);
    this.shards.set(stream, shard);
  }

  erase(stream: string, text: string): void {
    const shard = this.shards.get(stream)!;
    shard.lines = shard.lines.map((line) => (line.includes(text) ? '' : line));
    shard.erasedLsn = (shard.erasedLsn ?? 0) + 1;
  }

  /** Returns the warnings. */
  async apply(rules: Init<AlertRule>[], group: Init<RuleGroup> = {}): Promise<readonly string[]> {
    const { request } = methods.ApplyRuleGroups;
    const groups = [{ name: 'g', intervalMs: 10_000, ...group, rules }];
    const caller = Object.create(context.caller, { name: { value: this.author } }) as CallContext['caller'];
    const message = request.decode(request.encode({ namespace: 'ops', groups }));
    return (await applyRuleGroups(this.#parts, message, { ...context, caller })).changes[0]!.warnings;
  }

  async deleteRules(): Promise<void> {
    await deleteRuleGroups(this.#parts, { namespace: 'ops', group: 'g' }, context);
  }

  async silence(rule: string, seconds: number, fingerprint = ''): Promise<void> {
    const request = { namespace: 'ops', group: 'g', rule, fingerprint, durationMs: 1000 * seconds };
    await silenceAlerts(this.#parts, request, context);
  }

  endSilence(rule: string): Promise<boolean> {
    return endSilence(this.#parts, { namespace: 'ops', group: 'g', rule, fingerprint: '' }, context);
  }

  /** Each as its name, its other labels, its state and its value. */
  async alerts(): Promise<string[]> {
    const { alerts } = await listAlerts(this.#term, methods.ListAlerts.request.decode(Buffer.alloc(0)), context);
    return alerts
      .map(({ labels: { alertname, ...others }, state, value }) =>
        [alertname, ...Object.values(others), state, value].join(' '),
      )
      .sort();
  }

  async statuses(): Promise<RuleStatus[]> {
    const request = methods.ListRuleGroups.request.decode(Buffer.alloc(0));
    return (await listRuleGroups(this.#term, request, context)).groups.flatMap(({ rules }) => rules);
  }

  /** Does what an erasure asks of the alerts. */
  scrub(): Promise<void> {
    return this.#term.withdrawals.scrub();
  }

  findings(): string[] {
    return alertFindings(this.#term, this.table.state.entries).map(({ code }) => code);
  }

  #noteIds(topic: string, records: readonly object[], ids: RecordIds): void {
    for (const [index, record] of records.entries()) {
      const { sender, slot, number } = ids(index);
      this.appended.push({ id: `${topic} ${sender} ${slot} ${number}`, record: JSON.stringify(record) });
    }
  }

  #lead(): AlertEngine {
    const receivers = this.#parts.receivers.filter(({ name }) => name !== this.unknownReceiver);
    const term = new AlertEngine({ ...this.#parts, receivers });
    void term.run();
    return term;
  }

  #queries(): AlertQueries {
    return {
      plan: async (exprs) => planRulesTask.run(exprs),
      narrow: async (exprs, topics) => exprs.map(() => [...topics]),
      listShards: async () => ({
        ends: new Map(
          [...this.shards]
            .filter(([, { isAway }]) => !isAway)
            .map(([stream, { lines }]) => [stream, { epoch: 1, seq: lines.length }]),
        ),
        gaps: [...this.shards]
          .filter(([, { isAway }]) => isAway)
          .map(([stream]) => ({ topic: topicOfStream(stream), error: new Error('No leader.') })),
      }),
      scan: async ({ stream, from, end, rules }) => {
        this.scans += 1;
        if (this.scanMs > 0) await sleep(this.clock, this.scanMs);
        const { firstSeq } = this.shards.get(stream)!;
        if (rules.some(({ expr }) => expr === this.poison)) throw new LogboomError('WORKER_FAILED', 'out of memory');
        if (from.seq < this.readableFromSeq) throw new Error('The repository is away.');
        if (from.seq < firstSeq)
          return { position: { epoch: 1, seq: firstSeq }, missed: firstSeq - from.seq, results: [] };
        const seq = Math.min(end.seq, from.seq + 100);
        return {
          position: { epoch: 1, seq },
          missed: 0,
          results: rules.map((rule) => this.#match(rule, stream, from.seq, seq)),
        };
      },
      read: async (_query, { topic, shard, seq }) => {
        const line = this.shards.get(shardName(topic, shard))?.lines[seq];
        return line ? { line, labels: { line } } : undefined;
      },
      shardState: async (stream) => {
        const shard = this.shards.get(stream);
        const fixed = { epoch: 1, createdMs: 0, shardCount: 1, retentionAgeMs: this.retentionAgeMs, retentionBytes: 0 };
        return shard && { ...fixed, firstSeq: shard.firstSeq, erasedLsn: shard.erasedLsn ?? 0 };
      },
      oldestMs: async () => undefined,
      evaluate: async ({ expr, atMs }) => {
        if (expr.includes('slow')) await sleep(this.clock, 20_000);
        this.evaluatedMs.push(atMs);
        return { series: this.seriesAt(atMs).map((labels) => ({ labels, value: 1 })), topics: [] };
      },
      replay: async (request) => {
        const times = new Map<string, number[]>();
        for (let atMs = request.fromMs; atMs <= request.toMs; atMs += request.stepMs) {
          for (const key of this.seriesAt(atMs).map((labels) => JSON.stringify(labels)))
            times.set(key, [...(times.get(key) ?? []), atMs]);
        }
        const series = [...times].map(([labels, timesUnixMs]) => ({
          labels: Object.entries(JSON.parse(labels) as LabelSet).map(([key, value]) => ({ key, value })),
          timesUnixMs,
          values: timesUnixMs.map(() => 1),
        }));
        return replaySeries(series, request);
      },
      samples: async () => [],
    };
  }

  /** A line matches if it has the text of the query's last filter. It is its own label `line`. */
  #match({ expr }: ScannedRule, stream: string, fromSeq: number, toSeq: number): RuleMatches[] {
    const [topic, shard, text] = [topicOfStream(stream), shardIndexOf(stream), expr.split('"').at(-2)!];
    return this.shards
      .get(stream)!
      .lines.slice(fromSeq, toSeq)
      .map((line, index) => ({ topic, shard, seq: fromSeq + index, timeUnixMs: 0, line }))
      .filter(({ line }) => line.includes(text))
      .map((sample) => ({ labels: { line: sample.line }, count: 1, fromMs: 0, toMs: 0, samples: [sample] }));
  }
}

const context = {
  signal: new AbortController().signal,
  caller: openAuthenticator.enter('', undefined, () => {}),
} as CallContext;
