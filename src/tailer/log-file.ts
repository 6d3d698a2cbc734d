import { open } from 'node:fs/promises';
import type { FileHandle } from 'node:fs/promises';
import { compressionOf, decompressed, headBytes, isSupported } from './content/compression.js';
import { ContentError } from './content/content-error.js';
import { edgeBytes, extended, fingerprintOf, fits, hashOf, noEdges } from './fingerprint.js';
import type { Edges, Fingerprint } from './fingerprint.js';
import { factsOf } from './paths.js';
import type { FileFacts } from './paths.js';

const chunkBytes = 512 * 1024;

/** An open file, seen as its content: offsets count decompressed bytes. It stays readable when it is renamed or deleted. */
export class LogFile {
  /** As of the last `refresh`. Nothing beyond that size is read. */
  facts!: FileFacts;
  isCompressed = false;
  /** It is compressed in a format that cannot be read. */
  isOpaque = false;
  /** The end of the content at the last `refresh`. Of an archive only its beginning, which is cheap to get. */
  seen: Fingerprint = fingerprintOf(noEdges);
  readonly #handle: FileHandle;
  readonly #mayDecompress: boolean;
  /** By the offset that was asked for, because each costs a pass over the archive. */
  readonly #archiveEdges = new Map<number, Edges>();
  #rememberedOffset = -1;
  #changeSeenAtMs = 0;

  static async open(path: string, mayDecompress: boolean): Promise<LogFile> {
    const file = new LogFile(await open(path, 'r'), mayDecompress);
    try {
      await file.refresh();
      return file;
    } catch (error) {
      await file.close();
      throw error;
    }
  }

  private constructor(handle: FileHandle, mayDecompress: boolean) {
    this.#handle = handle;
    this.#mayDecompress = mayDecompress;
  }

  async refresh(): Promise<void> {
    const before = this.facts as FileFacts | undefined;
    this.facts = factsOf(await this.#handle.stat({ bigint: true }));
    if (before?.changedNs !== this.facts.changedNs) this.#changeSeenAtMs = performance.now();
    if (before?.stamp === this.facts.stamp && this.isCompressed) return;
    this.#archiveEdges.clear();
    const compression = this.#mayDecompress ? compressionOf(await this.#read(0, headBytes)) : undefined;
    this.isCompressed = compression !== undefined;
    this.isOpaque = compression !== undefined && !isSupported(compression);
    const edges = await (this.isCompressed ? this.#edgesOfArchive(edgeBytes) : this.edgesAt(this.facts.bytes));
    // It was truncated just now, or claims a size that it does not have, as files of /sys do.
    if (!edges) this.facts = { ...this.facts, bytes: 0 };
    this.seen = fingerprintOf(edges ?? noEdges);
  }

  /** For how long it has been neither written nor renamed. Our own clock counts too, as a file server's may be ahead. */
  get quietMs(): number {
    return Math.max(Date.now() - Number(this.facts.changedNs / 1_000_000n), performance.now() - this.#changeSeenAtMs);
  }

  /** Whether this is the content that the fingerprint was taken of, or a continuation of it. */
  async has(fingerprint: Fingerprint): Promise<boolean> {
    if (this.isCompressed && fingerprint.offset > edgeBytes) {
      if (hashOf(await this.head()) !== fingerprint.head) return false;
    }
    return fits(await this.edgesAt(fingerprint.offset), fingerprint);
  }

  async head(): Promise<Buffer> {
    return this.isCompressed ? (await this.#edgesOfArchive(edgeBytes)).head : this.#read(0, edgeBytes);
  }

  /** Undefined when the content is shorter. */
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

  /** Of a file that is not compressed. */
  bytesBefore(offset: number, lengthMax: number): Promise<Buffer> {
    const length = Math.min(offset, lengthMax);
    return this.#read(offset - length, length);
  }

  /** Spares an archive another pass to where its reader stands. */
  remember(edges: Edges): void {
    if (!this.isCompressed || this.#archiveEdges.has(edges.offset)) return;
    this.#archiveEdges.delete(this.#rememberedOffset);
    this.#rememberedOffset = edges.offset;
    this.#archiveEdges.set(edges.offset, edges);
  }

  /** The end of the content at the last `refresh`. */
  async end(): Promise<Fingerprint> {
    return this.isCompressed ? fingerprintOf(await this.#edgesOfArchive(Infinity)) : this.seen;
  }

  /** Whether nothing lies behind what was read, not even bytes that were written since `refresh`. */
  async endsAt(offset: number): Promise<boolean> {
    return this.isCompressed || (await this.#handle.stat()).size === offset;
  }

  /** @throws ContentError */
  async *chunks(from: number): AsyncGenerator<Buffer, void> {
    if (!this.isCompressed) return yield* this.#rawChunks(from);
    let offset = 0;
    for await (const chunk of decompressed(this.#rawChunks(0))) {
      if (offset + chunk.length > from) yield chunk.subarray(Math.max(0, from - offset));
      offset += chunk.length;
    }
  }

  close(): Promise<void> {
    return this.#handle.close();
  }

  async *#rawChunks(from: number): AsyncGenerator<Buffer, void> {
    for (let offset = from; offset < this.facts.bytes;) {
      const chunk = await this.#read(offset, Math.min(chunkBytes, this.facts.bytes - offset));
      if (chunk.length === 0) return;
      offset += chunk.length;
      yield chunk;
    }
  }

  /** At `offset`, or where the readable content ends before it. */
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

  async #read(offset: number, length: number): Promise<Buffer> {
    const { buffer, bytesRead } = await this.#handle.read(Buffer.allocUnsafe(length), 0, length, offset);
    return buffer.subarray(0, bytesRead);
  }
}
