/**
 * Runs a module that `npm run generate` has compiled from kernels/. V8 refuses SIMD on an x64 processor without SSE4.1,
 * such as QEMU's default, so each module also has a build without it.
 */

/** Node's type definitions do not declare WebAssembly. */
declare const WebAssembly: {
  validate(bytes: Uint8Array): boolean;
  Module: new (bytes: Uint8Array) => object;
  Instance: new (module: object, imports: object) => { exports: object };
};

interface Memory {
  readonly buffer: ArrayBuffer;
  grow(pages: number): void;
}

const pageBytes = 2 ** 16;

export function loadModule({ withSimd, withoutSimd }: Readonly<Record<'withSimd' | 'withoutSimd', string>>): object {
  const bytes = Buffer.from(withSimd, 'base64');
  return new WebAssembly.Module(WebAssembly.validate(bytes) ? bytes : Buffer.from(withoutSimd, 'base64'));
}

export class WasmInstance<Functions> {
  readonly functions: Functions;
  readonly #memory: Memory;
  #heap: Buffer = Buffer.alloc(0);

  constructor(module: object, imports: object = {}) {
    const { exports } = new WebAssembly.Instance(module, imports);
    this.functions = exports as Functions;
    this.#memory = (exports as { readonly memory: Memory }).memory;
  }

  /** The module's memory. When it grows, every earlier view becomes empty. */
  get heap(): Buffer {
    return this.#heap.length > 0 ? this.#heap : (this.#heap = Buffer.from(this.#memory.buffer));
  }

  /** Grows the memory to at least this size. The memory never shrinks. */
  reserve(bytes: number): void {
    if (bytes > this.heap.length) this.#memory.grow(Math.ceil((bytes - this.heap.length) / pageBytes));
  }
}
