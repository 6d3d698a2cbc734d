import { parseDurationMs } from '../../base/units.js';
import { UsageError } from './failure.js';

const isoDate = /^\d{4}-\d{2}-\d{2}$/;
const isoTime = /^\d{4}-\d{2}-\d{2}[T ]\d{2}:\d{2}(:\d{2}(\.\d+)?)?(Z|[+-]\d{2}:?\d{2})?$/i;

/**
 * A point in time as people give it: ISO 8601 (a date alone is its first moment in UTC; a time without zone is local
 * time), how long ago (`10m`, `1h30m ago`), milliseconds since the Unix epoch, or `now`.
 *
 * @throws UsageError
 */
export function parseTime(text: string, nowMs: number): number {
  const trimmed = text.trim();
  if (trimmed === 'now') return nowMs;
  if (/^-?\d{1,16}$/.test(trimmed)) {
    const timeMs = Number(trimmed);
    if (trimmed.length >= 12) return timeMs;
    throw new UsageError(
      `it is ambiguous: Unix time is in milliseconds (12 digits or more), and how long ago has a unit, such as ${trimmed}m`,
    );
  }
  const ago = parseDurationMs(trimmed.replace(/\s*ago$/i, ''));
  if (ago !== undefined) return nowMs - ago;
  if (isoDate.test(trimmed) || isoTime.test(trimmed)) {
    const parsed = Date.parse(trimmed.replace(' ', 'T').replace(/([+-]\d{2})(\d{2})$/, '$1:$2'));
    if (!Number.isNaN(parsed)) return parsed;
  }
  throw new UsageError(
    'it is not a time: give ISO 8601 (2026-01-31T12:00:00Z), how long ago (10m), or Unix milliseconds',
  );
}
