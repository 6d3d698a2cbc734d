/** Adds up the lags of replicas, and puts them in words. */
import { formatBytes, formatDuration } from '../../../lib/base/format.js';
import type { Lag } from '../../../lib/proto/generated/logboom/v1/cluster.js';

/** A node's replicas share its link, so only their sum tells when the last of them will have caught up. */
export function totalLag(lags: readonly Lag[]): Lag | undefined {
  if (lags.length === 0) return undefined;
  const ageMs = Math.max(...lags.map((lag) => lag.ageMs));
  const bytes = lags.reduce((sum, lag) => sum + lag.bytes, 0);
  if (lags.some((lag) => lag.bytes > 0 && lag.gainBytesPerSecond === undefined)) return { ageMs, bytes };
  const gainBytesPerSecond = Math.round(lags.reduce((sum, lag) => sum + (lag.gainBytesPerSecond ?? 0), 0));
  if (bytes === 0 || gainBytesPerSecond <= 0) return { ageMs, bytes, gainBytesPerSecond };
  return { ageMs, bytes, gainBytesPerSecond, catchUpMs: Math.round((1000 * bytes) / gainBytesPerSecond) };
}

/** Returns text such as `1m 05s and 12.0 MiB behind, and should have caught up in 50 s`. */
export function lagText({ ageMs, bytes, gainBytesPerSecond: gain, catchUpMs }: Lag): string {
  const behind = `${formatDuration(ageMs)} and ${formatBytes(bytes)} behind`;
  if (catchUpMs !== undefined) return `${behind}, and should have caught up in ${formatDuration(catchUpMs)}`;
  if (gain === undefined) return behind;
  return `${behind}, and ${gain < 0 ? `falls further behind by ${formatBytes(-gain)}/s` : 'is not catching up'}`;
}

export const lagDetails = ({ ageMs, bytes, catchUpMs }: Lag): Record<string, string> => ({
  lag_ms: `${ageMs}`,
  lag_bytes: `${bytes}`,
  ...(catchUpMs !== undefined && { catch_up_ms: `${catchUpMs}` }),
});
