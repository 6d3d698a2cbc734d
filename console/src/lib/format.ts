/** Numbers and times for people. Times are in the browser's zone. */
const whole = new Intl.NumberFormat('en-US', { maximumFractionDigits: 0 });
const compact = new Intl.NumberFormat('en-US', { notation: 'compact', maximumSignificantDigits: 3 });

/** `1,204` */
export const formatCount = (count: number): string => whole.format(count);

/** `1,204.5`, `0.00123` */
export const formatNumber = (value: number): string =>
  value.toLocaleString('en-US', Math.abs(value) < 1 ? { maximumSignificantDigits: 3 } : { maximumFractionDigits: 3 });

/** `0.25`, `1.2K`, `34M` */
export const formatCompact = (value: number): string => compact.format(value);

/** `37%`. It rounds down, so that only the whole is `100%`. */
export const formatShare = (share: number): string => `${Math.floor(100 * share)}%`;

/** `1 shard`, `1,204 shards` */
export const counted = (count: number, noun: string): string =>
  `${formatCount(count)} ${noun}${count === 1 ? '' : 's'}`;

/** `512 B`, `1.5 MiB` */
export function formatBytes(bytes: number): string {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'];
  const power = Math.min(units.length - 1, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  const value = bytes / 1024 ** power;
  return `${Number(value.toFixed(power === 0 || value >= 100 ? 0 : 1))} ${units[power]}`;
}

/** `250 ms`, `1.5 s`, `7 d` */
export function formatDuration(ms: number): string {
  const units = [
    ['d', 86_400_000],
    ['h', 3_600_000],
    ['min', 60_000],
    ['s', 1000],
  ] as const;
  const unit = units.find(([, size]) => ms >= size);
  return unit === undefined ? `${Math.round(ms)} ms` : `${Number((ms / unit[1]).toFixed(1))} ${unit[0]}`;
}

/** `3 min ago` */
export function formatAgo(timeMs: number): string {
  const ms = Date.now() - timeMs;
  return ms < 1000 ? 'just now' : `${formatDuration(ms).replace(/\.\d/, '')} ago`;
}

/** `2026-01-31 10:20:30`, or with `.123` */
export function formatTime(timeMs: number, { withMs = false } = {}): string {
  const local = new Date(timeMs - new Date(timeMs).getTimezoneOffset() * 60_000);
  if (Number.isNaN(local.getTime())) return String(timeMs);
  return local
    .toISOString()
    .slice(0, withMs ? -1 : -5)
    .replace('T', ' ');
}
