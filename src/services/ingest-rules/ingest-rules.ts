/** Stores the rules that drop, mask and route records in `@ingest-rules`. See docs/send/ingest-rules.md. */
import { fifthFeatureLevel, fourthFeatureLevel, requireFeatureLevel } from '../../lib/base/feature-level.js';
import type { FetchFindings, NodeService, ServiceMethods } from '../../server/api/index.js';
import type { MaskInWorker } from './all-writers.js';
import { bypassFindings } from './bypasses.js';
import { NodeRules, type NodeRulesParts } from './node-rules.js';
import { seesFewerFields, type RuleSet } from './rule-set.js';
import { inOrder, planApply, planDelete, requireWithinLimits, type StoredSet } from './table.js';

/** Users' patterns are compiled and run only in workers. */
export interface RuleWorkers {
  readonly check: (definitions: readonly string[], signal: AbortSignal) => Promise<RuleSet[]>;
  readonly mask: MaskInWorker;
}

/** A pattern may quote a secret, so the audit has none. */
const auditOf = ({ set: { name, topics }, version }: StoredSet): object => ({ name, topics, version });

export class IngestRuleService implements NodeService<'IngestRuleService'> {
  readonly methods: ServiceMethods<'IngestRuleService'>;
  readonly rules: NodeRules;
  readonly findings: FetchFindings = async ({ signal }) => bypassFindings(await this.rules.bypassedTopics(signal));

  constructor(parts: NodeRulesParts, { check, mask }: RuleWorkers) {
    const { environment, services, cluster } = parts;
    this.rules = new NodeRules(parts, mask);
    const { mirror } = this.rules;
    const requireLevel = (): void => requireFeatureLevel('an ingest rule', fourthFeatureLevel, cluster.featureLevel());
    this.methods = {
      listIngestRules: async (_, { signal }) => {
        const stored =
          cluster.featureLevel() < fourthFeatureLevel ? [] : inOrder((await mirror.table.read(signal)).entries);
        return {
          sets: stored.map(({ set, ...others }) => ({
            name: set.name,
            ...others,
            seesFewerFields: seesFewerFields(set),
          })),
        };
      },
      applyIngestRules: async (request, context) => {
        requireLevel();
        requireWithinLimits(request.definitions);
        const sets = await check(request.definitions, context.signal);
        if (sets.some(({ allWriters }) => allWriters))
          requireFeatureLevel('a rule set with allWriters', fifthFeatureLevel, cluster.featureLevel());
        const stamp = { changedBy: context.caller.name ?? '', changedUnixMs: Math.floor(environment.clock.wallMs()) };
        const changes = await mirror.table.change(context.signal, ({ entries }) =>
          planApply(entries, request, sets, stamp, cluster.featureLevel() >= fifthFeatureLevel),
        );
        const audits = changes
          .filter(({ change }) => change !== 'unchanged')
          .map(({ stored }) => services.audit.record({ action: 'apply-ingest-rules', ...auditOf(stored) }, context));
        const [pendingNodes] = await Promise.all([mirror.spread(), ...audits]);
        return { changes, pendingNodes };
      },
      deleteIngestRules: async ({ name }, context) => {
        requireLevel();
        const stored = await mirror.table.change(context.signal, ({ entries }) => planDelete(entries, name));
        await services.audit.record({ action: 'delete-ingest-rules', ...auditOf(stored) }, context);
        return { pendingNodes: await mirror.spread() };
      },
    };
  }

  run(): void {
    this.rules.mirror.run();
  }

  stop(): Promise<void> {
    return this.rules.stop();
  }
}
