/** Numbers the pairs of a series and an interval from 0 in insertion order, without an object for each. */

/** The multiplier is random, so that no fixed set of pairs always collides. */
const multiplier = (Math.random() * 2 ** 32) | 1;

/** The cells of series N are `cells[starts[N], starts[N + 1])`. */
export interface CellsBySeries {
  readonly starts: Int32Array;
  readonly cells: Int32Array;
}

export class Cells {
  size = 0;
  /** The `Interval.key` of each cell. */
  intervals: Int32Array = new Int32Array(16);
  /** The series of each cell. */
  series: Int32Array = new Int32Array(16);
  /** The first cell of each series plus one. It is not in the hash table, because most series of many have no other. */
  #firsts: Int32Array = new Int32Array(16);
  /** A hash table with open addressing. A slot holds a cell plus one. */
  #slots = new Int32Array(16);
  #hashed = 0;

  /** Returns the cell, which is `size - 1` afterwards if it is new. */
  add(series: number, interval: number): number {
    if (series >= this.#firsts.length) this.#firsts = grown(this.#firsts, 2 * series);
    const first = (this.#firsts[series] as number) - 1;
    if (first < 0) return (this.#firsts[series] = this.#append(series, interval)) - 1;
    if (this.intervals[first] === interval) return first;
    const slot = this.#slotOf(series, interval);
    if (this.#slots[slot] !== 0) return (this.#slots[slot] as number) - 1;
    this.#slots[slot] = this.#append(series, interval);
    if (2 * ++this.#hashed > this.#slots.length) this.#rehash();
    return this.size - 1;
  }

  /** The cells of each series are in ascending order of their intervals. */
  bySeries(seriesCount: number): CellsBySeries {
    const { size, intervals } = this;
    const series = this.series;
    const starts = new Int32Array(seriesCount + 1);
    for (let cell = 0; cell < size; cell += 1) (starts[series[cell] as number] as number)++;
    for (let at = 1; at <= seriesCount; at += 1) (starts[at] as number) += starts[at - 1] as number;
    const cells = new Int32Array(size);
    for (let cell = size - 1; cell >= 0; cell -= 1) cells[--(starts[series[cell] as number] as number)] = cell;
    for (let at = 0; at < seriesCount; at += 1)
      sortCells(cells, starts[at] as number, starts[at + 1] as number, intervals);
    return { starts, cells };
  }

  #append(series: number, interval: number): number {
    if (this.size === this.intervals.length) {
      this.intervals = grown(this.intervals, 4 * this.size);
      this.series = grown(this.series, 4 * this.size);
    }
    this.intervals[this.size] = interval;
    this.series[this.size] = series;
    return ++this.size;
  }

  /** Returns the slot that has the pair, or else the free one for it. */
  #slotOf(series: number, interval: number): number {
    const slots = this.#slots;
    const mask = slots.length - 1;
    const mixed = Math.imul(series, multiplier) ^ interval;
    let slot = Math.imul(mixed ^ (mixed >>> 15), 0x9e3779b1 | 0) >>> Math.clz32(mask);
    for (let cell = (slots[slot] as number) - 1; cell >= 0; cell = (slots[slot] as number) - 1) {
      if (this.series[cell] === series && this.intervals[cell] === interval) break;
      slot = (slot + 1) & mask;
    }
    return slot;
  }

  #rehash(): void {
    this.#slots = new Int32Array(4 * this.#slots.length);
    for (let cell = 0; cell < this.size; cell += 1) {
      const series = this.series[cell] as number;
      if (this.#firsts[series] !== cell + 1)
        this.#slots[this.#slotOf(series, this.intervals[cell] as number)] = cell + 1;
    }
  }
}

function grown(numbers: Int32Array, length: number): Int32Array {
  const larger = new Int32Array(length);
  larger.set(numbers);
  return larger;
}

/** Up to this many cells, an insertion sort costs less than a call of `sort`. */
const insertedMax = 128;

function sortCells(cells: Int32Array, from: number, to: number, intervals: Int32Array): void {
  for (let next = from + 1; next < to; next += 1) {
    const cell = cells[next] as number;
    const interval = intervals[cell] as number;
    let at = next;
    for (; at > from && (intervals[cells[at - 1] as number] as number) > interval; at -= 1)
      cells[at] = cells[at - 1] as number;
    cells[at] = cell;
    if (next - at > insertedMax)
      return void cells.subarray(from, to).sort((a, b) => (intervals[a] as number) - (intervals[b] as number));
  }
}
