/** Lines that are stored together or not at all, in one buffer, each behind its length. */
export class Batch {
  count = 0;
  #buffer: Buffer;
  #length: number;

  /** @param encoded the `encoded` of another batch */
  constructor(encoded: Buffer = Buffer.alloc(0)) {
    this.#buffer = encoded;
    this.#length = encoded.length;
    this.count = this.values().length;
  }

  get encoded(): Buffer {
    return this.#buffer.subarray(0, this.#length);
  }

  add(source: Buffer, start: number, end: number): void {
    const length = this.#length + 4 + end - start;
    if (length > this.#buffer.length) this.#buffer = Buffer.concat([this.encoded], 2 * length);
    source.copy(this.#buffer, this.#buffer.writeUInt32LE(end - start, this.#length), start, end);
    this.#length = length;
    this.count += 1;
  }

  values(): Buffer[] {
    const values: Buffer[] = [];
    for (let at = 0; at < this.#length;) {
      const start = at + 4;
      at = start + this.#buffer.readUInt32LE(at);
      values.push(this.#buffer.subarray(start, at));
    }
    return values;
  }
}
