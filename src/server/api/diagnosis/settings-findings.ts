/** Reports the settings that delete or that shape new topics, where the nodes differ in them or cannot compare them. */
import { formatBytes } from '../../../lib/base/format.js';
import { formatDurationMs } from '../../../lib/base/units.js';
import { agreedValue, comparedSettings, type SettingsReport, type SettingValue } from '../../cluster/index.js';
import { finding, type Finding } from './finding.js';

/** @param overdue the nodes for whose reports deletion waits */
export function settingsFindings(
  reports: ReadonlyMap<number, SettingsReport>,
  overdue: readonly number[] = [],
): Finding[] {
  return [...(overdue.length > 0 ? [deletionPaused(overdue)] : []), ...differences(reports)];
}

function deletionPaused(overdue: readonly number[]): Finding {
  return finding({
    code: 'SETTINGS_DIFFER',
    severity: 'degraded',
    what:
      `the settings of node${overdue.length > 1 ? 's' : ''} ${overdue.join(', ')} are unknown, so the node that answers has ` +
      'paused the disk share, garbage collection, and the deletion of empty topics, idle groups and producers',
    action: 'Start those nodes, or mend the connections to them. Deletion resumes when a majority has reported.',
    nodes: [...overdue],
  });
}

function differences(reports: ReadonlyMap<number, SettingsReport>): Finding[] {
  const ids = [...reports.keys()].toSorted((one, other) => one - other);
  return comparedSettings.flatMap((setting) => {
    const valueOf = (id: number): SettingValue | undefined => reports.get(id)?.[setting];
    const groups = [...new Set(ids.flatMap((id) => valueOf(id) ?? []))]
      .map((value) => ({ value, nodes: ids.filter((id) => valueOf(id) === value) }))
      .toSorted((one, other) => one.nodes.length - other.nodes.length);
    if (groups.length < 2) return [];
    const where = groups.map(
      ({ value, nodes }) => `${shown(setting, value)} on node${nodes.length > 1 ? 's' : ''} ${nodes.join(', ')}`,
    );
    const agreed = agreedValue(setting, [...reports.values()]);
    const outcome = agreed === undefined ? '' : `; ${shown(setting, agreed)} applies, which deletes least`;
    const odd = groups.filter(({ nodes }) => 2 * nodes.length <= groups.flatMap((group) => group.nodes).length);
    return finding({
      code: 'SETTINGS_DIFFER',
      severity: agreed === undefined ? 'note' : 'degraded',
      what: `${setting} is ${where.join(' and ')}${outcome}`,
      action: 'Give every node the same value, and restart those that you change, one at a time.',
      nodes: ids.filter((id) => odd.some(({ nodes }) => nodes.includes(id))),
      details: { setting },
    });
  });
}

function shown(setting: string, value: SettingValue): string {
  if (typeof value !== 'number' || value === 0) return String(value);
  if (setting.endsWith('Ms')) return formatDurationMs(value);
  return setting.endsWith('Bytes') ? formatBytes(value) : String(value);
}
