/** The label sets of a group of requests: equal ones are one object, and so are written once in a batch. */
import { shardOfKey } from '../../lib/base/shards.js';
import { ByteBuffer } from '../../lib/base/byte-buffer.js';
import { writeLabels } from '../../lib/records/writer.js';

export type LabelPair = readonly [key: string, value: string];

export interface LabelSet {
  /** As the fields of a LabelSet message, which are also those of a record's attributes. */
  readonly encoded: Uint8Array;
  readonly count: number;
  /** Of keys and values. */
  readonly textBytes: number;
  /** Where the records of this source go. */
  readonly shard: number;
}

/** A request may have a set for each record; beyond these they are encoded again. */
const rememberedMax = 4096;
const rememberedBytesMax = 4 * 2 ** 20;

export class LabelSets {
  readonly #shardCount: number;
  readonly #byEncoding = new Map<string, LabelSet>();
  readonly #scratch = new ByteBuffer(1024);
  #rememberedBytes = 0;

  constructor(shardCount: number) {
    this.#shardCount = shardCount;
  }

  of(pairs: Iterable<LabelPair>): LabelSet {
    const list = [...pairs];
    const scratch = this.#scratch;
    scratch.length = 0;
    const textBytes = writeLabels(scratch, list);
    const identity = scratch.bytes.toString('latin1', 0, scratch.length);
    const known = this.#byEncoding.get(identity);
    if (known !== undefined) return known;
    if (this.#byEncoding.size >= rememberedMax || this.#rememberedBytes >= rememberedBytesMax) {
      this.#byEncoding.clear();
      this.#rememberedBytes = 0;
    }
    const encoded = Buffer.from(scratch.written);
    const set = { encoded, count: list.length, textBytes, shard: shardOfKey(encoded, this.#shardCount) };
    this.#byEncoding.set(identity, set);
    this.#rememberedBytes += encoded.length;
    return set;
  }
}
