/**
 * Calls the C functions of the native build directly, through the optional package koffi. Unlike the build's own wrappers
 * (see bindings.ts), they share no context, so any thread may use them. They also write into the caller's memory.
 */
import { createRequire } from 'node:module';
import path from 'node:path';
import { CompressionError } from '../base/ports/compressor.js';

interface Library {
  func<Result>(declaration: string): (...values: unknown[]) => Result;
}
interface Koffi {
  /** `null` stands for the process itself. */
  load(file: string | null): Library;
}

/** Both methods return the number of bytes that they wrote, or throw CompressionError. */
export interface DirectZstd {
  /** This is missing with the zstd of Node.js. Another version makes other frames, and a segment must be rebuilt to its hash. */
  compress?(source: Uint8Array, target: Uint8Array, level: number): number;
  decompress(source: Uint8Array, target: Uint8Array): number;
}

const require = createRequire(import.meta.url);

/** Returns undefined without koffi, and on systems other than Linux, whose builds may hide these functions. */
export function loadDirect(): DirectZstd | undefined {
  if (process.platform !== 'linux') return undefined;
  try {
    const koffi = require('koffi') as Koffi;
    // The linker sends the package's inner calls to the process's zstd if there is one, and a mix of two versions crashes.
    const ofProcess = zstdOfProcess(koffi);
    const library = ofProcess ?? koffi.load(nativeFile());

    const compress = library.func<number>('intptr_t ZSTD_compress(void *, size_t, const void *, size_t, int)');
    const decompress = library.func<number>('intptr_t ZSTD_decompress(void *, size_t, const void *, size_t)');
    const errorName = library.func<string>('const char *ZSTD_getErrorName(intptr_t)');
    const sizeOf = (result: number): number => {
      if (result < 0) throw new CompressionError(errorName(result));
      return result;
    };
    return {
      ...(ofProcess === undefined && {
        compress: (source, target, level) => sizeOf(compress(target, target.length, source, source.length, level)),
      }),
      decompress: (source, target) => sizeOf(decompress(target, target.length, source, source.length)),
    };
  } catch {
    return undefined;
  }
}

/** Newer versions of Node.js export a zstd of their own. */
function zstdOfProcess(koffi: Koffi): Library | undefined {
  const library = koffi.load(null);
  try {
    library.func('int ZSTD_versionNumber()');
    return library;
  } catch {
    return undefined;
  }
}

/** Finds the file as the package itself does. */
function nativeFile(): string {
  const entry = require.resolve('@cloudpss/zstd/napi');
  const finder = createRequire(entry)('node-gyp-build') as { path(packageDirectory: string): string };
  return finder.path(path.join(entry, '../..'));
}
