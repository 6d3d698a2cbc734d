/**
 * The coordinator's loop. It polls the shards of every export, which also triggers their work, and reports lag as
 * metrics and findings.
 */
import { isLogboomError } from '../../../lib/base/errors.js';
import { plural } from '../../../lib/base/format.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import type { Gauge, MetricLabels, Metrics } from '../../../lib/base/ports/metrics.js';
import { finding, type Finding, type LeaderTerm, type NamingFinding } from '../../../server/api/index.js';
import type { GroupsState, GroupTable } from '../../groups/table/draft.js';
import type { Definition } from '../common/state.js';
import { exportDefinitionsOf } from './export-table.js';
import { describe, type DescribedExport, type ShardPoller } from './shard-poller.js';

export interface DriverParts {
  readonly environment: Environment;
  readonly table: GroupTable;
  readonly poller: ShardPoller;
  readonly term: Pick<LeaderTerm<DrivenExports>, 'current'>;
  readonly signal: AbortSignal;
}

interface Driven {
  readonly labels: MetricLabels;
  isBusy: boolean;
  newest?: DescribedExport;
}

/** The exports that this node drives during one term in which it leads `@groups`. */
export class DrivenExports {
  readonly byId = new Map<number, Driven>();
  readonly #metrics: Metrics;

  constructor(metrics: Metrics) {
    this.#metrics = metrics;
  }

  /** Drops all other exports, together with their metrics. */
  retain(definitions: readonly Definition[]): void {
    for (const [id, { labels }] of this.byId) {
      if (definitions.some((definition) => definition.id === id)) continue;
      this.byId.delete(id);
      this.#metrics.forget(labels);
    }
  }

  end(): void {
    this.retain([]);
  }
}

export class Driver {
  readonly #parts: DriverParts;
  readonly #gauges: Readonly<Record<'records' | 'seconds' | 'lost' | 'failing' | 'paused', Gauge>>;

  constructor(parts: DriverParts) {
    this.#parts = parts;
    const { metrics } = parts.environment;
    this.#gauges = {
      records: metrics.gauge(
        'logboom_export_lag_records',
        'Stored records that are not exported, by export and topic. Only the node that coordinates groups reports the gauges of exports.',
      ),
      seconds: metrics.gauge(
        'logboom_export_lag_seconds',
        'Age of the oldest record that is not exported, by export and topic.',
      ),
      lost: metrics.gauge(
        'logboom_export_lost_records',
        'Records that retention has deleted before they were exported, by export and topic.',
      ),
      failing: metrics.gauge(
        'logboom_export_failing_shards',
        'Shards whose last attempt failed, or whose leader does not answer, by export and topic.',
      ),
      paused: metrics.gauge('logboom_export_paused', '1 while an export is paused, by export and topic.'),
    };
  }

  /** The descriptions from the last round. */
  get descriptions(): DescribedExport[] {
    return [...(this.#parts.term.current()?.byId.values() ?? [])].flatMap(({ newest }) => newest ?? []);
  }

  /** A round confirms no leader, and without exports it sends nothing. So it keeps no partition from quiescing. */
  async round(): Promise<void> {
    const { table, term } = this.#parts;
    try {
      const work = term.current();
      if (work === undefined) return;
      const state = await table.readApplied();
      // Nothing would remove the gauges of a term that has ended during the read.
      if (term.current() !== work) return;
      const definitions = exportDefinitionsOf(state);
      work.retain(definitions);
      for (const definition of definitions) void this.#drive(work, state, definition);
    } catch (error) {
      this.#onFailure(error);
    }
  }

  /** No round awaits this method, so a partition without a leader holds up only the exports that have a shard there. */
  async #drive({ byId }: DrivenExports, state: GroupsState, { id, name, topic }: Definition): Promise<void> {
    const { poller, environment, signal } = this.#parts;
    const driven: Driven = byId.get(id) ?? { labels: { export: name, topic }, isBusy: false };
    byId.set(id, driven);
    if (driven.isBusy) return;
    driven.isBusy = true;
    try {
      const polled = await poller.poll(state, name, { signal });
      if (polled === undefined || byId.get(id) !== driven) return;
      driven.newest = describe(polled, environment.clock.wallMs());
      this.#report(driven.newest, driven.labels);
    } catch (error) {
      this.#onFailure(error);
    } finally {
      driven.isBusy = false;
    }
  }

  #report({ export: summary, shards }: DescribedExport, labels: MetricLabels): void {
    if (summary.lagRecords !== undefined) this.#gauges.records.set(summary.lagRecords, labels);
    if (summary.lagMs !== undefined) this.#gauges.seconds.set(summary.lagMs / 1000, labels);
    this.#gauges.lost.set(summary.lostRecords, labels);
    this.#gauges.failing.set(shards.filter(({ error }) => error !== '').length, labels);
    this.#gauges.paused.set(Number(summary.state === 'paused'), labels);
  }

  #onFailure(error: unknown): void {
    if (this.#parts.signal.aborted || (isLogboomError(error) && error.retryable)) return;
    this.#parts.environment.logger.warn('export scheduling failed', { error });
  }
}

/** An export lags once it is this far past the age at which a file is due. */
const lagToleranceMs = 5 * 60_000;
const gapShownMs = 24 * 3_600_000;

const unnamed = {
  what: 'this is about an export whose topic the token may not read',
  action: 'Run `logboom status` with a token that may.',
  details: {},
};

/** The findings of `logboom status` about exports. docs/reference/api.md describes the codes. */
export function exportFindings({ export: summary, shards }: DescribedExport, nowMs: number): Finding[] {
  const { name = '', topic = '', fileAgeMs = 0 } = summary.definition ?? {};
  const { state, error, lagRecords, lagMs = 0, lostRecords, undoneRecords } = summary;
  const lag = lagRecords === undefined ? {} : { lag_records: String(lagRecords), lag_ms: String(lagMs) };
  const waiting = lagRecords === undefined ? '' : `, with ${plural(lagRecords, 'record')} waiting`;
  const found: NamingFinding[] = [];
  const add = (code: Finding['code'], severity: Finding['severity'], what: string, action: string): void => {
    const details = { export: name, topic, lost_records: String(lostRecords), ...lag };
    const whole = finding({ code, severity, what: `export ${name} ${what}`, action, details });
    found.push({ ...whole, naming: { watched: [{ topics: [topic] }], unnamed } });
  };
  if (state === 'paused') {
    add('EXPORT_PAUSED', 'note', `is paused${waiting}`, `\`logboom export resume ${name}\` continues it.`);
  } else if (state === 'failing') {
    const action = 'Fix the cause. The export is retried automatically, and retention waits up to its hold.';
    add('EXPORT_FAILING', 'degraded', `fails${waiting}: ${error}`, action);
  } else if (lagMs > fileAgeMs + lagToleranceMs) {
    const action = 'If the lag grows, check the speed of the store, or raise export.concurrentFiles.';
    add('EXPORT_LAGGING', 'degraded', `is ${plural(Math.floor(lagMs / 60_000), 'minute')} behind${waiting}`, action);
  }
  const gaps = shards.flatMap((shard) => shard.gaps).filter(({ timeUnixMs }) => nowMs - timeUnixMs < gapShownMs);
  const showGaps = `\`logboom export describe ${name}\` shows the gaps.`;
  if (gaps.some(({ endSeq }) => endSeq !== undefined)) {
    const what = `lacks ${plural(lostRecords, 'record')}, deleted before they were exported`;
    add('EXPORT_GAP', 'degraded', what, showGaps);
  } else if (gaps.length > 0) {
    add('EXPORT_GAP', 'note', `may lack the last records of topic ${topic}, which was deleted`, showGaps);
  }
  if (shards.some(({ undone }) => undone.some(({ timeUnixMs }) => nowMs - timeUnixMs < gapShownMs))) {
    const what = `has ${plural(undoneRecords, 'record')} that a restore undid; those that were sent again are in its files twice`;
    add('EXPORT_ROLLED_BACK', 'note', what, `\`logboom export describe ${name}\` names the files and rows.`);
  }
  return found;
}
