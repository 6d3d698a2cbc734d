/** Assembles alerting on one node, and evaluates the rules while that node leads `@alerts`. See docs/decisions/0047-alerts.md. */
import * as z from 'zod';
import { orAborted } from '../../lib/async/abort.js';
import { PeriodicTask } from '../../lib/async/periodic-task.js';
import { LogboomError } from '../../lib/base/errors.js';
import { requireFeatureLevel, thirdFeatureLevel } from '../../lib/base/feature-level.js';
import type { PartitionId } from '../../lib/base/ids.js';
import { alertTopic, systemStreams } from '../../lib/base/shards.js';
import { LeaderTerm, serveLeaderCall, serveLeaderFindings, shuttingDown, SystemTable } from '../../server/api/index.js';
import type {
  FetchFindings,
  Finding,
  NodeService,
  NodeServiceParts,
  OwnedItems,
  OwnRecord,
  PassSharing,
  ServiceMethods,
} from '../../server/api/index.js';
import type { Authenticator } from '../../server/auth/authenticator.js';
import type { Receiver, RuleLanguage, SampleDestination } from './common/ports.js';
import type { AlertQueries } from './common/queries.js';
import { alertMetrics } from './evaluation/metrics.js';
import { type EngineParts } from './evaluation/parts.js';
import { AlertEngine } from './evaluation/engine.js';
import { applyRuleGroups, deleteRuleGroups } from './methods/changes.js';
import { alertFindings } from './methods/findings.js';
import { listAlerts, listRuleGroups } from './methods/listing.js';
import { ownedRuleGroups } from './methods/access.js';
import { testRule } from './methods/rule-test.js';
import { endSilence, silenceAlerts } from './methods/silences.js';
import { sampleTopicOf } from './sample-topic.js';
import type { PageParts } from './search/pages.js';
import { AlertEntries, type AlertTableValue, type StateChange } from './state/entries.js';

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

/**
 * Resolves when no record of `@alerts` has text of the erased records, and returns its partition if the stream exists.
 * A system stream is never sealed, so a purge of that partition removes the dropped records from the files.
 * A call with the same `erasures` as the last one joins its work.
 */
type ScrubAlerts = (erasures: string, signal: AbortSignal) => Promise<PartitionId | undefined>;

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
      record: (changes, ids, signal) =>
        services.ownTopics.append({ topic: alertTopic, records: changes.map(recordOf) }, ids, signal),
    };
    this.methods = this.#methods();
    this.owned = ownedRuleGroups(this.#table);
    this.#rounds = new PeriodicTask(environment.clock, roundMs, () => this.#round());
    this.#term = new LeaderTerm(systemStreams.alerts, parts, {
      begin: () => new AlertEngine(this.#engineParts),
      onEnded: () => (this.#evaluating = undefined),
    });
    this.scrub = this.#serveScrubbing();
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

  /** Serves the step of an erasure that takes the text of its records out of `@alerts`. */
  #serveScrubbing(): ScrubAlerts {
    const { cluster, pass } = this.#parts;
    const table = this.#table;
    const term = this.#term;
    let last: { readonly erasures: string; readonly isStored: Promise<boolean> } | undefined;
    const scrub = async ({ withdrawals, parts: { signal } }: AlertEngine): Promise<boolean> => {
      const { epoch } = await table.read(signal);
      if (epoch === 0) return false;
      await pass.share(signal);
      await withdrawals.scrub();
      await table.compact(signal);
      return true;
    };
    const call = serveLeaderCall<string, boolean>(cluster, {
      name: 'alert-scrub',
      request: z.string(),
      answer: z.boolean(),
      handle: async (erasures, signal) => {
        // The work outlasts the call, because a large table may take longer than its caller waits.
        const current = last?.erasures === erasures ? last : { erasures, isStored: scrub(term.require()) };
        last = current;
        current.isStored.catch((error: unknown) => {
          if (last === current) last = undefined;
          term.stopIfBroken(error);
        });
        return orAborted(current.isStored, signal);
      },
    });
    return async (erasures, signal) =>
      (await call(term.partitionId, erasures, signal)) ? term.partitionId : undefined;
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

/**
 * Returns the current read permissions of a rule's author. The rule may read no more than that.
 * @throws LogboomError TOKEN_INVALID
 */
function rightsOf(authenticator: Authenticator, author: string): (topic: string) => boolean {
  if (authenticator.isOpen) return () => true;
  const mayRead = authenticator.readRightsOf?.(author);
  if (mayRead !== undefined) return mayRead;
  const problem =
    author === ''
      ? 'The rule was applied while tokens were off.'
      : author.startsWith('user=')
        ? `The rule's owner, ${author}, was removed, has no role, or must sign in again.`
        : `Token ${author}, which applied the rule, is withdrawn or has expired.`;
  throw new LogboomError(
    'TOKEN_INVALID',
    `${problem} Give it to another with \`logboom owner change\`; see \`logboom owner list\`. ` +
      'Or apply it again with a token that may read its topics, or * if it names no exact topic.',
  );
}

/** Makes the record of a state change for the change topic, where users can search it. */
function recordOf({ timeMs, ...change }: StateChange): OwnRecord {
  const { state, rule, namespace, group } = change;
  const level = state === 'firing' ? 'warn' : 'info';
  const line = {
    time: new Date(timeMs).toISOString(),
    level,
    message: `${change.labels['alertname']} is ${state}`,
    ...change,
    sender: undefined,
  };
  return { line: JSON.stringify(line), attributes: { state, rule, rule_namespace: namespace, rule_group: group } };
}
