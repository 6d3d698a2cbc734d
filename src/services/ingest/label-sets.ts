/** The label sets of a group of requests: equal ones are one object, and so are written once in a batch. */
import { shardOfKey } from '../../lib/base/shards.js';
import { ByteBuffer } from '../../lib/base/byte-buffer.js';
import { writeLabels } from '../../lib/records/writer.js';

export type LabelPair = readonly [key: string, value: string];

export interface EncodedLabelSet {
  /** The labels, encoded as the fields of a LabelSet message. A record's attributes have the same encoding. */
  readonly encoded: Uint8Array;
  readonly count: number;
  /** The total size of the keys and values. */
  readonly textBytes: number;
  /** The shard to which records with these labels are routed. */
  readonly shard: number;
}

/** The cache is cleared at these limits, because a request may have a different set for each record. */
const cachedSetsMax = 4096;
const cachedBytesMax = 4 * 2 ** 20;

export class LabelSets {
  readonly #shardCount: number;
  readonly #byEncoding = new Map<string, EncodedLabelSet>();
  readonly #scratch = new ByteBuffer(1024);
  #cachedBytes = 0;

  constructor(shardCount: number) {
    this.#shardCount = shardCount;
  }

  of(pairs: Iterable<LabelPair>): EncodedLabelSet {
    const list = [...pairs];
    const scratch = this.#scratch;
    scratch.length = 0;
    const textBytes = writeLabels(scratch, list);
    const identity = scratch.bytes.toString('latin1', 0, scratch.length);
    const known = this.#byEncoding.get(identity);
    if (known !== undefined) return known;
    if (this.#byEncoding.size >= cachedSetsMax || this.#cachedBytes >= cachedBytesMax) {
      this.#byEncoding.clear();
      this.#cachedBytes = 0;
    }
    const encoded = Buffer.from(scratch.written);
    const set = { encoded, count: list.length, textBytes, shard: shardOfKey(encoded, this.#shardCount) };
    this.#byEncoding.set(identity, set);
    this.#cachedBytes += encoded.length;
    return set;
  }
}
