/** Warns of likely mistakes in valid rules. A rule that never fires looks like one that has nothing to report. */
import { ifInTime } from '../../../lib/async/if-in-time.js';
import { inParallel } from '../../../lib/async/in-parallel.js';
import { topicOfStream } from '../../../lib/base/shards.js';
import { actionsOf, hasTemplates, joinLabels } from '../common/labels.js';
import type { LabelSet } from '../common/ports.js';
import type { QueryCaller, RuleAnalysis, RuleLeaf, TimeSpan } from '../common/queries.js';
import { routingWarnings } from '../common/routing.js';
import { tenantOf } from '../rules/tenants.js';
import { durationText } from '../rules/written.js';
import type { AlertEntries } from '../state/entries.js';
import { reaches, type Rule } from '../state/rule.js';
import { topicsToList } from './log-rules.js';
import { nowMsOf, rightsOrNone, type EngineParts, type TermParts } from './parts.js';

type Parts = Pick<EngineParts, 'queries' | 'environment' | 'destination' | 'receivers'>;

/** An unavailable shard must not block a change for the sake of a warning. */
const timeoutMs = 5000;
/** The warnings of stored rules are renewed this often, because topics and their retention change. */
const renewMs = 30_000;
const topicsAtOnce = 8;
const noTopic = 'There is no topic';

export interface WarnedRule {
  readonly rule: Rule;
  /** Those of `RuleAnalysis`. */
  readonly pitfalls: readonly string[];
  /** A warning names no topic that the rule's author may not read. */
  readonly mayRead: (topic: string) => boolean;
}

/** Keeps the warnings of the stored rules. */
export class RuleWarnings {
  readonly #parts: TermParts;
  readonly #pitfalls = new WeakMap<Rule, readonly string[]>();
  #warnings = new Map<Rule, readonly string[]>();
  #renewed: { readonly rules: AlertEntries['rules']; readonly atMs: number } | undefined;

  constructor(parts: TermParts) {
    this.#parts = parts;
  }

  of(rule: Rule): readonly string[] {
    return this.#warnings.get(rule) ?? [];
  }

  async round({ rules }: AlertEntries): Promise<void> {
    const { queries, environment, signal } = this.#parts;
    const atMs = environment.clock.monotonicMs();
    if (this.#renewed?.rules === rules && atMs - this.#renewed.atMs < renewMs) return;
    this.#renewed = { rules, atMs };
    const added = [...rules.values()].filter((rule) => !this.#pitfalls.has(rule));
    const plans =
      added.length === 0
        ? []
        : await queries.plan(
            added.map(({ expr }) => expr),
            signal,
          );
    for (const [index, plan] of plans.entries())
      this.#pitfalls.set(added[index] as Rule, 'problem' in plan ? [] : plan.pitfalls);
    const all = [...rules.values()].map((rule) => ({
      rule,
      pitfalls: this.#pitfalls.get(rule) ?? [],
      mayRead: rightsOrNone(this.#parts, rule),
    }));
    const warnings = await ruleWarnings(this.#parts, all, signal);
    this.#warnings = new Map(all.map(({ rule }, index) => [rule, warnings[index] ?? []]));
  }
}

/** Returns one list of warnings for each rule. */
export async function ruleWarnings(parts: Parts, all: readonly WarnedRule[], signal: AbortSignal): Promise<string[][]> {
  const ofTopics = new Map<Rule, Set<string>>();
  const warn = (rule: Rule, text: string): unknown =>
    ofTopics.set(rule, (ofTopics.get(rule) ?? new Set<string>()).add(text));
  const reading = all.filter(({ rule }) => rule.plan.leaves.length > 0);
  if (reading.length > 0)
    await ifInTime(parts.environment.clock, { ms: timeoutMs, signal }, (limited) =>
      checkTopics(parts, reading, warn, limited),
    );
  return all.map(({ rule, pitfalls }) => [
    ...(ofTopics.get(rule) ?? []),
    ...(rule.isRecording ? [] : [...routingWarnings(rule.labels, parts.receivers), ...pitfalls]),
    ...(rule.isRecording && parts.destination === undefined
      ? ['Its samples are sent nowhere. Set alerts.remoteWriteUrl on every node.']
      : []),
    ...(rule.isRecording && hasTemplates(rule.labels)
      ? ['The labels of a recording rule are plain text. Use label_replace in the query.']
      : []),
    ...(rule.plan.kind === 'metric' && !rule.isRecording ? labelsWithValue(rule.labels) : []).map(
      (name) => `The label ${name} has the value, so each change of it starts another alert. Make it an annotation.`,
    ),
  ]);
}

/** Returns a warning for each of the rules whose alerts a receiver may not tell apart from those of an earlier rule. */
export function duplicateWarnings(earlier: readonly Rule[], rules: readonly Rule[]): Map<Rule, string> {
  const identityOf = ({ name, labels }: Rule): string => JSON.stringify(joinLabels(labels, { alertname: name }));
  const isAlerting = ({ isRecording }: Rule): boolean => isRecording !== true;
  const known = new Map(earlier.filter(isAlerting).map((rule) => [identityOf(rule), rule]));
  const warnings = new Map<Rule, string>();
  for (const rule of rules.filter(isAlerting)) {
    const other = known.get(identityOf(rule));
    known.set(identityOf(rule), other ?? rule);
    if (other === undefined) continue;
    warnings.set(
      rule,
      `Another rule, in ${JSON.stringify(`${other.namespace}/${other.group}`)}, has the same name and labels. Unless their ` +
        'queries give different labels, receivers see one alert, which either rule resolves. Rename one, or add a label.',
    );
  }
  return warnings;
}

/** Warns of topics that certainly do not exist, and of those that do not keep their records for a rule's window. */
async function checkTopics(
  parts: Parts,
  all: readonly WarnedRule[],
  warn: (rule: Rule, text: string) => unknown,
  signal: AbortSignal,
): Promise<void> {
  const { ends, gaps } = await parts.queries.listShards(topicsToList(all.map(({ rule }) => rule)), signal);
  const existing = new Set([...ends.keys()].map(topicOfStream));
  const isMissing = (topic: string): boolean =>
    !existing.has(topic) && !gaps.some((gap) => [topic, ''].includes(gap.topic));
  for (const { rule } of all)
    for (const topic of rule.plan.topics.filter(isMissing)) warn(rule, missingText(rule, topic));

  const leaves = all.flatMap((each) => each.rule.plan.leaves.map((leaf) => ({ ...each, leaf })));
  const matching = await parts.queries.narrow(
    leaves.map(({ leaf }) => leaf.query),
    [...existing],
    signal,
  );
  const windows: { rule: Rule; leaf: RuleLeaf; topics: string[] }[] = [];
  for (const [index, { rule, leaf, mayRead }] of leaves.entries()) {
    const topics = (matching[index] ?? []).filter((topic) => reaches(rule, topic) && mayRead(topic));
    if (rule.plan.kind === 'metric') windows.push({ rule, leaf, topics });
    if (topics.length === 0 && gaps.length === 0 && rule.plan.isOpen && /^\{[^}]*\btopic=~/.test(leaf.query))
      warn(rule, `${noTopic} yet that its selector matches. Compare the names with \`logboom topic list\`.`);
  }
  const kept = new Map<string, number>();
  await inParallel(
    [...new Set(windows.flatMap(({ topics }) => topics))],
    { width: topicsAtOnce, signal },
    async (topic) => {
      kept.set(topic, await keptMsOf(parts, topic, signal).catch(() => Infinity));
    },
  );
  for (const { rule, leaf, topics } of windows) {
    const backMs = leaf.rangeMs + leaf.offsetMs + rule.queryOffsetMs;
    const topic = topics.find((each) => (kept.get(each) ?? Infinity) < backMs);
    if (topic === undefined) continue;
    const problem = `It looks back ${durationText(backMs)}, and topic "${topic}" keeps only ${durationText(kept.get(topic) ?? 0)}`;
    warn(
      rule,
      `${problem}, so a count is too low and an absence may be false. Shorten the window, or raise the retention.`,
    );
  }
}

export const isAboutMissingTopic = (warning: string): boolean => warning.startsWith(noTopic);

function missingText({ namespace }: Rule, topic: string): string {
  const advice = tenantOf(namespace)?.includes(topic)
    ? 'A tenant (X-Scope-OrgID) reads only the topic of its name: use no tenant, or one of `logboom topic list`.'
    : 'Compare the name with `logboom topic list`.';
  return `${noTopic} "${topic}" yet. ${advice}`;
}

/** Once a limit on bytes deletes records, the age of the oldest one tells how long they stay. */
async function keptMsOf(parts: Parts, topic: string, signal: AbortSignal): Promise<number> {
  const {
    retentionAgeMs = 0,
    retentionBytes = 0,
    firstSeq = 0,
  } = (await parts.queries.shardState(topic, signal)) ?? {};
  const oldestMs = retentionBytes > 0 && firstSeq > 0 ? await parts.queries.oldestMs(topic, signal) : undefined;
  const heldMs = oldestMs === undefined ? Infinity : 1000 * Math.max(0, Math.ceil((nowMsOf(parts) - oldestMs) / 1000));
  return Math.min(retentionAgeMs || Infinity, heldMs);
}

/**
 * Returns the labels that print the value. A value that only a condition tests, as for a severity, creates few alerts
 * and is fine.
 */
function labelsWithValue(labels: LabelSet): string[] {
  const printsValue = (action: string): boolean =>
    /(\$value|\.Value)\b/.test(action) && !/^[-\s]*(if|else)\b/.test(action);
  return Object.entries(labels).flatMap(([name, text]) => (actionsOf(text).some(printsValue) ? [name] : []));
}

/** Warns of each selector that matches no record in `span`, to explain why a tested rule has not fired. */
export async function selectorWarnings(
  { queries, environment }: Parts,
  { selectors }: RuleAnalysis,
  span: TimeSpan,
  queryCaller: QueryCaller,
): Promise<string[]> {
  const warnings: string[] = [];
  await ifInTime(environment.clock, { ms: timeoutMs, signal: queryCaller.signal }, async (signal) => {
    for (const selector of selectors) {
      if ((await queries.samples(selector, span, { ...queryCaller, signal })).length > 0) continue;
      warnings.push(`No record of this time matches ${selector}. Check its labels, or test a longer time.`);
    }
  });
  return warnings;
}
