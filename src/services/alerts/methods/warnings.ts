/** Warns of likely mistakes in valid rules. A rule that never fires looks like one that has nothing to report. */
import { ifInTime } from '../../../lib/async/if-in-time.js';
import { topicOfStream } from '../../../lib/base/shards.js';
import type { RuleGroup } from '../../../lib/proto/generated/logboom/v1/alerts.js';
import type { LabelSet } from '../common/ports.js';
import type { QueryCaller, RuleAnalysis, TimeSpan } from '../common/queries.js';
import { type EngineParts } from '../evaluation/parts.js';

type Parts = Pick<EngineParts, 'queries' | 'environment'>;

/** An unavailable shard must not block a change for the sake of a warning. */
const timeoutMs = 5000;

/** Returns the topics that the rules name and that certainly do not exist. */
export async function missingTopics(
  { queries, environment }: Parts,
  analyses: readonly RuleAnalysis[],
  signal: AbortSignal,
): Promise<ReadonlySet<string>> {
  const named = [...new Set(analyses.flatMap(({ topics }) => topics))];
  if (named.length === 0) return new Set();
  const listed = await ifInTime(environment.clock, { ms: timeoutMs, signal }, (limited) =>
    queries.listShards(named, limited),
  );
  if (listed === undefined) return new Set();
  const known = new Set([...[...listed.ends.keys()].map(topicOfStream), ...listed.gaps.map(({ topic }) => topic)]);
  return new Set(known.has('') ? [] : named.filter((topic) => !known.has(topic)));
}

/** Returns one list of warnings for each rule of the group. */
export function ruleWarnings(
  group: RuleGroup,
  analyses: readonly RuleAnalysis[],
  missing: ReadonlySet<string>,
): string[][] {
  return analyses.map(({ kind, topics, pitfall }, index) => [
    ...topics
      .filter((topic) => missing.has(topic))
      .map((topic) => `There is no topic "${topic}" yet. Compare the name with \`logboom topic list\`.`),
    ...(pitfall === undefined ? [] : [pitfall]),
    ...(kind === 'metric' ? labelsWithValue({ ...group.labels, ...group.rules[index]?.labels }) : []).map(
      (name) => `The label ${name} has the value, so each change of it starts another alert. Make it an annotation.`,
    ),
  ]);
}

/**
 * Returns the labels that print the value. A value that only a condition tests, as for a severity, creates few alerts
 * and is fine.
 */
function labelsWithValue(labels: LabelSet): string[] {
  const printsValue = (action: string): boolean =>
    /(\$value|\.Value)\b/.test(action) && !/^[-\s]*(if|else)\b/.test(action);
  const actionsOf = (text: string): string[] =>
    text
      .split('{{')
      .slice(1)
      .map((rest) => rest.split('}}')[0] ?? '');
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
