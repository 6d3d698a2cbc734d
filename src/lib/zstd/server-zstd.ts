/** The server's compressor. It decompresses what anybody may have sent, so it uses only decoders that cannot leave their buffer. */
import { asBuffer } from '../base/byte-buffer.js';
import { Codec, CompressionError } from '../base/ports/compressor.js';
import type { Compressor } from '../base/ports/compressor.js';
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
 * Frames with the threads at a time. A kilobyte may declare megabytes: results that come faster than they are looked at would fill the
 * memory, and all that have come are handed over before the event loop goes on.
 */
const decompressingMax = 8;

/** Looked at of what would go to a thread: records are often compressed already, and trying it once more costs 3 ms of CPU a MiB. */
const samples = 8;
const sampleBytes = 4 * 1024;
/** Less is not worth it. */
const savedShareMin = 1 / 32;

const native = await loadNative();

/** Only the main thread may use it (see bindings.ts). Callers bound the inputs: each was admitted with its bytes. */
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
    // As most records are that were compressed before: copying them takes less than handing them to a thread does.
    const stored = contentOfStoredFrame(bytes, contentBytes);
    if (stored !== undefined) return stored;
    // The native decoder's limit is exclusive.
    const result =
      contentBytes <= inlineDecompressBytesMax
        ? checked(() => native.decompress(asBuffer(bytes), contentBytes + 1))
        : await this.#inTurn(bytes);
    requireContentBytes(result.length, contentBytes);
    return result;
  }

  async #inTurn(bytes: Uint8Array): Promise<Uint8Array> {
    const release = this.#decompressing.tryAcquire(1) ?? (await this.#decompressing.acquire(1));
    try {
      return await this.#threads.run('decompress', bytes);
    } finally {
      // In a later turn of the event loop: it would not go on as long as results come.
      setImmediate(release);
    }
  }

  /** Ends the threads; jobs in progress are rejected. */
  stop(): Promise<void> {
    return this.#threads.stop();
  }
}

/** Whether any of a few pieces, of bytes that have room for them, becomes smaller; takes 0.2 ms at most. */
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
