/** Assembles alerting on one node, and evaluates the rules while that node leads `@alerts`. See docs/decisions/0047-alerts.md. */
import { orAborted } from '../../lib/async/abort.js';
import { PeriodicTask } from '../../lib/async/periodic-task.js';
import { requireFeatureLevel, thirdFeatureLevel } from '../../lib/base/feature-level.js';
import { systemStreams } from '../../lib/base/shards.js';
import { shuttingDown } from '../../server/api/common/admission.js';
import type { OwnedItems } from '../../server/api/common/owned-items.js';
import type { ServiceMethods } from '../../server/api/common/service-methods.js';
import type { PassSharing } from '../../server/api/common/pass-sharing.js';
import type { Finding } from '../../server/api/diagnosis/finding.js';
import { SystemTable } from '../../server/api/streams/system-table.js';
import type { Authenticator } from '../../server/auth/authenticator.js';
import { LeaderTerm } from '../../server/api/leader-term.js';
import {
  serveLeaderFindings,
  type FetchFindings,
  type NodeService,
  type NodeServiceParts,
} from '../../server/api/node-service.js';
import { rightsOf } from './access.js';
import { appendChanges } from './change-topic.js';
import type { Receiver, RuleLanguage, SampleDestination } from './common/ports.js';
import type { AlertQueries } from './common/queries.js';
import { alertMetrics } from './evaluation/metrics.js';
import { type EngineParts } from './evaluation/parts.js';
import { AlertEngine } from './evaluation/engine.js';
import { applyRuleGroups, deleteRuleGroups } from './methods/changes.js';
import { alertFindings } from './methods/findings.js';
import { listAlerts, listRuleGroups } from './methods/listing.js';
import { ownedRuleGroups } from './methods/owned.js';
import { testRule } from './methods/rule-test.js';
import { endSilence, silenceAlerts } from './methods/silences.js';
import { sampleTopicOf } from './sample-topic.js';
import { serveScrubbing, type ScrubAlerts } from './scrubbing.js';
import type { PageParts } from './search/pages.js';
import { AlertEntries, type AlertTableValue } from './state/entries.js';

export interface AlertPorts {
  readonly language: RuleLanguage;
  readonly receivers: readonly Receiver[];
  readonly destination: SampleDestination | undefined;
  readonly queries: (parts: NodeServiceParts & PageParts) => AlertQueries;
}

export interface AlertServiceParts extends NodeServiceParts {
  readonly ports: AlertPorts;
  readonly pass: PassSharing;
  readonly authenticator: Authenticator;
}

const roundMs = 500;

export class AlertService implements NodeService<'AlertService'> {
  readonly methods: ServiceMethods<'AlertService'>;
  readonly findings: FetchFindings;
  readonly owned: OwnedItems;
  readonly scrub: ScrubAlerts;
  readonly #parts: AlertServiceParts;
  readonly #table: SystemTable<AlertTableValue, AlertEntries>;
  readonly #engineParts: EngineParts;
  readonly #rounds: PeriodicTask;
  readonly #stopping = new AbortController();
  readonly #term: LeaderTerm<AlertEngine>;
  #evaluating: Promise<void> | undefined;

  constructor(parts: AlertServiceParts) {
    this.#parts = parts;
    const { environment, services, ports, pass } = parts;
    this.#table = new SystemTable(systemStreams.alerts, services.tableParts, {
      newEntries: () => new AlertEntries(),
      waitingMax: 1000,
    });
    const withPass = { ...parts, authorization: () => pass.authorization };
    this.#engineParts = {
      ...{ environment, table: this.#table, language: ports.language, receivers: ports.receivers },
      featureLevel: () => parts.cluster.featureLevel(),
      metrics: alertMetrics(environment.metrics),
      queries: ports.queries(withPass),
      samples: sampleTopicOf(services.ownTopics, withPass),
      destination: ports.destination,
      stopIfBroken: (error) => this.#term.stopIfBroken(error),
      rightsOf: (author) => rightsOf(parts.authenticator, author),
      record: (changes, signal) => appendChanges(services.ownTopics, changes, signal),
    };
    this.methods = this.#methods();
    this.owned = ownedRuleGroups(this.#table);
    this.#rounds = new PeriodicTask(environment.clock, roundMs, () => this.#round());
    this.#term = new LeaderTerm(systemStreams.alerts, parts, {
      begin: () => new AlertEngine(this.#engineParts),
      onEnded: () => (this.#evaluating = undefined),
    });
    this.scrub = serveScrubbing({ cluster: parts.cluster, pass, table: this.#table, term: this.#term });
    this.findings = serveLeaderFindings(parts, {
      stream: systemStreams.alerts,
      name: 'alert-findings',
      featureLevel: thirdFeatureLevel,
      collect: () => this.#ownFindings(),
    });
  }

  run(): void {
    this.#rounds.run();
  }

  async stop(): Promise<void> {
    const running = this.#evaluating;
    this.#stopping.abort(shuttingDown());
    this.#term.stop();
    await Promise.all([this.#rounds.stop(), running]);
  }

  async #ownFindings(): Promise<Finding[]> {
    const engine = this.#term.current();
    return engine === undefined ? [] : alertFindings(engine, (await this.#table.readApplied()).entries);
  }

  #methods(): ServiceMethods<'AlertService'> {
    const { audit } = this.#parts.services;
    const toChange = (): EngineParts => {
      requireFeatureLevel('an alerting rule', thirdFeatureLevel, this.#parts.cluster.featureLevel());
      this.#term.require();
      return this.#engineParts;
    };
    return {
      applyRuleGroups: async (request, context) => {
        const engineParts = toChange();
        await this.#parts.pass.share(context.signal);
        const response = await applyRuleGroups(engineParts, request, context);
        const { namespace, dryRun } = request;
        const groups = response.changes.flatMap(({ name, change }) => (change === 'unchanged' ? [] : { name, change }));
        if (!dryRun && groups.length > 0) await audit.record({ action: 'apply-rules', namespace, groups }, context);
        return response;
      },
      deleteRuleGroups: async (request, context) => {
        const { groups } = await deleteRuleGroups(toChange(), request, context);
        await audit.record({ action: 'delete-rules', namespace: request.namespace, groups }, context);
        return { groups };
      },
      silenceAlerts: async (request, context) => {
        const silence = await silenceAlerts(toChange(), request, context);
        const { namespace, group, rule, fingerprint } = request;
        const until = new Date(silence.untilUnixMs).toISOString();
        await audit.record({ action: 'silence', namespace, group, rule, fingerprint, until }, context);
        return { silence };
      },
      endSilence: async (request, context) => {
        const ended = await endSilence(toChange(), request, context);
        if (ended) await audit.record({ action: 'end-silence', ...request }, context);
        return { ended };
      },
      listRuleGroups: async (...call) => listRuleGroups(this.#term.require(), ...call),
      listAlerts: async (...call) => listAlerts(this.#term.require(), ...call),
      testRule: (...call) => testRule(this.#engineParts, ...call),
    };
  }

  /** Starts the evaluation once there is a rule. Until then it sends no messages. */
  async #round(): Promise<void> {
    const { signal } = this.#stopping;
    try {
      const engine = this.#term.current();
      if (engine === undefined) return;
      const { entries } = await orAborted(this.#table.readApplied(), signal);
      const { series, ticks, outbox } = entries.recordings;
      const { groups, alerts, changes, silences } = entries;
      if ([groups, alerts, changes, silences, series, ticks, outbox].every(({ size }) => size === 0)) return;
      await this.#parts.pass.share(signal);
      this.#evaluating = engine.run();
    } catch (error) {
      this.#term.stopIfBroken(error);
      if (!signal.aborted) this.#parts.environment.logger.debug('the rules cannot be read', { error });
    }
  }
}
