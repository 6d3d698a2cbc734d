import { assert } from '../../lib/base/assert.js';
import { LineReader, type LineReaderOptions } from '../../lib/content/line-reader.js';
import { trailAt } from './tracking/edits.js';
import { extended, fingerprintOfEdges, fits, noEdges, type Edges } from './common/fingerprint.js';
import type { GenerationRecord } from './tracking/generation.js';
import type { TailedFile } from './common/tailed-file.js';

export interface LineConsumer {
  readonly isFull: boolean;
  /**
   * When this throws, the position stays before the line.
   * @param isUnfinished whether the line lacks its line feed
   */
  take(line: LineReader, record: GenerationRecord, isUnfinished: boolean): void;
  /** Receives the empty rest of a line that was taken without its line feed. */
  onLineFeed?(line: LineReader): void;
  /** Receives the file that the next lines come from, and the offset at which they begin. */
  onFile?(file: TailedFile, offset: number): Promise<void>;
  /** Receives the size of each chunk, before its lines. */
  onChunk?(bytes: number): void;
}

export interface ReaderOptions extends LineReaderOptions {
  /** The caller renews the trail of a live file, which costs too much to do at every read of many files. */
  readonly leavesTrail?: boolean;
}

/** If a file without LF has been idle this long, its CRs are line ends and not an unfinished progress bar. */
const carriageReturnWaitMs = 10_000;

/** `stale` means that the file changed during the read, and the reader must be discarded. */
export type ReadOutcome = 'end' | 'full' | 'stale';

/** Reads the lines of one generation from one file, and advances the generation's position past each consumed line. */
export class GenerationReader {
  readonly file: TailedFile;
  readonly #record: GenerationRecord;
  #options: ReaderOptions;
  #lines: LineReader | undefined;
  #chunks: AsyncGenerator<Buffer, void> | undefined;
  #chunk: Buffer = Buffer.alloc(0);
  /** The edges at the start and at the end of the current chunk. */
  #before: Edges;
  #behind: Edges;
  #takenOffset: number;
  /** The edges at the generation's position. */
  #saved: Edges;
  /** The content is read from its start, and has had nothing but NULs so far. */
  #isAllNul: boolean;

  /** Returns undefined if the file has changed since the last scan. */
  static async open(
    file: TailedFile,
    record: GenerationRecord,
    options: ReaderOptions,
  ): Promise<GenerationReader | undefined> {
    const edges = await file.edgesAt(record.position.offset);
    if (!fits(edges, record.position)) return undefined;
    const { offset, head, tail } = edges;
    return new GenerationReader(file, record, options, {
      offset,
      head,
      tail,
      sum: offset === 0 ? 0 : record.position.sum,
    });
  }

  private constructor(file: TailedFile, record: GenerationRecord, options: ReaderOptions, edges: Edges) {
    this.file = file;
    this.#record = record;
    this.#options = options;
    this.#saved = this.#before = this.#behind = edges;
    this.#takenOffset = edges.offset;
    this.#isAllNul = edges.offset === 0 && !options.binary;
    this.#lines = this.#linesAt(edges);
  }

  /** The size of the unterminated last line. */
  get incompleteBytes(): number {
    return this.#lines?.incompleteBytes ?? 0;
  }

  /**
   * @param endsLine whether bytes without a line feed at the end are a line
   * @throws ContentError, or any error from the consumer
   */
  async read(consumer: LineConsumer, endsLine: boolean): Promise<ReadOutcome> {
    if (this.#behind.offset > this.#takenOffset && !(await this.#isUnchanged())) return 'stale';
    const record = this.#record;
    const start = record.position;
    try {
      for (;;) {
        while (!consumer.isFull && this.#lines?.next()) {
          if (this.#lines.hasSwitchedToCr) await this.#readAgain();
          else this.#take(consumer, this.#lines);
        }
        if (consumer.isFull) return 'full';
        this.#savePosition();
        this.#chunks ??= this.file.chunks(this.#behind.offset);
        const { value: chunk } = await this.#chunks.next();
        // This check follows the read, because bytes of a file that was truncated and has grown again must not continue
        // the old lines.
        if (!(await this.#isUnchanged())) return 'stale';
        if (!chunk) {
          if ((endsLine || this.file.quietMs >= carriageReturnWaitMs) && this.#lines?.settle()) continue;
          break;
        }
        this.#push(chunk);
        consumer.onChunk?.(chunk.length);
      }
      this.#chunks = undefined;
      // A reader may wait long for the end of a line, and must not keep a whole chunk meanwhile.
      [this.#before, this.#chunk] = [this.#behind, noEdges.tail];
      this.#lines?.release();
      if (endsLine && this.incompleteBytes > 0 && (await this.file.endsAt(this.#behind.offset)))
        if (this.#lines?.finish()) this.#take(consumer, this.#lines, true);
      return 'end';
    } finally {
      this.#savePosition();
      if (record.position !== start && record.state === 'live' && !this.#options.leavesTrail)
        record.trail = await trailAt(this.file, record.position);
    }
  }

  #linesAt(edges: Edges): LineReader | undefined {
    const mayBeginWithHole = edges.offset === 0 && this.#record.mayHaveHole && !this.#options.binary;
    return mayBeginWithHole ? undefined : new LineReader(this.#options, edges);
  }

  /** Lines that turn out to end in CR lie in earlier chunks, and a position can be saved only within the current one. */
  async #readAgain(): Promise<void> {
    await this.#chunks?.return();
    this.#chunks = undefined;
    this.#options = { ...this.#options, lineEnds: 'cr' };
    this.#before = this.#behind = this.#saved;
    this.#isAllNul = this.#saved.offset === 0;
    this.#lines = this.#linesAt(this.#saved);
  }

  #push(chunk: Buffer): void {
    this.#before = this.#behind;
    this.#behind = extended(this.#behind, chunk);
    this.#chunk = chunk;
    const holeBytes = this.#isAllNul ? chunk.findIndex((byte) => byte !== 0) : 0;
    // More NULs than fit in a line count as a hole, even if the truncation happened before the first run.
    const nulsEnd = holeBytes < 0 ? this.#behind.offset : this.#before.offset + holeBytes;
    if (this.#isAllNul && nulsEnd > this.#options.lineBytesMax) this.#lines = undefined;
    this.#isAllNul = holeBytes < 0;
    if (this.#lines) return this.#lines.push(chunk);
    if (this.#isAllNul) return;
    // UTF-16 may begin with a NUL.
    const start = this.#before.offset + holeBytes < 4 ? 0 : holeBytes;
    this.#lines = new LineReader(this.#options, { offset: this.#before.offset + start, head: this.#behind.head });
    this.#lines.push(chunk.subarray(start));
  }

  #take(consumer: LineConsumer, line: LineReader, isUnfinished = false): void {
    const record = this.#record;
    if (!record.lacksLineFeed || line.end > line.start) {
      consumer.take(line, record, isUnfinished);
      record.lines += 1;
    } else consumer.onLineFeed?.(line);
    record.lacksLineFeed = isUnfinished;
    this.#takenOffset = line.offset;
  }

  #savePosition(): void {
    if (this.#takenOffset === this.#record.position.offset) return;
    const taken = this.#chunk.subarray(0, this.#takenOffset - this.#before.offset);
    const edges = extended(this.#before, taken);
    assert(
      edges.offset === this.#takenOffset,
      () => `lines were taken up to ${this.#takenOffset}, not ${edges.offset}`,
    );
    this.#record.position = fingerprintOfEdges(edges);
    this.#saved = edges;
    this.file.remember(edges);
  }

  async #isUnchanged(): Promise<boolean> {
    const { file } = this;
    return file.isCompressed || ((await file.hasSeen()) && file.hasEdges(this.#behind));
  }
}
