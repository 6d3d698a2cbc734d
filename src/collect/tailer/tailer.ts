/** Sends every line of some log files once: through rotations, restarts and outages. */
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { assert, InvariantViolation } from '../../lib/base/assert.js';
import { Batch } from './batch.js';
import type { Checkpoints } from './checkpoints.js';
import type { ContentError } from '../../lib/content/content-error.js';
import type { LineReader, LineReaderOptions } from '../../lib/content/line-reader.js';
import { batchBytes, Delivery, partsMax } from './delivery.js';
import type { TailerEvent } from './events.js';
import type { Generation, GenerationRecord } from './generation.js';
import { sourcesOf } from './paths.js';
import type { History } from './paths.js';
import type { LineConsumer, ReadOutcome } from './reader.js';
import { Reading } from './reading.js';
import type { Sink } from './sink.js';
import { StoredLines } from './stored-lines.js';
import { Tracker } from './tracker.js';
import type { TrackedFiles } from './tracker.js';

export interface TailerOptions extends Omit<LineReaderOptions, 'lineBytesMax' | 'skipsHoles'> {
  readonly paths: readonly string[];
  /** Which rotated files are passed over when a path is new. Default: all that are there at the start. */
  readonly history?: History;
  readonly sink: Sink;
  readonly checkpoints: Checkpoints;
  /** Go on until the signal aborts, rather than to the end of the files. */
  readonly follow: boolean;
  /** Without `follow`: the last file is complete too, so that its end ends a line. */
  readonly isComplete?: boolean;
  /** Stops reading. What was read has `stopGraceMs` to be stored. */
  readonly signal: AbortSignal;
  readonly onEvent: (event: TailerEvent) => void;
  /** Decides on a line that is over the limit or has a warning: true sends it, false skips it, an error ends the run. */
  readonly judgeLine: (line: LineReader, file: string, lineNumber: number) => boolean;
  /** Makes the error with which a run without `follow` ends at a given file whose content cannot be read. */
  readonly contentFailure?: (error: ContentError, file: string, lines: number) => Error;
  /** Called after each look at the files. */
  readonly onScan?: () => void;
  readonly pollMs?: number;
  readonly lingerMs?: number;
  /** How long a rotated file must be left alone before its end ends a line. */
  readonly halfLineMs?: number;
  readonly stopGraceMs?: number;
}

/** What a run has done so far. */
export interface TailerTotals {
  /** Lines of the given files that earlier runs have sent. */
  skipped: number;
  /** Bytes of content that were passed. */
  readBytes: number;
  /** Bytes at the ends of files that wait for their line feed. */
  leftBytes: number;
  /** Lines that were read and not acknowledged when the run was stopped. A checkpoint lets the next run send them. */
  unsentLines: number;
}

/**
 * @throws MismatchError, TakenOverError, and what the sink, the checkpoints and `judgeLine` throw
 * @throws without `follow`, why a file cannot be read
 */
export async function tailFiles(options: TailerOptions, totals: TailerTotals): Promise<void> {
  const { signal, stopGraceMs = 3000 } = options;
  const givingUp = new AbortController();
  let grace: NodeJS.Timeout | undefined;
  const onStop = (): void => void (grace = setTimeout(() => givingUp.abort(signal.reason), stopGraceMs));
  if (signal.aborted) return;
  signal.addEventListener('abort', onStop, { once: true });
  const delivery = new Delivery(options.sink, options.checkpoints, givingUp.signal);
  const run = new Run(options, delivery, totals);
  try {
    await run.start(await delivery.resume());
    await run.toEnd();
  } catch (error) {
    if (!givingUp.signal.aborted || error instanceof InvariantViolation) throw error;
    totals.unsentLines = delivery.pendingLines + run.batch.count;
  } finally {
    signal.removeEventListener('abort', onStop);
    clearTimeout(grace);
    givingUp.abort();
    await run.close();
  }
}

class Run implements LineConsumer {
  batch = new Batch();
  readonly #options: TailerOptions;
  readonly #paths: readonly string[];
  readonly #lastLiveIndex: number;
  readonly #delivery: Delivery;
  readonly #totals: TailerTotals;
  readonly #reading: Reading;
  #tracker: Tracker;
  #sending: Promise<void> = Promise.resolve();
  #batchBytes = 0;
  #isProved = true;

  constructor(options: TailerOptions, delivery: Delivery, totals: TailerTotals) {
    this.#options = options;
    this.#paths = options.paths.map((given) => path.resolve(given));
    // `app.log*` names the live file before its rotated ones.
    const sources = sourcesOf(this.#paths);
    this.#lastLiveIndex = this.#paths.findLastIndex((given) => sources.get(given) === given);
    this.#delivery = delivery;
    this.#totals = totals;
    this.#tracker = this.#newTracker(undefined);
    const { sink, encoding, binary, halfLineMs = 5000, follow, onEvent, contentFailure } = options;
    this.#reading = new Reading({
      lineBytesMax: sink.lineBytesMax,
      encoding,
      binary,
      halfLineMs,
      isComplete: (generation) => this.#isGivenAsComplete(generation),
      onPassed: (bytes) => (totals.readBytes += bytes),
      onDamage: (loss, { entry, record }, error) => {
        if (!follow && entry?.givenIndex !== undefined)
          throw contentFailure?.(error, record.path, record.lines) ?? error;
        onEvent(loss);
      },
    });
  }

  get isFull(): boolean {
    const { sink, signal } = this.#options;
    return this.batch.count >= partsMax * sink.batchLinesMax || this.#batchBytes >= batchBytes || signal.aborted;
  }

  take(line: LineReader, record: GenerationRecord): void {
    if (!this.#accepts(line, record)) return;
    this.batch.add(line.buffer, line.start, line.end);
    this.#batchBytes += line.end - line.start + 4;
  }

  /** Finds the positions to go on from: by the checkpoint if that is about these files, otherwise by the stored records. */
  async start(saved: TrackedFiles | undefined): Promise<void> {
    if (saved) {
      this.#tracker = this.#newTracker(saved);
      await this.#scan();
      const known = this.#tracker.generations.filter(({ entry, record }) => record.lines > 0 && entry);
      for (const { entry, record } of known) {
        if (entry?.givenIndex === undefined) continue;
        this.#totals.skipped += record.lines;
        this.#totals.readBytes += record.position.offset;
      }
      this.#totals.skipped = Math.max(0, this.#totals.skipped - this.#delivery.resumedLines);
      if (known.length > 0 || this.#paths.some((given) => saved.sources.includes(given))) return;
      await this.#tracker.close();
      this.#tracker = this.#newTracker(undefined);
    }
    const { sink } = this.#options;
    const count = this.#delivery.nextNumber;
    await this.#passStored(new StoredLines(count, count === 0 ? [] : await sink.lastValues()));
  }

  async toEnd(): Promise<void> {
    const { follow, signal, pollMs = 200 } = this.#options;
    while (!signal.aborted) {
      let outcome: ReadOutcome | 'waiting';
      try {
        await this.#scan();
        outcome = await this.#reading.readAll(this.#tracker, this);
      } catch (error) {
        // Positions that a bug may have moved must not reach a checkpoint.
        if (!(error instanceof InvariantViolation)) await this.#settle();
        throw error;
      }
      if (outcome === 'end' && !follow) break;
      const isIdle = this.batch.count === 0;
      await this.#send();
      if (outcome === 'full' || (outcome === 'stale' && !follow)) continue;
      if (isIdle) await this.#sending;
      // A refusal ends the wait at once.
      const pause = sleep(pollMs, undefined, { signal }).catch(() => {});
      await Promise.all([pause, Promise.race([pause, this.#sending])]);
    }
    await this.#settle();
    for (const generation of this.#tracker.readable())
      if (generation.entry) this.#totals.leftBytes += this.#reading.incompleteBytes(generation);
    // Rotated files that cannot be read may hold lines, which the exit code must not hide.
    const obstacle = this.#tracker.obstacles.find(
      ({ error }) => (error as NodeJS.ErrnoException).syscall !== 'scandir',
    );
    if (!follow && obstacle) throw obstacle.error;
  }

  async close(): Promise<void> {
    await this.#sending.catch(() => {});
    await this.#tracker.close();
  }

  #newTracker(saved: TrackedFiles | undefined): Tracker {
    const { binary, history, lingerMs = 30_000, onEvent } = this.#options;
    return new Tracker(
      {
        paths: this.#paths,
        history,
        decompress: !binary,
        isImport: !this.#options.follow,
        lingerMs,
        onEvent: (event) => onEvent(event),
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

  async #passStored(stored: StoredLines): Promise<void> {
    const { signal } = this.#options;
    const consumer: LineConsumer = {
      get isFull() {
        return stored.isPassed || signal.aborted;
      },
      take: (line, record) => {
        if (!this.#accepts(line, record)) return;
        stored.pass(line, record.path, record.lines + 1);
      },
    };
    await this.#scan();
    for (const generation of this.#tracker.readable())
      // A last line without a line feed that is stored already is compared too.
      if (!consumer.isFull && (await this.#reading.read(generation, consumer, true)) === 'stale') break;
    // Positions that are not proved must not reach a checkpoint.
    this.#isProved = stored.isPassed;
    if (stored.isPassed) this.#totals.skipped = stored.count;
    if (!signal.aborted) stored.checkPassed();
  }

  #accepts(line: LineReader, { path: file, lines }: GenerationRecord): boolean {
    if (line.oversizeBytes === 0 && line.warning === undefined) return true;
    return this.#options.judgeLine(line, file, lines + 1);
  }

  #isGivenAsComplete({ entry }: Generation): boolean {
    const { follow, isComplete = false } = this.#options;
    const givenIndex = entry?.givenIndex;
    const isLast = givenIndex === this.#paths.length - 1 || givenIndex === this.#lastLiveIndex;
    return !follow && givenIndex !== undefined && (isComplete || !isLast);
  }

  /** Hands the batch over, and waits until the one before it is stored. The next one is read while this one is in flight. */
  async #send(): Promise<void> {
    const { pollMs = 200, signal } = this.#options;
    const { batch } = this;
    assert(this.#isProved, () => `${batch.count} lines are sent before the stored ones are passed`);
    const sent = this.#sending.then(() => true);
    this.#sending = this.#delivery.deliver(batch, this.#tracker.snapshot());
    // Its failure is thrown by the next wait for it.
    this.#sending.catch(() => {});
    this.batch = new Batch();
    // Growing step by step would copy the lines again.
    this.batch.reserve(Math.ceil(1.1 * this.#batchBytes));
    this.#batchBytes = 0;
    // Files that come and go during an outage are opened, so that they can be read afterwards.
    while (!(await Promise.race([sent, sleep(pollMs, false)]))) if (!signal.aborted) await this.#scan();
  }

  async #settle(): Promise<void> {
    if (!this.#isProved) return;
    if (this.batch.count > 0) await this.#send();
    await this.#sending;
    await this.#delivery.settle(this.#tracker.snapshot());
  }
}
