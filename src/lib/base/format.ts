/** Formats rounded sizes, counts and durations for display, and escapes spreadsheet cells. */

const binaryUnits = ['KiB', 'MiB', 'GiB', 'TiB', 'PiB'];

/** Formats a size as in `512 B`, `1.5 KiB` or `12.3 MiB`. */
export function formatBytes(bytes: number): string {
  if (bytes < 1024) return `${Math.round(bytes)} B`;
  let value = bytes;
  let unit = '';
  for (const next of binaryUnits) {
    if (value < 1023.95) break;
    value /= 1024;
    unit = next;
  }
  return `${value.toFixed(value < 99.95 ? 1 : 0)} ${unit}`;
}

/** Formats a duration as in `0.25 s`, `12 s`, `3m 05s`, `2h 10m` or `4d 3h`. */
export function formatDuration(durationMs: number): string {
  const seconds = durationMs / 1000;
  if (seconds < 10) return `${seconds.toFixed(2)} s`;
  if (seconds < 60) return `${Math.round(seconds)} s`;
  const whole = Math.round(seconds);
  const minutes = Math.floor(whole / 60);
  if (minutes < 60) return `${minutes}m ${String(whole % 60).padStart(2, '0')}s`;
  const hours = Math.floor(minutes / 60);
  return hours < 24
    ? `${hours}h ${String(minutes % 60).padStart(2, '0')}m`
    : `${Math.floor(hours / 24)}d ${hours % 24}h`;
}

/** Formats a count as in `1,234,567`. */
export function formatCount(count: number): string {
  return String(Math.round(count)).replace(/\B(?=(\d{3})+$)/g, ',');
}

/** Formats a count with its noun, as in `1 record` or `2,000 records`. */
export function plural(count: number, noun: string): string {
  return `${formatCount(count)} ${noun}${count === 1 ? '' : 's'}`;
}

/**
 * Matches cells that a spreadsheet may take for a formula: `=`, `+`, `-` or `@`, also after blanks or in their wide
 * forms, or a tab or line break first. A cell that begins with the guard gets another, so that taking one away is
 * always right.
 */
const needsGuard = /^(?:['\t\r\n]|\s*[=+\-@＝＋－＠])/;
const plainNumber = /^[+-]?\d+(?:\.\d+)?$/;

/** The text of a CSV cell, with a `'` in front if a spreadsheet might run it. */
export const spreadsheetSafe = (text: string): string =>
  needsGuard.test(text) && !plainNumber.test(text) ? `'${text}` : text;

/** Quotes a cell of CSV if it needs that. An empty text is quoted too, which tells it from a missing value. */
export const csvCell = (text: string): string => (/^$|[",\r\n]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text);
