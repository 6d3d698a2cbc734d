/** Sends every line of some log files once: through rotations, restarts and outages. */
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseErrorKey } from '../../lib/base/marks.js';
import { InvariantViolation } from '../../lib/base/assert.js';
import { writeAttributes, writeTimestampWords } from '../../lib/records/writer.js';
import type { LocalCheckpoints } from './checkpoints.js';
import type { ContentError } from '../../lib/content/content-error.js';
import type { LineReader, LineReaderOptions } from '../../lib/content/line-reader.js';
import { LineOutbox } from './outbox.js';
import type { TailerEvent } from './common/events.js';
import { mayBeRepeat, repeatMark, type FileGeneration, type GenerationRecord } from './tracking/generation.js';
import { encodingMarkOf } from './encoding-mark.js';
import type { TailedFile } from './common/tailed-file.js';
import { yearsOfFile } from './file-years.js';
import type { LogYears } from '../../lib/parsers/event-time/years.js';
import { lineBytesMaxWith, markReserveBytes, type LineTimes } from './line-times.js';
import { sourcesOf, type HistoryFilter } from './common/paths.js';
import { savedPosition, type FilesPosition } from './position.js';
import type { LineConsumer, ReadOutcome } from './reader.js';
import { LogReader } from './log-reader.js';
import type { LineSink } from './sink.js';
import { StoredLines } from './stored-lines.js';
import { FileTracker, type TrackedFiles } from './tracking/tracker.js';

export interface TailerOptions extends Omit<LineReaderOptions, 'lineBytesMax' | 'skipsHoles'> {
  readonly paths: readonly string[];
  /** Selects the rotated files to skip when a path is new. By default, all that exist at the start are skipped. */
  readonly history?: HistoryFilter;
  readonly sink: LineSink;
  /** Undefined for a run that will not be resumed. */
  readonly checkpoints: LocalCheckpoints | undefined;
  /** If set, each record gets the timestamp found in its line. */
  readonly times?: LineTimes | undefined;
  /** Receives each line that is sent, with its mark if it has one. */
  readonly onLine?: (line: LineReader, file: string, lineNumber: number, hasTime: boolean, mark?: string) => void;
  /** Whether to keep reading until the signal aborts, rather than stop at the end of the files. */
  readonly follow: boolean;
  /** Whether the last file is also complete, so that its unterminated last line is sent. `follow` overrides this. */
  readonly isComplete?: boolean;
  /** Stops reading. The lines already read have `stopGraceMs` to be stored. */
  readonly signal: AbortSignal;
  readonly onEvent: (event: TailerEvent) => void;
  /** Decides on a line that is over the limit or has a warning: true sends it, false skips it, an error ends the run. */
  readonly judgeLine: (line: LineReader, file: string, lineNumber: number) => boolean;
  /** Creates the error that ends a run without `follow` when the content of a given file cannot be read. */
  readonly contentFailure?: (error: ContentError, file: string, lines: number) => Error;
  readonly onScan?: () => void;
  readonly pollMs?: number;
  readonly lingerMs?: number;
  /** The time for which a rotated file must be idle before its unterminated last line is read. */
  readonly halfLineMs?: number;
  readonly stopGraceMs?: number;
}

/** The progress of a run. */
export interface TailerTotals {
  /** The number of lines in the given files that earlier runs sent. */
  skipped: number;
  /** The number of content bytes that were read or skipped. */
  readBytes: number;
  /** The total size of the unterminated last lines. */
  leftBytes: number;
  /**
   * The number of lines that were read and not acknowledged when the run was stopped. A checkpoint lets the next run
   * send them.
   */
  unsentLines: number;
}

/**
 * @throws MismatchError, TakenOverError, or any error from the sink, the checkpoints or `judgeLine`
 * @throws the error of an unreadable file, unless `follow` is set
 */
export async function tailFiles(options: TailerOptions, totals: TailerTotals): Promise<void> {
  const { signal, stopGraceMs = 3000 } = options;
  const givingUp = new AbortController();
  let grace: NodeJS.Timeout | undefined;
  const onStop = (): void => void (grace = setTimeout(() => givingUp.abort(signal.reason), stopGraceMs));
  if (signal.aborted) return;
  signal.addEventListener('abort', onStop, { once: true });
  const outbox = new LineOutbox(options.sink, options.checkpoints, givingUp.signal);
  const run = new Run(options, outbox, totals);
  try {
    await refuseOtherFiles(options, outbox, { ...totals }, givingUp.signal);
    const { files, hasLocalCopy } = await outbox.resume();
    if (await run.start(files, hasLocalCopy, outbox.nextNumber)) await run.toEnd();
  } catch (error) {
    if (!givingUp.signal.aborted || error instanceof InvariantViolation) {
      await outbox.close().catch(() => {});
      throw error;
    }
    totals.unsentLines = outbox.pendingLines;
  } finally {
    signal.removeEventListener('abort', onStop);
    clearTimeout(grace);
    givingUp.abort();
    await run.close();
  }
  await outbox.close();
}

/**
 * Opening the sink fences the run that has the producer. A run that was given the same id by mistake must not stop that one, so files
 * that the local checkpoint does not name are checked first.
 *
 * @throws MismatchError
 */
async function refuseOtherFiles(
  options: TailerOptions,
  outbox: LineOutbox,
  totals: TailerTotals,
  signal: AbortSignal,
): Promise<void> {
  const { sink, checkpoints, paths } = options;
  if (sink.checkpointLimits === undefined) return;
  const local = await checkpoints?.load();
  if (paths.some((given) => local?.files.sources.includes(path.resolve(given)))) return;
  const found = await sink.peek(signal);
  const files = savedPosition(found);
  if (files === undefined) return;
  const trial = new Run({ ...options, onEvent: () => {} }, outbox, totals);
  await trial.start(files, local !== undefined, found.nextNumber).finally(() => trial.close());
}

/** The number of batches read between two scans. Up to two such rounds may be unacknowledged. */
const roundBatches = 16;

class Run implements LineConsumer {
  readonly #options: TailerOptions;
  readonly #paths: readonly string[];
  readonly #lastLiveIndex: number;
  readonly #outbox: LineOutbox;
  readonly #totals: TailerTotals;
  readonly #reading: LogReader;
  #tracker: FileTracker;
  /** The file that was last selected in `times`. */
  #timedFile: GenerationRecord | undefined;
  #years: LogYears | undefined;
  /** Events wait here until it is known that the saved position is about these files. */
  #heldEvents: TailerEvent[] | undefined;

  constructor(options: TailerOptions, outbox: LineOutbox, totals: TailerTotals) {
    this.#options = options;
    this.#paths = options.paths.map((given) => path.resolve(given));
    // `app.log*` names the live file before its rotated ones.
    const sources = sourcesOf(this.#paths);
    this.#lastLiveIndex = this.#paths.findLastIndex((given) => sources.get(given) === given);
    this.#outbox = outbox;
    this.#totals = totals;
    this.#tracker = this.#newTracker(undefined);
    const { sink, encoding, binary, halfLineMs = 5000, follow, onEvent, contentFailure } = options;
    // A live file is retried at every scan, but its damage should be reported only once.
    const damagedAt = new WeakMap<GenerationRecord, number>();
    this.#reading = new LogReader({
      lineBytesMax: lineBytesMaxWith(options.times, sink.lineBytesMax),
      encoding,
      binary,
      refusesNotText: !binary,
      halfLineMs,
      isComplete: (generation) => this.#isGivenAsComplete(generation),
      onPassed: (bytes) => (totals.readBytes += bytes),
      onDamage: (loss, { entry, record }, error) => {
        if (!follow && entry?.givenIndex !== undefined)
          throw contentFailure?.(error, record.path, record.lines) ?? error;
        if (damagedAt.get(record) !== loss.offset) onEvent(loss);
        damagedAt.set(record, loss.offset);
      },
    });
  }

  get isFull(): boolean {
    return this.#outbox.isFull || this.#options.signal.aborted;
  }

  async onFile(file: TailedFile, offset: number): Promise<void> {
    this.#timedFile = undefined;
    this.#years = this.#options.times && (await yearsOfFile(file, offset));
  }

  take(line: LineReader, record: GenerationRecord): void {
    if (!this.#accepts(line, record)) return;
    const { times, onLine, binary, sink } = this.#options;
    const outbox = this.#outbox;
    const time = this.#timeOf(line, record);
    if (time !== undefined) writeTimestampWords(outbox.fields, time.low, time.high);
    const mark = (binary ? undefined : encodingMarkOf(line)) ?? times?.problem;
    if (mark !== undefined && (times !== undefined || line.end - line.start + markReserveBytes <= sink.lineBytesMax))
      writeAttributes(outbox.fields, [[parseErrorKey, mark]]);
    if (mayBeRepeat(record, line.offset) && line.end - line.start + 2 * markReserveBytes <= sink.lineBytesMax)
      writeAttributes(outbox.fields, [[repeatMark.key, repeatMark.value]]);
    outbox.add(line.buffer, line.start, line.end);
    onLine?.(line, record.path, record.lines + 1, time !== undefined, mark);
  }

  /**
   * Finds where to resume: from the saved position if that describes these files, otherwise from the stored records.
   *
   * @param count the number of records that the producer has stored
   * @returns false if the run was stopped before the position was verified
   */
  async start(saved: FilesPosition | undefined, hasLocalCopy: boolean, count: number): Promise<boolean> {
    if (saved && (await this.#restore(saved, hasLocalCopy))) return true;
    await this.#tracker.close();
    this.#tracker = this.#newTracker(undefined);
    return this.#passStored(new StoredLines(count, count === 0 ? [] : await this.#options.sink.lastValues()));
  }

  async toEnd(): Promise<void> {
    const { follow, signal, pollMs = 200 } = this.#options;
    const outbox = this.#outbox;
    await outbox.begin(this.#position());
    // The first round does not wait for the position at the start.
    for (let before = 0; !signal.aborted; before = outbox.batchCount) {
      const outcome = await this.#readRound();
      if (outcome !== 'full') outbox.saveLines();
      if (outcome === 'end' && !follow) break;
      await this.#waitFor(before);
      if (outcome === 'full' || (outcome === 'stale' && !follow)) continue;
      await sleep(pollMs, undefined, { signal }).catch(() => {});
    }
    await outbox.confirmed(outbox.batchCount);
    for (const generation of this.#tracker.readable())
      if (generation.entry) this.#totals.leftBytes += this.#reading.incompleteBytes(generation);
    // Rotated files that cannot be read may hold lines, which the exit code must not hide.
    const obstacle = this.#tracker.obstacles.find(
      ({ error }) => (error as NodeJS.ErrnoException).syscall !== 'scandir',
    );
    if (!follow && obstacle) throw obstacle.error;
  }

  close(): Promise<void> {
    return this.#tracker.close();
  }

  /** Returns false if the position describes other files. */
  async #restore(saved: FilesPosition, hasLocalCopy: boolean): Promise<boolean> {
    const events: TailerEvent[] = (this.#heldEvents = []);
    this.#tracker = this.#newTracker(saved);
    await this.#scan();
    this.#heldEvents = undefined;
    const inodes = new Set(saved.generations.map(({ inode, born }) => `${inode} ${born}`));
    const known = this.#tracker.generations.filter(({ entry, record }) => record.lines > 0 && entry);
    // A path alone proves nothing: another machine may have used the same id for its own file of that name.
    const isThisMachine =
      hasLocalCopy ||
      this.#tracker.generations.some(({ entry, record }) => entry && inodes.has(`${record.inode} ${record.born}`));
    if (known.length === 0 && !(isThisMachine && this.#paths.some((given) => saved.sources.includes(given))))
      return false;
    for (const { entry, record } of known) {
      if (entry?.givenIndex === undefined) continue;
      this.#totals.skipped += record.lines;
      this.#totals.readBytes += record.position.offset;
    }
    this.#totals.skipped = Math.max(0, this.#totals.skipped - this.#outbox.resumedLines);
    this.#options.times?.restore(saved.times ?? {}, sourcesOf(this.#paths).values());
    for (const event of events) this.#options.onEvent(event);
    return true;
  }

  #newTracker(saved: TrackedFiles | undefined): FileTracker {
    const { binary, history, lingerMs = 30_000, onEvent } = this.#options;
    return new FileTracker(
      {
        paths: this.#paths,
        history,
        decompress: !binary,
        isImport: !this.#options.follow,
        lingerMs,
        onEvent: (event) => (this.#heldEvents ? this.#heldEvents.push(event) : onEvent(event)),
      },
      saved,
    );
  }

  async #scan(): Promise<void> {
    while (!(await this.#tracker.scan())) {
      if (this.#options.signal.aborted) return;
      await sleep(5);
    }
    this.#options.onScan?.();
  }

  async #passStored(stored: StoredLines): Promise<boolean> {
    const { signal } = this.#options;
    const consumer: LineConsumer = {
      get isFull() {
        return stored.isPassed || signal.aborted;
      },
      onFile: (file, offset) => this.onFile(file, offset),
      take: (line, record) => {
        if (!this.#accepts(line, record)) return;
        this.#timeOf(line, record);
        stored.pass(line, record.path, record.lines + 1);
      },
    };
    await this.#scan();
    for (const generation of this.#tracker.readable())
      // A last line without a line feed that is stored already is compared too.
      if (!consumer.isFull && (await this.#reading.read(generation, consumer, true)) === 'stale') break;
    if (stored.isPassed) this.#totals.skipped = stored.count;
    if (!signal.aborted) stored.checkPassed();
    return stored.isPassed;
  }

  #accepts(line: LineReader, { path: file, lines }: GenerationRecord): boolean {
    if (line.oversizeBytes === 0 && line.warning === undefined) return true;
    return this.#options.judgeLine(line, file, lines + 1);
  }

  #isGivenAsComplete({ entry }: FileGeneration): boolean {
    const { follow, isComplete = false } = this.#options;
    const givenIndex = entry?.givenIndex;
    const isLast = givenIndex === this.#paths.length - 1 || givenIndex === this.#lastLiveIndex;
    return !follow && givenIndex !== undefined && (isComplete || !isLast);
  }

  #timeOf(line: LineReader, record: GenerationRecord): ReturnType<LineTimes['find']> {
    const { times } = this.#options;
    if (times === undefined) return undefined;
    if (record !== this.#timedFile)
      times.select(record.source, Number(record.modified) / 1e6 || undefined, this.#years);
    this.#timedFile = record;
    return times.find(line);
  }

  #position(): FilesPosition {
    return { ...this.#tracker.snapshot(), times: this.#options.times?.snapshot() };
  }

  async #readRound(): Promise<ReadOutcome | 'waiting'> {
    const outbox = this.#outbox;
    try {
      await this.#scan();
      for (let batches = 1; ; batches += 1) {
        const outcome = await this.#reading.readAll(this.#tracker, this);
        outbox.commit(this.#position());
        if (outcome !== 'full' || batches === roundBatches || this.#options.signal.aborted) return outcome;
      }
    } catch (error) {
      // Positions that a bug may have moved must not reach a checkpoint.
      if (error instanceof InvariantViolation) throw error;
      outbox.commit(this.#position());
      await outbox.confirmed(outbox.batchCount);
      throw error;
    }
  }

  /** Files that come and go during an outage are opened, so that they can be read afterwards. */
  async #waitFor(batchCount: number): Promise<void> {
    const { pollMs = 200, signal } = this.#options;
    const confirmed = this.#outbox.confirmed(batchCount).then(() => true);
    while (!(await Promise.race([confirmed, sleep(pollMs, false)]))) if (!signal.aborted) await this.#scan();
  }
}
