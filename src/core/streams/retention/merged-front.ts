/**
 * Keeps the next batches that retention will delete from a merged segment. A quiet stream loses about one batch in a round, and
 * the large tables of thousands of such streams fit into no cache.
 */
import type { SetFirstSeqCommand } from '../commands/commands.js';
import { appendTimeOf } from '../common/time-reset.js';
import type { StreamView } from '../common/types.js';
import { isUnreadable, scanBatches } from '../read/batch-source.js';
import { boundaryOf, type HistoryReader } from '../read/history.js';

const batchesMax = 64;

export class MergedFront {
  /** The first seq, the append time and the bytes before, of consecutive batches. No rewrite changes them. */
  #batches = new Float64Array(0);

  /** Returns the oldest batch that retention keeps; undefined unless that is among the next ones inside of a merged segment. */
  async firstKept(reader: HistoryReader, stream: StreamView, nowMs: number): Promise<KeptBatch | undefined> {
    const segment = boundaryOf(reader, stream.id).segments.at(0);
    if (segment === undefined || segment.generation === 0 || segment.isLost || segment.fromSeq >= stream.firstSeq)
      return undefined;
    const kept = this.#find(stream, nowMs);
    if (kept !== undefined) return kept;
    try {
      const batches = await scanBatches(reader, stream.id, stream.firstSeq, segment.toSeq, batchesMax);
      this.#batches = Float64Array.from(
        batches.flatMap((batch) => [batch.firstSeq, batch.appendTimeMs, batch.bytesThrough - batch.storedBytes]),
      );
    } catch (error) {
      if (!isUnreadable(error)) throw error;
    }
    return this.#find(stream, nowMs);
  }

  #find(stream: StreamView, nowMs: number): KeptBatch | undefined {
    const { retentionAgeMs, retentionBytes } = stream.config;
    if ((this.#batches[0] ?? Infinity) > stream.firstSeq) return undefined;
    for (let at = 0; at < this.#batches.length; at += 3) {
      if ((this.#batches[at] as number) < stream.firstSeq) continue;
      const [firstSeq = 0, storedMs = 0, bytesBefore = 0] = this.#batches.subarray(at, at + 3);
      const isOld = retentionAgeMs > 0 && appendTimeOf(stream, firstSeq, storedMs) < nowMs - retentionAgeMs;
      const isTooMuch = retentionBytes > 0 && stream.bytesThrough - bytesBefore > retentionBytes;
      if (!isOld && !isTooMuch) return { firstSeq, bytesBefore };
    }
    return undefined;
  }
}

type KeptBatch = Pick<SetFirstSeqCommand, 'firstSeq' | 'bytesBefore'>;
