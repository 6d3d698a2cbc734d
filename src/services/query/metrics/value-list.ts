/**
 * The unordered values from which a quantile is computed. Values in logs often repeat, such as whole milliseconds, and
 * are then stored once with a count.
 */

/** A growable list of doubles. The list never writes to the array that its constructor was given. */
class Doubles {
  #length: number;
  #buffer: Float64Array;

  constructor(values: Float64Array) {
    this.#buffer = values;
    this.#length = values.length;
  }

  get values(): Float64Array {
    return this.#length === this.#buffer.length ? this.#buffer : this.#buffer.subarray(0, this.#length);
  }

  append(values: ArrayLike<number>): void {
    const length = this.#length + values.length;
    if (length > this.#buffer.length) {
      const larger = new Float64Array(Math.max(length, 2 * this.#length));
      larger.set(this.values);
      this.#buffer = larger;
    }
    this.#buffer.set(values, this.#length);
    this.#length = length;
  }
}

const none = new Float64Array(0);
/** Up to this many values are kept in a plain array, because making a typed one costs more than all of them. */
const fewMax = 48;

export class ValueList {
  /** The number of values, including repeats. */
  length: number;
  #few: number[] = [];
  #singles: Doubles | undefined;
  #counted: Doubles | undefined;

  /** @param counted pairs of a value and how often it occurs */
  constructor(singles: Float64Array = none, counted: Float64Array = none) {
    this.#singles = singles.length === 0 ? undefined : new Doubles(singles);
    this.#counted = counted.length === 0 ? undefined : new Doubles(counted);
    this.length = singles.length;
    for (let at = 1; at < counted.length; at += 2) this.length += counted[at] as number;
  }

  /** Reverses `pack`. A long list stays a view of `values`. */
  static unpack(values: Float64Array, from: number, middle: number, to: number): ValueList {
    if (middle === to && to - from <= fewMax) return new ValueList().pushAll(values, from, to);
    return new ValueList(values.subarray(from, middle), values.subarray(middle, to));
  }

  get counted(): Float64Array {
    return this.#counted?.values ?? none;
  }

  push(value: number): this {
    this.length += 1;
    if (this.#few.push(value) > fewMax) this.#moveFew();
    return this;
  }

  pushAll(values: Float64Array, from: number, to: number): this {
    if (to - from <= fewMax) for (let at = from; at < to; at++) this.push(values[at] as number);
    else {
      (this.#singles ??= new Doubles(none)).append(values.subarray(from, to));
      this.length += to - from;
    }
    return this;
  }

  append(other: ValueList): this {
    if (other.#singles !== undefined) (this.#singles ??= new Doubles(none)).append(other.#singles.values);
    if (other.#counted !== undefined) (this.#counted ??= new Doubles(none)).append(other.counted);
    for (const value of other.#few) this.push(value);
    this.length += other.length - other.#few.length;
    return this;
  }

  /** Counts equal values, if that halves the list. */
  compact(): void {
    this.#moveFew();
    const counted = countEqual(this.#singles?.values ?? none, this.counted);
    if (counted === undefined) return;
    this.#singles = undefined;
    this.#counted = new Doubles(counted);
  }

  /** Returns the single values and the counted ones. */
  pack(): readonly [ArrayLike<number>, ArrayLike<number>] {
    if (this.#few.length === this.length) return [this.#few, none];
    this.compact();
    return [this.#singles?.values ?? none, this.counted];
  }

  forEach(use: (value: number, count: number) => void): void {
    const { counted } = this;
    for (const value of this.#few) use(value, 1);
    for (const value of this.#singles?.values ?? none) use(value, 1);
    for (let at = 0; at < counted.length; at += 2) use(counted[at] as number, counted[at + 1] as number);
  }

  /** Writes `length` values, and returns the index after the last. */
  copyTo(target: Float64Array, start: number): number {
    const { counted } = this;
    let end = start;
    for (const value of this.#few) target[end++] = value;
    const singles = this.#singles?.values;
    if (singles !== undefined) target.set(singles, end);
    end += singles?.length ?? 0;
    for (let at = 0; at < counted.length; at += 2)
      target.fill(counted[at] as number, end, (end += counted[at + 1] as number));
    return end;
  }

  #moveFew(): void {
    if (this.#few.length > 0) (this.#singles ??= new Doubles(none)).append(this.#few);
    this.#few = [];
  }
}

const countedDoublesMin = 64;
const distinctMax = 2 ** 15;
/**
 * A hash table with open addressing. A slot holds the index in `pairs` of its value's count, or 0 if it is free. A Map
 * takes several times as long.
 */
const slots = new Int32Array(2 * distinctMax);
const pairs = new Float64Array(2 * distinctMax);
const pairWords = new Int32Array(pairs.buffer);
/** The multiplier is random, so that no fixed set of values always collides. */
const multiplier = (Math.random() * 2 ** 32) | 1;

/**
 * Returns pairs of a value and its count, or undefined if they would not be much smaller than the input. Values are
 * compared by their bits, which works for NaN too.
 */
function countEqual(singles: Float64Array, counted: Float64Array): Float64Array | undefined {
  const doubles = singles.length + counted.length;
  if (doubles < countedDoublesMin) return undefined;
  const endMax = 2 * Math.min(distinctMax, doubles >> 2);
  const shift = Math.clz32(endMax - 1);
  slots.fill(0, 0, 2 ** (32 - shift));
  const end = addAll(singles, 1, { start: 0, endMax, shift });
  const allEnd = end < 0 ? end : addAll(counted, 2, { start: end, endMax, shift });
  return allEnd < 0 ? undefined : pairs.slice(0, allEnd);
}

/** Returns the new end of `pairs`, or -1 if that would be beyond `endMax`. */
function addAll(
  list: Float64Array,
  stride: 1 | 2,
  { start, endMax, shift }: Record<'start' | 'endMax' | 'shift', number>,
): number {
  const words = new Int32Array(list.buffer, list.byteOffset, 2 * list.length);
  const mask = -1 >>> shift;
  let end = start;
  for (let at = 0; at < list.length; at += stride) {
    const low = words[2 * at] as number;
    const high = words[2 * at + 1] as number;
    const mixed = Math.imul(low, multiplier) ^ high;
    let slot = Math.imul(mixed ^ (mixed >>> 15), multiplier) >>> shift;
    let place = slots[slot] as number;
    while (place !== 0 && (pairWords[2 * place - 1] !== high || pairWords[2 * place - 2] !== low))
      place = slots[(slot = (slot + 1) & mask)] as number;
    if (place === 0) {
      if (end === endMax) return -1;
      pairWords[2 * end] = low;
      pairWords[2 * end + 1] = high;
      place = slots[slot] = end + 1;
      pairs[place] = 0;
      end += 2;
    }
    (pairs[place] as number) += stride === 1 ? 1 : (list[at + 1] as number);
  }
  return end;
}
