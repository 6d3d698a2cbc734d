/** Says what a lower replication factor deletes, before `logboom cluster set` changes it. */
import { clusterSettings, settingProblem } from '../../../core/metadata/common/settings.js';
import { firstFeatureLevel } from '../../../lib/base/feature-level.js';
import type { LogboomClient } from '../../../client/index.js';
import { formatCount, plural } from '../../common/format.js';

export const factorSetting = 'replication-factor';

/**
 * Returns undefined if no copy is deleted.
 *
 * @param value as it was typed, or undefined for the default
 */
export async function lowerFactorWarning(
  cluster: LogboomClient['cluster'],
  value: string | undefined,
  signal: AbortSignal,
): Promise<string | undefined> {
  if (value !== undefined && settingProblem(factorSetting, value, firstFeatureLevel) !== undefined) return undefined;
  const factor = value === undefined ? clusterSettings(new Map()).replicationFactor : Number(value);
  const { settings, members } = await cluster.membership({ signal });
  const present = Number(settings.find(({ name }) => name === factorSetting)?.value);
  // A single node may have a higher factor, which takes effect only when others join.
  const copies = Math.min(present, members.filter(({ replicas }) => replicas > 0).length);
  if (factor >= copies) return undefined;
  const spare = Math.floor((factor - 1) / 2);
  const risk =
    factor === 1
      ? 'one lost disk then loses records'
      : `a partition then stops when it loses ${plural(spare + 1, 'node')}`;
  return `replication factor ${factor} deletes ${formatCount(copies - factor)} of the ${copies} copies of every record; ${risk}`;
}
