/**
 * Runs a module that `npm run generate` has compiled from a `.wat` file of this folder, because JavaScript has
 * no SIMD. V8 refuses such a module on an x64 processor without SSE4.1, such as QEMU's default. The same functions in
 * JavaScript then take its place.
 */

/** Node's type definitions do not declare WebAssembly. */
declare const WebAssembly: {
  validate(bytes: Uint8Array): boolean;
  Memory: new (descriptor: { initial: number }) => Memory;
  Module: new (bytes: Uint8Array) => object;
  Instance: new (module: object) => { exports: object };
};

interface Memory {
  readonly buffer: ArrayBuffer;
  grow(pages: number): void;
}

/** The memory of a module. `heap` is replaced when the memory grows. */
export interface WasmHeap {
  readonly heap: Buffer;
}

const pageBytes = 2 ** 16;

export class WasmInstance<Functions> {
  readonly functions: Functions;
  /** The module's memory. `reserve` may replace it, and then empties every earlier view. */
  heap: Buffer;
  readonly #memory: Memory;

  constructor(base64: string, withoutSimd: (memory: WasmHeap) => Functions) {
    const bytes = Buffer.from(base64, 'base64');
    if (WebAssembly.validate(bytes)) {
      const { exports } = new WebAssembly.Instance(new WebAssembly.Module(bytes));
      this.functions = exports as Functions;
      this.#memory = (exports as { readonly memory: Memory }).memory;
    } else {
      this.functions = withoutSimd(this);
      this.#memory = new WebAssembly.Memory({ initial: 1 });
    }
    this.heap = Buffer.from(this.#memory.buffer);
  }

  /** Grows the memory to at least this size. The memory never shrinks. */
  reserve(bytes: number): void {
    if (bytes <= this.heap.length) return;
    this.#memory.grow(Math.ceil((bytes - this.heap.length) / pageBytes));
    this.heap = Buffer.from(this.#memory.buffer);
  }
}
