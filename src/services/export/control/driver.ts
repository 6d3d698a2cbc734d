/**
 * The coordinator's loop. It polls the shards of every export, which also triggers their work, and reports lag as
 * metrics.
 */
import { isLogboomError } from '../../../lib/base/errors.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import type { Gauge, MetricLabels, Metrics } from '../../../lib/base/ports/metrics.js';
import type { LeaderTerm } from '../../../server/api/index.js';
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
