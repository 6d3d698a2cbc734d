/** Joins the records of several requests into few batches. */
import type { RecordSetWriter } from '../../lib/records/writer.js';
import type { BatchMaker, EncodedBatch, ShardBatches } from './batch-maker.js';

export interface GroupBatch extends EncodedBatch {
  /**
   * The indexes in the group of the requests whose records the batch holds. A shared batch holds all records that those
   * requests have for its shard.
   */
  readonly requests: readonly number[];
}

export interface BatchesOfShard {
  readonly shard: number;
  readonly batches: GroupBatch[];
}

interface Shard extends BatchesOfShard {
  open: { readonly writer: RecordSetWriter; readonly requests: number[] } | undefined;
}

/** A record's label set may get a longer number in the joined batch, and the record then a longer head. */
const renumberingBytesMax = 4;

export class GroupBatches {
  /** The size of all records so far, before compression. */
  bytes = 0;
  readonly #maker: BatchMaker;
  readonly #shards = new Map<number, Shard>();

  constructor(maker: BatchMaker) {
    this.#maker = maker;
  }

  /** Records that would be one batch by themselves stay in one, so that they are still stored all or not at all. */
  add(request: number, number: number, { full, open: writer }: ShardBatches): void {
    const maker = this.#maker;
    const shard = this.#shards.get(number) ?? { shard: number, batches: [], open: undefined };
    this.#shards.set(number, shard);
    const { payloadBytes, recordCount } = writer;
    this.bytes += full.reduce((sum, batch) => sum + batch.uncompressedBytes, payloadBytes);
    const { open } = shard;
    const bytes = payloadBytes + renumberingBytesMax * recordCount;
    if (open !== undefined && full.length === 0 && maker.hasCapacity(open.writer, bytes, recordCount)) {
      open.writer.writeAll(writer);
      open.requests.push(request);
      return maker.release(writer);
    }
    this.#cut(shard);
    for (const batch of full) shard.batches.push(groupBatch(batch, [request]));
    shard.open = { writer, requests: [request] };
    if (full.length > 0) this.#cut(shard);
  }

  finish(): BatchesOfShard[] {
    const shards: BatchesOfShard[] = [];
    for (const shard of this.#shards.values()) {
      this.#cut(shard);
      shards.push({ shard: shard.shard, batches: shard.batches });
    }
    return shards;
  }

  #cut(shard: Shard): void {
    if (shard.open === undefined) return;
    const { writer, requests } = shard.open;
    shard.batches.push(groupBatch(this.#maker.cut(writer), requests));
    this.#maker.release(writer);
    shard.open = undefined;
  }
}

function groupBatch(batch: EncodedBatch, requests: readonly number[]): GroupBatch {
  const { recordCount, uncompressedBytes, contentCrc, compressed } = batch;
  return { recordCount, uncompressedBytes, contentCrc, compressed, requests };
}
