/** Doubles in a list that grows. It never writes to the array that it was made of. */
export class ValueList {
  length: number;
  #room: Float64Array;

  constructor(values: Float64Array) {
    this.#room = values;
    this.length = values.length;
  }

  get values(): Float64Array {
    return this.length === this.#room.length ? this.#room : this.#room.subarray(0, this.length);
  }

  append(other: ValueList): this {
    const length = this.length + other.length;
    if (length > this.#room.length) {
      const larger = new Float64Array(Math.max(length, 2 * this.length));
      larger.set(this.values);
      this.#room = larger;
    }
    this.#room.set(other.values, this.length);
    this.length = length;
    return this;
  }
}
