/** A buffer pool for the columns of a group. Allocating new memory would cost more than decoding into it. */
import { groupRowsMax } from './directory.js';

/** A buffer holds a number for each row, and one more. */
const bufferBytes = 8 * (groupRowsMax + 1);
const spareBuffersMax = 48;
const spare: ArrayBuffer[] = [];

/** The returned arrays are not zeroed. */
export class ColumnMemory {
  readonly #buffers: ArrayBuffer[] = [];

  numbers(length: number): Float64Array {
    return new Float64Array(this.#take(), 0, length);
  }

  codes(length: number): Uint16Array {
    return new Uint16Array(this.#take(), 0, length);
  }

  bytes(length: number): Buffer {
    return length > bufferBytes ? Buffer.allocUnsafe(length) : Buffer.from(this.#take(), 0, length);
  }

  /** None of the returned arrays may be used afterwards. */
  release(): void {
    for (const buffer of this.#buffers.splice(0)) if (spare.length < spareBuffersMax) spare.push(buffer);
  }

  #take(): ArrayBuffer {
    const buffer = spare.pop() ?? new ArrayBuffer(bufferBytes);
    this.#buffers.push(buffer);
    return buffer;
  }
}
