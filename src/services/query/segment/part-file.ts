/** Reads the parts of a segment file, wherever its bytes are. Each is checked when it is read. All methods throw SegmentUnreadable. */
import { crc32 } from '@node-rs/crc32';
import { asBuffer, scratchAllocator } from '../../../lib/base/byte-buffer.js';
import { CompressionError } from '../../../lib/base/ports/compressor.js';
import { formatVersion, formatVersionWithSplits, magic, trailerBytes } from './directory.js';
import { PartReader, unreadable, type Part } from './part.js';
import { decompressPart } from './split/decompress.js';

export interface FileBytes {
  readonly size: number;
  /** Returns the number of bytes read into `target`. */
  read(target: Buffer, offset: number): number;
  /** Announces that these parts are about to be read. Only sources that fetch their bytes implement this. */
  require?(parts: readonly Part[]): void;
}

export const bytesInMemory = (bytes: Uint8Array): FileBytes => ({
  size: bytes.length,
  read: (target, offset) => asBuffer(bytes).copy(target, 0, offset),
});

const storedBuffer = scratchAllocator();

export class PartFile {
  readonly directoryPart: Part;
  readonly #bytes: FileBytes;

  /** @param directoryPart saves reading the trailer, if an earlier reader of the same file has done so */
  constructor(bytes: FileBytes, directoryPart?: Part) {
    this.#bytes = bytes;
    this.directoryPart = directoryPart ?? this.#readTrailer();
  }

  #readTrailer(): Part {
    const bytes = this.#bytes;
    if (bytes.size < trailerBytes) throw unreadable('it is cut short');
    const trailer = this.#read(bytes.size - trailerBytes, trailerBytes, storedBuffer);
    const word = (index: number): number => trailer.readUInt32BE(4 * index);
    if (word(3) !== magic) throw unreadable('it is cut short, or its end is damaged');
    if (word(2) !== formatVersion && word(2) !== formatVersionWithSplits)
      throw unreadable('it is no segment of this version');
    const length = word(0);
    const crc = word(1);
    return { offset: bytes.size - trailerBytes - length, length, size: length, crc };
  }

  get size(): number {
    return this.#bytes.size;
  }

  /**
   * Announces that these parts are about to be read, so that they are fetched together if the file is in the
   * repository.
   */
  require(parts: readonly Part[]): void {
    this.#bytes.require?.(parts.filter(({ offset, length }) => offset + length <= this.#bytes.size));
  }

  /** Reads the part into a new buffer. */
  bytesOf(part: Part): Buffer {
    return this.readInto(part, (bytes) => Buffer.allocUnsafe(bytes));
  }

  read(part: Part): PartReader {
    return new PartReader(this.bytesOf(part));
  }

  /** @param bufferFor returns a Buffer of exactly the given size */
  readInto(part: Part, bufferFor: (bytes: number) => Buffer): Buffer {
    if (part.length === part.size) return this.#stored(part, bufferFor);
    const stored = this.#stored(part, storedBuffer);
    const content = bufferFor(part.size);
    try {
      decompressPart(stored, content);
    } catch (error) {
      throw error instanceof CompressionError ? unreadable(error.message) : error;
    }
    return content;
  }

  #stored({ offset, length, crc }: Part, bufferFor: (bytes: number) => Buffer): Buffer {
    const bytes = this.#read(offset, length, bufferFor);
    if (crc32(bytes) !== crc) throw unreadable(`the part at byte ${offset} fails its checksum`);
    return bytes;
  }

  #read(offset: number, length: number, bufferFor: (bytes: number) => Buffer): Buffer {
    if (offset < 0 || offset + length > this.#bytes.size) throw unreadable('a part lies outside of the file');
    const bytes = bufferFor(length);
    if (this.#bytes.read(bytes, offset) < length) throw unreadable('it is cut short');
    return bytes;
  }
}
