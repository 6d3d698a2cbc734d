/** Rules and alerts, as `/v1/rules` and `/v1/alerts` have them. */
import { api } from '../lib/api.js';

export type Texts = Readonly<Record<string, string>>;

export interface Rule {
  readonly alert: string;
  readonly expr: string;
  readonly for_ms?: number;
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
}

export interface RuleStatus {
  readonly rule: Rule;
  readonly kind: 'log' | 'metric';
  readonly state: 'inactive' | 'pending' | 'firing';
  readonly health: 'ok' | 'err' | 'unknown';
  readonly last_error: string;
  /** A server before 0.4.0 has none. */
  readonly warnings?: readonly string[];
  readonly last_evaluation_unix_ms: number;
}

export interface GroupStatus {
  readonly namespace: string;
  readonly group: RuleGroup;
  readonly rules: readonly RuleStatus[];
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

/** The API stores whole groups. This one is read anew, so that what somebody has changed in it meanwhile stays. */
export async function deleteRule(namespace: string, group: string, rule: Rule, signal: AbortSignal): Promise<void> {
  const [stored] = (await loadRules(signal, { namespace, group })).groups;
  const at = stored?.group.rules.findIndex((each) => JSON.stringify(each) === JSON.stringify(rule)) ?? -1;
  if (stored === undefined || at < 0)
    throw new Error('The rule has been changed or deleted meanwhile. Close this, and look at it again.');
  const rules = stored.group.rules.filter((_, index) => index !== at);
  if (rules.length === 0) await api('/v1/rules', { method: 'DELETE', params: { namespace, group }, signal });
  else await api('/v1/rules', { json: { namespace, groups: [{ ...stored.group, rules }] }, signal });
}
