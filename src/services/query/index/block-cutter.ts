/** Loads the batches of a stream that are not indexed yet, and groups them into blocks. It decodes none. */
import { isLogboomError } from '../../../lib/base/errors.js';
import { Codec } from '../../../lib/base/ports/compressor.js';
import type { StreamsReplica } from '../../../server/cluster/common/partitions.js';
import { batchHolding } from '../../../core/streams/index.js';
import { localShard } from '../common/local-shard.js';
import type { Batch, SeqRange } from '../common/records.js';

/** Loading and opening a batch costs a search about as much as so many bytes do. It keeps a block of tiny batches short. */
const batchWeight = 256;
/** Of one task, which then takes some tens of milliseconds. */
const taskWeightMax = 3 * 2 ** 20;
const taskBlocksMax = 32;
const loadBytes = 256 * 2 ** 10;

const weightOf = (batch: Batch): number => batch.uncompressedBytes + batchWeight;

export class BlockCutter {
  readonly #replica: StreamsReplica;
  readonly #streamId: number;
  readonly #blockBytes: number;
  /** The end of the stream when it was last found too short for a block. A slow stream's batches are not loaded again and again. */
  #short: (SeqRange & { readonly weight: number }) | undefined;

  constructor(replica: StreamsReplica, streamId: number, blockBytes: number) {
    this.#replica = replica;
    this.#streamId = streamId;
    this.#blockBytes = blockBytes;
  }

  /**
   * The first blocks of a range, as many as make one task; maybe none.
   *
   * @param canGrow the range is the end of the stream, so a rest that is less than a block is left for later
   */
  async cut(range: SeqRange, canGrow: boolean): Promise<Batch[][]> {
    if (canGrow && (await this.#isStillShort(range))) return [];
    const blocks: Batch[][] = [];
    let block: Batch[] = [];
    let weight = 0;
    let taskWeight = 0;
    for await (const batch of this.#batches(range)) {
      block.push(batch);
      weight += weightOf(batch);
      if (weight < this.#blockBytes) continue;
      blocks.push(block);
      taskWeight += weight;
      if (taskWeight >= taskWeightMax || blocks.length === taskBlocksMax) return blocks;
      [block, weight] = [[], 0];
    }
    if (block[0] === undefined) return blocks;
    if (!canGrow) return [...blocks, block];
    this.#short = { fromSeq: block[0].firstSeq, toSeq: range.toSeq, weight };
    return blocks;
  }

  async #isStillShort({ fromSeq, toSeq }: SeqRange): Promise<boolean> {
    if (this.#short?.fromSeq !== fromSeq) return false;
    let { weight } = this.#short;
    for await (const batch of this.#batches({ fromSeq: this.#short.toSeq, toSeq })) {
      weight += weightOf(batch);
      if (weight >= this.#blockBytes) return false;
    }
    this.#short = { fromSeq, toSeq, weight };
    return true;
  }

  async *#batches({ fromSeq, toSeq }: SeqRange): AsyncIterable<Batch> {
    const shard = localShard(this.#replica, this.#streamId);
    let storedBytesMax = loadBytes;
    for (let seq = fromSeq; seq < toSeq;) {
      let batches: Batch[];
      try {
        batches = await shard.load({ fromSeq: seq, toSeq }, storedBytesMax);
      } catch (error) {
        if (!isLogboomError(error) || error.reason !== 'DATA_CORRUPT') throw error;
        if (storedBytesMax > 1) {
          // One at a time, to find the one.
          storedBytesMax = 1;
          continue;
        }
        const entry = await batchHolding(this.#replica.reader, shard.stream(), seq);
        if (entry === undefined) throw error;
        // The worker cannot read this stand-in either, and makes a block that rules nothing out.
        const { firstSeq, recordCount, appendTimeMs } = entry;
        const content = { codec: Codec.none, uncompressedBytes: 0, payload: new Uint8Array(0) };
        batches = [{ firstSeq, recordCount, appendTimeMs, ...content }];
      }
      for (const batch of batches) {
        yield batch;
        seq = batch.firstSeq + batch.recordCount;
      }
    }
  }
}
