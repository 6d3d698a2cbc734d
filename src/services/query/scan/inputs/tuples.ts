/** Numbers distinct tuples of small integers. A tuple is a shorter one and its last item, and 0 is the empty tuple. */

/** The multiplier is random, so that no fixed set of tuples always collides. */
const multiplier = (Math.random() * 2 ** 32) | 1;

export class Tuples {
  size = 1;
  /** Each tuple has two entries: the shorter tuple, and the last item. */
  #pairs = new Int32Array(1024);
  /** The first tuple that ends with each item. Where values seldom repeat, most tuples are here and need no hashing. */
  #firstByItem = new Int32Array(1024);
  /** A hash table of the other tuples with open addressing, which is at most a quarter full. */
  #slots = new Int32Array(1024);
  #hashed = 0;

  extended(tuple: number, item: number): number {
    if (item >= this.#firstByItem.length) this.#firstByItem = enlarged(this.#firstByItem, 4 * item);
    const first = (this.#firstByItem[item] ||= this.#add(tuple, item));
    if (this.#pairs[2 * first] === tuple) return first;
    const slot = this.#slotOf(tuple, item);
    const known = this.#slots[slot] as number;
    if (known !== 0) return known;
    const added = (this.#slots[slot] = this.#add(tuple, item));
    if (4 * ++this.#hashed === this.#slots.length) this.#rehash();
    return added;
  }

  withoutLast(tuple: number): number {
    return this.#pairs[2 * tuple] as number;
  }

  lastOf(tuple: number): number {
    return this.#pairs[2 * tuple + 1] as number;
  }

  #slotOf(tuple: number, item: number): number {
    const pairs = this.#pairs;
    const slots = this.#slots;
    const mask = slots.length - 1;
    // Items are small consecutive numbers, so those after one tuple get neighbouring slots and do not collide.
    const hash = Math.imul(tuple + 1, multiplier);
    const mixed = Math.imul(hash ^ (hash >>> 15), 0x9e3779b1 | 0);
    let slot = ((mixed >>> Math.clz32(mask)) + item) & mask;
    for (let found = slots[slot] as number; found !== 0; found = slots[slot] as number) {
      if (pairs[2 * found] === tuple && pairs[2 * found + 1] === item) break;
      slot = (slot + (mixed | 1)) & mask;
    }
    return slot;
  }

  #add(tuple: number, item: number): number {
    if (2 * this.size === this.#pairs.length) this.#pairs = enlarged(this.#pairs, 8 * this.size);
    this.#pairs[2 * this.size] = tuple;
    this.#pairs[2 * this.size + 1] = item;
    return this.size++;
  }

  #rehash(): void {
    const old = this.#slots;
    this.#slots = new Int32Array(4 * old.length);
    for (const tuple of old)
      if (tuple !== 0) this.#slots[this.#slotOf(this.withoutLast(tuple), this.lastOf(tuple))] = tuple;
  }
}

function enlarged(numbers: Int32Array, length: number): Int32Array<ArrayBuffer> {
  const larger = new Int32Array(length);
  larger.set(numbers);
  return larger;
}
