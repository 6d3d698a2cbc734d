/**
 * Loads the two builds of @cloudpss/zstd, through its private exports. Each is loaded at its first use, so that a
 * program pays only for what it needs.
 *
 * - The native `compress` and `decompress` have one context for the whole process, without a lock. Two threads in them
 *   at once get each other's data, or crash. So only a process's main thread calls them.
 * - The native streaming classes have a context per object. But each call takes 128 KiB for its output until V8
 *   collects them, which at a thousand small batches a second doubles the tail latency.
 * - The WebAssembly build has an instance per thread. With large input it is a quarter slower.
 */
import { createRequire } from 'node:module';
import { pathToFileURL } from 'node:url';
import { runInThisContext } from 'node:vm';
import type { _NapiBindings } from '@cloudpss/zstd/napi';
import type * as wasmExports from '@cloudpss/zstd/wasm';
import { CompressionError } from '../base/ports/compressor.js';

/** The fastest of the normal levels. Log text shrinks about as well as with the others. */
export const level = 1;

/** The build of the package `logboom-client` defines this: an expression whose value is a promise of {@link Wasm}. */
declare const embeddedZstd: string | undefined;
const embedded = typeof embeddedZstd === 'undefined' ? undefined : embeddedZstd;
let embeddedWasm: Promise<Wasm> | undefined;

/** That package has only the WebAssembly build. */
export const hasNative = embedded === undefined;

export type ZstdBuild = 'napi' | 'wasm';
export type Native = typeof _NapiBindings;
export type NativeStream = InstanceType<Native['Compressor' | 'Decompressor']>;
export type Wasm = Pick<typeof wasmExports, 'compress' | 'decompress'> & {
  readonly raw: typeof wasmExports._WasmModule;
};

export async function loadNative(): Promise<Native> {
  return required((await import('@cloudpss/zstd/napi'))._NapiBindings);
}

/** This public function lets a small frame expand to 1 GiB, so it suits only frames that Logboom has written. */
export async function loadNativeDecompress(): Promise<(bytes: Uint8Array) => Uint8Array> {
  return (await import('@cloudpss/zstd/napi')).decompress;
}

export async function loadWasm(): Promise<Wasm> {
  if (embedded !== undefined) return (embeddedWasm ??= runInThisContext(embedded, 'zstd.js') as Promise<Wasm>);
  const { compress, decompress, _WasmModule: raw } = await import('@cloudpss/zstd/wasm');
  return { compress, decompress, raw: required(raw) };
}

/** The public functions are no safe substitute, because they let a small frame expand to 1 GiB. */
function required<Export>(found: Export | undefined): Export {
  if (found !== undefined) return found;
  throw new Error("this version of @cloudpss/zstd is not supported; install the one in logboom's package.json");
}

/** An expression that loads a build in a worker made from text, which has no location to resolve the package from. */
export function loaderSource(build: ZstdBuild): string {
  // The package's build can decide this condition and drop the rest, whose path webpack would try to resolve.
  if (typeof embeddedZstd !== 'undefined') return embedded as string;
  const url = pathToFileURL(createRequire(import.meta.url).resolve(`@cloudpss/zstd/${build}`));
  return `import(${JSON.stringify(url)}).then((zstd) => zstd._NapiBindings ?? zstd)`;
}

/** The package throws plain errors, which callers could not tell from bugs. */
export function checked<Result>(call: () => Result): Result {
  try {
    return call();
  } catch (error) {
    throw new CompressionError(`zstd: ${(error as Error).message}`, { cause: error });
  }
}
