/** Assembles erasure on one node, and coordinates it while that node leads `@erasures`. See docs/operate/erasure.md. */
import { orAborted } from '../../lib/async/abort.js';
import { PeriodicTask } from '../../lib/async/periodic-task.js';
import { requireFeatureLevel, thirdFeatureLevel } from '../../lib/base/feature-level.js';
import { plural } from '../../lib/base/format.js';
import type { Gauge } from '../../lib/base/ports/metrics.js';
import { systemStreams } from '../../lib/base/shards.js';
import { finding, LeaderTerm, serveLeaderFindings, SystemTable } from '../../server/api/index.js';
import type { FetchFindings, Finding, NodeService, NodeServiceParts, ServiceMethods } from '../../server/api/index.js';
import { CopyLock } from './common/copy-lock.js';
import { erasuresOf, isOpen, type StoredErasure, type ErasureTableValue } from './common/table.js';
import { erase, listErasures, type MethodParts } from './methods.js';
import { ErasureCoordinator, type ErasureCoordinatorParts } from './removal/coordinator.js';
import { serveSteps } from './removal/steps.js';

export type ErasureServiceParts = NodeServiceParts &
  Omit<ErasureCoordinatorParts, 'table' | 'steps' | 'stopIfBroken'> &
  Pick<MethodParts, 'search'>;

const roundMs = 500;
const stuckMs = 10 * 60_000;

export class ErasureService implements NodeService<'ErasureService'> {
  readonly methods: ServiceMethods<'ErasureService'>;
  readonly findings: FetchFindings;
  readonly copyLock: CopyLock;
  readonly #parts: ErasureServiceParts & ErasureCoordinatorParts;
  readonly #rounds: PeriodicTask;
  readonly #open: Gauge;
  readonly #oldestSeconds: Gauge;
  readonly #term: LeaderTerm<ErasureCoordinator>;

  constructor(parts: ErasureServiceParts) {
    const { environment, services, cluster, search } = parts;
    const { featureLevel } = cluster;
    const table = new SystemTable<ErasureTableValue>(systemStreams.erasures, services.tableParts, {
      newEntries: () => new Map(),
      waitingMax: 1000,
    });
    this.copyLock = new CopyLock(table);
    this.#parts = {
      ...parts,
      table,
      steps: serveSteps(parts),
      stopIfBroken: (error) => this.#term.stopIfBroken(error),
    };
    this.#term = new LeaderTerm(systemStreams.erasures, parts, { begin: () => new ErasureCoordinator(this.#parts) });
    const methodParts: MethodParts = {
      ...{ environment, table, search, clusterId: parts.clusterId },
      coordinator: () => this.#term.require(),
      partitionOf: (stream) => services.router.partitionOf(stream),
      audit: services.audit,
    };
    this.methods = {
      erase: async (request, context) => {
        requireFeatureLevel('an erasure', thirdFeatureLevel, featureLevel());
        const work = (): ReturnType<typeof erase> => erase(methodParts, request, context);
        return request.dryRun ? this.copyLock.previewing(work) : this.copyLock.erasing(request.scopeToken, work);
      },
      listErasures: async (...call) => (featureLevel() < thirdFeatureLevel ? {} : listErasures(methodParts, ...call)),
    };
    const { metrics, clock } = environment;
    this.#open = metrics.gauge(
      'logboom_erasure_open',
      'Erasures whose bytes are not removed yet. It is 0 on all nodes but the one that coordinates them.',
    );
    this.#oldestSeconds = metrics.gauge(
      'logboom_erasure_oldest_open_seconds',
      'Age of the oldest erasure whose bytes are not removed yet, on the same node.',
    );
    this.#rounds = new PeriodicTask(clock, roundMs, (signal) => this.#round(signal));
    this.findings = serveLeaderFindings(parts, {
      stream: systemStreams.erasures,
      name: 'erasure-findings',
      featureLevel: thirdFeatureLevel,
      collect: () => this.#ownFindings(),
    });
  }

  run(): void {
    this.#rounds.run();
  }

  async stop(): Promise<void> {
    this.#term.stop();
    await this.#rounds.stop();
  }

  async #ownFindings(): Promise<Finding[]> {
    const coordinator = this.#term.current();
    const open = await this.#openErasures();
    const [oldest] = open;
    if (coordinator === undefined || oldest === undefined) return [];
    const nodes = coordinator.absentNodes;
    if (nodes.length === 0 && this.#ageMsOf(oldest) < stuckMs) return [];
    const what = `the bytes of ${plural(open.length, 'erasure')} are not removed yet`;
    const details = { erasures: String(open.length) };
    const action = coordinator.waitsFor(oldest);
    return [finding({ code: 'ERASURE_STUCK', severity: 'degraded', what, action, nodes, details })];
  }

  /** A round sends no messages unless an erasure is open. */
  async #round(signal: AbortSignal): Promise<void> {
    try {
      const open = await orAborted(this.#openErasures(), signal);
      this.#open.set(open.length);
      this.#oldestSeconds.set(open[0] === undefined ? 0 : this.#ageMsOf(open[0]) / 1000);
      if (open.length > 0) await orAborted(this.#term.current()?.round() ?? Promise.resolve(), signal);
    } catch (error) {
      this.#term.stopIfBroken(error);
      if (!signal.aborted) this.#parts.environment.logger.debug('a round of the erasures failed', { error });
    }
  }

  /** Returns an empty list unless this node is the coordinator. */
  async #openErasures(): Promise<StoredErasure[]> {
    if (this.#term.current() === undefined) return [];
    return erasuresOf((await this.#parts.table.readApplied()).entries).filter(isOpen);
  }

  #ageMsOf({ askedUnixMs }: StoredErasure): number {
    return Math.max(0, this.#parts.environment.clock.wallMs() - askedUnixMs);
  }
}
