/** Runs a module that `npm run generate` has compiled from a `.wat` file of this folder. JavaScript has no SIMD. */

/** Node's type definitions do not declare WebAssembly. */
declare const WebAssembly: {
  Module: new (bytes: Uint8Array) => object;
  Instance: new (module: object) => { exports: object };
};

interface Memory {
  readonly buffer: ArrayBuffer;
  grow(pages: number): void;
}

const pageBytes = 2 ** 16;

export class WasmInstance<Functions> {
  readonly functions: Functions;
  /** The module's memory. `reserve` may replace it, and then empties every earlier view. */
  heap: Buffer;
  readonly #memory: Memory;

  constructor(base64: string) {
    const { exports } = new WebAssembly.Instance(new WebAssembly.Module(Buffer.from(base64, 'base64')));
    this.functions = exports as Functions;
    this.#memory = (exports as { readonly memory: Memory }).memory;
    this.heap = Buffer.from(this.#memory.buffer);
  }

  /** Grows the memory to at least this size. The memory never shrinks. */
  reserve(bytes: number): void {
    if (bytes <= this.heap.length) return;
    this.#memory.grow(Math.ceil((bytes - this.heap.length) / pageBytes));
    this.heap = Buffer.from(this.#memory.buffer);
  }
}
