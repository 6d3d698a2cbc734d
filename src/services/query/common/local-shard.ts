import type { StreamsReplica } from '../../../server/cluster/common/partitions.js';
import { historyReader, readBatches, requireStreamById } from '../../../core/streams/index.js';
import type { LocalShard } from './shard-search.js';

/** The stream with this id, in whatever state the replica has: whoever needs the newest awaits that first. */
export function localShard(replica: StreamsReplica, streamId: number): LocalShard {
  return {
    stream: () => requireStreamById(replica.machine, streamId),
    async load(range, storedBytesMax) {
      const batches = await readBatches(replica.machine, historyReader(replica), streamId, {
        ...range,
        storedBytesMax,
      });
      return batches.map(({ firstSeq, recordCount, appendTimeMs, codec, uncompressedBytes, payload }) => ({
        firstSeq,
        recordCount,
        appendTimeMs,
        codec,
        uncompressedBytes,
        payload: alone(payload),
      }));
    },
  };
}

/** A view is copied to a thread with all of its buffer, which may be a whole request or a slab of the WAL. */
function alone(view: Uint8Array): Uint8Array {
  return view.buffer.byteLength > 2 * view.length + 256 ? new Uint8Array(view) : view;
}
