/** Counts the records that retention deletes once a group or an export holds less, and prepares their deletion. */
import { isLogboomError } from '../../../lib/base/errors.js';
import { shardIndexOf } from '../../../lib/base/shards.js';
import type { LogboomClient, StreamInfo } from '../../../client/index.js';
import type { AskOptions } from '../../common/ask.js';
import type { CommandContext } from '../../common/context.js';
import { plural } from '../../common/format.js';
import { forecastShard } from './forecast.js';
import { prepareDeletion } from './prepare-deletion.js';

interface Position {
  readonly shard: number;
  readonly nextSeq: number;
}

export interface HoldChange {
  readonly topic: string;
  /** Where the hold begins now. A shard without a position is held from its start. */
  readonly from: readonly Position[];
  /** The positions that move. */
  readonly to?: readonly Position[];
  /** The size of the hold after the change. */
  readonly bytes: number;
}

/** Returns the notes to print once the change is made. @throws as `prepareDeletion` does */
export async function prepareRelease(
  client: LogboomClient,
  context: CommandContext,
  options: AskOptions,
  changes: readonly HoldChange[],
): Promise<string[]> {
  const { signal } = context;
  const shards: StreamInfo[] = [];
  const counts: string[] = [];
  let isKnown = true;
  for (const change of changes) {
    try {
      const topic = await client.topics.get(change.topic, { signal });
      let records = 0;
      for (const shard of topic.shards) records += await releasedRecords(client, shard, change, signal);
      if (records === 0) continue;
      shards.push(...topic.shards);
      // Another hold may keep some of them.
      counts.push(`up to ${plural(records, 'record')} of ${change.topic}`);
    } catch (error) {
      if (isLogboomError(error, 'STREAM_NOT_FOUND')) continue;
      isKnown = false;
      counts.push(`an unknown number of records of ${change.topic}`);
    }
  }
  if (counts.length === 0) return [];
  const what = counts.join(', and ');
  const question = `Without the hold, retention will delete ${what}. Continue?`;
  const notes = await prepareDeletion(client, context, options, { question, shards: isKnown ? shards : undefined });
  return [`retention will delete ${what}`, ...notes];
}

async function releasedRecords(
  client: LogboomClient,
  stream: StreamInfo,
  { from, to = [], bytes }: HoldChange,
  signal: AbortSignal,
): Promise<number> {
  const { name, firstSeq, nextSeq } = stream;
  const seqIn = (positions: readonly Position[]): number =>
    Math.max(firstSeq, positions.find(({ shard }) => shard === shardIndexOf(name))?.nextSeq ?? 0);
  // A token that may not read cannot count, so any record may go.
  const firstKept = (retentionAgeMs: number, retentionBytes: number): Promise<number> =>
    forecastShard(client, stream, { retentionAgeMs, retentionBytes }, signal).then(
      ({ deletes }) => firstSeq + deletes.records,
      () => nextSeq,
    );
  const retainedSeq = await firstKept(stream.retentionAgeMs, stream.retentionBytes);
  const heldSeq = bytes === 0 ? nextSeq : Math.max(seqIn(to), await firstKept(0, bytes));
  return Math.max(0, Math.min(retainedSeq, heldSeq) - seqIn(from));
}
