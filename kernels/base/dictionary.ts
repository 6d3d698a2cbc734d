/** Numbers distinct byte strings from 0 in insertion order. */
import { areEqual, Bytes, loadFirst } from './bytes';
import { create, type Lifetime } from './memory';

/** The seed is random, so that senders cannot choose values whose hashes collide. No result depends on it. */
export let hashSeed: u32 = 0;

export function setHashSeed(seed: u32): void {
  hashSeed = seed;
}

/** After only one multiplication, a change of a word's top bit could be undone in the next word. @inline */
function mix(hash: u64, word: u64): u64 {
  const product = (hash ^ word) * 0x9e3779b97f4a7c15;
  return (product ^ (product >> 32)) * 0x9e3779b97f4a7c15;
}

/** @inline */
export function hashOf(at: i32, end: i32): i32 {
  let hash = u64(hashSeed) * u64(end - at);
  for (; at + 8 < end; at += 8) hash = mix(hash, load<u64>(at));
  return i32(mix(hash, loadFirst(at, end - at)) >> 32);
}

@unmanaged
class Entry {
  offset: i32;
  length: i32;
  hash: i32;
  /** The dictionary's owner may keep a number here, which is 0 at first. */
  note: i32;
}

const entryBytes = 16;
const slotsMin = 32;

@unmanaged
export class Dictionary {
  size: i32;
  /** The entries' bytes, one after another. */
  content: Bytes;
  private entries: Bytes;
  /** A slot holds an entry's number, or -1. */
  private slots: Bytes;

  static create(lifetime: Lifetime): Dictionary {
    const dictionary = create<Dictionary>(lifetime);
    dictionary.content = Bytes.create(lifetime);
    dictionary.entries = Bytes.create(lifetime);
    dictionary.slots = Bytes.create(lifetime);
    dictionary.clear();
    return dictionary;
  }

  clear(): void {
    this.size = 0;
    this.content.clear();
    this.entries.clear();
    this.makeSlots(slotsMin);
  }

  /** The object is valid until an entry is added. @inline */
  entry(number: i32): Entry {
    return changetype<Entry>(this.entries.start + entryBytes * number);
  }

  /** @inline */
  start(number: i32): i32 {
    return this.content.start + this.entry(number).offset;
  }

  /** @inline */
  end(number: i32): i32 {
    return this.start(number) + this.entry(number).length;
  }

  /** Whether the entry has these bytes. @inline */
  is(number: i32, start: i32, end: i32): boolean {
    const entry = this.entry(number);
    return entry.length === end - start && areEqual(this.content.start + entry.offset, start, end - start);
  }

  /** Returns the entry's number, or -1. */
  find(start: i32, end: i32): i32 {
    return load<i32>(this.slotOf(hashOf(start, end), start, end));
  }

  /** Returns the entry's number, which is `size - 1` afterwards if it is new. */
  add(start: i32, end: i32): i32 {
    const hash = hashOf(start, end);
    const slot = this.slotOf(hash, start, end);
    if (load<i32>(slot) >= 0) return load<i32>(slot);
    const entry = changetype<Entry>(this.entries.extend(entryBytes));
    entry.offset = this.content.length;
    entry.length = end - start;
    entry.hash = hash;
    entry.note = 0;
    this.content.raw(start, end);
    store<i32>(slot, this.size++);
    const slotCount = this.slots.length >> 2;
    if (3 * this.size > slotCount) this.makeSlots(4 * slotCount);
    return this.size - 1;
  }

  /** Returns the address of the entry's slot, or of the free one where it belongs. @inline */
  private slotOf(hash: i32, start: i32, end: i32): i32 {
    const slots = this.slots.start;
    const mask = this.slots.length - 4;
    let slot = hash & mask;
    for (; ; slot = (slot + 4) & mask) {
      const found = load<i32>(slots + slot);
      if (found < 0 || (this.entry(found).hash === hash && this.is(found, start, end))) break;
    }
    return slots + slot;
  }

  private makeSlots(count: i32): void {
    const slots = this.slots.clear().extend(4 * count);
    const mask = 4 * count - 4;
    memory.fill(slots, 0xff, 4 * count);
    for (let number = 0; number < this.size; number++) {
      let slot = this.entry(number).hash & mask;
      while (load<i32>(slots + slot) >= 0) slot = (slot + 4) & mask;
      store<i32>(slots + slot, number);
    }
  }
}
