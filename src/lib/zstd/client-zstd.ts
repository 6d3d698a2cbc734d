/** The client's compressor. It may run in any thread of any program, so it never uses the process's native context. */
import { asBuffer } from '../base/byte-buffer.js';
import { Codec, type Compressor } from '../base/ports/compressor.js';
import { checked, hasNative, level, loadNative, loadWasm } from './bindings.js';
import type { Native, NativeStream, Wasm, ZstdBuild } from './bindings.js';
import {
  declareContentBytes,
  limitWindow,
  requireContentBytes,
  splitWithWholeWindow,
  zstdContentBytes,
} from './frame.js';
import { ZstdThreads } from './threads.js';

/**
 * Up to this size compressing here (50 us) costs this thread little more than the two messages to a worker and back,
 * and the result comes sooner. Decompressing is always done here: it takes 80 us for 64 KiB.
 */
const inlineBytesMax = 16 * 1024;
/** Above this size the native decoder is quicker, and the memory that it wastes is small beside the content. */
const wasmDecompressBytesMax = 64 * 1024;
/** The number of input bytes that are decompressed between checks of the output's size. */
const inputStepBytes = 64 * 1024;

export class ClientZstd implements Compressor {
  readonly #isInline: boolean;
  #threads: ZstdThreads<ZstdBuild> | undefined;
  #compressHere: ((bytes: Uint8Array) => Uint8Array) | undefined;
  #wasm: Wasm | undefined;
  #native: Native | undefined;
  // A stream is taken out while it works, because a failure may leave it in the middle of a frame.
  #encoder: NativeStream | undefined;
  #decoder: NativeStream | undefined;

  /**
   * With `inline`, it compresses everything on the caller's thread, at about a millisecond for 512 KiB. That saves the dozens of
   * megabytes that a worker thread and WebAssembly take.
   */
  constructor({ inline = false }: { inline?: boolean } = {}) {
    this.#isInline = inline;
    if (!inline) this.#threads = new ZstdThreads(hasNative ? 'napi' : 'wasm', 1);
  }

  /** Loads the package, so that {@link compressNow} works. */
  async load(): Promise<void> {
    this.#compressHere ??= await this.#loadCompressor();
  }

  /**
   * Compresses synchronously, so that a batch can be sent at once. Returns undefined if the input needs a thread or the
   * package is not loaded.
   */
  compressNow(bytes: Uint8Array): Uint8Array | undefined {
    return this.#isInline || bytes.length <= inlineBytesMax ? this.#compressHere?.(bytes) : undefined;
  }

  async compress(codec: Codec, bytes: Uint8Array): Promise<Uint8Array> {
    if (codec === Codec.none) return bytes;
    this.#compressHere ??= await this.#loadCompressor();
    const threads = bytes.length > inlineBytesMax ? this.#threads : undefined;
    threads?.warmUp();
    // While the worker starts, and when it cannot, this thread does the work.
    if (!threads?.hasLoaded) return this.#compressHere(bytes);
    if (!hasNative) return threads.run('compress', bytes);
    return declareContentBytes(await threads.run('compressAsStream', bytes), bytes.length);
  }

  async decompress(codec: Codec, bytes: Uint8Array, maxBytes: number): Promise<Uint8Array> {
    if (codec === Codec.none) return bytes;
    const declared = zstdContentBytes(bytes, maxBytes);
    if (hasNative && declared > wasmDecompressBytesMax)
      return this.#decompressAsStream((this.#native ??= await loadNative()), bytes, declared);
    const wasm = (this.#wasm ??= await loadWasm());
    const content = checked(() => wasm.decompress(limitWindow(bytes, declared)));
    requireContentBytes(content.length, declared);
    return content;
  }

  /** Ends the worker, and rejects its jobs. */
  close(): void {
    void this.#threads?.stop();
    this.#threads = undefined;
  }

  async #loadCompressor(): Promise<(bytes: Uint8Array) => Uint8Array> {
    // This thread holds the native library even if only the worker uses it, so that the worker's end does not unload it.
    const native = hasNative ? await loadNative() : undefined;
    if (native && this.#isInline) return (bytes) => checked(() => this.#compressAsStream(native, bytes));
    const wasm = await loadWasm();
    return (bytes) => checked(() => wasm.compress(bytes, level));
  }

  #compressAsStream(native: Native, bytes: Uint8Array): Uint8Array {
    const encoder = this.#encoder ?? new native.Compressor(level);
    this.#encoder = undefined;
    const parts: Buffer[] = [];
    encoder.data(asBuffer(bytes), (part) => parts.push(part));
    encoder.end((part) => parts.push(part));
    this.#encoder = encoder;
    return declareContentBytes(Buffer.concat(parts), bytes.length);
  }

  #decompressAsStream(native: Native, bytes: Uint8Array, declared: number): Buffer {
    const decoder = this.#decoder ?? new native.Decompressor();
    this.#decoder = undefined;
    const output = Buffer.allocUnsafeSlow(declared);
    let produced = 0;
    // The callback cannot stop the decoder, so it counts and drops the excess.
    const take = (part: Buffer): void => {
      if (produced + part.length <= declared) output.set(part, produced);
      produced += part.length;
    };
    checked(() => {
      const [head, rest] = splitWithWholeWindow(bytes, declared);
      decoder.data(asBuffer(head), take);
      for (let at = 0; at < rest.length && produced <= declared; at += inputStepBytes)
        decoder.data(asBuffer(rest.subarray(at, at + inputStepBytes)), take);
      // The decoder still holds some output if its last part was a full one.
      if (produced < declared) decoder.end(take);
    });
    requireContentBytes(produced, declared);
    this.#decoder = decoder;
    return output;
  }
}
