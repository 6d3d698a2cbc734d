/**
 * Buffers the lines that `append` has read until the server confirms them, and resends them after each failure. Unlike
 * the agent, which rereads its files, `append` delivers a line that it has read even if the file is gone.
 *
 * The local checkpoint is a copy of the position, in case the server forgets the producer. It also holds the
 * unconfirmed lines in two cases, and the next run then counts how many of them the server has:
 *
 * - The files are read to their ends or the server stalls, and the run might be killed.
 * - A batch is about to be sent whose position the server cannot store, as at feature level 1.
 */
import { ByteBuffer } from '../../lib/base/byte-buffer.js';
import { RecordReader } from '../../lib/records/reader.js';
import type { RecordSetWriter } from '../../lib/records/writer.js';
import { nodePorts } from '../../client/common/ports.js';
import { BufferPool } from '../sending/buffer-pool.js';
import { ProducerLane } from '../sending/lane.js';
import { SavedLines, type LocalCheckpoints, type TailerCheckpoint } from './checkpoints.js';
import { TakenOverError } from './common/events.js';
import { PositionEncoder, savedPosition, sourceId, toStoredSource } from './position.js';
import type { FilesPosition, PositionEntries } from './position.js';
import type { LineSink, SinkWriter } from './sink.js';

interface PendingBatch {
  readonly records: RecordSetWriter | undefined;
  readonly lineCount: number;
  readonly valueBytes: number;
  /** The position after the batch. When an earlier run's lines are resent, only the last batch has one. */
  readonly files: FilesPosition | undefined;
  readonly entries: PositionEntries | undefined;
  /** The batch must be in the local checkpoint from before it is sent until it is confirmed. */
  needsSaving?: boolean;
  isSaved?: boolean;
}

const saveAfterMs = 1000;
/** In a backlog, lines are saved only when no batch is confirmed for this long. Saving them all would slow an import down. */
const hesitationMs = 100;

export class LineOutbox {
  /** The number of the first line that is not confirmed. */
  nextNumber = 0;
  /** The number of lines that an earlier run read and `resume` sent. */
  resumedLines = 0;
  /** The open batch takes no more lines. */
  isFull = false;
  /** The number of batches committed so far. */
  batchCount = 0;
  /** The caller writes the time or the attributes of the next line here. */
  readonly fields = new ByteBuffer(256);
  readonly #sink: LineSink;
  readonly #checkpoints: LocalCheckpoints | undefined;
  readonly #pool: BufferPool;
  readonly #encoder = new PositionEncoder();
  /** Labels that are written as attributes stay at the start of `fields`. */
  readonly #labelBytes: number;
  readonly #pending: PendingBatch[] = [];
  readonly #lane: ProducerLane<SinkWriter>;
  /** The error that ended the last writer. */
  #interruption: { readonly error: unknown } | undefined;
  /** The position that the server had when the run began. */
  #filesOnServer: FilesPosition | undefined;
  #sentCount = 0;
  #batchLinesMax = 0;
  #records: RecordSetWriter | undefined;
  #labelSet = 0;
  #valueBytes = 0;
  #lastEntries: PositionEntries | undefined;
  #confirmedFiles: FilesPosition | undefined;
  #saving: Promise<void> = Promise.resolve();
  #isSaveQueued = false;
  #saveTimer: NodeJS.Timeout | undefined;
  #hesitationTimer: NodeJS.Timeout | undefined;
  #failure: Error | undefined;
  #onChange = (): void => {};

  /**
   * @param checkpoints undefined for a run that will not be resumed
   * @param signal abandons the batches that are in flight
   */
  constructor(sink: LineSink, checkpoints: LocalCheckpoints | undefined, signal: AbortSignal) {
    this.#sink = sink;
    this.#checkpoints = checkpoints;
    this.#pool = new BufferPool(sink.batchBytes + 64 * 1024, { isShared: true });
    const labels = (sink.hasLabelSets ? undefined : sink.labels?.bytes) ?? Buffer.alloc(0);
    this.#labelBytes = labels.length;
    this.#addFields(labels);
    this.#lane = new ProducerLane({
      pool: this.#pool,
      clock: nodePorts.clock,
      openWriter: (closing) => this.#openWriter(closing),
      onOpened: ({ limits }) => {
        this.#batchLinesMax = limits.batchRecords;
        this.#sentCount = 0;
        this.#send();
      },
      onStored: () => this.#send(),
      onFailure: (error, wasOpen) => {
        if (!wasOpen) return this.#fail(error);
        this.#interruption = { error };
        this.#lane.open();
      },
    });
    signal.addEventListener('abort', () => this.#fail(signal.reason), { once: true });
  }

  get pendingLines(): number {
    return linesOf(this.#pending) + (this.#records?.recordCount ?? 0);
  }

  /**
   * Opens the sink, sends the lines left by an earlier run, and returns the position after them. The position is
   * undefined if none was saved, or if the producer has since appended without one.
   */
  async resume(): Promise<{ files: FilesPosition | undefined; hasLocalCopy: boolean }> {
    this.#lane.open();
    await this.#until(() => this.#batchLinesMax > 0);
    const onServer = this.#filesOnServer;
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

  /** Closes the open batch. A batch without lines only moves the position. */
  commit(files: FilesPosition | undefined): void {
    this.#enqueue(files);
    this.#send();
  }

  /**
   * Resolves when the first `batchCount` batches are stored. One caller may wait at a time. The batches that need the
   * local checkpoint share one write of it, which begins here.
   *
   * @throws the error that stopped the outbox, or the reason of the signal
   */
  confirmed(batchCount: number): Promise<void> {
    let savedFor: PendingBatch | undefined;
    return this.#until(() => {
      const next = this.#pending[this.#sentCount];
      if (next?.needsSaving && !next.isSaved && next !== savedFor) {
        savedFor = next;
        this.#saveInBackground(false);
      }
      return this.batchCount - this.#pending.length >= batchCount;
    });
  }

  /** Begins to write the unconfirmed lines to the local checkpoint, unless it has them. */
  saveLines(): void {
    const lacksLines = (): boolean => this.#pending.some(({ lineCount, isSaved }) => lineCount > 0 && !isSaved);
    if (this.#isSaveQueued || this.#checkpoints === undefined || !lacksLines()) return;
    this.#isSaveQueued = true;
    this.#saving = this.#saving.then(async () => {
      this.#isSaveQueued = false;
      if (lacksLines()) await this.#writeCheckpoint(true);
    });
    this.#saving.catch((error: unknown) => this.#fail(error));
  }

  /** Stops sending, and saves the unconfirmed lines for the next run. */
  close(): Promise<void> {
    this.#fail(new Error('the outbox is closed'));
    return this.#save(true);
  }

  async #until(condition: () => boolean): Promise<void> {
    for (;;) {
      if (this.#failure !== undefined) throw this.#failure;
      if (condition()) return;
      await new Promise<void>((resolve) => (this.#onChange = resolve));
    }
  }

  /**
   * Returns undefined if the local checkpoint does not match the server's records, or adds nothing to the server's
   * position.
   */
  async #unsentOf(
    { firstNumber, lines }: TailerCheckpoint,
    hasPosition: boolean,
  ): Promise<ReturnType<SavedLines['all']> | undefined> {
    const all = lines.all();
    const storedCount = this.nextNumber === 0 ? 0 : this.nextNumber - firstNumber;
    if (storedCount < 0 || storedCount > all.length || (hasPosition && storedCount === all.length)) return undefined;
    if (storedCount === 0) return all;
    // The numbers match, but another process may have used them for other lines. The token may lack the read permission
    // that this check needs.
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
    this.#hesitationTimer ??= this.#awaitHesitation();
  }

  #send(): void {
    const lane = this.#lane;
    if (lane.writer === undefined) return;
    const onStored = (): void => {
      this.#sentCount -= 1;
      this.#confirmFirst();
    };
    for (let batch; (batch = this.#pending[this.#sentCount]) !== undefined;) {
      const { records, valueBytes, entries } = batch;
      const nextNumber = this.nextNumber + linesOf(this.#pending.slice(0, this.#sentCount + 1));
      let position =
        entries && !batch.needsSaving ? toStoredSource(entries, nextNumber, this.#sink.checkpointLimits) : undefined;
      if (position && !lane.canHold({ id: sourceId, records, position })) position = undefined;
      batch.needsSaving = position === undefined && this.#checkpoints !== undefined;
      if (batch.needsSaving && !batch.isSaved) break;
      if (lane.commit({ id: sourceId, records, valueBytes, position, batching: 'alone', onStored }) !== undefined)
        this.#sentCount += 1;
      else if (this.#sentCount === 0) this.#confirmFirst();
      else break;
    }
    this.#onChange();
  }

  #confirmFirst(): void {
    const { lineCount, valueBytes, files } = this.#pending.shift() as PendingBatch;
    this.nextNumber += lineCount;
    this.#confirmedFiles = files;
    this.#sink.onStored(lineCount, valueBytes);
    clearTimeout(this.#hesitationTimer);
    this.#hesitationTimer = this.#pending.length > 0 ? this.#awaitHesitation() : undefined;
    this.#saveLater();
  }

  /** After a failure, the new writer's record number shows which pending batches are stored. The others are resent. */
  async #openWriter(signal: AbortSignal): Promise<SinkWriter> {
    const interruption = this.#interruption;
    const writer = await (interruption ? this.#sink.reopen(interruption.error, signal) : this.#sink.open(signal));
    if (signal.aborted) return writer;
    try {
      while (this.#pending.length > 0 && this.nextNumber < writer.nextNumber) this.#confirmFirst();
      if (interruption && writer.nextNumber !== 0 && writer.nextNumber !== this.nextNumber) throw interruption.error;
      this.nextNumber = writer.nextNumber;
      // A producer that the server has forgotten begins at 0 again, which the local checkpoint must know first.
      if (interruption) await this.#save(true);
      else this.#filesOnServer = savedPosition(writer);
      return writer;
    } catch (error) {
      writer.close();
      throw error;
    }
  }

  #fail(error: unknown): void {
    this.#failure ??= error as Error;
    clearTimeout(this.#saveTimer);
    clearTimeout(this.#hesitationTimer);
    this.#lane.close();
    this.#onChange();
  }

  #awaitHesitation(): NodeJS.Timeout {
    return setTimeout(() => {
      this.#hesitationTimer = undefined;
      // Each write repeats all pending lines, so a slow server must not cause a write per batch.
      const savedCount = this.#pending.filter(({ isSaved }) => isSaved).length;
      if (this.#failure === undefined && 2 * savedCount <= this.#pending.length) this.saveLines();
    }, hesitationMs);
  }

  #saveLater(): void {
    if (this.#failure !== undefined) return;
    const [oldest] = this.#pending;
    this.#saveTimer ??= setTimeout(() => {
      this.#saveTimer = undefined;
      this.#saveInBackground(this.#pending[0] === oldest);
    }, saveAfterMs);
  }

  #saveInBackground(withLines: boolean): void {
    this.#save(withLines).catch((error: unknown) => this.#fail(error));
  }

  /** @param withLines saves the pending lines even if none of them needs it */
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
