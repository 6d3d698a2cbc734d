/** Shards in memory that answer as Read does, and the merge that a reader would make of all their records. */
import type { ReadShard, ShardPage, ShardRequest } from '../../../../src/server/api/topic-reads/shard-queue.js';
import { LogboomError } from '../../../../src/lib/base/errors.js';
import type { BatchSliceMessage } from '../../../../src/lib/proto/hot-messages.js';

interface Batch {
  readonly firstSeq: number;
  readonly count: number;
  readonly timeMs: number;
  readonly isCompressed: boolean;
}

export interface Appended {
  readonly shard: number;
  readonly count: number;
  /** How much later than the shard's last batch: the clocks of shards differ. */
  readonly afterMs: number;
  readonly isCompressed: boolean;
}

export interface FakeRecord {
  readonly shard: number;
  readonly seq: number;
  readonly timeMs: number;
}

const recordBytes = 100;

/** A RecordSet whose values are their own seq. */
function encoded(from: number, to: number): Buffer {
  const head = String.fromCharCode(0x0a, recordBytes - 2, 0x0a, recordBytes - 4);
  const records = Array.from({ length: to - from }, (_, index) => head + String(from + index).padEnd(recordBytes - 4));
  return Buffer.from(records.join(''), 'latin1');
}

export class FakeTopic {
  readonly shards: Batch[][];
  /** Of each shard; 0 where there is none. */
  readonly firstSeqs: number[] = [];
  reads = 0;
  recordsRead = 0;

  constructor(shardCount: number) {
    this.shards = Array.from({ length: shardCount }, () => []);
  }

  append({ shard, count, afterMs, isCompressed }: Appended): void {
    const batches = this.shards[shard % this.shards.length]!;
    const last = batches.at(-1) ?? { firstSeq: 0, count: 0, timeMs: 1000 };
    batches.push({ firstSeq: last.firstSeq + last.count, count, timeMs: last.timeMs + afterMs, isCompressed });
  }

  merged(): FakeRecord[] {
    const records = this.shards.flatMap((batches, shard) =>
      batches.flatMap(({ firstSeq, count, timeMs }) =>
        Array.from({ length: count }, (_, index) => ({ shard, seq: firstSeq + index, timeMs })),
      ),
    );
    return records
      .filter(({ shard, seq }) => seq >= (this.firstSeqs[shard] ?? 0))
      .sort((a, b) => a.timeMs - b.timeMs || a.shard - b.shard || a.seq - b.seq);
  }

  readonly read: ReadShard = (shard, request) => Promise.resolve().then(() => this.page(shard, request));

  page(shard: number, request: ShardRequest): ShardPage {
    const isForward = request.direction === 'forward';
    const stored = this.shards[shard]!;
    const firstSeq = this.firstSeqs[shard] ?? 0;
    const nextSeq = stored.reduce((sum, { count }) => sum + count, 0);
    const start = { epoch: 7, ...this.#startOf(stored, request, firstSeq, nextSeq) };
    if (start.seq < firstSeq) throw new LogboomError('RECORD_TRIMMED', `seq ${start.seq} is gone`);
    const [low, high] = isForward
      ? [start.seq, start.seq + request.limit]
      : [Math.max(start.boundSeq, firstSeq, start.seq - request.limit), start.seq];
    const batches: BatchSliceMessage[] = [];
    let bytes = 0;
    for (const batch of isForward ? stored : stored.toReversed()) {
      const [from, to] = [Math.max(low, batch.firstSeq), Math.min(high, batch.firstSeq + batch.count)];
      if (from >= to) continue;
      bytes += (to - from) * recordBytes;
      if (batches.length > 0 && bytes > request.maxBytes) break;
      batches.push(sliceOf(batch, from, to));
      this.recordsRead += batch.isCompressed ? batch.count : to - from;
    }
    this.reads++;
    return { batches, start, firstSeq, nextSeq, appliedLsn: 1 };
  }

  #startOf(stored: Batch[], { start, direction }: ShardRequest, firstSeq: number, nextSeq: number): Position {
    if (start.type === 'position') return { seq: start.position.seq, boundSeq: start.position.boundSeq };
    if (start.type === 'seq') return { seq: start.seq, boundSeq: 0 };
    let oldest = start.type === 'end' ? nextSeq : 0;
    if (start.type === 'last') oldest = nextSeq - start.count;
    if (start.type === 'since') oldest = stored.find(({ timeMs }) => timeMs >= start.timeMs)?.firstSeq ?? nextSeq;
    if (direction === 'forward') return { seq: Math.max(firstSeq, oldest), boundSeq: 0 };
    return { seq: nextSeq, boundSeq: Math.max(0, oldest) };
  }
}

interface Position {
  readonly seq: number;
  readonly boundSeq: number;
}

function sliceOf({ firstSeq, count, timeMs, isCompressed }: Batch, from: number, to: number): BatchSliceMessage {
  const [first, end] = isCompressed ? [firstSeq, firstSeq + count] : [from, to];
  const payload = encoded(first, end);
  return {
    shard: 0,
    firstSeq: first,
    appendTimeUnixMs: timeMs,
    lsn: 1,
    batch: {
      codec: isCompressed ? 1 : 0,
      recordCount: end - first,
      uncompressedBytes: payload.length,
      records: isCompressed ? undefined : payload,
      compressed: isCompressed ? payload : undefined,
    },
    windowOffset: from - first,
    windowCount: to - from,
    producer: { id: 'p', epoch: 0, firstRecordNumber: first },
  };
}

/** The records of slices in reading order. Throws when a slice does not hold what it says. */
export function recordsIn(slices: readonly BatchSliceMessage[], isBackward = false): FakeRecord[] {
  return slices.flatMap(({ shard, firstSeq, appendTimeUnixMs, batch, windowOffset, windowCount, producer }) => {
    const isWhole = batch!.codec !== 0 || (windowOffset === 0 && windowCount === batch!.recordCount);
    const isRight = encoded(firstSeq, firstSeq + batch!.recordCount).equals((batch!.records ?? batch!.compressed)!);
    if (!isWhole || !isRight || producer?.firstRecordNumber !== firstSeq) throw new Error(`bad slice at ${firstSeq}`);
    const records = Array.from({ length: windowCount }, (_, index) => ({
      shard,
      seq: firstSeq + windowOffset + index,
      timeMs: appendTimeUnixMs,
    }));
    return isBackward ? records.reverse() : records;
  });
}
