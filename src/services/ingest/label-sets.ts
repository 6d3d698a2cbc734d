/** A cache of label sets. Equal ones are one object, and so are written once in a batch. */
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
  /** `shardOfLabels` keeps its last result here. */
  route: { readonly shardCount: number; readonly shard: number } | undefined;
}

/** The cache is cleared at these limits, because a request may have a different set for each record. */
const cachedSetsMax = 4096;
const cachedBytesMax = 4 * 2 ** 20;

export class LabelSets {
  readonly #byText = new Map<string, EncodedLabelSet>();
  readonly #byEncoding = new Map<string, EncodedLabelSet>();
  readonly #scratch = new ByteBuffer(1024);
  #cachedBytes = 0;

  /** Returns the set that `remember` was given for this text, if it is still cached. */
  recall(text: string): EncodedLabelSet | undefined {
    return this.#byText.get(text);
  }

  /** @param text the labels as their sender wrote them, behind a prefix that names their syntax */
  remember(text: string, set: EncodedLabelSet): void {
    this.#reserve(text.length);
    this.#byText.set(text, set);
  }

  of(pairs: Iterable<LabelPair>): EncodedLabelSet {
    const list = [...pairs];
    const scratch = this.#scratch;
    scratch.length = 0;
    const textBytes = writeLabels(scratch, list);
    const identity = scratch.bytes.toString('latin1', 0, scratch.length);
    const known = this.#byEncoding.get(identity);
    if (known !== undefined) return known;
    this.#reserve(scratch.length);
    // A Buffer would keep a whole slab of Node's pool alive.
    const set = { encoded: new Uint8Array(scratch.written), count: list.length, textBytes, route: undefined };
    this.#byEncoding.set(identity, set);
    return set;
  }

  #reserve(bytes: number): void {
    if (Math.max(this.#byEncoding.size, this.#byText.size) >= cachedSetsMax || this.#cachedBytes >= cachedBytesMax) {
      this.#byEncoding.clear();
      this.#byText.clear();
      this.#cachedBytes = 0;
    }
    this.#cachedBytes += bytes;
  }
}

/** Returns the shard to which records with these labels are routed. */
export function shardOfLabels(set: EncodedLabelSet, shardCount: number): number {
  if (set.route?.shardCount !== shardCount) set.route = { shardCount, shard: shardOfKey(set.encoded, shardCount) };
  return set.route.shard;
}
