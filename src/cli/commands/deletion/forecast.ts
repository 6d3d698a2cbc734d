/** Forecasts how many records a retention will delete. */
import { messageOf } from '../../../lib/base/errors.js';
import type { TopicSettings } from '../../../lib/base/topic-settings.js';
import { countExpiring, sumOfExpiring, type ExpiringRecords } from '../../../core/retention/forecast.js';
import type { LogboomClient, StreamInfo, TopicInfo } from '../../../client/index.js';
import { formatBytes, formatCount, formatTime, plural } from '../../common/format.js';

export const shardsOf = (info: StreamInfo | TopicInfo): readonly StreamInfo[] =>
  'shards' in info ? info.shards : [info];

export const recordsIn = (shards: readonly StreamInfo[]): number =>
  shards.reduce((sum, { firstSeq, nextSeq }) => sum + nextSeq - firstSeq, 0);

export interface RetentionForecast {
  readonly deletes: ExpiringRecords;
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
  const deletes = sumOfExpiring(forecasts.map((each) => each.deletes));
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
  const limits = { retentionAgeMs, retentionBytes };
  // A read of the shard by itself would keep the topic from growing.
  const method = stream.shardCount === 1 ? 'readTopicPage' : 'readPage';
  const { beforeMs, isTooLarge, ...deletes } = await countExpiring(stream, limits, Date.now(), async (read) => {
    const [batch] = (await client[method](name, { ...read, signal })).batches;
    return batch && { fromSeq: batch.firstSeq + batch.windowOffset, count: batch.recordCount };
  });
  const causes = [
    beforeMs === undefined ? [] : `those appended before ${formatTime(beforeMs)}`,
    isTooLarge
      ? `the oldest whole batches, to shrink from ${formatBytes(stream.storedBytes)} to ${formatBytes(retentionBytes)}`
      : [],
  ].flat();
  return { deletes, text: forecastText(deletes, recordsIn([stream]), name, `: ${causes.join(', and ')}`) };
}
