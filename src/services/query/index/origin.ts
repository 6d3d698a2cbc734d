/** An origin ties a derived segment to the records that it was built from. */
import type { StateReader } from '../../../lib/base/state-machine.js';
import type { StreamsReplica } from '../../../server/cluster/common/partitions.js';
import { batchHolding, historyReader, isUnreadable, type StreamView } from '../../../core/streams/index.js';

/**
 * Returns a unique fingerprint of the batch that ends at `toSeq`. Logs that agree in an entry agree in all before it,
 * and append times ascend, so it stands for the earlier batches and their times as well. Returns undefined if there is
 * no such batch, or its sealed file cannot be read.
 */
export async function segmentOriginOf(
  { machine, segments }: StreamsReplica,
  reader: StateReader,
  stream: StreamView,
  toSeq: number,
): Promise<string | undefined> {
  const batch = await batchHolding(historyReader({ machine, reader, segments }), stream, toSeq - 1).catch(
    (error: unknown) => {
      if (!isUnreadable(error)) throw error;
      return undefined;
    },
  );
  if (batch?.endSeq !== toSeq) return undefined;
  const { lastLsn } = stream.erasures;
  // An erasure changes records and leaves their batch as it is.
  const lsns = lastLsn === 0 ? batch.lsn : `${batch.lsn}/${lastLsn}`;
  return [stream.id, stream.epoch, lsns, batch.appendTimeMs, batch.bytesThrough, stream.name].join(' ');
}
