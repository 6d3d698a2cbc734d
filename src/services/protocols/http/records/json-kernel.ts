/** Drives kernels/decoder.ts, which encodes the usual lines of a JSON body as `JsonRecordMapper` would. */
import { ByteBuffer } from '../../../../lib/base/byte-buffer.js';
import { loadModule, WasmInstance } from '../../../../lib/platform/wasm.js';
import { compiled, type KernelFunctions } from './compiled.js';

/** The kernel holds this much of a body at a time, so that its memory stays small and in the processor's cache. */
const windowBytes = 256 * 1024;
/** A line up to this size is always in the window as a whole. */
const wholeLineBytesMax = 32 * 1024;
/** The kernel's `Result` has four words. */
const resultBytes = 16;
const hashSeed = (Math.random() * 2 ** 32) | 1;

export interface NamedField {
  readonly name: Buffer;
  /** A record whose message is this field ends with this encoded attribute. */
  readonly mark?: Uint8Array | undefined;
}

let ofThread: JsonKernel | undefined;

export class JsonKernel {
  // These describe the line that was encoded last, as the kernel's `Result` does.
  record: ByteBuffer = new ByteBuffer(0);
  labelsNumber = 0;
  timeHigh = 0;
  attributesMax = 0;
  readonly #wasm = new WasmInstance<KernelFunctions>(loadModule(compiled), { host: { failForMemory } });
  #result: Int32Array = new Int32Array(0);
  #resultAddress = 0;
  /** The range `[#start, #end)` of the body is at this address. */
  #window = 0;
  #start = 0;
  #end = 0;

  /** A thread has one kernel, which serves a body until the next one begins. */
  static begin(
    roles: readonly [message: NamedField[], time: NamedField[], label: NamedField[]],
    nesting: number,
  ): JsonKernel {
    const kernel = (ofThread ??= new JsonKernel());
    const wasm = kernel.#wasm;
    const { functions } = wasm;
    kernel.#resultAddress = functions.beginRequest(windowBytes, nesting, hashSeed);
    kernel.#window = functions.allocate(windowBytes);
    kernel.#start = kernel.#end = 0;
    roles.forEach((fields, role) => {
      for (const { name, mark = [] } of fields) {
        const start = functions.allocate(name.length + mark.length);
        wasm.heap.set(name, start);
        wasm.heap.set(mark, start + name.length);
        functions.addSlot(role, start, start + name.length, start + name.length + mark.length);
      }
    });
    return kernel;
  }

  setFixedAttributes(encoded: ArrayLike<number> = []): void {
    const start = this.#wasm.functions.roomForFixedAttributes(encoded.length);
    this.#wasm.heap.set(encoded, start);
  }

  /** Encodes the line from `start` up to a line feed or `limit`. Returns its end, or -1 if it is unusual. */
  encode(body: Buffer, start: number, limit: number): number {
    if (start < this.#start || Math.min(start + wholeLineBytesMax, limit) > this.#end) this.#load(body, start);
    const offset = this.#window - this.#start;
    const end = this.#wasm.functions.encodeLine(offset + start, offset + Math.min(limit, this.#end));
    // A line that reaches the end of the window may go on beyond it.
    if (end < 0 || (end - offset === this.#end && this.#end < limit)) return -1;
    if (this.#result.length === 0) this.#renewViews();
    const result = this.#result;
    this.record.length = result[0] as number;
    this.labelsNumber = result[1] as number;
    this.timeHigh = result[2] as number;
    this.attributesMax = result[3] as number;
    return end - offset;
  }

  #load(body: Buffer, start: number): void {
    const length = body.copy(this.#wasm.heap, this.#window, start, start + windowBytes);
    this.#start = start;
    this.#end = start + length;
    this.#wasm.functions.scanWindow(this.#window, this.#window + length);
  }

  /** Views become empty when the memory grows. */
  #renewViews(): void {
    const { heap } = this.#wasm;
    this.#result = new Int32Array(heap.buffer, this.#resultAddress, resultBytes / 4);
    this.record = new ByteBuffer(heap.subarray(this.#resultAddress + resultBytes));
  }
}

function failForMemory(): never {
  throw new RangeError('the kernel that reads JSON is out of memory');
}
