/** Opens segment files on the disk, in a worker. */
import { closeSync, existsSync, fstatSync, openSync, readSync } from 'node:fs';
import { asBuffer } from '../../../lib/base/byte-buffer.js';
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import { SegmentUnreadable, type ByteRange } from '../../../lib/base/ports/segment-codec.js';
import { ProtobufError } from '../../../lib/base/protobuf.js';
import type { SearchSegment } from '../common/segments.js';
import { readDirectory, requireName, type Directory } from './directory.js';
import { FetchedBytes } from './fetched-bytes.js';
import { clusterOf, endOf, sourcesRangeOf } from './overview.js';
import { cacheBytesMax, cachedPart, forgetPartsOf } from './part-cache.js';
import { PartFile, type FileBytes } from './part-file.js';
import { unreadable, type Part, type PartReader } from './part.js';
import { ScanCache } from './scan-cache.js';

/**
 * The file is opened when it is first needed, and stays open while `use` runs.
 *
 * @param size that of the file, if it is known
 * @throws SegmentUnreadable; LogboomError SEGMENT_UNAVAILABLE when the system refuses for a reason that is no damage
 */
export function withFileBytes<Result>(path: string, use: (bytes: FileBytes) => Result, size?: number): Result {
  let descriptor: number | undefined;
  const open = (): number => (descriptor ??= openSync(path, 'r'));
  try {
    return use({
      size: size ?? fromDisk(path, () => fstatSync(open()).size),
      read: (target, offset) => fromDisk(path, () => readSync(open(), target, 0, target.length, offset)),
    });
  } finally {
    if (descriptor !== undefined) closeSync(descriptor);
  }
}

/**
 * Opens a file for a search.
 *
 * @param fetched is read in place of the disk
 * @throws as `withFileBytes`; RangesNeeded
 */
export function withSegmentFile<Result>(
  segment: SearchSegment,
  use: (file: SegmentFile) => Result,
  fetched?: FetchedBytes,
): Result {
  try {
    if (fetched === undefined) {
      // The name of a sealed file has the hash of its bytes, so what the caches have of it needs no check on the disk.
      const known = segment.isSealed === true ? cachedDirectories.get(segment.path) : undefined;
      return withFileBytes(
        segment.path,
        (bytes) => use(new SegmentFile(bytes, segment, known?.part)),
        known?.fileBytes,
      );
    }
    fetched.require([endOf(fetched.size, segment)]);
    return use(new SegmentFile(fetched, segment));
  } catch (error) {
    // Labels and attributes are kept as a batch has them, and are read by the same code.
    const isMalformed = error instanceof ProtobufError || isLogboomError(error, 'DATA_CORRUPT');
    // A repaired file has the same name, and must not be read with the directory of the damaged one.
    if (isMalformed || error instanceof SegmentUnreadable) cachedDirectories.delete(segment.path);
    throw isMalformed ? unreadable((error as Error).message) : error;
  }
}

export class SegmentFile extends PartFile {
  readonly directory: Directory;
  readonly hasManyTopics: boolean;
  /** See `SearchSegment.shared`. */
  readonly hasOthers: boolean;
  readonly #path: string;
  /** The parts of a file in the repository are not cached, so that all workers ask for the same ranges. */
  readonly isLocal: boolean;
  readonly #fetched: FetchedBytes | undefined;
  readonly #sourcesRange: ByteRange | undefined;
  /** These parts stay while the file is open, whether or not the cache has room for them. */
  readonly #decoded = new Map<Part, unknown>();

  /** @throws SegmentUnreadable */
  constructor(bytes: FileBytes, segment: SearchSegment, directoryPart?: Part) {
    super(bytes, directoryPart);
    this.#path = segment.path;
    if (segment.shared !== undefined) noteDerived(segment.path);
    this.#fetched = bytes instanceof FetchedBytes ? bytes : undefined;
    this.isLocal = this.#fetched === undefined;
    this.directory = cachedDirectory(segment.path, this);
    requireName(this.directory, segment.path);
    const { fromSeq, toSeq, hasText } = this.directory;
    const { shared } = segment;
    this.hasOthers = shared?.hasOthers === true;
    this.hasManyTopics = shared !== undefined;
    const expected = shared === undefined ? segment : { fromSeq: 0, toSeq: shared.records };
    if (fromSeq !== expected.fromSeq || toSeq !== expected.toSeq || hasText !== segment.hasText)
      throw unreadable('it is another segment');
    this.#sourcesRange = this.#fetched && sourcesRangeOf(this.directory);
    this.#fetched?.addCluster(this.#sourcesRange);
  }

  /** Whether the file is in the repository, and the runs and the lists of fields of all its groups have been fetched. */
  get hasFetchedRuns(): boolean {
    return this.#sourcesRange !== undefined && this.has(this.#sourcesRange);
  }

  /** Whether the range can be read without a request to the repository. */
  has(range: ByteRange): boolean {
    return this.#fetched?.has(range) ?? true;
  }

  /** Announces that a search which needs one of these neighbouring parts is likely to need the others. */
  fetchTogether(parts: readonly Part[]): void {
    this.#fetched?.addCluster(clusterOf(parts));
  }

  /**
   * Reads a small part that many searches need, through the worker's cache. The result must not be changed.
   *
   * @param growth as in `cachedPart`
   */
  decoded<Value>(part: Part, growth: number, decode: (input: PartReader) => Value): Value {
    if (!this.#decoded.has(part)) {
      const read = (): Value => decode(this.read(part));
      this.#decoded.set(part, this.isLocal ? cachedPart(this.#path, part, growth, read) : read());
    }
    return this.#decoded.get(part) as Value;
  }

  /** Returns the bytes of a part of the index, like `decoded`. */
  indexBytes(part: Part): Buffer {
    return this.decoded(part, 1, withOwnMemory);
  }
}

const derivedPaths = new Set<string>();
const derivedPerCheck = 32;
let derivedSeen = 0;

/** Most derived files are merged within seconds, and would fill the caches with what no search can use. */
function noteDerived(path: string): void {
  if (derivedPaths.has(path)) return;
  derivedPaths.add(path);
  if (++derivedSeen % derivedPerCheck !== 0) return;
  const deleted = new Set([...derivedPaths].filter((each) => !existsSync(each)));
  forgetPartsOf(deleted);
  for (const each of deleted) {
    derivedPaths.delete(each);
    cachedDirectories.delete(each);
  }
}

/** A small Buffer lies in a pool, all of which the cache would keep. */
export function withOwnMemory({ bytes }: PartReader): Buffer {
  return bytes.length === bytes.buffer.byteLength ? bytes : asBuffer(new Uint8Array(bytes));
}

const damageCodes: readonly unknown[] = ['ENOENT', 'EIO', 'EISDIR', 'ENOTDIR'];
/** Linux's file systems report damage as EBADMSG and EUCLEAN, for which Node has no codes. */
const damageNumbers: readonly unknown[] = [-74, -117];
const sealedPath = /\/\d+-[^/]*$/;

function fromDisk<Result>(path: string, call: () => Result): Result {
  try {
    return call();
  } catch (error) {
    const { code, errno, message } = error as NodeJS.ErrnoException;
    // A search can do without a derived file, whatever keeps it from reading it.
    if (damageCodes.includes(code) || damageNumbers.includes(errno) || !sealedPath.test(path))
      throw unreadable(message);
    throw new LogboomError('SEGMENT_UNAVAILABLE', `The sealed segment ${path} cannot be read now: ${message}.`);
  }
}

/** The approximate memory of a directory: a fixed part, and a part for each block. */
const directoryBytes = { fixed: 19_000, block: 390 };

interface CachedDirectory {
  readonly directory: Directory;
  /** This comes from the file's trailer, and has the directory's checksum. */
  readonly part: Part;
  readonly fileBytes: number;
}

/** Caches the directories that a worker has read. Decoding them again would take half the time of a search for an id. */
const cachedDirectories = new ScanCache<string, CachedDirectory>(cacheBytesMax);

function cachedDirectory(path: string, file: PartFile): Directory {
  const { directoryPart: part, size: fileBytes } = file;
  const entry = cachedDirectories.get(path);
  if (entry?.part.crc === part.crc) return entry.directory;
  cachedDirectories.delete(path);
  const directory = readDirectory(file.read(part));
  const blocks = directory.groups.reduce((sum, group) => sum + group.blocks.length, 0);
  cachedDirectories.offer(path, { directory, part, fileBytes }, directoryBytes.fixed + directoryBytes.block * blocks);
  return directory;
}
