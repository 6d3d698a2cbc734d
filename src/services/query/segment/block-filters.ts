/** The filters of a segment's blocks. A stripe is read when a key first needs it. */
import type { Requirements } from '../common/records.js';
import { mayHold, stripeOf } from '../filter/bloom.js';
import { needlesOf } from '../filter/needles.js';
import type { Block } from './directory.js';
import { unreadable, type Part } from './part.js';
import type { SegmentFile } from './segment-file.js';

export class BlockFilters {
  readonly #file: SegmentFile;
  readonly #stripes: (Buffer | undefined)[] = [];
  /** Where each block begins in every stripe. */
  readonly #starts = new Map<Block, number>();
  #stripeBytes = 0;

  constructor(file: SegmentFile) {
    this.#file = file;
    for (const { blocks } of file.directory.groups) {
      for (const block of blocks) {
        this.#starts.set(block, this.#stripeBytes);
        this.#stripeBytes += block.stripeBytes;
      }
    }
  }

  /**
   * False only if no record of the block meets them.
   *
   * @throws SegmentUnreadable
   */
  mayMeet(block: Block, requirements: Requirements): boolean {
    if (block.stripeBytes === 0) return true;
    const start = this.#starts.get(block) as number;
    for (const group of needlesOf(requirements, block.hasFoldingLetters))
      if (!group.some((keys) => this.#mayHoldAll(block, start, keys))) return false;
    return true;
  }

  #mayHoldAll(block: Block, start: number, keys: Int32Array): boolean {
    for (let at = 0; at < keys.length; at += 1) {
      const key = keys[at] as number;
      if (!mayHold(block, this.#stripe(stripeOf(key)), start, key)) return false;
    }
    return true;
  }

  #stripe(index: number): Buffer {
    const stripe = (this.#stripes[index] ??= this.#file.bytesOf(this.#file.directory.stripes[index] as Part));
    if (stripe.length !== this.#stripeBytes) throw unreadable('a stripe does not fit the blocks');
    return stripe;
  }
}
