/** The filters of a segment's blocks. A stripe is read when a key first needs it. */
import type { Requirements } from '../common/records.js';
import { mayHold, stripeOf } from '../filter/bloom.js';
import { needlesOf } from '../filter/needles.js';
import type { Block, Directory } from './directory.js';
import { unreadable, type Part } from './part.js';
import type { SegmentFile } from './segment-file.js';

/** The offset of each block within a stripe, and the size of a stripe. */
interface Layout {
  readonly starts: ReadonlyMap<Block, number>;
  readonly bytes: number;
}

const layouts = new WeakMap<Directory, Layout>();

function layoutOf(directory: Directory): Layout {
  const known = layouts.get(directory);
  if (known !== undefined) return known;
  const layout = { starts: new Map<Block, number>(), bytes: 0 };
  for (const block of directory.groups.flatMap(({ blocks }) => blocks)) {
    layout.starts.set(block, layout.bytes);
    layout.bytes += block.stripeBytes;
  }
  layouts.set(directory, layout);
  return layout;
}

export class BlockFilters {
  readonly #file: SegmentFile;
  readonly #stripes: (Buffer | undefined)[] = [];
  readonly #starts: ReadonlyMap<Block, number>;
  readonly #stripeBytes: number;

  constructor(file: SegmentFile) {
    this.#file = file;
    ({ starts: this.#starts, bytes: this.#stripeBytes } = layoutOf(file.directory));
  }

  /**
   * Returns false only if no record of the block meets the requirements.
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
