/** Numbers distinct byte strings from 0 in insertion order, without allocating a string or an object per entry. */
import { ByteBuffer } from '../../../lib/base/byte-buffer.js';

/**
 * The seed is random, so that senders cannot choose values whose hashes collide. The entries' numbers do not depend on
 * it.
 */
const seed = (Math.random() * 2 ** 32) | 0;

/** After only one multiplication, a change of a word's top bit could be undone in the next word, whatever the seed. */
function mixed(hash: number, word: number): number {
  const first = Math.imul(hash ^ word, 0x9e3779b1 | 0);
  const second = Math.imul(first ^ (first >>> 15), 0x85ebca6b | 0);
  return second ^ (second >>> 13);
}

export class Dictionary {
  size = 0;
  /** The entries, one after another. */
  readonly content = new ByteBuffer(256);
  /** Entry N is from `bounds[N]` up to `bounds[N + 1]`. */
  bounds = new Uint32Array(17);
  /** Pairs of a hash and an entry's number plus one. */
  #slots = new Int32Array(64);

  /**
   * Returns the entry's number, which is `size - 1` afterwards if it is new.
   *
   * @param view a view of `bytes`, with which long entries are found faster
   */
  add(bytes: Uint8Array, start: number, end: number, view?: DataView): number {
    let hash = seed + end - start;
    let at = start;
    if (view !== undefined) for (; at + 4 <= end; at += 4) hash = mixed(hash, view.getInt32(at, true));
    for (; at + 4 <= end; at += 4) {
      const low = (bytes[at] as number) | ((bytes[at + 1] as number) << 8);
      hash = mixed(hash, low | ((bytes[at + 2] as number) << 16) | ((bytes[at + 3] as number) << 24));
    }
    let rest = 0;
    for (; at < end; at += 1) rest = (rest << 8) | (bytes[at] as number);
    hash = mixed(hash, rest);
    const slots = this.#slots;
    const mask = slots.length - 2;
    let slot = (hash ^ (hash >>> 16)) & mask;
    for (let found = slots[slot + 1] as number; found !== 0; found = slots[slot + 1] as number) {
      if (slots[slot] === hash && this.#is(found - 1, bytes, start, end, view)) return found - 1;
      slot = (slot + 2) & mask;
    }
    this.content.reserve(end - start);
    this.content.copy(bytes, start, end);
    slots[slot] = hash;
    slots[slot + 1] = ++this.size;
    this.bounds[this.size] = this.content.length;
    if (this.size === this.bounds.length - 1) this.#grow();
    return this.size - 1;
  }

  start(entry: number): number {
    return this.bounds[entry] as number;
  }

  end(entry: number): number {
    return this.bounds[entry + 1] as number;
  }

  /** Whether the entry has these bytes. */
  #is(entry: number, bytes: Uint8Array, start: number, end: number, view?: DataView): boolean {
    const own = this.content.bytes;
    const shift = (this.start(entry) - start) | 0;
    if (this.end(entry) !== end + shift) return false;
    if (view !== undefined && end - start >= 4) {
      const ownView = this.content.view;
      const last = end - 4;
      for (let at = start; at < last; at += 4)
        if (ownView.getInt32(at + shift, true) !== view.getInt32(at, true)) return false;
      return ownView.getInt32(last + shift, true) === view.getInt32(last, true);
    }
    for (let at = start; at < end; at += 1) if (own[at + shift] !== bytes[at]) return false;
    return true;
  }

  #grow(): void {
    const old = this.#slots;
    const slots = (this.#slots = new Int32Array(4 * old.length));
    const mask = slots.length - 2;
    for (let at = 0; at < old.length; at += 2) {
      if (old[at + 1] === 0) continue;
      const hash = old[at] as number;
      let slot = (hash ^ (hash >>> 16)) & mask;
      while (slots[slot + 1] !== 0) slot = (slot + 2) & mask;
      slots[slot] = hash;
      slots[slot + 1] = old[at + 1] as number;
    }
    const bounds = new Uint32Array(4 * this.size + 1);
    bounds.set(this.bounds);
    this.bounds = bounds;
  }
}
