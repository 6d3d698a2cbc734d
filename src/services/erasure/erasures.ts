/** Puts erasure together on one node, and coordinates it while the node leads `@erasures`. docs/operate/erasure.md */
import { orAborted } from '../../lib/async/abort.js';
import { ifInTime } from '../../lib/async/if-in-time.js';
import { Rounds } from '../../lib/async/rounds.js';
import { requireFeatureLevel, thirdFeatureLevel } from '../../lib/base/feature-level.js';
import { plural } from '../../lib/base/format.js';
import type { PartitionId } from '../../lib/base/ids.js';
import type { Gauge } from '../../lib/base/ports/metrics.js';
import { systemStreams } from '../../lib/base/shards.js';
import { shuttingDown } from '../../server/api/common/admission.js';
import type { CallContext } from '../../server/api/common/context.js';
import type { ErasureMethods } from '../../server/api/common/erasure-methods.js';
import { finding, type Finding } from '../../server/api/diagnosis/finding.js';
import type { Services } from '../../server/api/services.js';
import { SystemTable } from '../../server/api/streams/system-table.js';
import { streamsLimitsOf } from '../../server/cluster/common/partition-options.js';
import type { Configuration } from '../../server/config/index.js';
import { erasuresOf, isOpen, type StoredErasure, type Value } from './common/table.js';
import { erase, listErasures, type MethodParts } from './methods.js';
import { Coordinator, type CoordinatorParts } from './removal/coordinator.js';
import { serveSteps } from './removal/steps.js';

export interface ErasuresParts extends Omit<CoordinatorParts, 'table' | 'steps'>, Pick<MethodParts, 'search'> {
  readonly services: Services;
  readonly configuration: Configuration;
  readonly drain: AbortSignal;
}

const roundMs = 500;
const findingsCall = 'erasure-findings';
/** As long as the other reports of a diagnosis are waited for. */
const findingsWaitMs = 1000;
const stuckMs = 10 * 60_000;

export class Erasures {
  readonly methods: ErasureMethods;
  readonly #parts: ErasuresParts & CoordinatorParts;
  readonly #rounds: Rounds;
  readonly #open: Gauge;
  readonly #oldestSeconds: Gauge;
  #isStopped = false;
  #leading: { readonly coordinator: Coordinator; readonly unwatch: () => void } | undefined;

  constructor(parts: ErasuresParts) {
    const { environment, configuration, services, cluster, search } = parts;
    const { featureLevel } = cluster;
    const table = new SystemTable<Value>(
      systemStreams.erasures,
      { environment, router: services.router, featureLevel, limits: streamsLimitsOf(configuration) },
      { newEntries: () => new Map(), waitingMax: 1000 },
    );
    this.#parts = { ...parts, table, steps: serveSteps(parts) };
    const methodParts: MethodParts = {
      ...{ environment, table, search, clusterId: parts.clusterId },
      coordinator: () => this.#requireCoordinator(),
      audit: services.audit,
    };
    this.methods = {
      erase: async (...call) => {
        requireFeatureLevel('an erasure', thirdFeatureLevel, featureLevel());
        return erase(methodParts, ...call);
      },
      list: async (...call) => (featureLevel() < thirdFeatureLevel ? {} : listErasures(methodParts, ...call)),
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
    this.#rounds = new Rounds(clock, roundMs, (signal) => this.#round(signal));
    parts.peers.handle(findingsCall, {
      kind: 'unary',
      access: 'members',
      requestBytesMax: 0,
      handle: async () => Buffer.from(JSON.stringify(await this.#ownFindings())),
    });
  }

  run(): void {
    this.#rounds.run();
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#endTerm();
    await this.#rounds.stop();
  }

  /** None while the coordinator does not answer. The findings about it or its partition say so. */
  async findings({ signal }: CallContext): Promise<Finding[]> {
    const { environment, cluster, peers } = this.#parts;
    const route = cluster.leaders.routeOf(this.#partitionId);
    if (route === undefined || cluster.featureLevel() < thirdFeatureLevel) return [];
    const ask = async (): Promise<Finding[]> => {
      if (route.type === 'local') return this.#ownFindings();
      const answer = await peers.call(route.nodeId, findingsCall, new Uint8Array());
      return JSON.parse(new TextDecoder().decode(answer)) as Finding[];
    };
    return (await ifInTime(environment.clock, { ms: findingsWaitMs, signal }, ask)) ?? [];
  }

  async #ownFindings(): Promise<Finding[]> {
    const coordinator = this.#coordinator();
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

  /** Until there is an erasure, this sends nothing. */
  async #round(signal: AbortSignal): Promise<void> {
    try {
      const open = await orAborted(this.#openErasures(), signal);
      this.#open.set(open.length);
      this.#oldestSeconds.set(open[0] === undefined ? 0 : this.#ageMsOf(open[0]) / 1000);
      if (open.length > 0) await orAborted(this.#coordinator()?.round() ?? Promise.resolve(), signal);
    } catch (error) {
      if (!signal.aborted) this.#parts.environment.logger.debug('a round of the erasures failed', { error });
    }
  }

  /** None unless this node coordinates them. */
  async #openErasures(): Promise<StoredErasure[]> {
    if (this.#coordinator() === undefined) return [];
    return erasuresOf((await this.#parts.table.readApplied()).entries).filter(isOpen);
  }

  #ageMsOf({ askedUnixMs }: StoredErasure): number {
    return Math.max(0, this.#parts.environment.clock.wallMs() - askedUnixMs);
  }

  get #partitionId(): PartitionId {
    return this.#parts.services.router.partitionOf(systemStreams.erasures);
  }

  /** Undefined unless this node leads `@erasures`. */
  #coordinator(): Coordinator | undefined {
    const { cluster, drain, table } = this.#parts;
    if (this.#isStopped || drain.aborted || cluster.leaders.routeOf(this.#partitionId)?.type !== 'local')
      this.#endTerm();
    else if (this.#leading === undefined) {
      const { replica } = table;
      const { term } = replica.status;
      const unwatch = replica.watchLeadership(() => {
        if (!replica.isLeader || replica.status.term !== term) this.#endTerm();
      });
      this.#leading = { coordinator: new Coordinator(this.#parts), unwatch };
    }
    return this.#leading?.coordinator;
  }

  #requireCoordinator(): Coordinator {
    const coordinator = this.#coordinator();
    if (coordinator !== undefined) return coordinator;
    throw this.#parts.drain.aborted ? shuttingDown() : this.#parts.cluster.leaders.notLeader(this.#partitionId);
  }

  #endTerm(): void {
    const leading = this.#leading;
    this.#leading = undefined;
    leading?.unwatch();
    leading?.coordinator.end(this.#parts.cluster.leaders.notLeader(this.#partitionId));
  }
}
