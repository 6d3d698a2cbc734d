/** What a change of retention will delete, worked out before it is made. */
import type { LogboomClient, StreamInfo } from '../../client/index.js';
import { formatBytes, formatCount, formatTime, plural } from '../common/format.js';

export interface RetentionChange {
  readonly retentionAgeMs: number | undefined;
  readonly retentionBytes: number | undefined;
}

export interface RetentionForecast {
  /** The stream as it is before the change. */
  readonly stream: StreamInfo;
  readonly deletes: {
    readonly records: number;
    /** A limit of size decides, and the API does not tell the stored size of each batch. */
    readonly isEstimate: boolean;
  };
  /** `12 of 40 records of web: those appended before ...` */
  readonly text: string;
}

export async function forecastRetention(
  client: LogboomClient,
  name: string,
  change: RetentionChange,
  signal: AbortSignal,
): Promise<RetentionForecast> {
  const stream = await client.streams.get(name, { signal });
  const { retentionAgeMs = stream.retentionAgeMs, retentionBytes = stream.retentionBytes } = change;
  const total = stream.nextSeq - stream.firstSeq;
  const sinceMs = Math.max(0, Date.now() - retentionAgeMs);
  let byAge = 0;
  if (retentionAgeMs > 0 && total > 0) {
    const [oldestKept] = await client.readPage(name, { sinceMs, limit: 1, signal });
    byAge = Math.min(oldestKept?.seq ?? stream.nextSeq, stream.nextSeq) - stream.firstSeq;
  }
  const isTooLarge = retentionBytes > 0 && stream.storedBytes > retentionBytes;
  const bySize = isTooLarge ? await estimateBySize(client, stream, retentionBytes, signal) : 0;
  const records = Math.max(byAge, bySize);
  const isEstimate = isTooLarge && byAge < total;
  const causes = [
    byAge > 0 ? `those appended before ${formatTime(sinceMs)}` : [],
    isTooLarge
      ? `the oldest batches, whole, until ${formatBytes(stream.storedBytes)} are down to ${formatBytes(retentionBytes)}`
      : [],
  ].flat();
  const count = records === 0 ? 'none' : `${isEstimate ? 'about ' : ''}${formatCount(records)}`;
  const text = `${count} of ${plural(total, 'record')} of ${name}${records === 0 ? ' now' : `: ${causes.join(', and ')}`}`;
  return { stream, deletes: { records, isEstimate }, text };
}

/** By the average size of a record, and on to the end of that batch, because batches go whole. */
async function estimateBySize(
  client: LogboomClient,
  { name, firstSeq, nextSeq, storedBytes }: StreamInfo,
  retentionBytes: number,
  signal: AbortSignal,
): Promise<number> {
  const records = Math.ceil((nextSeq - firstSeq) * (1 - retentionBytes / storedBytes));
  const page = await client.readPage(name, {
    fromSeq: firstSeq + records - 1,
    limit: 10_000,
    maxBytes: 8 * 2 ** 20,
    signal,
  });
  const [batch] = page.batches;
  return batch === undefined ? records : batch.firstSeq + batch.windowOffset + batch.recordCount - firstSeq;
}
