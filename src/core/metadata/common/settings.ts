/** Settings of the whole cluster, changed by command and in force on every node. */
import { sixthFeatureLevel } from '../../../lib/base/feature-level.js';
import { metadataLimits } from './limits.js';
import type { SettingView } from './types.js';

export interface ClusterSettings {
  /** The desired number of voters per partition. */
  readonly replicationFactor: number;
  /** A node that is silent for this long counts as dead, and its replicas are moved. */
  readonly deadNodeDelayMs: number;
  /** A node that is silent for this long is suspect: it gets no new replicas or leaderships, and counts as down. */
  readonly nodeSuspectAfterMs: number;
  /** The maximum number of partitions that move a replica at the same time. */
  readonly movesMax: number;
  /** Replicas are rebalanced when the replica counts of two nodes differ by more than this. */
  readonly balanceTolerance: number;
  /** A node gets its leaderships back after it has been up for this long without interruption. */
  readonly leaderReturnDelayMs: number;
  /** Caps the automatic raising of the cluster's feature level, which keeps a rollback to older builds possible. */
  readonly featureLevelMax: number;
  /** The zones whose nodes lead when they can, separated by commas. If it is empty, all nodes lead. */
  readonly leaderZones: string;
}

/** The ids of the cluster's forks, newest first. They are stored like a setting, but only `fork-history` changes them. */
export const forksSetting = '@forks';

const zoneListLengthMax = 4096;

interface SettingRule {
  readonly name: string;
  readonly field: keyof ClusterSettings;
  readonly default: number | string;
  /** Returns what the value must be, if it is not. */
  readonly check: (value: string, zones: readonly string[]) => string | undefined;
  /** Below this feature level the name is rejected as unknown, just as older builds would reject it. */
  readonly sinceFeatureLevel: number;
}

/**
 * These rules are part of the format, because replicas of different builds must validate alike. A change needs a new
 * feature level.
 */
export const settingRules: readonly SettingRule[] = [
  rule('replication-factor', 'replicationFactor', 3, 1, metadataLimits.replicationFactorMax),
  rule('dead-node-delay-ms', 'deadNodeDelayMs', 300_000, 1_000, 30 * 86_400_000),
  rule('node-suspect-after-ms', 'nodeSuspectAfterMs', 5_000, 100, 3_600_000),
  rule('moves-max', 'movesMax', 2, 0, 1_000),
  rule('balance-tolerance', 'balanceTolerance', 1, 1, 1_000),
  rule('leader-return-delay-ms', 'leaderReturnDelayMs', 10_000, 0, 3_600_000),
  rule('feature-level-max', 'featureLevelMax', 0xffff, 1, 0xffff),
  { name: 'leader-zones', field: 'leaderZones', default: '', check: checkZones, sinceFeatureLevel: sixthFeatureLevel },
];

function rule(name: string, field: keyof ClusterSettings, standard: number, min: number, max: number): SettingRule {
  const check = (value: string): string | undefined => {
    const number = /^(0|[1-9][0-9]{0,15})$/.test(value) ? Number(value) : Number.NaN;
    return number >= min && number <= max ? undefined : `it must be an integer from ${min} to ${max}`;
  };
  return { name, field, default: standard, check, sinceFeatureLevel: 1 };
}

export function zonesIn(list: string): string[] {
  return list
    .split(',')
    .map((zone) => zone.trim())
    .filter((zone) => zone !== '');
}

function checkZones(list: string, zones: readonly string[]): string | undefined {
  if (list.length > zoneListLengthMax) return `it must have at most ${zoneListLengthMax} characters`;
  if (list !== '' && zonesIn(list).length === 0) return 'it names no zone; --default clears the setting';
  const unknown = zonesIn(list).find((zone) => !zones.includes(zone));
  if (unknown === undefined) return undefined;
  const known = [...new Set(zones)].filter((zone) => zone !== '').toSorted();
  const hint = known.length > 0 ? `the zones are ${known.join(', ')}` : 'start the nodes with --zone first';
  return `no active node is in the zone ${JSON.stringify(unknown)}; ${hint}`;
}

/**
 * Returns the reason why the value cannot be set, or undefined if it can.
 *
 * @param zones the zones of the active nodes
 */
export function settingProblem(
  name: string,
  value: string,
  featureLevel: number,
  zones: readonly string[] = [],
): string | undefined {
  const found = settingRules.find((one) => one.name === name && one.sinceFeatureLevel <= featureLevel);
  if (found === undefined) {
    const names = settingRules.filter((one) => one.sinceFeatureLevel <= featureLevel).map((one) => one.name);
    return `There is no cluster setting ${JSON.stringify(name)}; there are ${names.join(', ')}.`;
  }
  const problem = found.check(value, zones);
  return problem && `${name} is ${JSON.stringify(value)}; ${problem}.`;
}

/** Returns the effective settings, with defaults for those that were not set. */
export function clusterSettings(settings: ReadonlyMap<string, SettingView>): ClusterSettings {
  const values = settingRules.map(({ name, field, default: standard }) => {
    const value = settings.get(name)?.value ?? standard;
    return [field, typeof standard === 'number' ? Number(value) : value];
  });
  return Object.fromEntries(values) as ClusterSettings;
}
