/** Forecasts how many records a retention will delete. */
import { messageOf } from '../../../lib/base/problem.js';
import type { TopicSettings } from '../../../lib/base/topic-settings.js';
import type { LogboomClient, StreamInfo, TopicInfo } from '../../../client/index.js';
import { formatBytes, formatCount, formatTime, plural } from '../../common/format.js';

export const shardsOf = (info: StreamInfo | TopicInfo): readonly StreamInfo[] =>
  'shards' in info ? info.shards : [info];

export const recordsIn = (shards: readonly StreamInfo[]): number =>
  shards.reduce((sum, { firstSeq, nextSeq }) => sum + nextSeq - firstSeq, 0);

export interface RetentionForecast {
  readonly deletes: {
    readonly records: number;
    /**
     * Whether the count depends on the size limit. Such a count is inexact, because the API does not report each
     * batch's stored size.
     */
    readonly isEstimate: boolean;
  };
  /** The forecast in words, such as `12 of 40 records of web: those appended before ...`. */
  readonly text: string;
}

/**
 * Tolerates a failed forecast, because a user who may change a stream but not read it must still be able to make the
 * change.
 */
export function unknownForecast(error: unknown): Partial<RetentionForecast> {
  return { text: `an unknown number of records; they could not be counted: ${messageOf(error)}` };
}

export async function forecastRetention(
  client: LogboomClient,
  before: StreamInfo | TopicInfo,
  change: TopicSettings,
  signal: AbortSignal,
): Promise<RetentionForecast> {
  const shards = shardsOf(before);
  const { retentionAgeMs = before.retentionAgeMs, retentionBytes = before.retentionBytes } = change;
  const forecasts: RetentionForecast[] = [];
  for (const shard of shards)
    forecasts.push(await forecastShard(client, shard, { retentionAgeMs, retentionBytes }, signal));
  const [only] = forecasts;
  if (only !== undefined && forecasts.length === 1) return only;
  const deletes = {
    records: forecasts.reduce((sum, each) => sum + each.deletes.records, 0),
    isEstimate: forecasts.some((each) => each.deletes.isEstimate),
  };
  const affected = forecasts.filter((each) => each.deletes.records > 0).length;
  return {
    deletes,
    text: forecastText(deletes, recordsIn(shards), before.name, `, in ${affected} of its ${forecasts.length} shards`),
  };
}

function forecastText(
  { records, isEstimate }: RetentionForecast['deletes'],
  total: number,
  name: string,
  detail: string,
): string {
  const count = records === 0 ? 'none' : `${isEstimate ? 'about ' : ''}${formatCount(records)}`;
  return `${count} of ${plural(total, 'record')} of ${name}${records === 0 ? ' now' : detail}`;
}

export async function forecastShard(
  client: LogboomClient,
  stream: StreamInfo,
  change: TopicSettings,
  signal: AbortSignal,
): Promise<RetentionForecast> {
  const { name } = stream;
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
      ? `the oldest whole batches, to shrink from ${formatBytes(stream.storedBytes)} to ${formatBytes(retentionBytes)}`
      : [],
  ].flat();
  const deletes = { records, isEstimate };
  return { deletes, text: forecastText(deletes, total, name, `: ${causes.join(', and ')}`) };
}

/** Estimates from the average record size, and rounds up to the end of a batch, because retention deletes whole batches. */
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
