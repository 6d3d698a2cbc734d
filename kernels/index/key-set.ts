/** The distinct keys of one filter, which are numbers of 31 bits. */
import { Bytes } from '../base/bytes';
import { hashSeed } from '../base/dictionary';
import { allocate, create, Lifetime } from '../base/memory';

/** Keys wait for the table until there are this many, so that the processor can look up several at once. */
export const waitingMax = 1024;
const keysMax = 1 << 21;
const slotBitsMin = 12;

@unmanaged
export class KeySet {
  /** Up to `waitingMax` keys may be written here, and then passed to `addUpTo`. */
  waitingEnd: i32;
  private waiting: i32;
  private keys: Bytes;
  /** A slot holds a key, or -1. */
  private slots: Bytes;
  private slotBits: i32;

  static create(): KeySet {
    const set = create<KeySet>(Lifetime.Segment);
    set.waiting = allocate(4 * 2 * waitingMax, Lifetime.Segment);
    set.keys = Bytes.create();
    set.slots = Bytes.create();
    return set;
  }

  clear(slotCount: i32): void {
    this.waitingEnd = this.waiting;
    this.keys.clear();
    this.makeSlots(max(slotBitsMin, 31 - clz(slotCount)));
  }

  /** @inline */
  add(key: i32): void {
    store<i32>(this.waitingEnd, key);
    this.addUpTo(this.waitingEnd + 4);
  }

  /** @inline */
  addUpTo(end: i32): void {
    this.waitingEnd = end;
    if (end - this.waiting >= 4 * waitingMax) this.flush();
  }

  /** Returns the keys, or null if there are too many. */
  finish(): Bytes | null {
    this.flush();
    return this.keys.length > 4 * keysMax ? null : this.keys;
  }

  private flush(): void {
    const end = this.waitingEnd;
    this.waitingEnd = this.waiting;
    if (this.keys.length > 4 * keysMax) return;
    if (2 * (this.keys.length + end - this.waiting) > this.slots.length) this.makeSlots(this.slotBits + 1);
    const displacedEnd = this.insertAtFirstSlots(this.waiting, end);
    this.insert(this.waiting, displacedEnd, this.keys.end);
  }

  /**
   * Inserts most keys without a branch, so that a cache miss holds up no other key. The keys whose first slot has another
   * move to the front of the range, and this returns their end.
   */
  private insertAtFirstSlots(at: i32, end: i32): i32 {
    const slots = this.slots.start;
    const shift = 32 - this.slotBits;
    const factor = i32(hashSeed);
    let out = this.keys.reserve(end - at);
    let displacedEnd = at;
    for (; at < end; at += 4) {
      const key = load<i32>(at);
      const slot = slots + 4 * ((key * factor) >>> shift);
      const found = load<i32>(slot);
      const ifFree = found >> 31;
      store<i32>(slot, found & (key | ~ifFree));
      store<i32>(out, key);
      out += ifFree & 4;
      store<i32>(displacedEnd, key);
      displacedEnd += 4 * i32((found ^ key) > 0);
    }
    this.keys.endAt(out);
    return displacedEnd;
  }

  private makeSlots(bits: i32): void {
    this.slotBits = bits;
    memory.fill(this.slots.clear().extend(4 << bits), 0xff, 4 << bits);
    this.insert(this.keys.start, this.keys.end, this.keys.start);
  }

  /** Writes the keys that are new from `out` on. */
  private insert(at: i32, end: i32, out: i32): void {
    const slots = this.slots.start;
    const mask = this.slots.length - 4;
    const shift = 30 - this.slotBits;
    const factor = i32(hashSeed);
    for (; at < end; at += 4) {
      const key = load<i32>(at);
      let slot = ((key * factor) >>> shift) & mask;
      let found = load<i32>(slots + slot);
      // Only another key gives a positive result. No branch asks whether this one is new, because none could predict that.
      while ((found ^ key) > 0) found = load<i32>(slots + (slot = (slot + 4) & mask));
      store<i32>(slots + slot, key);
      store<i32>(out, key);
      out += (found >> 31) & 4;
    }
    this.keys.endAt(out);
  }
}
