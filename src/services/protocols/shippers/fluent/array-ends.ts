/** Finds the ends of JSON arrays by their brackets, in bytes that arrive piece by piece. */
export class ArrayEnds {
  readonly ends: number[] = [];
  #position = 0;
  #depth = 0;
  #isInString = false;

  /** Scans the bytes that are new since the last call. Returns false if anything but white space lies between two arrays. */
  scan(bytes: Buffer): boolean {
    for (; this.#position < bytes.length; this.#position += 1) {
      const byte = bytes[this.#position] as number;
      if (this.#isInString) {
        if (byte === 0x5c) this.#position += 1;
        else if (byte === 0x22) this.#isInString = false;
      } else if (byte === 0x5b) this.#depth += 1;
      else if (this.#depth === 0 && byte > 0x20) return false;
      else if (byte === 0x22) this.#isInString = true;
      else if (byte === 0x5d && --this.#depth === 0) this.ends.push(this.#position + 1);
    }
    return true;
  }
}
