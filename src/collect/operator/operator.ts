/**
 * The controller of LogPipeline resources. It reconciles after every change, and periodically to pick up the agents'
 * reports.
 */
import { isDeepStrictEqual } from 'node:util';
import { messageOf } from '../../lib/base/errors.js';
import { Problem } from '../../lib/base/problem.js';
import type { ApiAccess } from '../../lib/kubernetes/api-server.js';
import { withAnySignal } from '../../lib/async/abort.js';
import { sleep } from '../../lib/base/ports/clock.js';
import type { AgentInfo } from '../../client/index.js';
import { nodeClock } from '../../lib/platform/node-clock.js';
import { PromMetrics } from '../../lib/platform/prom-metrics.js';
import { resourceKeyOf, Resources, type Resource, type Status } from './resources.js';
import { Reconciliation, type ReconciliationOptions } from './reconciliation.js';
import { reasons, resourceStatusOf, unknownStatus } from './status.js';

export interface OperatorOptions extends ReconciliationOptions {
  readonly apiServer: ApiAccess;
  /** The interval between reconciliations while nothing changes. At least a tenth of it passes after each one. */
  readonly intervalMs: number;
}

const stuckAfterMs = 15 * 60_000;

export class Operator {
  readonly #options: OperatorOptions;
  readonly #resources: Resources;
  readonly #problems: Readonly<Record<'server' | 'status', Problem>>;
  readonly #metrics = new PromMetrics();
  #changed = new AbortController();
  #reconciledAtMs = performance.now();
  /** The statuses are undefined before the first reconciliation. */
  #statuses: ReadonlyMap<Resource, Status> | undefined;

  constructor(options: OperatorOptions) {
    const { apiServer, logger } = options;
    this.#options = options;
    this.#resources = new Resources(apiServer, logger, () => this.#changed.abort());
    this.#problems = {
      server: new Problem(logger, { begins: 'calls to Logboom fail', ends: 'calls to Logboom succeed again' }),
      status: new Problem(logger, { begins: 'a status cannot be written', ends: 'statuses are written again' }),
    };
  }

  get isAlive(): boolean {
    return performance.now() - this.#reconciledAtMs < stuckAfterMs + this.#options.intervalMs;
  }

  get isReady(): boolean {
    const problems = [this.#resources.problem, ...Object.values(this.#problems)];
    return this.#statuses !== undefined && problems.every(({ text }) => text === undefined);
  }

  metricsText(): Promise<string> {
    const metrics = this.#metrics;
    const count = metrics.gauge('logboom_operator_resources', 'LogPipeline resources, by the reason in their status.');
    for (const reason of reasons) count.set(this.#countOf(reason), { reason });
    metrics
      .gauge('logboom_operator_failing', '1 while the operator cannot work with the API server or with Logboom.')
      .set(this.isReady ? 0 : 1);
    return metrics.text();
  }

  /** Resolves when the signal has aborted. The applied topics and pipelines remain. */
  async run(): Promise<void> {
    const { signal, intervalMs } = this.#options;
    // The clock's timers do not keep a process alive, and while the API server is away nothing else does.
    const alive = setInterval(() => {}, stuckAfterMs);
    const following = this.#resources.follow(signal);
    while (!signal.aborted) {
      this.#changed = new AbortController();
      const resources = this.#resources.all;
      if (resources !== undefined) await this.#writeStatuses(await this.#apply(resources));
      this.#reconciledAtMs = performance.now();
      // The pause merges a burst of changes into one reconciliation. Agents report a new version within moments.
      await sleep(nodeClock, intervalMs / 10, signal);
      if (resources === undefined || this.#countOf('Starting') > 0) continue;
      await withAnySignal([signal, this.#changed.signal], (over) => sleep(nodeClock, intervalMs * 0.9, over));
    }
    await following;
    clearInterval(alive);
    this.#metrics.close();
  }

  #countOf(reason: string): number {
    return [...(this.#statuses?.values() ?? [])].filter(({ conditions }) => conditions[0]?.reason === reason).length;
  }

  async #apply(resources: readonly Resource[]): Promise<Map<Resource, Status>> {
    const { client, group, signal } = this.#options;
    const reconciliation = new Reconciliation(this.#options);
    let statuses: Map<Resource, Status> | undefined;
    try {
      const outcomes = [...(await reconciliation.apply(resources))];
      const agents: AgentInfo[] = [];
      for await (const agent of client.agents.list({ group, signal })) agents.push(agent);
      statuses = new Map(
        outcomes.map(([each, outcome]) => [each, resourceStatusOf(each, outcome, agents, new Date())]),
      );
      await reconciliation.applyRest();
      this.#problems.server.clear();
    } catch (error) {
      const message = messageOf(error);
      if (!signal.aborted) this.#problems.server.set(message);
      statuses ??= new Map(resources.map((each) => [each, unknownStatus(each, message, new Date())]));
    }
    return statuses;
  }

  async #writeStatuses(statuses: ReadonlyMap<Resource, Status>): Promise<void> {
    const { signal } = this.#options;
    let problem: string | undefined;
    for (const [resource, status] of statuses) {
      if (isDeepStrictEqual(resource.status, status)) continue;
      await this.#resources.writeStatus(resource, status, signal).catch((error: unknown) => {
        problem = `${resourceKeyOf(resource)}: ${messageOf(error)}; the operator's service account must patch logpipelines/status`;
      });
    }
    if (signal.aborted) return;
    if (problem === undefined) this.#problems.status.clear();
    else this.#problems.status.set(problem);
    this.#statuses = statuses;
  }
}
