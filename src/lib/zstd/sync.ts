/** Synchronous zstd, for code that runs in a worker thread already. */
import { asBuffer } from '../base/byte-buffer.js';
import { Codec, CompressionError } from '../base/ports/compressor.js';
import { corruptBatch } from '../records/reader.js';
import { level, loadWasm } from './bindings.js';
import { zstdBytesMax } from './frame.js';

const { compress, raw: wasm } = await loadWasm();

/** The result of `ZSTD_decompressBound` for bytes that are not valid frames. */
const noBound = 2 ** 32 - 2;

export function compressZstd(bytes: Uint8Array): Uint8Array {
  return compress(bytes, level);
}

/** Writes one frame at `at`, and returns where it ends. `target` must have `zstdBytesMax` bytes of space there. */
export function compressZstdInto(target: Uint8Array, at: number, bytes: Uint8Array, ownLevel: number): number {
  const capacity = zstdBytesMax(bytes.length);
  return withMemory(bytes.length + capacity, (source) => {
    const frame = (source + bytes.length) as Pointer;
    wasm.HEAPU8.set(bytes, source);
    const size = wasm._compress(frame, capacity, source, bytes.length, ownLevel);
    if (wasm._ZSTD_isError(size)) throw new Error(wasm.UTF8ToString(wasm._ZSTD_getErrorName(size)));
    target.set(wasm.HEAPU8.subarray(frame, frame + size), at);
    return at + size;
  });
}

/**
 * Returns the content of any number of frames, whether or not they declare their size; undefined when it exceeds
 * `bytesMax`.
 *
 * @throws CompressionError
 */
export function decompressZstd(bytes: Uint8Array, bytesMax: number): Uint8Array | undefined {
  return withMemory(bytes.length, (source) => {
    wasm.HEAPU8.set(bytes, source);
    const bound = wasm._ZSTD_decompressBound(source, bytes.length) >>> 0;
    if (bound === noBound) throw new CompressionError('it is not a zstd frame, or is cut short');
    const capacity = Math.min(bound, bytesMax);
    return withMemory(capacity, (target) => {
      const size = wasm._decompress(target, capacity, source, bytes.length);
      if (!wasm._ZSTD_isError(size)) return wasm.HEAPU8.slice(target, target + size);
      const problem = wasm.UTF8ToString(wasm._ZSTD_getErrorName(size));
      // The module gives no error codes.
      if (bound > bytesMax && /too small/i.test(problem)) return undefined;
      throw new CompressionError(problem);
    });
  });
}

/**
 * Fills `content`, which has the size that the bytes are known to decompress to.
 *
 * @throws CompressionError
 */
export function decompressZstdInto(bytes: Uint8Array, content: Uint8Array): void {
  withMemory(bytes.length + content.length, (source) => {
    const target = (source + bytes.length) as Pointer;
    wasm.HEAPU8.set(bytes, source);
    const size = wasm._decompress(target, content.length, source, bytes.length);
    if (wasm._ZSTD_isError(size)) throw new CompressionError(wasm.UTF8ToString(wasm._ZSTD_getErrorName(size)));
    if (size !== content.length) throw new CompressionError(`it has ${size} bytes, not ${content.length}`);
    content.set(wasm.HEAPU8.subarray(target, target + size));
  });
}

/**
 * Returns the RecordSet of a stored batch in any codec.
 *
 * @param roomFor gives a Buffer of exactly so many bytes to decompress into
 */
export function decompressRecordSet(
  { codec, uncompressedBytes }: { readonly codec: number; readonly uncompressedBytes: number },
  payload: Uint8Array,
  roomFor: (bytes: number) => Buffer,
  errorOf = corruptBatch,
): Buffer {
  if (codec === Codec.none) return asBuffer(payload);
  const content = roomFor(uncompressedBytes);
  try {
    decompressZstdInto(payload, content);
  } catch (error) {
    throw error instanceof CompressionError ? errorOf(error.message) : error;
  }
  return content;
}

type Pointer = ReturnType<typeof wasm._malloc>;

function withMemory<Result>(bytes: number, use: (pointer: Pointer) => Result): Result {
  const pointer = wasm._malloc(Math.max(1, bytes));
  if (pointer === 0) throw new Error(`zstd cannot allocate ${bytes} bytes`);
  try {
    return use(pointer);
  } finally {
    wasm._free(pointer);
  }
}
