/** Runs the loops of alerting for one term as the leader of `@alerts`. The next leader needs nothing from its memory. */
import { setMaxListeners } from 'node:events';
import { orAborted } from '../../../lib/async/abort.js';
import { BackgroundJobs } from '../../../lib/async/background-jobs.js';
import { isLogboomError } from '../../../lib/base/errors.js';
import { LogRate } from '../../../lib/base/log-rate.js';
import { sleep } from '../../../lib/base/ports/clock.js';
import { nextIdentity } from '../../../lib/base/ports/random.js';
import { AlertEntries, stateOf } from '../state/entries.js';
import { RuleHealthTracker } from './health.js';
import { LogRules } from './log-rules.js';
import { MetricRules } from './metric-rules.js';
import type { EngineParts, TermParts } from './parts.js';
import { Presenter } from './presenter.js';
import { sweepSeries } from './recorder.js';
import { SampleSender } from './sample-sender.js';
import { AlertSender } from './sender.js';
import { recordChanges, reportFailures, sweepAlerts, sweepSilences } from './upkeep.js';
import { RuleWarnings } from './warnings.js';
import { Withdrawals } from './withdrawals.js';

const quickMs = 100;
const tickMs = 250;
const upkeepMs = 1000;
const reviewMs = 10_000;

export class AlertEngine {
  readonly parts: TermParts;
  readonly health = new RuleHealthTracker();
  readonly presenter: Presenter;
  readonly withdrawals: Withdrawals;
  readonly warnings: RuleWarnings;
  readonly metricRules: MetricRules;
  readonly senders: readonly AlertSender[];
  readonly sampleSender: SampleSender;
  readonly #logRate = new LogRate(10_000);
  #running: Promise<void> | undefined;

  constructor(engine: EngineParts) {
    const inFlight = new BackgroundJobs();
    setMaxListeners(0, inFlight.signal);
    this.parts = { ...engine, signal: inFlight.signal, inFlight, sender: nextIdentity(engine.environment.random) };
    this.presenter = new Presenter(engine);
    this.withdrawals = new Withdrawals(this.parts);
    this.warnings = new RuleWarnings(this.parts);
    this.metricRules = new MetricRules(this.parts, this.health, this.presenter);
    this.sampleSender = new SampleSender(this.parts);
    this.senders = engine.receivers.map(
      (receiver) => new AlertSender(this.parts, this.presenter, this.withdrawals, receiver),
    );
  }

  /** Starts the loops, unless they run already. Resolves after `end`. */
  run(): Promise<void> {
    this.#running ??= this.#runLoops();
    return this.#running;
  }

  async #runLoops(): Promise<void> {
    const { parts, health, presenter, metricRules } = this;
    const logRules = new LogRules(parts, health, presenter);
    await Promise.all([
      this.#repeat(tickMs, (entries) => metricRules.round(entries)),
      this.#repeat(
        () => logRules.pauseMs,
        (entries) => logRules.round(entries),
      ),
      ...this.senders.map((sender) => this.#repeat(quickMs, () => sender.round())),
      this.#repeat(tickMs, (entries, epoch) => this.sampleSender.append(entries, epoch)),
      this.#repeat(tickMs, (entries) => this.sampleSender.send(entries)),
      this.#repeat(upkeepMs, (entries) => sweepSeries(parts, entries)),
      this.#repeat(upkeepMs, (entries) => sweepSilences(parts, entries)),
      this.#repeat(upkeepMs, (entries, epoch) => recordChanges(parts, entries, epoch)),
      this.#repeat(upkeepMs, (entries) => metricRules.storeProgress(entries)),
      this.#repeat(upkeepMs, (entries) => this.warnings.round(entries)),
      this.#repeat(reviewMs, (entries) => metricRules.lateLines.round(entries)),
      this.#repeat(reviewMs, (entries) => this.withdrawals.round(entries)),
      this.#repeat(upkeepMs, async (entries) => {
        health.forgetDeleted(entries);
        presenter.samples.prune(entries.alerts.values());
        this.#measure(entries);
        await reportFailures(parts, entries, health);
        await sweepAlerts(parts, entries);
      }),
    ]);
  }

  end(reason: Error): void {
    this.parts.inFlight.abort(reason);
    this.#measure(new AlertEntries());
  }

  async #repeat(
    pauseMs: number | (() => number),
    work: (entries: AlertEntries, epoch: number) => Promise<void> | void,
  ): Promise<void> {
    const { environment, table, signal } = this.parts;
    while (!signal.aborted) {
      let leastMs = 0;
      try {
        const { entries, epoch } = await table.readApplied();
        signal.throwIfAborted();
        await orAborted(Promise.resolve(work(entries, epoch)), signal);
      } catch (error) {
        this.parts.stopIfBroken(error);
        leastMs = upkeepMs;
        const isExpected = signal.aborted || (isLogboomError(error) && error.retryable);
        const heldBack = isExpected ? undefined : this.#logRate.take(environment.clock.monotonicMs());
        if (heldBack !== undefined) environment.logger.warn('the upkeep of alerts failed', { error, heldBack });
      }
      await sleep(environment.clock, Math.max(leastMs, typeof pauseMs === 'number' ? pauseMs : pauseMs()), signal);
    }
  }

  #measure(entries: AlertEntries): void {
    const { metrics } = this.parts;
    const healths = [...entries.rules.keys()].map((id) => this.health.of(id, entries).health);
    const states = [...entries.alerts.values()].map(stateOf);
    for (const health of ['ok', 'err', 'unknown'])
      metrics.rules.set(healths.filter((each) => each === health).length, { health });
    for (const state of ['pending', 'firing'])
      metrics.alerts.set(states.filter((each) => each === state).length, { state });
    metrics.series.set(entries.recordings.liveCount);
    metrics.unsent.set(this.parts.destination === undefined ? 0 : entries.recordings.unsent);
    for (const sender of this.senders) metrics.waiting.set(sender.waiting(entries), { receiver: sender.receiver.name });
  }
}
