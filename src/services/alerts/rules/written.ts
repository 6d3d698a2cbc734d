/** Formats rule groups as YAML. */
import { stringify } from 'yaml';
import type { RuleGroup, RuleGroupStatus } from '../../../lib/proto/generated/logboom/v1/alerts.js';

/** A rule group as a file defines it. A number that the file omits is 0. */
export interface WrittenGroup extends RuleGroup {
  readonly namespace: string;
}

const units = Object.entries({ d: 86_400_000, h: 3_600_000, m: 60_000, s: 1000, ms: 1 });

export function writtenGroups(stored: readonly RuleGroupStatus[]): WrittenGroup[] {
  return stored.flatMap(({ namespace, group }) => (group === undefined ? [] : [{ ...group, namespace }]));
}

/** Writes one document for each namespace, as `readRuleFile` and lokitool read them. */
export function ruleFileText(groups: readonly WrittenGroup[]): string {
  return [...byNamespace(groups)]
    .map(([namespace, own]) => yamlOf({ namespace, groups: own.map(plainGroup) }))
    .join('---\n');
}

/** Writes the map from namespaces to groups that Loki's ruler returns. */
export function namespacesText(groups: readonly WrittenGroup[]): string {
  return yamlOf(new Map([...byNamespace(groups)].map(([namespace, own]) => [namespace, own.map(plainGroup)])));
}

export function groupText(group: RuleGroup): string {
  return yamlOf(plainGroup(group));
}

/** Formats a duration as Prometheus does: `1h30m`. */
export function durationText(ms: number): string {
  const parts = units.map(([unit, size], index) => [
    Math.floor((ms % (units[index - 1]?.[1] ?? Infinity)) / size),
    unit,
  ]);
  return parts.flatMap(([amount, unit]) => (amount === 0 ? [] : [`${amount}${unit}`])).join('') || '0s';
}

export function byNamespace(groups: readonly WrittenGroup[]): Map<string, WrittenGroup[]> {
  const namespaces = new Map<string, WrittenGroup[]>();
  for (const group of groups) {
    const own = namespaces.get(group.namespace) ?? [];
    own.push(group);
    namespaces.set(group.namespace, own);
  }
  return namespaces;
}

const duration = (ms: number): string | undefined => (ms === 0 ? undefined : durationText(ms));
const unlessEmpty = (map: object): object | undefined => (Object.keys(map).length === 0 ? undefined : map);

function plainGroup(group: RuleGroup): object {
  return {
    name: group.name,
    interval: duration(group.intervalMs),
    limit: group.limit || undefined,
    query_offset: duration(group.queryOffsetMs),
    labels: unlessEmpty(group.labels),
    rules: group.rules.map((rule) => ({
      ...(rule.record ? { record: rule.record } : { alert: rule.alert }),
      expr: rule.expr,
      for: duration(rule.forMs),
      keep_firing_for: duration(rule.keepFiringForMs),
      labels: unlessEmpty(rule.labels),
      annotations: unlessEmpty(rule.annotations),
    })),
  };
}

/** Go's readers follow YAML 1.1 in part, where `yes` and `1:30` need quotes too. */
function yamlOf(value: object): string {
  return stringify(value, { compat: 'yaml-1.1', lineWidth: 0, aliasDuplicateObjects: false });
}
