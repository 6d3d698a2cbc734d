/** Rules and alerts, as `/v1/rules` and `/v1/alerts` have them. */
import { api } from '../lib/api.js';

export type Texts = Readonly<Record<string, string>>;

export interface Rule {
  readonly alert: string;
  /** A recording rule has this name, and an empty `alert`. */
  readonly record?: string;
  readonly expr: string;
  readonly for_ms?: number;
  readonly keep_firing_for_ms?: number;
  readonly labels?: Texts;
  readonly annotations?: Texts;
}

export interface RuleGroup {
  readonly name: string;
  readonly rules: readonly Rule[];
}

export interface Sample {
  readonly topic: string;
  readonly shard: number;
  readonly seq: number;
  readonly time_unix_ms: number;
  readonly line: string;
}

export interface Silence {
  /** Empty if the whole rule is silenced. */
  readonly fingerprint: string;
  readonly author: string;
  readonly until_unix_ms: number;
}

export interface Alert {
  readonly namespace: string;
  readonly group: string;
  readonly rule: string;
  readonly fingerprint: string;
  readonly labels: Texts;
  readonly annotations: Texts;
  readonly state: 'pending' | 'firing' | 'resolved';
  readonly active_unix_ms: number;
  readonly fired_unix_ms: number;
  readonly resolved_unix_ms: number;
  /** NaN and the infinities are strings. */
  readonly value: number | string;
  readonly samples: readonly Sample[];
  readonly link: string;
  readonly silence?: Silence;
}

export interface RuleStatus {
  readonly rule: Rule;
  readonly kind: 'log' | 'metric';
  readonly state: 'inactive' | 'pending' | 'firing';
  readonly health: 'ok' | 'err' | 'unknown';
  readonly last_error: string;
  /** A server before 0.4.0 has none. */
  readonly warnings?: readonly string[];
  readonly series?: number;
  /** A server before 0.5.0 has none. */
  readonly silences?: readonly Silence[];
  readonly last_evaluation_unix_ms: number;
}

export interface GroupStatus {
  readonly namespace: string;
  readonly group: RuleGroup;
  readonly rules: readonly RuleStatus[];
}

export interface StoredRule extends RuleStatus {
  readonly of: GroupStatus;
}

export interface Rules {
  readonly groups: readonly GroupStatus[];
  readonly receivers: readonly { readonly name: string; readonly waiting: number; readonly last_error: string }[];
  readonly hidden_receivers: number;
}

export interface Alerts {
  readonly alerts: readonly Alert[];
  readonly hidden_alerts: number;
}

export const stateTones = { firing: 'bad', pending: 'warn', inactive: 'neutral', resolved: 'neutral' } as const;

/** The page of the console that an alert links to, if that has records. */
export const linesHrefOf = ({ link }: Alert): string | undefined =>
  link.startsWith('/#/explore?') ? link.slice(1) : undefined;

export const loadRules = (signal: AbortSignal, filter: { namespace?: string; group?: string } = {}): Promise<Rules> =>
  api('/v1/rules', { params: { ...filter, without_alerts: true }, signal });

/** Each rule that the console makes is a group of its own here, with the rule's name. */
export const consoleNamespace = 'console';

/** The API stores whole groups. This one is read anew, so that what somebody has changed in it meanwhile stays. */
async function groupWith(
  { rule, of }: StoredRule,
  replacements: readonly Rule[],
  signal: AbortSignal,
): Promise<RuleGroup> {
  const [stored] = (await loadRules(signal, { namespace: of.namespace, group: of.group.name })).groups;
  const at = stored?.group.rules.findIndex((each) => JSON.stringify(each) === JSON.stringify(rule)) ?? -1;
  if (stored === undefined || at < 0)
    throw new Error('The rule has been changed or deleted meanwhile. Close this, and look at it again.');
  return { ...stored.group, rules: stored.group.rules.toSpliced(at, 1, ...replacements) };
}

export async function deleteRule(stored: StoredRule, signal: AbortSignal): Promise<void> {
  const { namespace } = stored.of;
  const group = await groupWith(stored, [], signal);
  if (group.rules.length > 0) await api('/v1/rules', { json: { namespace, groups: [group] }, signal });
  else await api('/v1/rules', { method: 'DELETE', params: { namespace, group: group.name }, signal });
}

/** Stores a new rule, or one in place of `stored`. It answers false, and stores nothing, if that would replace another. */
export async function saveRule(
  rule: Rule,
  { stored, mayReplace }: { readonly stored: StoredRule | undefined; readonly mayReplace: boolean },
  signal: AbortSignal,
): Promise<boolean> {
  const namespace = stored?.of.namespace ?? consoleNamespace;
  const group = stored ? await groupWith(stored, [rule], signal) : { name: rule.alert, rules: [rule] };
  const isOwnGroup = namespace === consoleNamespace && group.rules.length === 1 && group.name === stored?.rule.alert;
  const name = isOwnGroup ? rule.alert : group.name;
  const isNewGroup = name !== stored?.of.group.name;
  const apply = (isDryRun: boolean): Promise<{ changes: { change: string }[] }> =>
    api('/v1/rules', { json: { namespace, groups: [{ ...group, name }], dry_run: isDryRun }, signal });
  if (isNewGroup && !mayReplace && (await apply(true)).changes[0]?.change === 'updated') return false;
  await apply(false);
  if (stored && isNewGroup) await deleteRule(stored, signal);
  return true;
}
