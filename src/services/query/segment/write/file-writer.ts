/** Writes a segment file, part by part. */
import { crc32 } from '@node-rs/crc32';
import { freeBytes } from '../../../../lib/platform/free-bytes.js';
import { level } from '../../../../lib/zstd/bindings.js';
import { zstdBytesMax } from '../../../../lib/zstd/frame.js';
import { compressZstdInto } from '../../../../lib/zstd/sync.js';
import { formatVersion, magic, trailerBytes, writeDirectory, type Contents, type Directory } from '../directory.js';
import { PartWriter, type Part } from '../part.js';

export class SegmentFileWriter {
  readonly #file: PartWriter;
  readonly #part = new PartWriter(2 ** 12);

  /** Capacity that is never written costs no memory, but each growth leaves a dead copy behind. */
  constructor(capacity = 2 ** 16) {
    this.#file = new PartWriter(capacity);
  }

  /** Writes one part at a time: `write` must not store another. */
  readonly store = (write: (out: PartWriter) => void): Part => {
    this.#part.reset(0);
    write(this.#part);
    return this.storeBytes(this.#part.written);
  };

  /** Like `storeBytes`, but writes nothing if the part would take more than `bytesMax`. */
  storeWithin(content: Uint8Array, bytesMax: number): Part | undefined {
    const part = this.storeBytes(content);
    if (part.length <= bytesMax) return part;
    this.#file.reset(part.offset);
    return undefined;
  }

  storeBytes(content: Uint8Array): Part {
    const file = this.#file;
    const offset = file.length;
    file.reserve(zstdBytesMax(content.length));
    const end = compressZstdInto(file.bytes, offset, content, level);
    if (end - offset >= content.length) return this.storeAsIs(content);
    file.length = end;
    return { offset, length: end - offset, size: content.length, crc: crc32(file.bytes.subarray(offset, end)) };
  }

  storeAsIs(bytes: Uint8Array): Part {
    const offset = this.#file.length;
    this.#file.raw(bytes);
    return { offset, length: bytes.length, size: bytes.length, crc: crc32(bytes) };
  }

  /** Stores a part of another writer here too. */
  copy(source: SegmentFileWriter, part: Part): Part {
    const offset = this.#file.length;
    this.#file.raw(source.#file.bytes, part.offset, part.offset + part.length);
    return { ...part, offset };
  }

  /** Ends a writer whose parts were copied to another. */
  discard(): void {
    freeBytes(this.#file.bytes);
  }

  finish(directory: Contents | Directory): Buffer {
    const file = this.#file;
    const start = file.length;
    writeDirectory(file, directory);
    const trailer = Buffer.alloc(trailerBytes);
    const words = [file.length - start, crc32(file.written.subarray(start)), formatVersion, magic];
    words.forEach((word, index) => trailer.writeUInt32BE(word, 4 * index));
    file.raw(trailer);
    return file.written;
  }
}
