/** The main thread's side of writing a file: it gathers batches, has workers encode them piece by piece, and keeps the bytes. */
import { assert } from '../../../lib/base/assert.js';
import type { TaskName, Workers } from '../../../lib/platform/worker-pool.js';
import type { QueryBatch } from '../../query/common/records.js';
import { packBatches, unpackBatches } from '../../query/for-any-thread.js';
import type { NewSyntax } from '../../query/for-tasks.js';
import { encodeIndexEntry, indexVersion, type FilePiece } from './index-entry.js';
import { indexName } from './names.js';
import type * as tasks from './tasks.js';
import type { FileShard, FileSpec, ExportFileWriter, ExportFileWriters, FinishedFile, LastRow } from './types.js';

const checkTask: TaskName<typeof tasks.checkTask> = { name: 'check-file-spec' };
const encodeTask: TaskName<typeof tasks.encodePieceTask> = { name: 'encode-piece' };
export const decodeTask: TaskName<typeof tasks.decodePieceTask> = { name: 'decode-piece' };
const frameTask: TaskName<typeof tasks.frameTask> = { name: 'frame-pieces' };

/** The amount of text in a piece. It bounds a worker's memory, and what a page of the archive has to decode. */
const pieceBytesDefault = 8 * 1024 * 1024;
/**
 * A filter may leave few rows of many records, and small row groups are slow to read. So a filtered piece takes this
 * multiple of input.
 */
const filterFactor = 8;
/** The memory overhead of a waiting batch. */
const batchBytes = 256;
/** The compression ratio that is assumed for text that is not encoded yet. */
const usualCompression = 8;

export class PooledFileWriters implements ExportFileWriters {
  readonly #workers: Workers;
  readonly #pieceBytes: number;

  /** @param workers must serve `fileTasks` */
  constructor(workers: Workers, pieceBytes = pieceBytesDefault) {
    this.#workers = workers;
    this.#pieceBytes = pieceBytes;
  }

  check(spec: FileSpec, signal?: AbortSignal): Promise<NewSyntax | undefined> {
    return this.#workers.run(checkTask, spec, [], signal);
  }

  open(spec: FileSpec, shard: FileShard, fromSeq: number, signal?: AbortSignal): ExportFileWriter {
    return new PooledWriter({ workers: this.#workers, pieceBytes: this.#pieceBytes, spec, shard, fromSeq, signal });
  }

  async lastRow(
    spec: FileSpec,
    piece: FilePiece,
    bytes: Uint8Array,
    toSeq: number,
    signal?: AbortSignal,
  ): Promise<LastRow | undefined> {
    const packed = await this.#workers.run(
      decodeTask,
      { spec, piece, bytes, range: { fromSeq: 0, toSeq } },
      [],
      signal,
    );
    const last = packed && unpackBatches(packed).at(-1);
    return last && { toSeq: last.firstSeq + last.recordCount, appendMs: last.appendTimeMs };
  }
}

interface WriterParts {
  readonly workers: Workers;
  readonly pieceBytes: number;
  readonly spec: FileSpec;
  readonly shard: FileShard;
  readonly fromSeq: number;
  readonly signal: AbortSignal | undefined;
}

class PooledWriter implements ExportFileWriter {
  nextSeq: number;
  readonly #parts: WriterParts;
  readonly #pieces: tasks.EncodedPiece[] = [];
  #encodedBytes = 0;
  /** These batches hold the records from `#encodedSeq` up to `nextSeq`. */
  #waiting: QueryBatch[] = [];
  #waitingText = 0;
  #waitingMemory = 0;
  #encodedSeq: number;

  constructor(parts: WriterParts) {
    this.#parts = parts;
    this.nextSeq = this.#encodedSeq = parts.fromSeq;
  }

  get bytes(): number {
    const { compression } = this.#parts.spec;
    return this.#encodedBytes + Math.ceil(this.#waitingText / (compression === 'none' ? 1 : usualCompression));
  }

  async add(batches: readonly QueryBatch[], toSeq = Infinity): Promise<void> {
    const { spec, pieceBytes } = this.#parts;
    const textMax = spec.filter === '' ? pieceBytes : filterFactor * pieceBytes;
    for (const batch of batches) {
      const endSeq = Math.min(toSeq, batch.firstSeq + batch.recordCount);
      if (endSeq <= this.nextSeq) continue;
      assert(
        batch.firstSeq <= this.nextSeq,
        () => `a file is at seq ${this.nextSeq}, and got a batch at ${batch.firstSeq}`,
      );
      // The batch is already waiting if an earlier call took a part of it.
      if (this.#waiting.at(-1)?.firstSeq !== batch.firstSeq) this.#wait(batch);
      this.nextSeq = endSeq;
      while (this.#waitingText >= textMax || this.#waitingMemory >= pieceBytes) await this.#encode();
    }
  }

  async finish(name: string): Promise<FinishedFile> {
    const { workers, spec, shard, fromSeq, signal } = this.#parts;
    while (this.#waiting.length > 0) await this.#encode();
    const last = this.#pieces.at(-1)?.piece;
    assert(last !== undefined, () => `the file ${name} has no records`);
    const filled = this.#pieces.filter(({ piece }) => piece.rows > 0);
    const { head, foot } = await workers.run(
      frameTask,
      { spec, summaries: filled.map(({ summary }) => summary) },
      [],
      signal,
    );
    let end = head.length;
    const pieces = this.#pieces.map(({ piece }) => ({ ...piece, offset: (end += piece.bytes) - piece.bytes }));
    const entry = encodeIndexEntry({ version: indexVersion, object: name, forks: shard.forks ?? [], pieces });
    const range = { fromSeq, toSeq: this.nextSeq };
    const index = {
      name: indexName(shard, { ...range, lastAppendMs: last.lastAppendMs, checksum: entry.checksum }),
      parts: [entry.bytes],
    };
    if (filled.length === 0) return { ...range, rows: 0, bytes: 0, objects: [index] };
    const parts = [head, ...filled.map(({ bytes }) => bytes), foot].filter(({ length }) => length > 0);
    const rows = filled.reduce((sum, { piece }) => sum + piece.rows, 0);
    return { ...range, rows, bytes: end + foot.length, objects: [index, { name, parts }] };
  }

  #wait(batch: QueryBatch): void {
    this.#waiting.push(batch);
    this.#waitingText += batch.uncompressedBytes;
    this.#waitingMemory += batchBytes + batch.payload.length;
  }

  /** Encodes one piece, which may leave batches waiting. */
  async #encode(): Promise<void> {
    const { workers, spec, shard, pieceBytes, signal } = this.#parts;
    const waiting = this.#waiting;
    const batches = packBatches(waiting);
    const range = { fromSeq: this.#encodedSeq, toSeq: this.nextSeq };
    const input = { spec, topic: shard.topic, shard: shard.shard, batches, range, bytesMax: pieceBytes };
    const encoded = await workers.run(encodeTask, input, [batches.payloads.buffer], signal);
    const { toSeq } = encoded.piece;
    this.#pieces.push(encoded);
    this.#encodedBytes += encoded.bytes.length;
    this.#encodedSeq = toSeq;
    this.#waiting = [];
    this.#waitingText = this.#waitingMemory = 0;
    if (toSeq === this.nextSeq) return;
    for (const batch of waiting) if (batch.firstSeq + batch.recordCount > toSeq) this.#wait(batch);
  }
}
