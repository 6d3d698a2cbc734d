/** The settings that delete or that shape new topics, and which of their values applies while the nodes differ. */
import { hoursKeptOf, recoverableMsOf, type Configuration } from '../../config/index.js';

export type SettingValue = number | boolean | string;

/** The values of one node. A node of another release may lack some, or have more. */
export type SettingsReport = Readonly<Partial<Record<string, SettingValue>>>;

interface Rule {
  /** The value that deletes nothing. It applies until a majority has reported. */
  readonly keepsAll?: number | boolean;
  readonly deletesLeast: (values: readonly number[]) => number | boolean;
}

const limit: Rule = { keepsAll: 0, deletesLeast: (values) => (values.includes(0) ? 0 : Math.max(...values)) };
const kept: Rule = { keepsAll: Number.MAX_SAFE_INTEGER, deletesLeast: (values) => Math.max(...values) };
// A topic keeps for ever what it was created with, so these two never wait for a majority.
const topicLimit: Rule = { deletesLeast: limit.deletesLeast };
const switchedOn: Rule = { deletesLeast: (values) => !values.includes(0) };

type Group = 'newTopics' | 'retention' | 'producers' | 'groups' | 'snapshots';
type SettingKey = { [Name in Group]: `${Name}.${keyof Configuration[Name] & string}` }[Group];

/** A setting without a rule is only reported, and each node uses its own value. */
const rules = {
  'newTopics.retentionAgeMs': topicLimit,
  'newTopics.retentionBytes': topicLimit,
  'newTopics.retentionForAll': switchedOn,
  'newTopics.deleteEmptyAfterMs': limit,
  'newTopics.localAgeMs': topicLimit,
  'newTopics.localBytes': topicLimit,
  'newTopics.shards': undefined,
  'newTopics.maxShards': undefined,
  'newTopics.right': undefined,
  // Disks differ in size, so the replicas vote on the cutoff that follows from it (share-retention.ts).
  'retention.diskPercent': undefined,
  'retention.diskMinAgeMs': kept,
  'retention.afterRestoreMs': kept,
  'producers.expiryMs': kept,
  'groups.expiryMs': limit,
  'snapshots.keep': kept,
  'snapshots.keepHourly': kept,
  'snapshots.recoverableMs': kept,
  'snapshots.collectGraceMs': kept,
} satisfies Partial<Record<SettingKey, Rule | undefined>>;

export const comparedSettings = Object.keys(rules) as (keyof typeof rules)[];

const pathOf = (key: SettingKey): [Group, string] => key.split('.') as [Group, string];

export function reportOf(configuration: Configuration): SettingsReport {
  const derived = { keepHourly: hoursKeptOf(configuration), recoverableMs: recoverableMsOf(configuration) };
  const groups = { ...configuration, snapshots: { ...configuration.snapshots, ...derived } };
  return Object.fromEntries(
    comparedSettings.map((key) => {
      const [group, name] = pathOf(key);
      return [key, (groups[group] as SettingsReport)[name]];
    }),
  );
}

/** Returns undefined for a setting without a rule. */
export function agreedValue(
  key: keyof typeof rules,
  reports: readonly SettingsReport[],
  isMajority = true,
): SettingValue | undefined {
  const rule = rules[key];
  if (!isMajority && rule?.keepsAll !== undefined) return rule.keepsAll;
  return rule?.deletesLeast(reports.flatMap((report) => report[key] ?? []).map(Number));
}

/** Returns `own` with the agreed value of each setting that has a rule. */
export function agreedConfiguration(
  own: Configuration,
  reports: readonly SettingsReport[],
  isMajority = true,
): Configuration {
  return comparedSettings.reduce((agreed, key) => {
    const [group, name] = pathOf(key);
    const value = agreedValue(key, reports, isMajority);
    return value === undefined ? agreed : { ...agreed, [group]: { ...agreed[group], [name]: value } };
  }, own);
}
