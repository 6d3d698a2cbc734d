/** What the engine of alerts has around it: receivers with faults of their own, and stand-ins for search and templates. */
import { sleep, type Clock } from '../../src/lib/base/ports/clock.js';
import type { AlertPorts } from '../../src/services/alerts/alerts.js';
import type { AlertNotification, Receiver, RuleLanguage } from '../../src/services/alerts/common/ports.js';
import type { RandomStream } from '../engine/random.js';
import type { ExportSurroundings } from '../exports/export-world.js';
import type { AlertPlan } from '../plan.js';
import { MatchBook } from './match-book.js';
import { simulatedQueries } from './queries.js';
import { logRules, metricRule, recordingRule } from './rules.js';
import { SampleBook } from './sample-book.js';
import { SeriesBook } from './series-book.js';

/** By name, how often each gets a firing alert again. */
const receivers = { forgetful: 5000, webhook: 4 * 3_600_000 };
const sendTimeoutMs = 10_000;
/** A resolution may be held for two minutes, and a failed evaluation is tried again within one. */
const deliveryMsMax = 240_000;

/** The only template is that of the label `kind`. */
const language: RuleLanguage = {
  check: () => Promise.resolve(),
  expand: (_templates, data) => Promise.resolve(data.map(({ labels }) => ({ labels, annotations: {} }))),
};

export class AlertWorld {
  readonly matches: MatchBook;
  readonly series: SeriesBook;
  /** The workload sets this. */
  deleteRecordingRule = (): Promise<void> => Promise.resolve();
  readonly #samples: SampleBook;
  readonly #cluster: ExportSurroundings;
  readonly #plan: AlertPlan;
  readonly #random: RandomStream;
  readonly #awayUntilMs = new Map<string, number>();
  readonly #seenSinceMs = new Map<string, number>();
  /** By series, the process that evaluated it last. */
  readonly #evaluators = new Map<string, Clock>();
  /** By receiver and fingerprint, the alerts of the metric rule that have arrived. */
  readonly #arrived = new Set<string>();
  /** It is of use only with true clocks. */
  #wallMsAtZero = 0;

  constructor(cluster: ExportSurroundings, plan: AlertPlan) {
    this.#cluster = cluster;
    this.#plan = plan;
    this.#random = cluster.random('alert receivers');
    this.matches = new MatchBook(cluster.verdict, (name) => cluster.count(name));
    this.#samples = new SampleBook(cluster.verdict, plan);
    this.series = new SeriesBook(cluster.verdict, plan.hasTrueClocks ? plan.forMs : undefined);
  }

  /** For one process. */
  portsOf(clock: Clock): AlertPorts {
    this.#wallMsAtZero = clock.wallMs() - this.#cluster.world.nowMs;
    return {
      language,
      receivers: Object.entries(receivers).map(([name, resendMs]): Receiver => ({
        name,
        resendMs,
        send: (notices, signal) =>
          this.#send(clock, name, () => notices.forEach((notice) => this.#hear(name, notice)), signal),
      })),
      destination: {
        send: (samples, signal) => this.#send(clock, 'remote write', () => this.#samples.heard(samples), signal),
      },
      queries: (parts) =>
        simulatedQueries(parts, {
          hasTrueClocks: this.#plan.hasTrueClocks,
          read: (rule, record) => this.matches.concerns(rule, record),
          seen: (series, atMs) => this.#seen(clock, series, atMs),
        }),
    };
  }

  /** A silence of such an alert may hide nothing that the books expect, even where the sender has lost the answer. */
  isKnownToAll(fingerprint: string): boolean {
    return Object.keys(receivers).every((name) => this.#arrived.has(`${name} ${fingerprint}`));
  }

  /** After the faults, every receiver must come to know everything. @param until runs the world until something is so */
  awaitDelivery(until: (limitMs: number, isSo: () => boolean) => void): void {
    const missing = (book: MatchBook | SeriesBook): string | undefined =>
      Object.keys(receivers)
        .map((name) => book.missing(name))
        .find((what) => what !== undefined);
    until(deliveryMsMax, () => (missing(this.matches) ?? missing(this.series)) === undefined);
    const [matches, series] = [missing(this.matches), missing(this.series)];
    if (matches !== undefined) this.#cluster.verdict.broken('matching-records-raise-alerts', matches);
    else if (series !== undefined) this.#cluster.verdict.broken('alerts-outlast-failovers', series);
    else this.#cluster.count('runs ended with all alerts delivered');
  }

  /** Awaits the samples up to now, and then deletes their rule, because a cluster that records never comes to rest. */
  endRecording(until: (limitMs: number, isSo: () => boolean) => string | undefined): string | undefined {
    const { world, verdict } = this.#cluster;
    const endMs = world.nowMs;
    const lacking = (): string | undefined => this.#samples.missing(this.#wallMsAtZero + endMs);
    until(deliveryMsMax, () => lacking() === undefined);
    verdict.require(lacking() === undefined, 'samples-have-no-gap-or-conflict', () => lacking() ?? '');
    if (this.#samples.staleCount > 0) this.#cluster.count('runs with stale markers');
    let isDeleted = false;
    void this.deleteRecordingRule().then(() => (isDeleted = true));
    return until(deliveryMsMax, () => isDeleted && this.#samples.hasEnded);
  }

  #seen(evaluator: Clock, series: string, atMs: number): number {
    if ((this.#evaluators.get(series) ?? evaluator) !== evaluator) this.#cluster.count('series that met a failover');
    this.#evaluators.set(series, evaluator);
    const sinceMs = Math.min(atMs, this.#seenSinceMs.get(series) ?? atMs);
    this.#seenSinceMs.set(series, sinceMs);
    return sinceMs;
  }

  async #send(clock: Clock, name: string, arrive: () => void, signal: AbortSignal): Promise<undefined> {
    signal.throwIfAborted();
    const fault = this.#faultOf(name);
    if (fault !== undefined) this.#cluster.count(`notifications that ${fault}`);
    const latencyMs = this.#random.between(1, 100);
    // A request arrives even if its sender has died meanwhile.
    if (fault === undefined || fault === 'lost their answer') this.#cluster.world.after(latencyMs, arrive);
    await sleep(clock, fault === 'hung' ? sendTimeoutMs : 2 * latencyMs, signal);
    signal.throwIfAborted();
    if (fault !== undefined) throw new Error(`this is one of the notifications that ${fault}`);
  }

  #faultOf(name: string): 'found nobody' | 'were refused' | 'hung' | 'lost their answer' | undefined {
    const { faultsOn, world } = this.#cluster;
    const random = this.#random;
    if (!faultsOn) return undefined;
    if (world.nowMs < (this.#awayUntilMs.get(name) ?? 0)) return 'found nobody';
    if (random.chance(this.#plan.outageChance))
      this.#awayUntilMs.set(name, world.nowMs + random.pick([3000, 20_000, 180_000]));
    if (!random.chance(this.#plan.faultChance)) return undefined;
    return random.pick(['were refused', 'hung', 'lost their answer'] as const);
  }

  #hear(receiver: string, notice: AlertNotification): void {
    const { alertname = '' } = notice.labels;
    if (alertname === metricRule.alert) this.#arrived.add(`${receiver} ${notice.fingerprint}`);
    if (alertname in logRules) this.matches.heard(receiver, notice);
    else if (alertname === metricRule.alert) this.series.heard(receiver, notice);
    else this.#cluster.count('notifications about failing rules');
    if (notice.rule === recordingRule.record && notice.annotations['description']?.includes('It missed'))
      this.#samples.isGapReported = true;
  }
}
