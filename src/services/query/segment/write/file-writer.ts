/** Writes a segment file, part by part. */
import { crc32 } from '@node-rs/crc32';
import { freeBytes } from '../../../../lib/platform/free-bytes.js';
import { level } from '../../../../lib/zstd/bindings.js';
import { zstdBytesMax } from '../../../../lib/zstd/frame.js';
import { compressZstdInto } from '../../../../lib/zstd/sync.js';
import {
  formatVersion,
  formatVersionWithSplits,
  magic,
  writeDirectory,
  type Contents,
  type Directory,
} from '../directory.js';
import { PartWriter, type Part } from '../part.js';
import { splitMagic } from '../split/decompress.js';

export class SegmentFileWriter {
  readonly #file: PartWriter;
  readonly #part = new PartWriter(2 ** 12);
  #formatVersion = formatVersion;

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
    this.#writeFrame(content);
    if (file.length - offset < content.length) return this.#partFrom(offset, content.length);
    file.reset(offset);
    return this.storeAsIs(content);
  }

  /** Like `storeWithin`, for the contents of the frames of a split text. `bytesMax` must be less than the text's size. */
  storeSplitWithin(contents: readonly Uint8Array[], size: number, bytesMax: number): Part | undefined {
    const file = this.#file;
    const offset = file.length;
    const sectionBytes = contents.reduce((sum, { length }) => sum + length, 0);
    this.#writeWords([splitMagic, sectionBytes]);
    for (const content of contents) this.#writeFrame(content);
    if (file.length - offset > bytesMax) {
      file.reset(offset);
      return undefined;
    }
    this.#formatVersion = formatVersionWithSplits;
    return this.#partFrom(offset, size);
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
    this.#writeWords([file.length - start, crc32(file.written.subarray(start)), this.#formatVersion, magic]);
    return file.written;
  }

  #writeFrame(content: Uint8Array): void {
    const file = this.#file;
    file.reserve(zstdBytesMax(content.length));
    file.length = compressZstdInto(file.bytes, file.length, content, level);
  }

  #writeWords(words: readonly number[]): void {
    const bytes = Buffer.alloc(4 * words.length);
    words.forEach((word, index) => bytes.writeUInt32BE(word, 4 * index));
    this.#file.raw(bytes);
  }

  #partFrom(offset: number, size: number): Part {
    const stored = this.#file.written.subarray(offset);
    return { offset, length: stored.length, size, crc: crc32(stored) };
  }
}
