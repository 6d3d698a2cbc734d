/** Puts alerts together on one node, and evaluates them while it leads `@alerts`. docs/decisions/0047-alerts.md */
import { ifInTime } from '../../lib/async/if-in-time.js';
import { orAborted } from '../../lib/async/abort.js';
import { Rounds } from '../../lib/async/rounds.js';
import { requireFeatureLevel, thirdFeatureLevel } from '../../lib/base/feature-level.js';
import type { PartitionId } from '../../lib/base/ids.js';
import { systemStreams } from '../../lib/base/shards.js';
import { shuttingDown } from '../../server/api/common/admission.js';
import type { AlertMethods } from '../../server/api/common/alert-methods.js';
import type { CallContext } from '../../server/api/common/context.js';
import type { PassSharing } from '../../server/api/common/pass-sharing.js';
import type { Finding } from '../../server/api/diagnosis/finding.js';
import { SystemTable } from '../../server/api/streams/system-table.js';
import type { Authenticator } from '../../server/auth/authenticator.js';
import { streamsLimitsOf } from '../../server/cluster/common/partition-options.js';
import type { PeerCalls } from '../../server/cluster/peers/cluster-links.js';
import type { QueryParts } from '../query/common/parts.js';
import { rightsOf } from './access.js';
import { appendChanges } from './change-topic.js';
import type { Receiver, RuleLanguage } from './common/ports.js';
import type { AlertQueries } from './common/queries.js';
import { alertMetrics } from './evaluation/metrics.js';
import { type EngineParts } from './evaluation/parts.js';
import { Term } from './evaluation/term.js';
import { applyRuleGroups, deleteRuleGroups } from './methods/changes.js';
import { findingsOf } from './methods/findings.js';
import { listAlerts, listRuleGroups } from './methods/listing.js';
import { testRule } from './methods/rule-test.js';
import type { PageParts } from './search/pages.js';
import { AlertEntries, type Value } from './state/entries.js';

type NodeParts = Omit<QueryParts, 'workers'>;

export interface AlertPorts {
  readonly language: RuleLanguage;
  readonly receivers: readonly Receiver[];
  readonly queries: (parts: NodeParts & PageParts) => AlertQueries;
}

export interface AlertsParts extends NodeParts {
  readonly ports: AlertPorts;
  readonly peers: PeerCalls;
  readonly pass: PassSharing;
  readonly authenticator: Authenticator;
}

const roundMs = 500;
const findingsCall = 'alert-findings';
/** As long as the other reports of a diagnosis are waited for. */
const findingsWaitMs = 1000;

export class Alerts {
  readonly methods: AlertMethods;
  readonly #parts: AlertsParts;
  readonly #table: SystemTable<Value, AlertEntries>;
  readonly #engine: EngineParts;
  readonly #rounds: Rounds;
  readonly #stopping = new AbortController();
  #leading: { readonly term: Term; readonly unwatch: () => void; running?: Promise<void> } | undefined;

  constructor(parts: AlertsParts) {
    this.#parts = parts;
    const { environment, configuration, services, cluster, ports, pass } = parts;
    this.#table = new SystemTable(
      systemStreams.alerts,
      {
        environment,
        router: services.router,
        featureLevel: cluster.featureLevel,
        limits: streamsLimitsOf(configuration),
      },
      { newEntries: () => new AlertEntries(), waitingMax: 1000 },
    );
    this.#engine = {
      ...{ environment, table: this.#table, language: ports.language, receivers: ports.receivers },
      metrics: alertMetrics(environment.metrics),
      queries: ports.queries({ ...parts, authorization: () => pass.authorization }),
      rightsOf: (author) => rightsOf(parts.authenticator, author),
      record: (changes, signal) => appendChanges(services.ownTopics, changes, signal),
    };
    this.methods = this.#methods();
    this.#rounds = new Rounds(environment.clock, roundMs, () => this.#round());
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
    const running = this.#leading?.running;
    this.#stopping.abort(shuttingDown());
    this.#endTerm();
    await Promise.all([this.#rounds.stop(), running]);
  }

  /** None while the evaluating node does not answer. The findings about it or its partition say so. */
  async findings({ signal }: CallContext): Promise<Finding[]> {
    const { environment, cluster, peers } = this.#parts;
    const route = cluster.leaders.routeOf(this.#partitionId);
    if (route === undefined || cluster.featureLevel() < thirdFeatureLevel) return [];
    const ask = async (): Promise<Finding[]> => {
      if (route.type === 'local') return this.#ownFindings();
      return JSON.parse(
        new TextDecoder().decode(await peers.call(route.nodeId, findingsCall, new Uint8Array())),
      ) as Finding[];
    };
    return (await ifInTime(environment.clock, { ms: findingsWaitMs, signal }, ask)) ?? [];
  }

  async #ownFindings(): Promise<Finding[]> {
    const term = this.#term();
    return term === undefined ? [] : findingsOf(term, (await this.#table.readApplied()).entries);
  }

  #methods(): AlertMethods {
    const toChange = (): EngineParts => {
      requireFeatureLevel('an alerting rule', thirdFeatureLevel, this.#parts.cluster.featureLevel());
      this.#requireTerm();
      return this.#engine;
    };
    return {
      apply: async (request, context) => {
        const engine = toChange();
        await this.#parts.pass.share(context.signal);
        return applyRuleGroups(engine, request, context);
      },
      delete: async (...call) => deleteRuleGroups(toChange(), ...call),
      listGroups: async (...call) => listRuleGroups(this.#requireTerm(), ...call),
      listAlerts: async (...call) => listAlerts(this.#requireTerm(), ...call),
      test: (...call) => testRule(this.#engine, ...call),
    };
  }

  /** Until there is a rule, this sends nothing and begins nothing. */
  async #round(): Promise<void> {
    const { signal } = this.#stopping;
    try {
      if (this.#term() === undefined) return;
      const leading = this.#leading;
      const { entries } = await orAborted(this.#table.readApplied(), signal);
      if (entries.groups.size + entries.alerts.size + entries.changes.size === 0) return;
      await this.#parts.pass.share(signal);
      if (leading !== undefined) leading.running ??= leading.term.run();
    } catch (error) {
      if (!signal.aborted) this.#parts.environment.logger.debug('the rules cannot be read', { error });
    }
  }

  get #partitionId(): PartitionId {
    return this.#parts.services.router.partitionOf(systemStreams.alerts);
  }

  /** Undefined unless this node leads `@alerts`. */
  #term(): Term | undefined {
    const { cluster, drain } = this.#parts;
    if (this.#stopping.signal.aborted || drain.aborted || cluster.leaders.routeOf(this.#partitionId)?.type !== 'local')
      this.#endTerm();
    else if (this.#leading === undefined) {
      const { replica } = this.#table;
      const { term } = replica.status;
      const unwatch = replica.watchLeadership(() => {
        if (!replica.isLeader || replica.status.term !== term) this.#endTerm();
      });
      this.#leading = { term: new Term(this.#engine), unwatch };
    }
    return this.#leading?.term;
  }

  #requireTerm(): Term {
    const term = this.#term();
    if (term !== undefined) return term;
    throw this.#parts.drain.aborted ? shuttingDown() : this.#parts.cluster.leaders.notLeader(this.#partitionId);
  }

  #endTerm(): void {
    const leading = this.#leading;
    this.#leading = undefined;
    leading?.unwatch();
    leading?.term.end(this.#parts.cluster.leaders.notLeader(this.#partitionId));
  }
}
