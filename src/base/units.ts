/** Sizes and durations as people write them: `64MiB`, `10s`. */

export interface UnitOptions {
  /**
   * Refuses what may be a misunderstanding: a fraction of a byte or millisecond (`0.1`, meant as a tenth of the disk), and a
   * duration in upper case (`6M`, meant as months). Otherwise fractions are rounded, and case does not matter.
   */
  readonly exact?: boolean;
}

export interface DurationOptions extends UnitOptions {
  /** The unit of a whole number that has none; without it, such a number is no duration. */
  readonly bareUnit?: 'ms' | 's';
}

const byteUnits: Readonly<Record<string, number>> = {
  b: 1,
  kib: 2 ** 10,
  mib: 2 ** 20,
  gib: 2 ** 30,
  tib: 2 ** 40,
  kb: 1e3,
  mb: 1e6,
  gb: 1e9,
  tb: 1e12,
};

const durationUnits: Readonly<Record<string, number>> = {
  ms: 1,
  s: 1000,
  m: 60_000,
  h: 3_600_000,
  d: 86_400_000,
  w: 604_800_000,
};

/** Bytes of `64MiB`, `1.5 GB` or a plain number; undefined when it is none of these. */
export function parseBytes(text: string | number, { exact = false }: UnitOptions = {}): number | undefined {
  const match = /^(\d+(?:\.\d+)?)\s*([a-z]*)$/i.exec(String(text).trim());
  if (!match) return undefined;
  const unit = match[2] === '' ? 1 : byteUnits[match[2]?.toLowerCase() ?? ''];
  return unit === undefined ? undefined : whole(Number(match[1]) * unit, exact);
}

/** Milliseconds of `500ms`, `10s`, `1h30m` or `2w`; undefined when it is no duration. */
export function parseDurationMs(
  text: string | number,
  { exact = false, bareUnit }: DurationOptions = {},
): number | undefined {
  const trimmed = exact ? String(text).trim() : String(text).trim().toLowerCase();
  if (bareUnit !== undefined && /^\d+$/.test(trimmed)) return parseDurationMs(trimmed + bareUnit);
  if (!/^(\d+(\.\d+)?\s*(ms|s|m|h|d|w)\s*)+$/.test(trimmed)) return undefined;
  let totalMs = 0;
  for (const [, amount, unit] of trimmed.matchAll(/(\d+(?:\.\d+)?)\s*(ms|s|m|h|d|w)/g)) {
    totalMs += Number(amount) * (durationUnits[unit ?? ''] ?? Number.NaN);
  }
  return whole(totalMs, exact);
}

function whole(value: number, exact: boolean): number | undefined {
  const result = exact ? value : Math.round(value);
  return Number.isSafeInteger(result) ? result : undefined;
}

/** The shortest exact form: `64MiB`, `1000` bytes as `1000B`. */
export function formatBytes(bytes: number): string {
  for (const unit of ['TiB', 'GiB', 'MiB', 'KiB']) {
    const size = byteUnits[unit.toLowerCase()] ?? 1;
    if (bytes >= size && bytes % size === 0) return `${bytes / size}${unit}`;
  }
  return `${bytes}B`;
}

/** The shortest exact form: `10s`, `1500ms`. */
export function formatDurationMs(durationMs: number): string {
  for (const unit of ['d', 'h', 'm', 's']) {
    const size = durationUnits[unit] ?? 1;
    if (durationMs >= size && durationMs % size === 0) return `${durationMs / size}${unit}`;
  }
  return `${durationMs}ms`;
}
