import type { StreamsReplica } from '../../../server/cluster/index.js';
import { historyReader, indexAbove, readBatches, requireStreamById } from '../../../core/streams/index.js';
import type { ArchivedFile, LocalShard } from './shard-search.js';
import { overlap, overlaps } from './spans.js';

/** Opens the stream in the replica's current state. A caller that needs the newest state must await it first. */
export function localShard(replica: StreamsReplica, streamId: number): LocalShard {
  return {
    stream: () => requireStreamById(replica.machine, streamId),
    archivedAt: (seq) => archivedAt(replica, streamId, seq),
    rangeOfSealed: (id) => replica.machine.segments.byId(id),
    lostIn(range) {
      const lost = replica.machine.segments.lostOf(streamId);
      const next = lost[indexAbove(lost, range.fromSeq)];
      return next !== undefined && overlaps(next, range) ? overlap(next, range) : undefined;
    },
    async load(range, storedBytesMax, options) {
      const batches = await readBatches(replica.machine, historyReader(replica, options), streamId, {
        ...range,
        storedBytesMax,
      });
      return batches.map(({ firstSeq, recordCount, appendTimeMs, codec, uncompressedBytes, payload }) => ({
        firstSeq,
        recordCount,
        appendTimeMs,
        codec,
        uncompressedBytes,
        payload: detached(payload),
      }));
    },
  };
}

function archivedAt(replica: StreamsReplica, streamId: number, seq: number): ArchivedFile | undefined {
  const sealed = replica.machine.segments.of(streamId).above(seq);
  if (sealed === undefined || sealed.isLost || seq < sealed.fromSeq) return undefined;
  const { cold, files } = replica.segments;
  const { fromSeq, toSeq, fileBytes } = sealed;
  if (!cold.holds(sealed) || (historyReader(replica).sealed?.storedFrom(streamId) ?? 0) <= fromSeq) return undefined;
  return {
    path: files.pathOf(sealed),
    fromSeq,
    toSeq,
    fileBytes,
    isLocal: files.has(sealed),
    ranges: (ranges, options) => cold.ranges(sealed, ranges, options),
    reserve: (bytes, signal) => cold.reserve(bytes, signal),
    repair: (signal) => cold.repair(sealed, signal),
  };
}

/** A view is copied to a thread with all of its buffer, which may be a whole request or a slab of the WAL. */
function detached(view: Uint8Array): Uint8Array {
  return view.buffer.byteLength > 2 * view.length + 256 ? new Uint8Array(view) : view;
}
