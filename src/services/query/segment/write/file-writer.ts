/** Writes a segment file, part by part. */
import { crc32 } from '@node-rs/crc32';
import { compressZstd } from '../../../../lib/zstd/sync.js';
import { formatVersion, magic, trailerBytes, writeDirectory, type Contents, type Directory } from '../directory.js';
import { PartWriter, type Part } from '../part.js';

export class SegmentFileWriter {
  readonly #file = new PartWriter(2 ** 16);
  readonly #part = new PartWriter(2 ** 16);

  /** Writes one part at a time: `write` must not store another. */
  readonly store = (write: (out: PartWriter) => void): Part => {
    this.#part.reset(0);
    write(this.#part);
    return this.storeBytes(this.#part.written);
  };

  /** Like `store`, but writes nothing if the part would take more than `bytesMax`. */
  readonly storeWithin = (write: (out: PartWriter) => void, bytesMax: number): Part | undefined => {
    const part = this.store(write);
    if (part.length <= bytesMax) return part;
    this.#file.reset(part.offset);
    return undefined;
  };

  storeBytes(content: Uint8Array): Part {
    const compressed = compressZstd(content);
    return this.storeAsIs(compressed.length < content.length ? compressed : content, content.length);
  }

  storeAsIs(bytes: Uint8Array, size = bytes.length): Part {
    const offset = this.#file.length;
    this.#file.raw(bytes);
    return { offset, length: bytes.length, size, crc: crc32(bytes) };
  }

  /** Stores a part of another writer here too. */
  copy(source: SegmentFileWriter, part: Part): Part {
    const offset = this.#file.length;
    this.#file.raw(source.#file.bytes, part.offset, part.offset + part.length);
    return { ...part, offset };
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
