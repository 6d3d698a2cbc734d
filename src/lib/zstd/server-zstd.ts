/** The server's compressor. It decompresses untrusted input, so it uses only decoders that cannot leave their buffer. */
import { asBuffer } from '../base/byte-buffer.js';
import { Codec, CompressionError, type Compressor } from '../base/ports/compressor.js';
import { Semaphore } from '../async/semaphore.js';
import { checked, level, loadNative } from './bindings.js';
import { contentOfStoredFrame, requireContentBytes, storedZstdFrame, zstdContentBytes } from './frame.js';
import { ZstdThreads } from './threads.js';

/**
 * Handing a job to a thread and back costs the JavaScript thread about 20 us and the caller 200 us. Decompressing 64 KiB
 * takes 21 us and compressing 8 KiB about as long, so that up to there a thread would cost more than it takes off.
 */
const inlineDecompressBytesMax = 64 * 1024;
const inlineCompressBytesMax = 8 * 1024;
/**
 * The maximum number of frames in the threads at a time. A kilobyte may expand to megabytes, so results that arrive
 * faster than they are consumed would fill the memory. All waiting results are also delivered before the event loop
 * continues.
 */
const decompressingMax = 8;

/**
 * Input is sampled before it goes to a thread, because records are often compressed already, and compressing them again
 * costs 3 ms of CPU per MiB.
 */
const samples = 8;
const sampleBytes = 4 * 1024;
/** Compression that saves a smaller fraction is not worth its cost. */
const savedShareMin = 1 / 32;

const native = await loadNative();

/** Compresses small input without waiting. Only the main thread may call this (see bindings.ts). */
export const compressOnMainThread = (bytes: Buffer): Buffer => native.compress(bytes, level);

/**
 * Only the main thread may use this class (see bindings.ts). Callers bound the inputs: each was admitted with its
 * bytes.
 */
export class ServerZstd implements Compressor {
  readonly #threads: ZstdThreads<'wasm'>;
  readonly #decompressing = new Semaphore(decompressingMax);

  constructor({ threads = 2 }: { threads?: number } = {}) {
    this.#threads = new ZstdThreads('wasm', threads);
  }

  async compress(codec: Codec, bytes: Uint8Array): Promise<Uint8Array> {
    if (codec === Codec.none) return bytes;
    if (bytes.byteLength <= inlineCompressBytesMax) return native.compress(asBuffer(bytes), level);
    return isCompressible(bytes) ? this.#threads.run('compress', bytes) : storedZstdFrame(bytes);
  }

  async decompress(codec: Codec, bytes: Uint8Array, maxBytes: number): Promise<Uint8Array> {
    if (codec === Codec.none) return withinLimit(bytes, maxBytes);
    const contentBytes = zstdContentBytes(bytes, maxBytes);
    // Records that were already compressed are mostly in stored frames. Copying those is cheaper than passing them to a
    // thread.
    const stored = contentOfStoredFrame(bytes, contentBytes);
    if (stored !== undefined) return stored;
    // The native decoder's limit is exclusive.
    const result =
      contentBytes <= inlineDecompressBytesMax
        ? checked(() => native.decompress(asBuffer(bytes), contentBytes + 1))
        : await this.#decompressInThread(bytes);
    requireContentBytes(result.length, contentBytes);
    return result;
  }

  async #decompressInThread(bytes: Uint8Array): Promise<Uint8Array> {
    const release = this.#decompressing.tryAcquire(1) ?? (await this.#decompressing.acquire(1));
    try {
      return await this.#threads.run('decompress', bytes);
    } finally {
      // The permit is released in a later turn of the event loop, which a steady flow of results would otherwise block.
      setImmediate(release);
    }
  }

  /** Ends the threads; jobs in progress are rejected. */
  stop(): Promise<void> {
    return this.#threads.stop();
  }
}

/**
 * Returns whether any of a few samples shrinks, which takes at most 0.2 ms. Input that is too short to sample counts as
 * compressible.
 */
function isCompressible(bytes: Uint8Array): boolean {
  if (bytes.byteLength < 2 * samples * sampleBytes) return true;
  const stepBytes = (bytes.byteLength - sampleBytes) / (samples - 1);
  for (let sample = 0; sample < samples; sample += 1) {
    const from = Math.floor(sample * stepBytes);
    const compressed = native.compress(asBuffer(bytes.subarray(from, from + sampleBytes)), level);
    if (compressed.byteLength < sampleBytes * (1 - savedShareMin)) return true;
  }
  return false;
}

function withinLimit(bytes: Uint8Array, maxBytes: number): Uint8Array {
  if (bytes.byteLength <= maxBytes) return bytes;
  throw new CompressionError(`${bytes.byteLength} bytes; ${maxBytes} are allowed`);
}
