/** Compares the stream with what an export has noted of a record, because after a rollback its seq may name another one. */
import { appendTimeOf, batchHolding, historyReader } from '../../../core/streams/index.js';
import type { StreamView } from '../../../core/streams/index.js';
import type { StreamsReplica } from '../../../server/cluster/index.js';
import { localShard } from '../../query/for-services.js';
import type { ExportShardState, Fingerprint } from '../common/state.js';

interface Shard {
  readonly replica: StreamsReplica;
  readonly stream: StreamView;
}

/** The result is `unknown` if the record was deleted, or is lost. */
export type Comparison = 'same' | 'different' | 'unknown';

/** Returns undefined if the stream does not have the record before `toSeq`. */
export async function fingerprintAt({ replica, stream }: Shard, toSeq: number): Promise<Fingerprint | undefined> {
  if (toSeq <= stream.firstSeq || toSeq > stream.nextSeq) return undefined;
  if (localShard(replica, stream.id).lostIn({ fromSeq: toSeq - 1, toSeq }) !== undefined) return undefined;
  const batch = await batchHolding(historyReader(replica), stream, toSeq - 1);
  return batch && { toSeq, appendMs: Math.floor(batch.appendTimeMs), ...(batch.lsn !== 0 && { lsn: batch.lsn }) };
}

export async function compare(shard: Shard, { toSeq, appendMs, lsn }: Fingerprint): Promise<Comparison> {
  const { stream } = shard;
  if (toSeq > stream.nextSeq) return 'different';
  const own = await fingerprintAt(shard, toSeq);
  if (own === undefined) return 'unknown';
  if (lsn !== undefined && own.lsn !== undefined && lsn !== own.lsn) return 'different';
  return own.appendMs === Math.floor(appendTimeOf(stream, toSeq - 1, appendMs)) ? 'same' : 'different';
}

/** Returns whether the stream has gone back behind the export, and has kept its epoch. */
export async function hasGoneBack(shard: Shard, { position, progress }: ExportShardState): Promise<boolean> {
  if (position?.epoch !== shard.stream.epoch) return false;
  if ((progress.intent?.toSeq ?? position.seq) > shard.stream.nextSeq) return true;
  return progress.lastRecord !== undefined && (await compare(shard, progress.lastRecord)) === 'different';
}
