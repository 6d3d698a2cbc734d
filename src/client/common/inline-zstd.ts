import { Codec } from '../../base/ports/compressor.js';
import { declareContentBytes } from '../../base/zstd-frame.js';
import { level, ZstdCompressor } from './zstd.js';
import type { ClientCompressor } from './ports.js';
import type { StreamCodec } from './zstd.js';

/**
 * Compresses on the caller's thread, for a process whose memory matters more than its latency: a worker thread has a heap of
 * its own, and keeps dozens of megabytes of dead buffers. A batch of 512 KiB takes about a millisecond.
 */
export class InlineZstdCompressor implements ClientCompressor {
  /** It loads nothing until it is used. */
  readonly #decompressor = new ZstdCompressor();
  #stream: StreamCodec | undefined;

  async load(): Promise<void> {
    await this.#loadedStream();
  }

  compressNow(bytes: Uint8Array): Uint8Array | undefined {
    return this.#stream && this.#compressWith(this.#stream, bytes);
  }

  async compress(codec: Codec, bytes: Uint8Array): Promise<Uint8Array> {
    return codec === Codec.none ? bytes : this.#compressWith(await this.#loadedStream(), bytes);
  }

  decompress(codec: Codec, bytes: Uint8Array, maxBytes: number): Promise<Uint8Array> {
    return this.#decompressor.decompress(codec, bytes, maxBytes);
  }

  close(): void {
    this.#decompressor.close();
  }

  async #loadedStream(): Promise<StreamCodec> {
    const { _NapiBindings: native } = await import('@cloudpss/zstd/napi');
    return (this.#stream ??= new native.Compressor(level));
  }

  #compressWith(stream: StreamCodec, bytes: Uint8Array): Uint8Array {
    const parts: Buffer[] = [];
    // After a failure it may be in the middle of a frame.
    this.#stream = undefined;
    stream.data(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length), (part) => parts.push(part));
    stream.end((part) => parts.push(part));
    this.#stream = stream;
    return declareContentBytes(Buffer.concat(parts), bytes.length);
  }
}
