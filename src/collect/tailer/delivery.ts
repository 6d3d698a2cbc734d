/**
 * Brings lines to a sink. As in the agent, each batch is stored together with the position behind it, so the server says where the
 * next run goes on.
 *
 * The local checkpoint is a copy that is written lazily, for a producer that the server forgets. It also holds lines in two cases:
 * while the server confirms nothing, since their file may be gone by the next run; and before a batch is sent whose position the
 * server cannot take, as at feature level 1. The next run then counts how many of them the server has.
 */
import { ByteBuffer } from '../../lib/base/byte-buffer.js';
import { RecordReader } from '../../lib/records/reader.js';
import type { RecordSetWriter } from '../../lib/records/writer.js';
import { nodePorts } from '../../client/common/ports.js';
import { Batcher } from '../sending/batcher.js';
import { BufferPool } from '../sending/buffer-pool.js';
import type { Edits } from '../sending/checkpoint-entries.js';
import { SavedLines } from './checkpoints.js';
import type { Checkpoints, TailerCheckpoint } from './checkpoints.js';
import { TakenOverError } from './events.js';
import { PositionEncoder, ServerPosition } from './position.js';
import type { FilesPosition, PositionEntries } from './position.js';
import type { Sink, SinkWriter } from './sink.js';

interface PendingBatch {
  readonly records: RecordSetWriter | undefined;
  readonly lineCount: number;
  readonly valueBytes: number;
  /** The position behind it is unknown for all but the last batch of an earlier run's lines. */
  readonly files: FilesPosition | undefined;
  readonly entries: PositionEntries | undefined;
  /** The local checkpoint must have it before it is sent, and until it is confirmed. */
  needsSaving?: boolean;
  isSaved?: boolean;
}

const saveAfterMs = 1000;

export class Delivery {
  /** The number of the first line that is not confirmed. */
  nextNumber = 0;
  /** Lines that an earlier run has read and `resume` has sent. */
  resumedLines = 0;
  /** The open batch takes no more lines. */
  isFull = false;
  /** How many batches were committed so far. */
  batchCount = 0;
  /** The caller writes the time or the attributes of the next line here. */
  readonly fields = new ByteBuffer(256);
  readonly #sink: Sink;
  readonly #checkpoints: Checkpoints | undefined;
  readonly #signal: AbortSignal;
  readonly #pool: BufferPool;
  readonly #encoder = new PositionEncoder();
  /** Labels that are written as attributes stay at the start of `fields`. */
  readonly #labelBytes: number;
  readonly #pending: PendingBatch[] = [];
  /** Undefined after a failure, until the sink is open again. */
  #session: { readonly batcher: Batcher; readonly position: ServerPosition } | undefined;
  #sentCount = 0;
  #batchLinesMax = 0;
  #records: RecordSetWriter | undefined;
  #labelSet = 0;
  #valueBytes = 0;
  #lastEntries: PositionEntries | undefined;
  #confirmedFiles: FilesPosition | undefined;
  #saving: Promise<void> = Promise.resolve();
  #saveTimer: NodeJS.Timeout | undefined;
  #failure: Error | undefined;
  #onChange = (): void => {};

  /**
   * @param checkpoints undefined for a run that nobody will resume
   * @param signal gives up on the batches that are in flight
   */
  constructor(sink: Sink, checkpoints: Checkpoints | undefined, signal: AbortSignal) {
    this.#sink = sink;
    this.#checkpoints = checkpoints;
    this.#signal = signal;
    this.#pool = new BufferPool(sink.batchBytes + 64 * 1024, { isShared: true });
    const labels = (sink.hasLabelSets ? undefined : sink.labels?.bytes) ?? Buffer.alloc(0);
    this.#labelBytes = labels.length;
    this.#addFields(labels);
    signal.addEventListener('abort', () => this.#fail(signal.reason), { once: true });
  }

  /** Lines that were added and are not confirmed. */
  get pendingLines(): number {
    return linesOf(this.#pending) + (this.#records?.recordCount ?? 0);
  }

  /**
   * Opens the sink, sends the lines that an earlier run has left, and answers the position behind them. That is undefined when there
   * is none, or when the producer has appended without it since.
   */
  async resume(): Promise<{ files: FilesPosition | undefined; hasLocalCopy: boolean }> {
    const writer = await this.#sink.open(this.#signal);
    this.nextNumber = writer.nextNumber;
    const onServer = this.#beginSession(writer).savedAt(this.nextNumber);
    const local = await this.#checkpoints?.load();
    if (local === undefined) return { files: onServer, hasLocalCopy: false };
    const rest = await this.#unsentOf(local, onServer !== undefined);
    if (rest === undefined) return { files: onServer, hasLocalCopy: true };
    this.resumedLines = rest.length;
    for (const { value, fields } of rest) {
      if (this.isFull) this.commit(undefined);
      this.#addFields(fields);
      this.add(value, 0, value.length);
    }
    if (rest.length > 0) await this.begin(local.files);
    await this.confirmed(this.batchCount);
    return { files: local.files, hasLocalCopy: true };
  }

  /** Saves where a run begins, so that the next one knows which files are new, even if the server stores nothing of this one. */
  begin(files: FilesPosition): Promise<void> {
    this.#enqueue(files);
    return this.#save(true);
  }

  add(buffer: Buffer, start: number, end: number): void {
    const records = this.#records ?? this.#openBatch();
    records.write(this.#labelSet, buffer, start, end, this.fields);
    this.fields.length = this.#labelBytes;
    this.#valueBytes += end - start;
    this.isFull = records.recordCount >= this.#batchLinesMax || records.payloadBytes >= this.#sink.batchBytes;
  }

  /** Closes the open batch. One without lines only moves the position. */
  commit(files: FilesPosition | undefined): void {
    this.#enqueue(files);
    this.#send();
  }

  /**
   * Resolves when the first `batchCount` batches are stored. One caller may wait at a time. The batches that need the local
   * checkpoint share one write of it, which begins here.
   *
   * @throws why nothing more can be stored, or the reason of the signal
   */
  async confirmed(batchCount: number): Promise<void> {
    let savedFor: PendingBatch | undefined;
    for (;;) {
      if (this.#failure !== undefined) throw this.#failure;
      const next = this.#pending[this.#sentCount];
      if (next?.needsSaving && !next.isSaved && next !== savedFor) {
        savedFor = next;
        this.#saveInBackground(false);
      }
      if (this.batchCount - this.#pending.length >= batchCount) return;
      await new Promise<void>((resolve) => (this.#onChange = resolve));
    }
  }

  /** Sends nothing more, and leaves what is not confirmed to the next run. */
  close(): Promise<void> {
    this.#fail(new Error('the delivery is closed'));
    return this.#save(true);
  }

  /** Undefined when the local checkpoint does not fit the server's records, or adds nothing to the server's position. */
  async #unsentOf(
    { firstNumber, lines }: TailerCheckpoint,
    hasPosition: boolean,
  ): Promise<ReturnType<SavedLines['all']> | undefined> {
    const all = lines.all();
    const storedCount = this.nextNumber === 0 ? 0 : this.nextNumber - firstNumber;
    if (storedCount < 0 || storedCount > all.length || (hasPosition && storedCount === all.length)) return undefined;
    if (storedCount === 0) return all;
    // The numbers fit, but another process may have used them for other lines. A token need not have the right to find out.
    const stored = await this.#sink.lastValues().catch((error: unknown) => {
      if (!hasPosition) throw error;
    });
    const isSame = stored?.reverse().every((value, back) => all[storedCount - 1 - back]?.value.equals(value) ?? true);
    return isSame ? all.slice(storedCount) : undefined;
  }

  #addFields(bytes: Buffer): void {
    this.fields.reserve(bytes.length);
    this.fields.copy(bytes, 0, bytes.length);
  }

  #openBatch(): RecordSetWriter {
    const { labels, hasLabelSets } = this.#sink;
    const records = (this.#records = this.#pool.take());
    if (labels !== undefined && hasLabelSets) this.#labelSet = records.labelSet(labels.bytes);
    return records;
  }

  #enqueue(files: FilesPosition | undefined): void {
    const records = this.#records;
    const entries = files && this.#checkpoints && this.#encoder.encode(files);
    if (records === undefined && entries === this.#lastEntries) return;
    this.#pending.push({ records, lineCount: records?.recordCount ?? 0, valueBytes: this.#valueBytes, files, entries });
    this.batchCount += 1;
    this.#lastEntries = entries;
    this.#records = undefined;
    this.#valueBytes = 0;
    this.isFull = false;
    this.#saveLater();
  }

  #beginSession(writer: SinkWriter): ServerPosition {
    const batcher = new Batcher({
      writer,
      pool: this.#pool,
      clock: nodePorts.clock,
      onStored: () => {
        this.#sentCount -= 1;
        this.#confirmFirst();
        this.#send();
      },
      onFailure: (failure) => void this.#recover(failure).catch((error: unknown) => this.#fail(error)),
    });
    this.#session = { batcher, position: new ServerPosition(writer.saved, this.#sink.checkpointLimits) };
    this.#batchLinesMax = writer.limits.batchRecords;
    this.#sentCount = 0;
    return this.#session.position;
  }

  #send(): void {
    if (this.#session === undefined || this.#failure !== undefined) return;
    const { batcher, position } = this.#session;
    for (let batch; (batch = this.#pending[this.#sentCount]) !== undefined;) {
      const { records, entries } = batch;
      const nextNumber = this.nextNumber + linesOf(this.#pending.slice(0, this.#sentCount + 1));
      const fits = (edits: Edits): boolean => batcher.canHold({ records, edits });
      const edits = entries && !batch.needsSaving ? position.move(entries, nextNumber, fits) : undefined;
      batch.needsSaving = edits === undefined && this.#checkpoints !== undefined;
      if (batch.needsSaving && !batch.isSaved) break;
      if (records !== undefined || edits?.size) {
        batcher.addAlone({ records, edits: edits ?? new Map<string, Buffer>() });
        this.#sentCount += 1;
      } else if (this.#sentCount === 0) this.#confirmFirst();
      else break;
    }
    this.#onChange();
  }

  #confirmFirst(): void {
    const { lineCount, valueBytes, files } = this.#pending.shift() as PendingBatch;
    this.nextNumber += lineCount;
    this.#confirmedFiles = files;
    this.#sink.onStored(lineCount, valueBytes);
    this.#saveLater();
  }

  /** The new writer says which of the pending batches are stored, and gets the others. */
  async #recover(failure: unknown): Promise<void> {
    this.#endSession();
    const writer = await this.#sink.reopen(failure, this.#signal);
    if (this.#failure !== undefined) return writer.close();
    while (this.#pending.length > 0 && this.nextNumber < writer.nextNumber) this.#confirmFirst();
    if (writer.nextNumber !== 0 && writer.nextNumber !== this.nextNumber) throw failure;
    // A producer that the server has forgotten begins at 0 again, which the local checkpoint must know first.
    this.nextNumber = writer.nextNumber;
    await this.#save(true);
    this.#beginSession(writer);
    this.#send();
  }

  #endSession(): void {
    this.#session?.batcher.close();
    this.#session = undefined;
  }

  #fail(error: unknown): void {
    this.#failure ??= error as Error;
    clearTimeout(this.#saveTimer);
    this.#endSession();
    this.#onChange();
  }

  #saveLater(): void {
    if (this.#failure !== undefined) return;
    const [oldest] = this.#pending;
    this.#saveTimer ??= setTimeout(() => {
      this.#saveTimer = undefined;
      const isStalled = this.#pending[0] === oldest;
      this.#saveInBackground(isStalled);
      if (!isStalled) this.#saveLater();
    }, saveAfterMs);
  }

  #saveInBackground(withLines: boolean): void {
    this.#save(withLines).catch((error: unknown) => this.#fail(error));
  }

  /** @param withLines saves the pending lines also if none of them needs it */
  #save(withLines: boolean): Promise<void> {
    return (this.#saving = this.#saving.then(() => this.#writeCheckpoint(withLines)));
  }

  async #writeCheckpoint(withLines: boolean): Promise<void> {
    const checkpoints = this.#checkpoints;
    const pending = this.#pending;
    if (!withLines && pending.at(-1)?.isSaved) return;
    const batches = withLines || pending.some((batch) => batch.needsSaving || batch.isSaved) ? [...pending] : [];
    const files = batches.length > 0 ? batches.at(-1)?.files : this.#confirmedFiles;
    if (checkpoints === undefined || files === undefined) return;
    const checkpoint = { firstNumber: this.nextNumber, lines: this.#savedLinesOf(batches), files };
    try {
      await checkpoints.save(checkpoint);
    } catch (error) {
      // A run that this one has fenced may write its copy once more.
      if (!(error instanceof TakenOverError) || !(await this.#sink.isCurrent())) throw error;
      await checkpoints.load();
      await checkpoints.save(checkpoint);
    }
    for (const batch of batches) batch.isSaved = true;
    this.#send();
  }

  #savedLinesOf(batches: readonly PendingBatch[]): SavedLines {
    const lines = new SavedLines();
    lines.values.reserve(batches.reduce((sum, batch) => sum + batch.valueBytes + 4 * batch.lineCount, 0));
    for (const { payload } of batches.flatMap(({ records }) => records ?? []))
      for (const record = new RecordReader().open(payload, true); record.next();) {
        record.enter();
        lines.add(payload, record.valueStart, record.valueEnd, record.valueEnd + this.#labelBytes, record.numberStart);
      }
    return lines;
  }
}

const linesOf = (batches: readonly PendingBatch[]): number => batches.reduce((sum, batch) => sum + batch.lineCount, 0);
