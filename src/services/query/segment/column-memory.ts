/** A buffer pool for the columns of a group. Allocating new memory would cost more than decoding into it. */
import { groupRowsMax } from './directory.js';

/** A buffer holds a number for each row, and one more. */
const pieceBytes = 8 * (groupRowsMax + 1);
const sparePiecesMax = 48;
const spare: ArrayBuffer[] = [];

/** The returned arrays are not zeroed. */
export class ColumnMemory {
  readonly #pieces: ArrayBuffer[] = [];

  numbers(length: number): Float64Array {
    return new Float64Array(this.#take(), 0, length);
  }

  codes(length: number): Uint16Array {
    return new Uint16Array(this.#take(), 0, length);
  }

  bytes(length: number): Buffer {
    return length > pieceBytes ? Buffer.allocUnsafe(length) : Buffer.from(this.#take(), 0, length);
  }

  /** None of the returned arrays may be used afterwards. */
  release(): void {
    for (const piece of this.#pieces.splice(0)) if (spare.length < sparePiecesMax) spare.push(piece);
  }

  #take(): ArrayBuffer {
    const piece = spare.pop() ?? new ArrayBuffer(pieceBytes);
    this.#pieces.push(piece);
    return piece;
  }
}
