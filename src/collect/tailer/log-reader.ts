import { ContentError } from '../../lib/content/content-error.js';
import { describeNotText, notTextHeadBytes } from '../../lib/content/not-text.js';
import type { TailerLoss } from './common/events.js';
import type { FileGeneration } from './tracking/generation.js';
import type { TailedFile } from './common/tailed-file.js';
import { GenerationReader, type LineConsumer, type ReaderOptions, type ReadOutcome } from './reader.js';
import type { FileTracker } from './tracking/tracker.js';

export interface LogReaderOptions extends ReaderOptions {
  /** A file that is not text goes to `onDamage`. */
  readonly refusesNotText?: boolean;
  /** The time for which a rotated file must be idle before its unterminated last line is read. */
  readonly halfLineMs: number;
  /** Whether the end of a file ends a line, although no newer file has replaced it. */
  readonly isComplete: (generation: FileGeneration, file: TailedFile) => boolean;
  /** Receives the number of content bytes that each read consumed. */
  readonly onPassed?: (bytes: number) => void;
  /** The rest of the file is skipped, unless this throws. */
  readonly onDamage: (loss: TailerLoss, generation: FileGeneration, error: ContentError) => void;
}

/** Reads a tracker's generations in order, and decides when the end of a file also ends a line. */
export class LogReader {
  readonly #options: LogReaderOptions;
  readonly #readers = new WeakMap<FileGeneration, GenerationReader>();
  readonly #waitingSinceMs = new WeakMap<FileGeneration, number>();

  constructor(options: LogReaderOptions) {
    this.#options = options;
  }

  /** Returns the size of the generation's unterminated last line. */
  incompleteBytes(generation: FileGeneration): number {
    return this.#readers.get(generation)?.incompleteBytes ?? 0;
  }

  /** Frees the generation's reader. The next read starts from the generation's position. */
  forget(generation: FileGeneration): void {
    this.#readers.delete(generation);
  }

  async #describeNotText(file: TailedFile): Promise<string | undefined> {
    if (!this.#options.refusesNotText) return undefined;
    const head = await (file.isOpaque ? file.bytesBefore(notTextHeadBytes, notTextHeadBytes) : file.head());
    return describeNotText(head, this.#options.encoding);
  }

  /** Returns `waiting` if newer files are held back until a rotated file's last line is complete. */
  async readAll(tracker: FileTracker, consumer: LineConsumer): Promise<ReadOutcome | 'waiting'> {
    const { isComplete, halfLineMs } = this.#options;
    // The newer files of these sources must wait too, to keep the lines in order.
    const waitingSources = new Set<string>();
    for (const generation of tracker.readable()) {
      const { record, file } = generation;
      if (!file || waitingSources.has(record.source)) continue;
      const isSuperseded = tracker.isSuperseded(generation);
      const isLeft = isSuperseded || tracker.isAbandoned(generation);
      // The writer of a file that was rotated a moment ago may still finish its line.
      const endsLine = file.isCompressed || isComplete(generation, file) || (isLeft && file.quietMs >= halfLineMs);
      const outcome = await this.read(generation, consumer, endsLine);
      if (outcome !== 'end') return outcome;
      if (!isSuperseded || this.incompleteBytes(generation) === 0) continue;
      // The wait is bounded, because a writer that keeps using the old file may never stop at the end of a line.
      const sinceMs = this.#waitingSinceMs.get(generation) ?? performance.now();
      this.#waitingSinceMs.set(generation, sinceMs);
      if (performance.now() - sinceMs < 2 * halfLineMs) waitingSources.add(record.source);
    }
    return waitingSources.size > 0 ? 'waiting' : 'end';
  }

  async read(generation: FileGeneration, consumer: LineConsumer, endsLine: boolean): Promise<ReadOutcome> {
    const { record, file, entry } = generation;
    if (!file) return 'end';
    const startOffset = record.position.offset;
    if (entry?.isLive && !file.isCompressed && startOffset === file.facts.bytes) return 'end';
    let reader = this.#readers.get(generation);
    this.#readers.delete(generation);
    try {
      const kind = startOffset === 0 ? await this.#describeNotText(file) : undefined;
      if (kind !== undefined) throw new ContentError('FORMAT_UNSUPPORTED', kind);
      record.refusal = undefined;
      await consumer.onFile?.(file, startOffset);
      if (reader?.file !== file) reader = await GenerationReader.open(file, record, this.#options);
      if (!reader) return 'stale';
      const outcome = await reader.read(consumer, endsLine);
      const isAtEnd = outcome === 'end' && reader.incompleteBytes === 0;
      record.finishedStamp = isAtEnd && (file.isCompressed || !entry?.isLive) ? file.facts.stamp : undefined;
      const isUsedUp = isAtEnd && (record.finishedStamp !== undefined || record.position.offset === file.facts.bytes);
      if (outcome !== 'stale' && !isUsedUp) this.#readers.set(generation, reader);
      return outcome;
    } catch (error) {
      if (!(error instanceof ContentError)) throw error;
      const { offset } = record.position;
      // The content size of a damaged archive is unknown, so its file size is the best estimate.
      const bytes = Math.max(record.seen.offset - offset, file.facts.bytes);
      const loss: TailerLoss = {
        type: 'loss',
        file: record.path,
        cause: 'damaged',
        bytes,
        offset,
        detail: error.message,
      };
      if (error.code === 'FORMAT_UNSUPPORTED') record.refusal = error.message;
      this.#options.onDamage(loss, generation, error);
      record.finishedStamp = file.facts.stamp;
      return 'end';
    } finally {
      this.#options.onPassed?.(record.position.offset - startOffset);
    }
  }
}
