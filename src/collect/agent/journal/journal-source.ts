/**
 * Reads a journal for one pipeline. The source lists the files periodically, and runs journalctl for each sequence that
 * has grown.
 */
import { assert, InvariantViolation } from '../../../lib/base/assert.js';
import { messageOf } from '../../../lib/base/errors.js';
import { Problem } from '../../../lib/base/problem.js';
import type { JournaldSource } from '../../../server/pipelines/pipeline.js';
import type { CollectorParts, PreparedPipeline } from '../common/parts.js';
import type {
  AgentSource,
  Labels,
  SourceRecordLimits,
  RecordOutput,
  SourceCheckpoint,
  SourceStatus,
  SliceOutcome,
} from '../common/source.js';
import { EntryWriter } from './entry-writer.js';
import type { JournalEntry } from './export-format.js';
import { JournalFiles, type JournalFile, type JournalListing } from './journal-files.js';
import { cursorOf, Journalctl } from './journalctl.js';
import { backdatedFiles, planReading, positionsAtEnd, rollBack, unfinishedFile } from './positions.js';
import type { JournalCursor, JournalPosition, JournalRange } from './positions.js';
import { entrySelector } from './selection.js';
import { openPieceMatches, SplitLines } from './split-lines.js';

export interface JournalOptions {
  readonly program: string;
  readonly pollMs: number;
}

interface Run {
  readonly range: JournalRange;
  readonly journalctl: Journalctl;
  /** The buffered entries, in reverse order. */
  entries: JournalEntry[];
  /** Whether an entry of the range's own sequence has arrived. */
  hasBegun: boolean;
  /**
   * Whether another sequence has appeared since. journalctl skips entries when it merges sequences whose clocks
   * contradict each other.
   */
  isMixed: boolean;
}

/** A run that did not reach the end of its range. */
interface FailedRun {
  readonly problem: string | undefined;
  /** The stamps of the files. If they change, the run is retried early. */
  readonly stamp: string;
  readonly retryAtMs: number;
}

/** The other entries of the checkpoint are positions. The version also shows that the pipeline has run before. */
const versionKey = 'version';
const splitLinesKey = 'lines';
const version = Buffer.from('1');
/** A time limit ends the slice even if the pipeline selects no entries. */
const sliceMsMax = 200;
const watchingMsMax = 5000;
const pollsAfterFailure = 3;
const pollsAfterEarlyEnd = 60;

const backdatedDetail =
  'the file has appeared with entries that are older than stored ones, so they may be stored twice';

const stampOf = ({ files }: JournalRange): string => files.map(({ stamp }) => stamp).join();

export class JournalSource implements AgentSource {
  readonly id: string;
  readonly #pipeline: PreparedPipeline<JournaldSource>;
  readonly #options: JournalOptions;
  readonly #labels: Labels;
  readonly #files: JournalFiles;
  readonly #selects: (entry: JournalEntry) => boolean;
  readonly #problem: Problem;
  /** Both maps are keyed by sequence. */
  #positions = new Map<string, JournalPosition>();
  readonly #failedRuns = new Map<string, FailedRun>();
  #writer: EntryWriter | undefined;
  #splitLines: SplitLines | undefined;
  #isFinished = false;
  /** The first listing, which is kept so that `start: end` does not move while the server is unavailable. */
  #filesAtStart: readonly JournalFile[] | undefined;
  #listing: JournalListing = { paths: [], files: [], invalidPaths: [] };
  #listedAtMs = -Infinity;
  #needsListing = true;
  #ranges: JournalRange[] = [];
  #run: Run | undefined;

  constructor(pipeline: PreparedPipeline<JournaldSource>, parts: CollectorParts, options: JournalOptions) {
    const { name, source } = pipeline;
    this.id = source.directory === undefined ? `journald:${name}` : `journald:${name}:${source.directory}`;
    this.#pipeline = pipeline;
    this.#options = options;
    this.#labels = { ...parts.labels, ...pipeline.labels };
    this.#files = new JournalFiles(source.directory, pipeline.mayRead);
    this.#selects = entrySelector(source);
    const messages = { begins: 'the journal cannot be read in full', ends: 'the journal is read again' };
    this.#problem = new Problem(parts.logger, messages, { source: this.id });
  }

  async restore(saved: SourceCheckpoint, limits: SourceRecordLimits): Promise<void> {
    this.#startOver();
    this.#failedRuns.clear();
    this.#listedAtMs = -Infinity;
    this.#writer = new EntryWriter(this.#pipeline, this.#labels, limits);
    if (saved.get(versionKey)?.equals(version) === false)
      throw new Error('a newer agent stored the position in this journal; upgrade this one, or rename the pipeline');
    this.#splitLines = new SplitLines(this.#writer, this.#selects, saved.get(splitLinesKey));
    const entries = [...saved].filter(([key]) => key !== versionKey && key !== splitLinesKey);
    this.#positions =
      saved.size === 0 && this.#pipeline.source.start === 'end'
        ? positionsAtEnd((this.#filesAtStart ??= (await this.#files.list()).files), this.#writer.redacts)
        : new Map(entries.map(([sequence, json]) => [sequence, JSON.parse(json.toString()) as JournalPosition]));
  }

  async read(out: RecordOutput): Promise<SliceOutcome> {
    if (this.#needsListing) await this.#plan(out);
    const untilMs = performance.now() + sliceMsMax;
    while (!out.isFull && performance.now() < untilMs) {
      const run = (this.#run ??= this.#nextRun());
      if (run === undefined) return this.#endRound(out);
      try {
        await (run.range.position.searchesFrom === undefined ? this.#advance(run, out) : this.#search(run, out));
      } catch (error) {
        if (error instanceof InvariantViolation) throw error;
        // A failure in one sequence must not stop the others.
        this.#retryLater(run, messageOf(error), pollsAfterFailure);
      }
    }
    return 'more';
  }

  checkpoint(): SourceCheckpoint {
    const checkpoint = new Map<string, Buffer>([[versionKey, version]]);
    const splitLines = this.#splitLines?.save();
    if (splitLines !== undefined) checkpoint.set(splitLinesKey, splitLines);
    for (const [sequence, position] of this.#positions) checkpoint.set(sequence, Buffer.from(JSON.stringify(position)));
    return checkpoint;
  }

  status(): SourceStatus {
    let unreadEntries = 0;
    for (const { last, done, isGone } of this.#positions.values())
      if (!isGone) unreadEntries += Math.max(0, last - done);
    const unreadBytes = unreadEntries * (this.#writer?.meanEntryBytes ?? 0);
    return { pipeline: this.#pipeline.name, labels: this.#labels, unreadBytes, problem: this.#problem.text };
  }

  finish(): void {
    this.#isFinished = true;
  }

  close(): Promise<void> {
    this.#endRun();
    return Promise.resolve();
  }

  async #plan(out: RecordOutput): Promise<void> {
    this.#listing = await this.#files.list();
    const nowMs = performance.now();
    const wasWatching = nowMs - this.#listedAtMs < watchingMsMax;
    const file = this.#pipeline.source.directory;
    for (const { path } of backdatedFiles(this.#positions, this.#listing.files, file === undefined))
      out.loss({ labels: this.#labels, cause: 'repeated', bytes: 0, file: path, detail: backdatedDetail });
    const { ranges, gaps } = planReading(this.#positions, this.#listing.files, wasWatching);
    for (const detail of gaps) out.loss({ labels: this.#labels, cause: 'deleted', bytes: 0, file, detail });
    if (gaps.length > 0) this.#splitLines?.skip(out);
    for (const sequence of this.#failedRuns.keys())
      if (!ranges.some((range) => range.sequence === sequence)) this.#failedRuns.delete(sequence);
    this.#ranges = ranges.filter((range) => {
      const failedRun = this.#failedRuns.get(range.sequence);
      return failedRun?.stamp !== stampOf(range) || nowMs >= failedRun.retryAtMs;
    });
    this.#listedAtMs = nowMs;
    this.#needsListing = false;
  }

  #nextRun(): Run | undefined {
    const range = this.#ranges.shift();
    if (range?.position.searchesFrom !== undefined)
      return this.#startRun(range, range.position.searchesFrom, openPieceMatches);
    // The last entry is read again, to see that it is still the same.
    return range && this.#startRun(range, Math.max(1, range.position.done));
  }

  #repeatRun({ range }: Run): void {
    this.#endRun();
    this.#run = this.#startRun(range, range.position.done + 1);
  }

  #startRun(range: JournalRange, number: number, matches?: readonly string[]): Run {
    assert(this.#writer !== undefined, () => `${this.id} was read before it was restored`);
    const { sequence, directory } = range;
    const from = { sequence, number };
    const journalctl = new Journalctl(this.#options.program, directory, from, this.#writer.limits.recordBytes, matches);
    return { range, journalctl, entries: [], hasBegun: false, isMixed: false };
  }

  /**
   * Takes every stream that has ever split a line for one whose line is open. Its next entry, if that is among those up to
   * `skipsTo`, shows the truth. The journal has an index of field values, so this reads only the pieces. The search
   * keeps its place, or it would never end in a journal that rotates faster than it is searched.
   */
  async #search({ range: { sequence, position }, journalctl }: Run, out: RecordOutput): Promise<void> {
    const entries = await journalctl.next();
    if (entries?.length !== 0 && !(await this.#files.isCurrent(this.#listing))) return this.#startOver();
    for (const entry of entries ?? []) {
      const cursor = cursorOf(entry);
      if (cursor.sequence !== sequence) continue;
      if (cursor.number > position.done) return this.#endSearch(position);
      this.#splitLines?.pass(entry, cursor.micros, out);
      position.searchesFrom = cursor.number + 1;
    }
    if (entries === undefined) this.#endSearch(position);
  }

  #endSearch(position: JournalPosition): void {
    position.searchesFrom = undefined;
    this.#startOver();
  }

  async #advance(run: Run, out: RecordOutput): Promise<void> {
    const { sequence, position } = run.range;
    if (run.entries.length === 0) {
      const entries = await run.journalctl.next();
      // journalctl silently leaves out a file that is rotated while it starts, or vacuumed while it reads.
      if (entries?.length !== 0 && !(await this.#files.isCurrent(this.#listing))) return this.#startOver();
      if (entries === undefined) return run.isMixed ? this.#repeatRun(run) : this.#endedEarly(run);
      run.entries = entries.reverse();
    }
    for (let entry; this.#run === run && !out.isFull && (entry = run.entries.pop()) !== undefined;) {
      const cursor = cursorOf(entry);
      if (cursor.sequence !== sequence) {
        run.isMixed = run.hasBegun;
        continue;
      }
      run.hasBegun = true;
      if (cursor.number > position.done + 1) {
        if (run.isMixed) return this.#repeatRun(run);
        const file = unfinishedFile(run.range, cursor.number)?.path;
        const detail = `journalctl could not read all entries of the file${run.journalctl.stderrNote}`;
        if (file !== undefined) {
          out.loss({ labels: this.#labels, cause: 'damaged', bytes: 0, file, detail });
          this.#splitLines?.skip(out);
          position.followsGap = true;
        }
      }
      this.#take(run.range, entry, cursor, out);
    }
  }

  #take(
    { sequence, position, last }: JournalRange,
    entry: JournalEntry,
    cursor: JournalCursor,
    out: RecordOutput,
  ): void {
    const before = position.cursor;
    if (cursor.number <= position.done) {
      if (position.isRolledBack || cursor.number !== before?.number || cursor.micros <= before.micros) return;
      const files = this.#listing.files.filter((file) => file.sequence === sequence);
      rollBack(position, files);
      return this.#startOver();
    }
    const isStored =
      position.isRolledBack && before && cursor.number <= before.number && cursor.micros <= before.micros;
    if (cursor.number <= last && !isStored) {
      if (position.followsGap) this.#splitLines?.beginDoubt(cursor.micros);
      const { skipsTo = 0 } = position;
      if (cursor.number <= skipsTo) this.#splitLines?.pass(entry, cursor.micros, out);
      else this.#splitLines?.take(entry, cursor.micros, out);
      if (cursor.number >= skipsTo) position.skipsTo = undefined;
      position.followsGap = undefined;
      position.cursor = cursor;
      position.isRolledBack = false;
    }
    position.done = Math.min(cursor.number, last);
    if (this.#failedRuns.delete(sequence)) this.#updateProblem();
    if (position.done < last) return;
    if (last < position.last) this.#startOver();
    else this.#endRun();
  }

  /** The position stays, because the rest may still be written or copied. */
  #endedEarly(run: Run): void {
    const file = unfinishedFile(run.range, Infinity)?.path;
    const problem =
      file &&
      `journalctl cannot read ${file} to its end${run.journalctl.stderrNote}; check it with journalctl --verify`;
    this.#retryLater(run, problem, pollsAfterEarlyEnd);
  }

  #retryLater({ range }: Run, problem: string | undefined, polls: number): void {
    const retryAtMs = performance.now() + polls * this.#options.pollMs;
    this.#failedRuns.set(range.sequence, { problem, stamp: stampOf(range), retryAtMs });
    this.#updateProblem();
    this.#endRun();
  }

  #endRun(): void {
    this.#run?.journalctl.stop();
    this.#run = undefined;
  }

  #startOver(): void {
    this.#endRun();
    this.#ranges = [];
    this.#needsListing = true;
  }

  #endRound(out: RecordOutput): SliceOutcome {
    if (this.#needsListing) return 'more';
    this.#splitLines?.flush(out, this.#isFinished);
    this.#needsListing = true;
    this.#updateProblem();
    return 'idle';
  }

  #updateProblem(): void {
    const { paths, invalidPaths } = this.#listing;
    const problems = [
      ...[...this.#failedRuns.values()].flatMap(({ problem }) => problem ?? []),
      ...invalidPaths.map((file) => `${file} is damaged or no journal file, and is left out; move it away`),
    ];
    if (paths.length === 0)
      problems.push(`there are no journal files in ${this.#files.place}; start journald, or name their directory`);
    if (problems[0] === undefined) this.#problem.clear();
    else this.#problem.set(problems[0]);
  }
}
