/**
 * A delta-encoded column of numbers. The encoding restarts in each block, so that a search of one block decodes no
 * other.
 */
import { PartReader, unreadable } from './part.js';

/** Sets the values of a block's rows. */
export type BlockDecoder = (input: PartReader, block: number, values: Float64Array) => void;

export class NumberColumn {
  readonly #values: Float64Array;
  readonly #decode: BlockDecoder;
  /** The encoded bytes of each block, until it is decoded. */
  readonly #inputs: (Buffer | undefined)[] = [];

  /** @throws SegmentUnreadable */
  constructor(input: PartReader, blockCount: number, values: Float64Array, decode: BlockDecoder) {
    this.#values = values;
    this.#decode = decode;
    while (this.#inputs.length < blockCount) this.#inputs.push(input.sized());
    if (input.left > 0) throw unreadable('a column has more blocks than its group');
  }

  /** Returns the values by row of the group. If a block is given, only its rows are certain to be set. */
  of(block: number | undefined): Float64Array {
    if (block !== undefined) this.#decodeOnce(block);
    else if (this.#inputs.length > 0) {
      this.#inputs.forEach((_, each) => this.#decodeOnce(each));
      this.#inputs.length = 0;
    }
    return this.#values;
  }

  #decodeOnce(block: number): void {
    const input = this.#inputs[block];
    if (input === undefined) return;
    this.#decode(new PartReader(input), block, this.#values);
    this.#inputs[block] = undefined;
  }
}
