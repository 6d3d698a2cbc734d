export { formatBytes, formatCount, formatDuration, plural } from '../../lib/base/format.js';

/** Formats a time such as `2026-01-31T12:00:00.000Z`. */
export function formatTime(timeMs: number): string {
  // A time outside the range of Date is printed as a number.
  return Math.abs(timeMs) <= 8.64e15 ? new Date(timeMs).toISOString() : String(timeMs);
}

/**
 * Formats a table with right-aligned numbers. A table that is wider than `columns` is split into several, each of which
 * repeats the first `keyColumns` columns. No cell is cut, because people copy names and addresses.
 */
export function formatTable(
  header: readonly string[],
  rows: readonly (readonly (string | number)[])[],
  columns = Number.POSITIVE_INFINITY,
  keyColumns = 1,
): string {
  const cells = [header, ...rows].map((row) => row.map(String));
  const layout = header.map((_, index) => ({
    index,
    width: cells.reduce((width, row) => Math.max(width, row[index]?.length ?? 0), 0),
    isNumeric: rows.length > 0 && rows.every((row) => /^[\d,.]+( [KMGTP]?i?B|%)?$|^-$/.test(String(row[index]))),
  }));
  const keys = layout.slice(0, keyColumns);
  let part = [...keys];
  const parts = [part];
  for (const column of layout.slice(keyColumns)) {
    const widthWithIt = part.reduce((sum, { width }) => sum + width + 2, column.width);
    if (widthWithIt > columns && part.length > keys.length) parts.push((part = [...keys]));
    part.push(column);
  }
  const line = (row: readonly string[], shown: typeof layout): string =>
    shown
      .map(({ index, width, isNumeric }) => (row[index] ?? '')[isNumeric ? 'padStart' : 'padEnd'](width))
      .join('  ')
      .trimEnd();
  return parts.map((shown) => cells.map((row) => `${line(row, shown)}\n`).join('')).join('\n');
}

/** Chinese, Japanese, Korean and emoji take two cells of a terminal, and accents none. */
export function displayWidthOf(text: string): number {
  if (/^[ -~]*$/.test(text)) return text.length;
  const wide =
    /[\p{sc=Han}\p{sc=Hiragana}\p{sc=Katakana}\p{sc=Hangul}\p{Emoji_Presentation}\u3000-\u303f\uff01-\uff60]/gu;
  return [...text.replaceAll(/\p{M}/gu, '').replaceAll(wide, '  ')].length;
}

// oxlint-disable-next-line no-control-regex -- the characters that a terminal would obey
const controlCharacters = /[\u0000-\u0008\u000a-\u001f\u007f-\u009f\u2028\u2029\u202a-\u202e\u2066-\u2069]/g;

/** Makes text safe for a terminal by escaping control characters and direction overrides. Tabs are kept. */
export function escapeControls(text: string): string {
  return text.replace(controlCharacters, (character) => {
    const code = character.charCodeAt(0);
    if (character === '\r') return '\\r';
    if (character === '\n') return '\\n';
    return code < 0x100 ? `\\x${code.toString(16).padStart(2, '0')}` : `\\u${code.toString(16).padStart(4, '0')}`;
  });
}

/** Works like `escapeControls` for quoted text, such as JSON, whose only escape for any character is `\u001b`. */
export function escapeQuotedControls(text: string): string {
  return text.replace(controlCharacters, (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`);
}

/** The functions that colour text. They return it unchanged when colours are off. */
export interface Palette {
  readonly isOn: boolean;
  dim(text: string): string;
  bold(text: string): string;
  red(text: string): string;
  green(text: string): string;
  yellow(text: string): string;
  /** Highlights a search match. */
  match(text: string): string;
}

export function makePalette(enabled: boolean): Palette {
  const style = (code: number | string) => (text: string) => (enabled ? `\u001b[${code}m${text}\u001b[0m` : text);
  const colours = { red: style(31), green: style(32), yellow: style(33), match: style('1;31') };
  return { isOn: enabled, dim: style(2), bold: style(1), ...colours };
}

/** Formats lines of a name and a value, with the values at column `width`. */
export function formatFields(fields: readonly (readonly string[])[], width = 16): string[] {
  return fields.map(([name = '', value = '']) => `${name.padEnd(width - 1)} ${value}`);
}
