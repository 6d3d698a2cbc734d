import { fstatSync, readSync, watch } from 'node:fs';
import type { FileHandle } from 'node:fs/promises';
import { crc32 } from '@node-rs/crc32';
import { compressionOf, decompressed, headBytes, isSupported } from '../../../lib/content/compression.js';
import { ContentError } from '../../../lib/content/content-error.js';
import { isUtf16le } from '../../../lib/content/encoding.js';
import { edgeBytes, extended, fingerprintOfEdges, fits, hashOf, noEdges } from './fingerprint.js';
import type { Edges, Fingerprint } from './fingerprint.js';
import { factsOf, type FileFacts } from './paths.js';

const chunkBytes = 512 * 1024;
/** A write that finds the disk full at the end of a block sets the time of its file, and adds nothing. */
export const diskBlockBytes = 4096;
const directBytesMax = 128 * 1024;

export interface TailedFileOptions {
  readonly mayDecompress: boolean;
  /**
   * Whether the file is on a local disk, where a call cannot hang. Small calls then bypass the thread pool, which costs
   * ten times as much as the call itself.
   */
  readonly isLocal?: boolean;
  /** If set, trailing NULs are not content. The encoding is needed because a UTF-16 character may end in a NUL. */
  readonly padding?: { readonly encoding: string | undefined };
}

/** The beginning and the end of a file, as `grow` has read them. */
interface Growth {
  readonly head: Buffer;
  readonly offset: number;
  readonly bytes: Buffer;
}

/** An open file, seen as its content: offsets count decompressed bytes. It stays readable when it is renamed or deleted. */
export class TailedFile {
  /** The file's metadata at the last `refresh`. Nothing beyond that size is read. */
  facts!: FileFacts;
  isCompressed = false;
  /** Whether the file is compressed in an unsupported format. */
  isOpaque = false;
  /**
   * The end of the content at the last `refresh`. For an archive this covers only the beginning, which is cheap to
   * read.
   */
  seen: Fingerprint = fingerprintOfEdges(noEdges);
  readonly #handle: FileHandle;
  readonly #options: TailedFileOptions;
  /** The size of the file, including its padding. */
  #fileBytes = 0;
  #growth: Growth | undefined;
  /** A cache by requested offset, because each lookup costs a pass over the archive. */
  readonly #archiveEdges = new Map<number, Edges>();
  #rememberedOffset = -1;
  #changeSeenAtMs = 0;
  /** The newest time of modification, and whether `touch` has set it. */
  #time = { modifiedNs: -1n, isTouched: false };

  /** Takes ownership of the handle, and closes it on failure. */
  static async of(handle: FileHandle, options: TailedFileOptions): Promise<TailedFile> {
    const file = new TailedFile(handle, options);
    try {
      await file.refresh();
      return file;
    } catch (error) {
      await file.close();
      throw error;
    }
  }

  private constructor(handle: FileHandle, options: TailedFileOptions) {
    this.#handle = handle;
    this.#options = options;
  }

  async refresh(): Promise<void> {
    const before = this.facts as FileFacts | undefined;
    const formerEnd = this.isPadded ? before?.bytes : undefined;
    this.#growth = undefined;
    this.#setFacts(await this.#stat());
    if (before?.stamp === this.facts.stamp && this.isCompressed) return;
    this.#archiveEdges.clear();
    const head = await this.#read(0, headBytes);
    const compression = this.#options.mayDecompress ? compressionOf(head) : undefined;
    this.isCompressed = compression !== undefined;
    this.isOpaque = compression !== undefined && !isSupported(compression);
    if (this.#options.padding && !this.isCompressed) {
      const end = await contentEnd((offset, length) => this.#read(offset, length), this.#fileBytes, formerEnd);
      this.facts = { ...this.facts, bytes: Math.min(this.#fileBytes, this.#atCharacter(end, head)) };
    }
    const edges = await (this.isCompressed ? this.#edgesOfArchive(edgeBytes) : this.edgesAt(this.facts.bytes));
    // The file was just truncated, or reports a size that it does not have, as files in /sys do.
    if (!edges) this.facts = { ...this.facts, bytes: 0 };
    this.seen = fingerprintOfEdges(edges ?? noEdges);
  }

  /**
   * Refreshes cheaply after a small append. Returns false and changes nothing if anything else happened to the file.
   * The new bytes are cached until `dropGrowth`, or until other bytes are needed.
   */
  async grow(): Promise<boolean> {
    const { seen } = this;
    if (this.isCompressed || this.isPadded || seen.offset < headBytes) return false;
    this.#growth = undefined;
    const facts = await this.#stat();
    if (facts.isDeleted || facts.bytes < seen.offset || facts.bytes > seen.offset + chunkBytes) return false;
    if (facts.bytes === seen.offset && facts.stamp !== this.facts.stamp) return false;
    const offset = Math.max(0, seen.offset - edgeBytes);
    const bytes = await this.#read(offset, facts.bytes - offset);
    const head = offset === 0 ? bytes.subarray(0, edgeBytes) : await this.#read(0, edgeBytes);
    if (this.#atCharacter(offset + lengthWithoutNuls(bytes), head) !== facts.bytes) return false;
    const tail = bytes.subarray(0, seen.offset - offset);
    if (!fits({ offset: seen.offset, head: head.subarray(0, seen.offset), tail }, seen)) return false;
    this.#setFacts(facts);
    const headHash = seen.offset >= edgeBytes ? seen.head : hashOf(head);
    this.seen = { offset: facts.bytes, head: headHash, tail: hashOf(bytes.subarray(-edgeBytes)) };
    this.#growth = { head, offset, bytes };
    return true;
  }

  dropGrowth(): void {
    this.#growth = undefined;
  }

  get isPadded(): boolean {
    return this.#options.padding !== undefined && this.#fileBytes > 0 && this.facts.bytes < this.#fileBytes;
  }

  /** Whether the modification time was set by `touch`. */
  get isTouched(): boolean {
    return this.#time.isTouched;
  }

  /** A file server sets the time of modification again when cached writes reach it. */
  get isRemote(): boolean {
    return this.#options.isLocal === false;
  }

  /**
   * Must be called after reads. A read that closely follows a write leaves the same times as `touch`, and must not be
   * mistaken for it.
   *
   * @returns false if the file was written since `refresh` without growing, so that the reads may mix two contents
   */
  async confirmReads(): Promise<boolean> {
    const { stamp, bytes } = await this.#stat(false);
    return stamp === this.facts.stamp || bytes > this.#fileBytes || this.isPadded || bytes % diskBlockBytes === 0;
  }

  /** Whether the file was written since the last `refresh`. Writes into padding may leave no other sign than the bytes. */
  async hasChanged(): Promise<boolean> {
    if ((await this.#stat()).stamp !== this.facts.stamp) return true;
    return this.isPadded && lengthWithoutNuls(await this.#read(this.facts.bytes, 2)) > 0;
  }

  /** The time since the last write or rename. The local clock is also used, because a file server's may be ahead. */
  get quietMs(): number {
    return Math.max(Date.now() - Number(this.facts.changedNs / 1_000_000n), performance.now() - this.#changeSeenAtMs);
  }

  /** Whether this is the content that the fingerprint was taken of, or a continuation of it. */
  async has(fingerprint: Fingerprint): Promise<boolean> {
    if (this.#growth && fingerprint === this.seen) return true;
    if (this.isCompressed && fingerprint.offset > edgeBytes) {
      if (hashOf(await this.head()) !== fingerprint.head) return false;
    }
    return fits(await this.edgesAt(fingerprint.offset), fingerprint);
  }

  /**
   * Whether the file still has the seen content. Check this after reading, because the file may be truncated at any
   * time.
   */
  async hasSeen(): Promise<boolean> {
    return this.isCompressed || this.has(this.seen);
  }

  /** Works like `has`, without hashing. */
  async hasEdges({ offset, head, tail }: Edges): Promise<boolean> {
    const edges = await this.edgesAt(offset);
    return edges !== undefined && edges.head.equals(head) && edges.tail.equals(tail);
  }

  async head(): Promise<Buffer> {
    return this.isCompressed ? (await this.#edgesOfArchive(edgeBytes)).head : this.#read(0, edgeBytes);
  }

  /** Returns undefined if the content is shorter than `offset`. */
  async edgesAt(offset: number): Promise<Edges | undefined> {
    if (this.isCompressed) {
      const edges = await this.#edgesOfArchive(offset);
      return edges.offset === offset ? edges : undefined;
    }
    const length = Math.min(offset, edgeBytes);
    const head = await this.#read(0, length);
    const tail = offset === length ? head : await this.#read(offset - length, length);
    return head.length === length && tail.length === length ? { offset, head, tail } : undefined;
  }

  /** Reads all content before `offset` and returns its CRC-32, or undefined if the content is shorter. */
  async sumAt(offset: number): Promise<number | undefined> {
    if (this.isCompressed) return (await this.edgesAt(offset))?.sum;
    const memory = Buffer.allocUnsafe(Math.min(offset, chunkBytes));
    let sum = 0;
    for (let at = 0; at < offset;) {
      const chunk = await this.#readDisk(at, Math.min(memory.length, offset - at), memory);
      if (chunk.length === 0) return undefined;
      sum = crc32(chunk, sum);
      at += chunk.length;
    }
    return sum;
  }

  /** The file must not be compressed. */
  bytesBefore(offset: number, lengthMax: number): Promise<Buffer> {
    const length = Math.min(offset, lengthMax);
    return this.#read(offset - length, length);
  }

  /** Caches the edges at the reader's position, which saves another pass over an archive. */
  remember(edges: Edges): void {
    if (!this.isCompressed || this.#archiveEdges.has(edges.offset)) return;
    this.#archiveEdges.delete(this.#rememberedOffset);
    this.#rememberedOffset = edges.offset;
    this.#archiveEdges.set(edges.offset, edges);
  }

  /** The end of the content at the last `refresh`. */
  async end(): Promise<Fingerprint> {
    return this.isCompressed ? fingerprintOfEdges(await this.#edgesOfArchive(Infinity)) : this.seen;
  }

  /** Whether the content ends at `offset`, counting bytes that were written since `refresh`. */
  async endsAt(offset: number): Promise<boolean> {
    if (this.isPadded) return this.facts.bytes === offset && !(await this.hasChanged());
    return this.isCompressed || (await this.#handle.stat()).size === offset;
  }

  /**
   * A chunk is valid until the next is asked for.
   *
   * @throws ContentError
   */
  async *chunks(from: number): AsyncGenerator<Buffer, void> {
    if (!this.isCompressed) return yield* this.#rawChunks(from, true);
    let offset = 0;
    for await (const chunk of decompressed(this.#rawChunks(0, false))) {
      if (offset + chunk.length > from) yield chunk.subarray(Math.max(0, from - offset));
      offset += chunk.length;
    }
  }

  close(): Promise<void> {
    return this.#handle.close();
  }

  /**
   * Closes a deleted file, and calls back once if a process still writes to it. Linux reports such writes even from
   * processes that this one cannot see. The watch pins no disk space, and ends when the last process closes the file.
   */
  async abandon(onWrite: () => void): Promise<void> {
    let isOver = false;
    try {
      const end = (isWritten: boolean): void => {
        if (isWritten && !isOver) onWrite();
        isOver = true;
        watcher.close();
      };
      const link = `/proc/self/fd/${this.#handle.fd}`;
      const watcher = watch(link, { persistent: false }, (event) => end(event === 'change'));
      watcher.on('error', () => end(false));
      if (await this.hasChanged()) end(true);
    } catch {
      // Other systems have no such link, and the watches of this user may be used up.
    }
    await this.close();
  }

  async #stat(mayBeTouched = true): Promise<FileFacts> {
    const handle = this.#handle;
    const stats = this.#options.isLocal ? fstatSync(handle.fd, { bigint: true }) : await handle.stat({ bigint: true });
    // Unlike a write, `touch` also sets the access time. Only the first stat shows that, because reading sets it again.
    if (stats.mtimeNs !== this.#time.modifiedNs)
      this.#time = { modifiedNs: stats.mtimeNs, isTouched: mayBeTouched && stats.atimeNs === stats.mtimeNs };
    return factsOf(stats);
  }

  #setFacts(facts: FileFacts): void {
    if ((this.facts as FileFacts | undefined)?.changedNs !== facts.changedNs) this.#changeSeenAtMs = performance.now();
    this.facts = facts;
    this.#fileBytes = facts.bytes;
  }

  /** Extends `end` over the NUL that completes a UTF-16LE character. */
  #atCharacter(end: number, head: Buffer): number {
    return end % 2 === 1 && isUtf16le(head, this.#options.padding?.encoding) ? end + 1 : end;
  }

  /** @param reusesMemory avoids a page fault per 4 KiB, and the garbage collections that would free the chunks */
  async *#rawChunks(from: number, reusesMemory: boolean): AsyncGenerator<Buffer, void> {
    let memory: Buffer | undefined;
    for (let offset = from; offset < this.facts.bytes;) {
      const length = Math.min(chunkBytes, this.facts.bytes - offset);
      if (reusesMemory && length === chunkBytes) memory ??= Buffer.allocUnsafe(length);
      const chunk = await this.#read(offset, length, memory);
      if (chunk.length === 0) return;
      offset += chunk.length;
      yield chunk;
    }
  }

  /** Returns the edges at `offset`, or at the end of the readable content if that comes first. */
  async #edgesOfArchive(offset: number): Promise<Edges> {
    let edges = this.#archiveEdges.get(offset);
    if (edges) return edges;
    edges = noEdges;
    try {
      for await (const chunk of this.chunks(0)) {
        edges = extended(edges, chunk.subarray(0, Math.min(chunk.length, offset - edges.offset)));
        if (edges.offset === offset) break;
      }
    } catch (error) {
      // The reader reports the damage when it gets there.
      if (!(error instanceof ContentError)) throw error;
    }
    this.#archiveEdges.set(offset, edges);
    return edges;
  }

  async #read(offset: number, length: number, memory?: Buffer): Promise<Buffer> {
    const growth = this.#growth;
    if (growth && offset >= growth.offset && offset + length <= growth.offset + growth.bytes.length)
      return growth.bytes.subarray(offset - growth.offset, offset - growth.offset + length);
    if (growth && offset + length <= growth.head.length) return growth.head.subarray(offset, offset + length);
    // The file may have been truncated and rewritten since `grow`, so the cache cannot validate bytes read from the
    // disk.
    this.#growth = undefined;
    return this.#readDisk(offset, length, memory);
  }

  async #readDisk(offset: number, length: number, memory?: Buffer): Promise<Buffer> {
    const buffer = memory ?? Buffer.allocUnsafe(length);
    if (this.#options.isLocal && length <= directBytesMax)
      return buffer.subarray(0, readSync(this.#handle.fd, buffer, 0, length, offset));
    const { bytesRead } = await this.#handle.read(buffer, 0, length, offset);
    return buffer.subarray(0, bytesRead);
  }
}

type Read = (offset: number, length: number) => Promise<Buffer>;

const blockBytes = 256 * 1024;
const nuls = Buffer.alloc(blockBytes);

/** The length of `bytes` without the NULs at their end. */
function lengthWithoutNuls(bytes: Buffer): number {
  if (bytes.at(-1) === 0 && bytes.equals(nuls.subarray(0, bytes.length))) return 0;
  return bytes.findLastIndex((byte) => byte !== 0) + 1;
}

/**
 * Some writers fill a file with NULs and then overwrite them. Its content ends where that padding begins.
 *
 * Returns the offset after the last byte that is not NUL.
 *
 * @param formerEnd the previous result, if the file was padded then. The search resumes there, because padding can be
 *   long.
 */
async function contentEnd(read: Read, fileBytes: number, formerEnd: number | undefined): Promise<number> {
  if (fileBytes === 0 || (await read(fileBytes - 1, 1))[0] !== 0) return fileBytes;
  let end = 0;
  if (formerEnd !== undefined)
    for (let at = Math.max(0, formerEnd - 2); at < fileBytes; at += blockBytes) {
      const length = lengthWithoutNuls(await read(at, Math.min(blockBytes, fileBytes - at)));
      if (length === 0) break;
      end = at + length;
    }
  for (let to = fileBytes, step = 64; end === 0 && to > 0; to -= step, step = blockBytes) {
    const from = Math.max(0, to - step);
    const length = lengthWithoutNuls(await read(from, to - from));
    if (length > 0) end = from + length;
  }
  return end;
}
