/**
 * Selects the entries of a pipeline. If journalctl did the filtering, the cursor would stay at the last match, and a
 * filtered entry could not be distinguished from a lost one.
 */
import type { JournaldSource } from '../../../server/pipelines/pipeline.js';
import { matchesWildcard } from '../containers/selection.js';
import { fieldTextOf, type JournalEntry } from './export-format.js';

export function entrySelector({ units, priority, matches }: JournaldSource): (entry: JournalEntry) => boolean {
  const conditions = Object.entries(matches);
  const isWanted = (unit: string | undefined): boolean =>
    unit !== undefined && units.some((pattern) => matchesWildcard(pattern, unit));
  return (entry) =>
    (priority === undefined || (priorityOf(entry) ?? Infinity) <= priority) &&
    (units.length === 0 || [subjectOf(entry), ...unitFields.map((name) => fieldTextOf(entry, name))].some(isWanted)) &&
    conditions.every(([field, values]) =>
      entry.some(({ name, value }) => name === field && values.includes(value.toString())),
    );
}

const unitFields = ['_SYSTEMD_UNIT', '_SYSTEMD_USER_UNIT', '_SYSTEMD_SLICE'];

export function priorityOf(entry: JournalEntry): number | undefined {
  const text = fieldTextOf(entry, 'PRIORITY') ?? '';
  return /^[0-7]$/.test(text) ? Number(text) : undefined;
}

/** Returns the unit that the entry is about. Any program can set these fields, so they count only from systemd or root. */
export function subjectOf(entry: JournalEntry): string | undefined {
  if (fieldTextOf(entry, '_PID') === '1') return fieldTextOf(entry, 'UNIT');
  if (fieldTextOf(entry, '_UID') !== '0') return undefined;
  return fieldTextOf(entry, 'COREDUMP_UNIT') ?? fieldTextOf(entry, 'OBJECT_SYSTEMD_UNIT');
}
