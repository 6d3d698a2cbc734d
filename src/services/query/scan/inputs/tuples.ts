/** Numbers distinct tuples of integers. A tuple is a shorter one and its last item, and 0 is the empty tuple. */

/** The multiplier is random, so that no fixed set of tuples always collides. */
const multiplier = (Math.random() * 2 ** 32) | 1;

export class Tuples {
  size = 1;
  /** Each tuple has two entries: the shorter tuple, and the last item. */
  #pairs = new Int32Array(1024);
  /** A hash table of tuples with open addressing, which is at most half full. */
  #slots = new Int32Array(1024);

  extended(tuple: number, item: number): number {
    const slot = this.#slotOf(tuple, item);
    return this.#slots[slot] || this.#add(slot, tuple, item);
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
    const mixed = (Math.imul(tuple, multiplier) + item) | 0;
    let slot = Math.imul(mixed ^ (mixed >>> 15), 0x9e3779b1 | 0) >>> Math.clz32(mask);
    for (let found = slots[slot] as number; found !== 0; found = slots[slot] as number) {
      if (pairs[2 * found] === tuple && pairs[2 * found + 1] === item) break;
      slot = (slot + 1) & mask;
    }
    return slot;
  }

  #add(slot: number, tuple: number, item: number): number {
    const added = this.size++;
    this.#slots[slot] = added;
    this.#pairs[2 * added] = tuple;
    this.#pairs[2 * added + 1] = item;
    if (2 * this.size === this.#slots.length) this.#grow();
    return added;
  }

  #grow(): void {
    const pairs = new Int32Array(4 * this.#pairs.length);
    pairs.set(this.#pairs);
    this.#pairs = pairs;
    this.#slots = new Int32Array(pairs.length);
    for (let tuple = 1; tuple < this.size; tuple += 1)
      this.#slots[this.#slotOf(this.withoutLast(tuple), this.lastOf(tuple))] = tuple;
  }
}
