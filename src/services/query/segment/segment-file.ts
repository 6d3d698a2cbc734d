/** Reads the parts of a segment file, in a worker. Each is checked when it is read. All methods throw SegmentUnreadable. */
import { closeSync, fstatSync, openSync, readSync } from 'node:fs';
import { basename } from 'node:path';
import { crc32 } from '@node-rs/crc32';
import { asBuffer, reusedRoom } from '../../../lib/base/byte-buffer.js';
import { isLogboomError } from '../../../lib/base/errors.js';
import { CompressionError } from '../../../lib/base/ports/compressor.js';
import { ProtobufError } from '../../../lib/base/protobuf.js';
import { decompressZstd, decompressZstdInto } from '../../../lib/zstd/sync.js';
import type { Segment } from '../common/segments.js';
import { cachedDirectory } from './directory-cache.js';
import { formatVersion, magic, readDirectory, trailerBytes, type Directory } from './directory.js';
import { PartReader, unreadable, type Part } from './part.js';

/** No part comes near it. It keeps a wrong size from asking for gigabytes. */
const partBytesMax = 2 ** 28;

const storedRoom = reusedRoom();

/** The file is open while `use` runs. */
export function withSegmentFile<Result>(segment: Segment, use: (file: SegmentFile) => Result): Result {
  const descriptor = fromDisk(() => openSync(segment.path, 'r'));
  try {
    return use(new SegmentFile(descriptor, segment));
  } catch (error) {
    // Labels and attributes are kept as a batch has them, and are read by the same code.
    const isMalformed = error instanceof ProtobufError || isLogboomError(error, 'DATA_CORRUPT');
    throw isMalformed || error instanceof CompressionError ? unreadable((error as Error).message) : error;
  } finally {
    closeSync(descriptor);
  }
}

export class SegmentFile {
  readonly directory: Directory;
  readonly #descriptor: number;
  readonly #fileBytes: number;

  constructor(descriptor: number, segment: Segment) {
    this.#descriptor = descriptor;
    const size = (this.#fileBytes = fromDisk(() => fstatSync(descriptor).size));
    if (size < trailerBytes) throw unreadable('it is cut short');
    const trailer = this.#read(size - trailerBytes, trailerBytes, storedRoom);
    const word = (index: number): number => trailer.readUInt32BE(4 * index);
    if (word(3) !== magic || word(2) !== formatVersion) throw unreadable('it is no segment of this version');
    const [length, crc] = [word(0), word(1)];
    const part = { offset: size - trailerBytes - length, length, size: length, crc };
    this.directory = cachedDirectory(segment.path, crc, () =>
      readDirectory(new PartReader(this.#stored(part, storedRoom))),
    );
    const { name, fromSeq, toSeq, hasText } = this.directory;
    const isThatOne = fromSeq === segment.fromSeq && toSeq === segment.toSeq && hasText === segment.hasText;
    if (name !== basename(segment.path) || !isThatOne) throw unreadable('it is another segment');
  }

  /** In bytes of its own. */
  bytesOf(part: Part): Buffer {
    if (part.length === part.size) return this.#stored(part, (bytes) => Buffer.allocUnsafe(bytes));
    const content = decompressZstd(this.#stored(part, storedRoom), Math.min(part.size, partBytesMax));
    if (content?.length !== part.size) throw unreadable('a part has another size than it says');
    return asBuffer(content);
  }

  read(part: Part): PartReader {
    return new PartReader(this.bytesOf(part));
  }

  /** @param roomFor gives a Buffer of exactly so many bytes */
  readInto(part: Part, roomFor: (bytes: number) => Buffer): Buffer {
    if (part.size > partBytesMax) throw unreadable('a part is too large');
    if (part.length === part.size) return this.#stored(part, roomFor);
    const stored = this.#stored(part, storedRoom);
    const content = roomFor(part.size);
    decompressZstdInto(stored, content);
    return content;
  }

  #stored({ offset, length, crc }: Part, roomFor: (bytes: number) => Buffer): Buffer {
    const bytes = this.#read(offset, length, roomFor);
    if (crc32(bytes) !== crc) throw unreadable(`the part at byte ${offset} fails its checksum`);
    return bytes;
  }

  #read(offset: number, length: number, roomFor: (bytes: number) => Buffer): Buffer {
    if (offset < 0 || offset + length > this.#fileBytes) throw unreadable('a part lies outside of the file');
    const bytes = roomFor(length);
    if (fromDisk(() => readSync(this.#descriptor, bytes, 0, length, offset)) < length)
      throw unreadable('it is cut short');
    return bytes;
  }
}

function fromDisk<Result>(call: () => Result): Result {
  try {
    return call();
  } catch (error) {
    throw unreadable((error as Error).message);
  }
}
