import { assert } from '../../../lib/base/assert.js';
import type { Logger } from '../../../lib/base/ports/logger.js';
import { trailAt } from '../../tailer/tracking/edits.js';
import { hostFiles, type FileSystem } from '../../tailer/common/file-system.js';
import type { Fingerprint } from '../../tailer/common/fingerprint.js';
import type { FileGeneration, GenerationRecord } from '../../tailer/tracking/generation.js';
import type { TailedFile } from '../../tailer/common/tailed-file.js';
import type { FileEntry } from '../../tailer/common/paths.js';
import { LogReader } from '../../tailer/log-reader.js';
import type { TrackedFiles } from '../../tailer/tracking/tracker.js';
import type { LineProcessor, LineProcessorOptions } from '../common/line-processor.js';
import type { PreparedPipeline } from '../common/parts.js';
import type {
  SourceCheckpoint,
  Labels,
  SourceRecordLimits,
  RecordOutput,
  AgentSource,
  SourceHandle,
  SourceRegistry,
  SourceStatus,
  SliceOutcome,
} from '../common/source.js';
import { FileCheckpointEncoder, filesOf, processorStateOf, rotatedOffsetsOf } from './checkpoint.js';
import { Follower, type FollowerUser } from './follower.js';
import type { Owners } from './owners.js';
import { ProcessorFeed, type Processing } from './processor-feed.js';
import type { FileResources } from './resources.js';
import { searchedBytesMax, linesAbove } from './start.js';

export interface FileSourceOptions {
  readonly id: string;
  /** The absolute path of the live file in `files`. */
  readonly path: string;
  readonly pipeline: Pick<PreparedPipeline, 'name' | 'processor' | 'mayRead'>;
  readonly labels: Labels;
  readonly format: LineProcessorOptions['format'];
  readonly encoding?: string | undefined;
  readonly resources: FileResources;
  readonly logger: Logger;
  readonly files?: FileSystem | undefined;
  /** Overrides the pipeline's `mayRead`. */
  readonly mayRead?: ((realPath: string) => boolean) | undefined;
  /** Selects the existing rotated files to skip if there is no checkpoint. By default, none are skipped. */
  readonly isHistory?: (entry: FileEntry) => boolean;
  /** Decides whether to skip the existing content if there is no checkpoint. */
  readonly startsAtEnd?: ((live: GenerationRecord) => boolean) | undefined;
  /**
   * If set, the source does not end while a rotated file remains. A later source would mistake files rotated meanwhile
   * for history.
   */
  readonly mayComeBack?: boolean;
  readonly owners?: Owners;
  /** The files are held, but not read, until this has resolved. */
  readonly ready?: Promise<void>;
  /** @param hasEnded whether the source's checkpoint was deleted */
  readonly onClosed?: (hasEnded: boolean) => void;
}

/** The state that each `restore` re-creates. */
interface Run extends Processing {
  readonly reading: LogReader;
  readonly writer: FileCheckpointEncoder;
  /** The saved positions, until they are passed to the tracker. */
  saved: TrackedFiles | undefined;
  /** `doubted` means that the file was truncated while its header was read, so the processor may have the wrong header. */
  header: 'unchecked' | 'doubted' | 'checked';
  /** Nothing of the log was read before, and its files have not been looked at. */
  isNew: boolean;
}

/** A writer with a buffer stops in the middle of a line at a multiple of its size, and may take long to continue. */
const buffered = { bytes: 4096, waitFactor: 30 };
/**
 * A trail takes up to four kilobytes. Its renewal interval grows by this much per log, which keeps the total cost
 * constant.
 */
const trailGapMs = 200;

/** Bytes that become no record do not fill the output, and must not make a slice endless. */
const sliceBytes = 4 * 1024 * 1024;

/** The source of one log, which consists of a live file and its rotated files. */
export class FileSource implements AgentSource {
  readonly id: string;
  readonly #options: FileSourceOptions;
  readonly #follower: Follower;
  readonly #user: FollowerUser;
  #registry: Pick<SourceRegistry, 'loss'> | undefined;
  #handle: SourceHandle | undefined;
  #run: Run | undefined;
  #stored: SourceCheckpoint = new Map();
  #storedOffsets: Map<number, number> | undefined;
  #isReady: boolean;
  #isFinished = false;
  #isFlushDue = false;
  /** Whether the current slice treats the files as complete. */
  #isAtRest = false;
  #hasEnded = false;
  #hasBacklog = false;
  #sliceBytes = sliceBytes;
  #isClosed = false;
  #timer: NodeJS.Timeout | undefined;
  #lineAtMs = performance.now();
  #goneAtMs: number | undefined;
  #trail: { readonly position: Fingerprint; readonly atMs: number } | undefined;

  /**
   * Opens the files immediately.
   * @param follower the follower of a predecessor, to take over
   */
  constructor(options: FileSourceOptions, follower?: Follower) {
    this.id = options.id;
    this.#options = options;
    const { path, files = hostFiles, encoding, resources, logger, owners, isHistory, startsAtEnd, ready } = options;
    this.#user = {
      mayRead: options.mayRead ?? options.pipeline.mayRead,
      isStored: ({ id, position }) =>
        ((this.#storedOffsets ??= rotatedOffsetsOf(this.#stored)).get(id) ?? -1) >= position.offset,
      wake: () => this.#handle?.wake(),
      lose: (loss) => this.#registry?.loss({ ...loss, labels: options.labels }),
    };
    const notesEnd = startsAtEnd !== undefined;
    this.#follower =
      follower ?? new Follower({ path, files, encoding, resources, logger, owners, isHistory, notesEnd }, this.#user);
    this.#follower.user = this.#user;
    this.#isReady = ready === undefined;
    void ready?.then(() => {
      this.#isReady = true;
      void this.#follower.use(() => this.#resume());
      this.#user.wake();
    });
  }

  /** Resolves when the files that existed at the start are open. */
  get opened(): Promise<void> {
    return this.#follower.opened;
  }

  /** The real path of the live file. */
  get livePath(): string | undefined {
    return this.#follower.tracker.generations.find(({ entry }) => entry?.isLive)?.entry?.path;
  }

  /** Whether the final slice was read. The source is closed when that is acknowledged. */
  get hasEnded(): boolean {
    return this.#hasEnded;
  }

  addTo(registry: Pick<SourceRegistry, 'add' | 'loss'>, topic: string): SourceHandle {
    this.#registry = registry;
    return (this.#handle = registry.add(this, topic));
  }

  /**
   * Creates a source for the same log under another pipeline. The successor takes over the open files, including
   * deleted ones, if it may read them. Add it after this source has been removed.
   */
  successor(options: FileSourceOptions): FileSource {
    const mayRead = options.mayRead ?? options.pipeline.mayRead;
    const isAllowed = this.#follower.tracker.generations.every(({ file, record }) => !file || mayRead(record.path));
    const isKept = isAllowed && !this.#isClosed && options.encoding === this.#options.encoding;
    return new FileSource(options, isKept ? this.#follower : undefined);
  }

  /** Requests a scan after a change that raises no file system event. */
  notice(): void {
    this.#follower.notice();
  }

  /** Flushes the buffered records because the writer has stopped. The writer may start again. */
  flush(): void {
    this.#isFlushDue = true;
    this.#follower.notice();
  }

  /** Nothing more will be written. The source ends when all is read. */
  finish(): void {
    this.#isFinished = true;
    this.flush();
  }

  restore(saved: SourceCheckpoint, limits: SourceRecordLimits): Promise<void> {
    return this.#follower.use(() => {
      const { path, pipeline, labels, format, encoding, resources } = this.#options;
      const processor = pipeline.processor({ labels, format, limits, state: processorStateOf(saved) });
      const reading = new LogReader({
        lineBytesMax: limits.recordBytes,
        encoding,
        isLenient: processor.redacts,
        fragmentBytes: processor.fragmentBytes,
        refusesNotText: format === 'plain',
        skipsHoles: true,
        leavesTrail: true,
        halfLineMs: resources.timings.halfLineMs,
        isComplete: (generation, file) => this.#isAtRest || this.#lineFeedWaitMs(generation, file) <= 0,
        onDamage: (loss, { record }) => this.#follower.losses.add(loss, record),
      });
      const writer = new FileCheckpointEncoder(saved);
      const files = filesOf(saved, path);
      this.#run = {
        processor,
        limits,
        holdsRepeat: false,
        gaps: [],
        splitsLines: format !== 'plain',
        reading,
        writer,
        saved: files,
        header: 'unchecked',
        isNew: files.sources.length === 0,
      };
      this.stored(saved);
      this.#hasEnded = this.#hasBacklog = false;
      this.#isFlushDue ||= this.#isFinished;
      this.#lineAtMs = performance.now();
      this.#trail = undefined;
      return this.#resume();
    });
  }

  async read(out: RecordOutput): Promise<SliceOutcome> {
    const run = this.#run;
    assert(run !== undefined, () => `${this.id} is read before it is restored`);
    if (this.#isFinished) await this.#options.ready;
    else if (!this.#isReady) return 'idle';
    return this.#follower.use(async () => {
      // A successor may have taken the files over meanwhile.
      if (this.#follower.user !== this.#user) return 'idle';
      try {
        return await this.#readSlice(run, out);
      } finally {
        for (const { file } of this.#follower.tracker.generations) file?.dropGrowth();
      }
    });
  }

  checkpoint(): SourceCheckpoint {
    return this.#run?.writer.checkpoint ?? new Map();
  }

  stored(checkpoint: SourceCheckpoint): void {
    this.#stored = checkpoint;
    this.#storedOffsets = undefined;
  }

  status(): SourceStatus {
    const { unreadBytes, problem = this.#refusals() } = this.#follower;
    return { pipeline: this.#options.pipeline.name, labels: this.#options.labels, unreadBytes, problem };
  }

  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    clearTimeout(this.#timer);
    this.#options.resources.keepReader(this.#forgetReaders, undefined);
    if (this.#follower.user === this.#user) await this.#follower.use(() => this.#reportAbandoned());
    if (this.#follower.user === this.#user) await this.#follower.close(this.#hasEnded);
    this.#options.onClosed?.(this.#hasEnded);
  }

  #refusals(): string | undefined {
    const refusals = this.#follower.tracker.generations.flatMap(({ entry, record }) =>
      entry && record.refusal ? `${record.path} ${record.refusal}` : [],
    );
    return refusals.join('; ') || undefined;
  }

  async #readSlice(run: Run, out: RecordOutput): Promise<SliceOutcome> {
    const follower = this.#follower;
    const { tracker } = follower;
    const { processor } = run;
    const { labels, resources } = this.#options;
    if (run.saved && !(await follower.prepareRestore())) return 'idle';
    if (run.saved) follower.restore(this.#startOf(run.saved));
    run.saved = undefined;
    if (this.#hasBacklog && !this.#keepReaders()) {
      clearTimeout(this.#timer);
      this.#timer = setTimeout(() => this.#handle?.wake(), resources.timings.pollMs);
      return 'idle';
    }
    const isFlushDue = this.#isFlushDue;
    const isFinished = this.#isFinished;
    const isOver = this.#goneAtMs !== undefined && this.#lingerMs() <= 0;
    if (isOver || (isFlushDue && !this.#hasBacklog)) follower.invalidate();
    if (!(await follower.refresh(this.#hasBacklog))) return 'idle';
    this.#isAtRest = isFlushDue || (isOver && this.#isGone() && this.#lingerMs() <= 0);
    if (run.header !== 'checked') run.header = await this.#readHeader(run);
    if (run.header === 'doubted') {
      follower.notice();
      return 'idle';
    }
    if (processor.lacksTimeFormat(out)) await this.#readTimeFormat(run);
    // A runtime deletes its oldest files, and rotates at any piece of a line.
    if (run.isNew && run.splitsLines && tracker.readable()[0]?.entry?.isLive === false) run.gaps.push(-Infinity);
    run.isNew = false;

    const consumer = new ProcessorFeed(run, out, labels, this.#sliceBytes);
    run.gaps.push(...follower.losses.gaps);
    consumer.catchUp();
    const read = processor.isBehind ? 'full' : await run.reading.readAll(tracker, consumer);
    const outcome = processor.isBehind && read !== 'stale' ? 'full' : read;
    if (consumer.hasTaken) this.#lineAtMs = performance.now();
    // The reader may be evicted before the next slice, which must then get further into a very long line.
    this.#sliceBytes = outcome === 'full' && !consumer.hasTaken && !out.isFull ? 2 * this.#sliceBytes : sliceBytes;
    for (const loss of follower.losses.take()) out.loss({ ...loss, labels });
    if (outcome === 'stale') follower.notice();
    const hasMore =
      outcome === 'full' || (outcome !== 'stale' && this.#hasBacklog) || (outcome === 'stale' && isFlushDue);
    this.#hasBacklog = outcome === 'full';
    this.#keepReaders();

    let waitMs = outcome === 'waiting' ? resources.timings.halfLineMs / 10 : Infinity;
    if (outcome === 'end' && !hasMore) {
      this.#goneAtMs = this.#isGone() ? (this.#goneAtMs ?? performance.now()) : undefined;
      const isDrained = tracker.generations.every((generation) => run.reading.incompleteBytes(generation) === 0);
      const isLast = this.#isAtRest && (isFinished || !isFlushDue);
      // A successor that was created during this slice would have the files, and no checkpoint for them.
      this.#hasEnded = isLast && isDrained && !follower.problem && follower.user === this.#user;
      // A line that waits for its line feed may belong to the unfinished record.
      const mayTimeOut = isDrained || this.#options.format !== 'plain';
      if (this.#isAtRest) consumer.flush(true);
      else if (run.gaps.length > 0) consumer.passGaps(Infinity);
      else if (mayTimeOut && this.#silenceMs(processor) <= 0) consumer.flush(false, performance.now() - this.#lineAtMs);
      if (processor.isBehind) this.#hasEnded = false;
      else if (isFlushDue && !this.#isFinished) this.#isFlushDue = false;
      waitMs = Math.min(
        mayTimeOut ? this.#silenceMs(processor) : Infinity,
        await this.#renewTrail(),
        this.#halfLineMs(run),
      );
      if (this.#goneAtMs !== undefined) waitMs = Math.min(waitMs, Math.max(this.#lingerMs(), resources.timings.pollMs));
    }
    run.writer.write(
      tracker.generations.map(({ record }) => record),
      processor.state(out.isTopicMasked),
    );
    clearTimeout(this.#timer);
    if (this.#hasEnded) return 'ended';
    if (waitMs < Infinity && !this.#isClosed)
      this.#timer = setTimeout(() => this.#handle?.wake(), Math.max(waitMs, resources.timings.debounceMs));
    return hasMore || processor.isBehind ? 'more' : 'idle';
  }

  /**
   * Restores a known log's positions without waiting for a slice, so that only unread files are held open and counted
   * as lag.
   */
  #resume(): Promise<void> {
    const run = this.#run;
    if (this.#isReady && run?.saved?.sources.length && this.#follower.user === this.#user && !this.#isClosed) {
      this.#follower.restore(run.saved);
      run.saved = undefined;
      this.#follower.notice();
    }
    return Promise.resolve();
  }

  #startOf(saved: TrackedFiles): TrackedFiles {
    const { path, startsAtEnd } = this.#options;
    const { endRecords = [] } = this.#follower;
    const live = endRecords.find(({ state }) => state === 'live');
    if (saved.sources.length > 0 || this.#isFinished || !live || !startsAtEnd?.(live)) return saved;
    if (this.#options.owners?.isOwnedByOther(path, live)) return saved;
    return { sources: [path], generations: endRecords };
  }

  /** Reads the CSV header if reading starts in the middle of a file. */
  async #readHeader({ processor, header }: Run): Promise<Run['header']> {
    const [first] = this.#follower.tracker.readable();
    const isNeeded = processor.needsHeader || header === 'doubted';
    if (!isNeeded || !first?.file || first.record.position.offset === 0) return 'checked';
    const { offset } = first.record.position;
    await processor.readHeader(linesAbove(first.file, this.#options.encoding, offset), offset > searchedBytesMax);
    return (await first.file.hasSeen()) ? 'checked' : 'doubted';
  }

  async #readTimeFormat({ processor }: Run): Promise<void> {
    const [first] = this.#follower.tracker.readable();
    if (!first?.file) return;
    const { offset } = first.record.position;
    const lines = offset === 0 ? [] : linesAbove(first.file, this.#options.encoding, offset);
    await processor.readTimeFormat(lines, offset > searchedBytesMax);
  }

  async #reportAbandoned(): Promise<void> {
    // Until the source is restored and ready, the positions of earlier runs are unknown.
    if (!this.#isReady || !this.#run) return;
    const { path } = this.#options;
    const follower = this.#follower;
    // A file may have been deleted because it was compressed, which only a full scan shows.
    const { holdsDeletedFiles } = follower.tracker;
    if (holdsDeletedFiles) follower.invalidate();
    const deleted = holdsDeletedFiles && (await follower.refresh()) ? follower.deleted : [];
    if (deleted.length === 0 && follower.losses.isEmpty) return;
    const { generations } = this.#startOf(filesOf(this.#stored, path));
    for (const loss of follower.losses.abandon(generations, deleted)) this.#user.lose(loss);
  }

  /** Returns false while the source must wait for a slot in the reader cache. */
  #keepReaders(): boolean {
    const { resources } = this.#options;
    if (!this.#hasBacklog) return resources.keepReader(this.#forgetReaders, undefined);
    const isBegunArchive = ({ file, record }: FileGeneration): boolean =>
      !!file?.isCompressed && record.position.offset > 0;
    const kind = this.#follower.tracker.readable().some(isBegunArchive) ? 'archive' : 'plain';
    return resources.keepReader(this.#forgetReaders, kind);
  }

  readonly #forgetReaders = (): void => {
    for (const generation of this.#follower.tracker.generations) this.#run?.reading.forget(generation);
  };

  #isGone(): boolean {
    const isNeeded = ({ entry, record }: FileGeneration): boolean =>
      entry !== undefined &&
      (entry.isLive || entry.isLent === true || record.owner !== undefined || this.#options.mayComeBack === true);
    return !this.#follower.problem && !this.#follower.tracker.generations.some(isNeeded);
  }

  /** Returns how much longer a log without a live file is followed. */
  #lingerMs(): number {
    const activeAtMs = this.#follower.tracker.generations.map((generation) => generation.activeAtMs);
    return Math.max(this.#goneAtMs ?? 0, ...activeAtMs) + this.#options.resources.timings.lingerMs - performance.now();
  }

  /** Returns how much longer an unfinished record waits for more lines. */
  #silenceMs({ flushAfterMs = Infinity }: LineProcessor): number {
    return this.#lineAtMs + flushAfterMs - performance.now();
  }

  /** Returns how much longer the end of a file waits for a line feed. A container's runtime always completes its line. */
  #lineFeedWaitMs({ entry }: FileGeneration, file: TailedFile): number {
    const { format, resources } = this.#options;
    if (entry?.isLive && format !== 'plain') return Infinity;
    const factor = entry?.isLive && file.facts.bytes % buffered.bytes === 0 ? buffered.waitFactor : 1;
    return factor * resources.timings.lastLineMs - file.quietMs;
  }

  /** Returns the time until an unterminated line is due to be read. */
  #halfLineMs({ reading }: Run): number {
    const { tracker } = this.#follower;
    const { halfLineMs } = this.#options.resources.timings;
    const waitsMs = tracker.readable().map((generation) => {
      const { file } = generation;
      if (!file || reading.incompleteBytes(generation) === 0) return Infinity;
      return tracker.isSuperseded(generation) ? halfLineMs - file.quietMs : this.#lineFeedWaitMs(generation, file);
    });
    return Math.min(...waitsMs);
  }

  /**
   * The trail finds the position again after an edit. An outdated trail repeats the lines since, and loses none.
   *
   * @returns the delay until the next attempt
   */
  async #renewTrail(): Promise<number> {
    const { resources, format } = this.#options;
    const live = this.#follower.tracker.readable().find(({ entry }) => entry?.isLive);
    if (!live?.file || format !== 'plain' || live.record.lacksLineFeed) return Infinity;
    const { position } = live.record;
    if (position.offset === 0 || position === this.#trail?.position) return Infinity;
    const gapMs = Math.max(resources.timings.pollMs, resources.logs * trailGapMs);
    const waitMs = (this.#trail?.atMs ?? -Infinity) + gapMs - performance.now();
    if (waitMs > 0) return waitMs;
    live.record.trail = (await trailAt(live.file, position)) ?? live.record.trail;
    this.#trail = { position, atMs: performance.now() };
    return Infinity;
  }
}
