import { types } from 'node:util';
import { asError } from '../../lib/base/errors.js';
import { Codec } from '../../lib/base/ports/compressor.js';
import { storedZstdFrame, zstdBytesMax } from '../../lib/zstd/frame.js';
import { AppendSession } from './append-session.js';
import { BatchBuffer, type RecordInput } from './batch-buffer.js';
import type { Labelling } from './labels.js';
import { checkRecord, type ServerRecordLimits } from './record-limits.js';
import { ClientError } from '../common/errors.js';
import { wrongType } from '../wire/input.js';
import { HeaderWriter, type AppendRequestHeader, type AppendTarget } from '../wire/request-header.js';
import { abortError } from '../common/retry.js';
import type { AppendResponseMessage } from '../../lib/proto/hot-messages.js';
import type { ClientClock, ClientCompressor } from '../common/ports.js';
import type { SessionCalls } from './session-calls.js';

/** Where a record was stored. */
export interface AppendResult {
  readonly seq: number;
  readonly streamEpoch: number;
  readonly lsn: number;
  /** The time the server gave to the record, in milliseconds since the Unix epoch. */
  readonly appendTimeMs: number;
  /** Whether the record had been stored before, by an attempt whose response was lost. */
  readonly repeated: boolean;
}

/** Settings of an appender that have a default. */
export interface AppenderLimits {
  /** A batch is closed before it has more encoded bytes than this; a larger record goes alone. */
  readonly batchBytesMax: number;
  /**
   * A batch that has to wait for others anyway may grow to this size, if it is expected to compress to within
   * `batchBytesMax`. Setting only `batchBytesMax` sets both limits.
   */
  readonly backlogBatchBytesMax: number;
  readonly batchRecordsMax: number;
  /** The maximum number of batches that await a response. Without a producer, the limit is always 1. */
  readonly inFlightBatchesMax: number;
  /**
   * While servers are busy, a batch with fewer encoded bytes gathers more records until one in flight is answered. The
   * value 1 disables this.
   */
  readonly gatherBytes: number;
  /**
   * The maximum size of the encoded records that are accepted and not yet acknowledged. Beyond it, `append` refuses
   * records.
   */
  readonly pendingBytesMax: number;
  readonly pendingRecordsMax: number;
  /** All pending records fail when no batch was stored for so long. */
  readonly giveUpAfterMs: number;
}

/** The dependencies of an appender, which `LogboomClient.appender` assembles. */
export interface AppenderSetup {
  readonly calls: SessionCalls;
  readonly target: AppendTarget;
  readonly limits: AppenderLimits;
  readonly recordLimits: ServerRecordLimits;
  /** Warns of the fields of a record that are not stored. */
  readonly checkFields: (record: RecordInput) => void;
  readonly onSecondArgument: (given: unknown) => void;
  readonly labelling: Labelling;
  readonly codec: Codec;
  readonly compressor: ClientCompressor;
  readonly nextRecordNumber: number;
  readonly expectedNextSeq: number | undefined;
  /**
   * Creates a new producer with an id of the same length. Only an appender that generated its own producer has this
   * function.
   */
  readonly nextProducer: (() => AppendTarget['producer']) | undefined;
  readonly signal: AbortSignal | undefined;
  /**
   * Reports that the client need not close the appender any more, because it is closed or its failure has been
   * reported. The appender may call this more than once.
   */
  readonly onRelease: () => void;
  readonly onInterruption: ((error: Error) => void) | undefined;
  readonly onResumption: (() => void) | undefined;
}

/** Smaller batches are not worth the codec's own bytes and time. */
const compressBytesMin = 512;
/** A codec must save a tenth. */
const compressedShareMax = 0.9;
/** After that many batches at most, incompressible data is given another try. */
const skippedBatchesMax = 64;
/**
 * Servers forget a producer a week after its last record (`producers.expiryMs`), and would then see a gap before its
 * next record. An appender that generated its producer therefore replaces it after this much idle time. It does not do
 * so sooner, because a stream has a limit on the number of producers.
 */
const producerAgeMsMax = 6 * 24 * 3_600_000;
const initialCapacityBytes = 64 * 1024;
const keptBuffersMax = 8;

type Resolve = (result: AppendResult) => void;
type Reject = (error: Error) => void;

interface PendingBatch {
  readonly requestId: number;
  readonly recordCount: number;
  readonly payloadBytes: number;
  readonly valueBytes: number;
  request: Buffer | undefined;
  /** The array is indexed by position in the batch, and has holes for records that were appended without a promise. */
  readonly resolves: Resolve[];
  readonly rejects: Reject[];
  buffer: BatchBuffer | undefined;
}

// A Promise's executor runs synchronously, so one shared executor can capture its functions without a closure per
// record.
let capturedResolve: Resolve;
let capturedReject: Reject;
const capture = (resolve: Resolve, reject: Reject): void => {
  capturedResolve = resolve;
  capturedReject = reject;
};

/**
 * Appends records to one stream, in order, and batches them automatically. With nothing in flight, a record is sent at
 * the end of the current turn of the event loop. Records that arrive while batches are in flight are pipelined or, if
 * servers are busy, gathered until a response arrives (see {@link AdaptiveBatching}).
 *
 * `LogboomClient.appender` creates an appender. Unless numbering is switched off, records are numbered for a producer,
 * and each is stored exactly once and in order, whatever happens to connections and servers. A refusal that no retry
 * can change (fenced, stream deleted, conditional append failed, ...) fails the appender. Every pending record and
 * every later call is then rejected with that error, because no record may overtake a refused one.
 */
export class Appender {
  readonly #setup: AppenderSetup;
  readonly #clock: ClientClock;
  #target: AppendTarget;
  #header: HeaderWriter;
  readonly #session: AppendSession<PendingBatch>;
  readonly #freeBuffers: BatchBuffer[] = [];
  #open: BatchBuffer;
  #resolves: Resolve[] = [];
  #rejects: Reject[] = [];
  #requestId = 0;
  #nextRecordNumber: number;
  #expectedNextSeq: number | undefined;
  #pendingBytes = 0;
  #flushScheduled = false;
  #skipBatches = 0;
  #skipStep = 0;
  /** The ratio that compression reached on the last batch that was tried. */
  #compressionRatio = 1;
  #failure: Error | undefined;
  /** The failure of records that were enqueued without a promise. The next flush reports it. */
  #unreported: Error | undefined;
  #closing = false;
  #closed = false;
  #settledAtMs: number;
  #readyWaiters: (() => void)[] = [];
  #acceptedRecords = 0;
  #settledRecords = 0;
  readonly #flushWaiters: { readonly acceptedRecords: number; readonly resolve: () => void }[] = [];
  #appendedRecords = 0;
  #appendedBytes = 0;
  #firstSeq: number | undefined;
  #lastSeq: number | undefined;
  readonly #onAbort: () => void;

  constructor(setup: AppenderSetup) {
    this.#setup = setup;
    this.#clock = setup.calls.connection.clock;
    this.#settledAtMs = this.#clock.wallMs();
    this.#target = setup.target;
    this.#header = new HeaderWriter(setup.target);
    this.#nextRecordNumber = setup.nextRecordNumber;
    this.#expectedNextSeq = setup.expectedNextSeq;
    this.#open = this.#takeBuffer();
    const inFlightBatchesMax = setup.target.producer === undefined ? 1 : setup.limits.inFlightBatchesMax;
    this.#session = new AppendSession<PendingBatch>(
      setup.calls,
      {
        stream: setup.target.stream,
        idempotent: setup.target.producer !== undefined,
        inFlightBatchesMax,
        gatherBytes: setup.limits.gatherBytes,
        giveUpAfterMs: setup.limits.giveUpAfterMs,
        idleMsMax: 30_000,
      },
      {
        stored: (batch, response) => this.#stored(batch, response),
        failed: (batch, error, fatal) => this.#batchFailed(batch, error, fatal),
        interrupted: (cause) => this.#notify(() => setup.onInterruption?.(cause)),
        resumed: () => this.#notify(() => setup.onResumption?.()),
        mayGo: () => this.#sendLater(),
      },
    );
    this.#onAbort = () => this.abort(abortError(setup.signal as AbortSignal));
    setup.signal?.addEventListener('abort', this.#onAbort, { once: true });
  }

  get stream(): string {
    return this.#setup.target.stream;
  }
  /** The number that the next record gets in the producer's numbering. */
  get nextRecordNumber(): number {
    return this.#nextRecordNumber;
  }
  /** The producer that the records are numbered for; undefined when that was switched off. */
  get producer(): { readonly id: string; readonly epoch: number } | undefined {
    return this.#target.producer;
  }
  /** The number of records that are accepted and have no response yet. */
  get pendingRecords(): number {
    return this.#acceptedRecords - this.#settledRecords;
  }
  get pendingBytes(): number {
    return this.#pendingBytes;
  }
  /**
   * The number of records that this appender has stored. `firstSeq` and `lastSeq` are the positions of the first and
   * the last.
   */
  get appendedRecords(): number {
    return this.#appendedRecords;
  }
  /** The total size of the stored records' values. */
  get appendedBytes(): number {
    return this.#appendedBytes;
  }
  get firstSeq(): number | undefined {
    return this.#firstSeq;
  }
  get lastSeq(): number | undefined {
    return this.#lastSeq;
  }
  /** Whether `append` would refuse with APPENDER_FULL. */
  get full(): boolean {
    const { limits } = this.#setup;
    return this.#pendingBytes >= limits.pendingBytesMax || this.pendingRecords >= limits.pendingRecordsMax;
  }

  /**
   * Appends one record. Resolves when it is stored as durably as the server promises.
   *
   * @throws LogboomError RECORD_TOO_LARGE, ATTRIBUTES_TOO_LARGE at once, without affecting other records; or the error
   *   that failed the appender
   * @throws TypeError at once for a field of a wrong type, also without affecting other records
   * @throws ClientError APPENDER_FULL: see {@link ready}; OUTCOME_UNKNOWN without a producer; CLOSED
   */
  append(record: RecordInput): Promise<AppendResult>;
  append(record: RecordInput, ignored?: unknown): Promise<AppendResult> {
    const refusal = this.#refusal();
    if (refusal) return Promise.reject(refusal);
    try {
      if (ignored !== undefined) this.#setup.onSecondArgument(ignored);
      this.#setup.checkFields(record);
      this.#batchWithSpace(this.#open.measure(record)).add(record);
    } catch (error) {
      return Promise.reject(asError(error));
    }
    const index = this.#open.recordCount - 1;
    const promise = new Promise<AppendResult>(capture);
    this.#resolves[index] = capturedResolve;
    this.#rejects[index] = capturedReject;
    this.#accepted();
    return promise;
  }

  /**
   * Appends one record without a promise of its own, for bulk loads in which {@link flush} reports failures. Throws the
   * errors with which `append` would reject immediately.
   */
  enqueue(record: RecordInput): void {
    const refusal = this.#refusal();
    if (refusal) throw refusal;
    this.#setup.checkFields(record);
    this.#batchWithSpace(this.#open.measure(record)).add(record);
    this.#accepted();
  }

  /** Enqueues a record whose value is the bytes `[start, end)` of a buffer. */
  enqueueBytes(source: Buffer, start: number, end: number): void {
    const refusal = this.#refusal();
    if (refusal) throw refusal;
    checkRange(source, start, end);
    this.#batchWithSpace(this.#open.measureBytes(end - start)).addBytes(source, start, end);
    this.#accepted();
  }

  /**
   * Resolves when the appender has capacity again or has failed, which the next call reports. Another caller may use
   * the capacity first, so loop: `while (appender.full) await appender.ready()`.
   */
  async ready(): Promise<void> {
    while (this.full && !this.#failure && !this.#closed)
      await new Promise<void>((resolve) => this.#readyWaiters.push(resolve));
  }

  /**
   * Sends the pending records and resolves when everything appended before is answered.
   *
   * @throws the error that failed the appender, or the first failure of an enqueued record since the last flush
   */
  async flush(): Promise<void> {
    if (this.#open.recordCount > 0) this.#seal();
    const acceptedRecords = this.#acceptedRecords;
    if (this.#settledRecords < acceptedRecords)
      await new Promise<void>((resolve) => this.#flushWaiters.push({ acceptedRecords, resolve }));
    const error = this.#failure ?? this.#unreported;
    this.#unreported = undefined;
    this.#failureReported();
    if (error) throw error;
  }

  /**
   * Flushes and ends the session; from now on `append` refuses with CLOSED. Rejects as `flush` does, but closes the
   * appender in any case.
   */
  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closing = true;
    try {
      await this.flush();
    } finally {
      this.#end();
    }
  }

  /** Ends at once: pending records are rejected, though some of them may still be stored. */
  abort(reason: Error = new ClientError('CLOSED', 'the appender was aborted')): void {
    this.#fail(reason);
    this.#end();
  }

  #refusal(): Error | undefined {
    if (this.#failure) {
      this.#failureReported();
      return this.#failure;
    }
    if (this.#closing || this.#closed) return new ClientError('CLOSED', 'the appender is closed');
    if (!this.full) return undefined;
    const message = `${this.pendingRecords} records with ${this.#pendingBytes} bytes are pending; the appender is full, so await ready() first`;
    return new ClientError('APPENDER_FULL', message);
  }

  /** Closes the open batch when a record of that many bytes does not fit, and returns the batch to add the record to. */
  #batchWithSpace(encodedBytes: number): BatchBuffer {
    const { limits, recordLimits } = this.#setup;
    const open = this.#open;
    checkRecord(open, recordLimits);
    // A batch with label sets is sent as a zstd frame, even if the frame is larger.
    const isFramed = open.hasLabelSets || open.measuredLabelSet !== undefined;
    const bytes = isFramed ? zstdBytesMax(open.payloadBytes + encodedBytes) : open.payloadBytes + encodedBytes;
    if (open.recordCount > 0 && (open.recordCount >= limits.batchRecordsMax || bytes > this.#batchBytesMax())) {
      this.#seal();
      const movedBytes = this.#open.copyMeasure(open);
      this.#pendingBytes += movedBytes;
    } else this.#pendingBytes += encodedBytes;
    return this.#open;
  }

  /**
   * Batches keep their usual size while the pipeline has capacity, because a single large batch would make client and
   * servers wait for each other.
   */
  #batchBytesMax(): number {
    const { batchBytesMax, backlogBatchBytesMax, inFlightBatchesMax } = this.#setup.limits;
    if (this.#session.unsettledCount < inFlightBatchesMax) return batchBytesMax;
    return Math.max(batchBytesMax, Math.min(backlogBatchBytesMax, batchBytesMax * this.#compressionRatio));
  }

  #accepted(): void {
    this.#acceptedRecords += 1;
    if (!this.#flushScheduled) this.#scheduleFlush();
  }

  /**
   * Flushes at the end of this turn of the event loop, after all promise reactions. One batch then holds the records
   * from the running code, and those from callers that the latest responses woke.
   */
  #scheduleFlush(): void {
    this.#flushScheduled = true;
    this.#setup.calls.connection.options.ports.endTurn(this.#flushOpenBatch);
  }

  readonly #flushOpenBatch = (): void => {
    this.#flushScheduled = false;
    if (this.#open.recordCount === 0 || this.#failure) return;
    if (this.#session.hasRoom(this.#open.payloadBytes)) this.#seal();
  };

  /** Closes the open batch and hands it to the session. */
  #seal(): void {
    if (this.#session.unsettledCount === 0 && this.#clock.wallMs() - this.#settledAtMs > producerAgeMsMax)
      this.#renewProducer();
    const buffer = this.#open;
    this.#requestId += 1;
    const batch: PendingBatch = {
      requestId: this.#requestId,
      recordCount: buffer.recordCount,
      payloadBytes: buffer.payloadBytes,
      valueBytes: buffer.valueBytes,
      request: undefined,
      resolves: this.#resolves,
      rejects: this.#rejects,
      buffer,
    };
    const firstRecordNumber = this.#nextRecordNumber;
    const expectedNextSeq = this.#expectedNextSeq;
    this.#nextRecordNumber += buffer.recordCount;
    if (expectedNextSeq !== undefined) this.#expectedNextSeq = expectedNextSeq + buffer.recordCount;
    this.#resolves = [];
    this.#rejects = [];
    this.#open = this.#takeBuffer();
    this.#encode(batch, buffer, firstRecordNumber, expectedNextSeq);
    this.#session.offer(batch);
  }

  /** The producer can be replaced safely, because all earlier records have their responses. */
  #renewProducer(): void {
    const producer = this.#setup.nextProducer?.();
    if (producer === undefined) return;
    this.#target = { ...this.#target, producer };
    this.#header = new HeaderWriter(this.#target);
    this.#nextRecordNumber = 0;
  }

  #encode(
    batch: PendingBatch,
    buffer: BatchBuffer,
    firstRecordNumber: number,
    expectedNextSeq: number | undefined,
  ): void {
    const header = (codec: Codec, payloadBytes: number): AppendRequestHeader => ({
      requestId: batch.requestId,
      firstRecordNumber,
      expectedNextSeq,
      codec,
      recordCount: batch.recordCount,
      uncompressedBytes: batch.payloadBytes,
      payloadBytes,
    });
    const uncompressed = (): Buffer => {
      const end = buffer.headroomBytes;
      const start = this.#header.writeBefore(buffer.out.bytes, end, header(Codec.none, batch.payloadBytes));
      return buffer.out.bytes.subarray(start, buffer.out.length);
    };
    const { hasLabelSets } = buffer;
    const codec = hasLabelSets ? Codec.zstdLabels : Codec.zstd;
    const finish = (compressed: Uint8Array): void => {
      const isWorthIt = this.#worthCompressing(compressed.length, batch.payloadBytes);
      if (!isWorthIt && !hasLabelSets) batch.request = uncompressed();
      else {
        const request = Buffer.allocUnsafe(this.#header.bytesMax + compressed.length);
        const start = this.#header.writeBefore(request, this.#header.bytesMax, header(codec, compressed.length));
        request.set(compressed, this.#header.bytesMax);
        batch.request = request.subarray(start);
        this.#recycle(batch);
      }
    };
    if (!hasLabelSets && !this.#compresses(batch.payloadBytes)) {
      batch.request = uncompressed();
      return;
    }
    const { compressor } = this.#setup;
    const now = compressor.compressNow(buffer.payload);
    if (now) return finish(now);
    void compressor
      .compress(codec, buffer.payload)
      .then(finish, (error: unknown) => {
        // The server also accepts the uncompressed batch, so the failure costs only bytes.
        this.#setup.calls.connection.options.logger.warn('compression failed, sending uncompressed', { error });
        if (hasLabelSets) finish(storedZstdFrame(buffer.payload));
        else batch.request = uncompressed();
      })
      .finally(() => this.#session.pump());
  }

  #compresses(payloadBytes: number): boolean {
    if (this.#setup.codec === Codec.none || payloadBytes < compressBytesMin) return false;
    if (this.#skipBatches === 0) return true;
    this.#skipBatches -= 1;
    return false;
  }

  /** Returns whether compression saved enough, and backs off exponentially from data that does not shrink. */
  #worthCompressing(compressedBytes: number, payloadBytes: number): boolean {
    const worth = compressedBytes <= payloadBytes * compressedShareMax;
    this.#skipStep = worth ? 0 : Math.min(skippedBatchesMax, this.#skipStep * 2 || 4);
    this.#skipBatches = this.#skipStep;
    this.#compressionRatio = worth ? payloadBytes / compressedBytes : 1;
    return worth;
  }

  #takeBuffer(): BatchBuffer {
    const free = this.#freeBuffers.pop();
    if (free) {
      free.reset();
      return free;
    }
    const capacityBytes = Math.min(initialCapacityBytes, this.#setup.limits.batchBytesMax);
    return new BatchBuffer(
      this.#header.bytesMax,
      capacityBytes,
      this.#setup.codec !== Codec.none,
      this.#setup.labelling,
    );
  }

  #recycle(batch: PendingBatch): void {
    if (batch.buffer && !this.#failure && this.#freeBuffers.length < keptBuffersMax)
      this.#freeBuffers.push(batch.buffer);
    batch.buffer = undefined;
  }

  #stored(batch: PendingBatch, response: AppendResponseMessage): void {
    const { firstSeq, streamEpoch, lsn, appendTimeUnixMs, repeated } = response;
    this.#settledAtMs = this.#clock.wallMs();
    this.#firstSeq ??= firstSeq;
    this.#lastSeq = response.lastSeq;
    this.#appendedRecords += batch.recordCount;
    this.#appendedBytes += batch.valueBytes;
    const { resolves } = batch;
    for (let index = 0; index < resolves.length; index += 1) {
      resolves[index]?.({ seq: firstSeq + index, streamEpoch, lsn, appendTimeMs: appendTimeUnixMs, repeated });
    }
    this.#settled(batch);
    this.#sendLater();
  }

  #batchFailed(batch: PendingBatch, error: Error, fatal: boolean): void {
    if (fatal) this.#fail(error);
    // Without a producer, record numbers do not matter; positions of a conditional append are checked by the server.
    let reportedCount = 0;
    // forEach skips the holes.
    batch.rejects.forEach((reject) => {
      reject(error);
      reportedCount += 1;
    });
    if (reportedCount < batch.recordCount) this.#unreported ??= error;
    if (reportedCount > 0) this.#failureReported();
    this.#settled(batch);
    this.#sendLater();
  }

  /** Schedules an attempt to send the open batch at the end of this turn of the event loop. */
  #sendLater(): void {
    if (this.#open.recordCount > 0 && !this.#failure && !this.#flushScheduled) this.#scheduleFlush();
  }

  #settled(batch: PendingBatch): void {
    // A worker may still be reading the buffer of a batch that failed: only answered ones are used again.
    if (batch.request) this.#recycle(batch);
    this.#release(batch.recordCount, batch.payloadBytes);
  }

  #release(recordCount: number, payloadBytes: number): void {
    this.#settledRecords += recordCount;
    this.#pendingBytes -= payloadBytes;
    if (this.#readyWaiters.length > 0 && !this.full) this.#wake(this.#readyWaiters.splice(0));
    // Batches are settled in order, so a count identifies the settled records.
    while (this.#flushWaiters[0] && this.#flushWaiters[0].acceptedRecords <= this.#settledRecords)
      this.#flushWaiters.shift()?.resolve();
  }

  #fail(error: Error): void {
    if (this.#failure || this.#closed) return;
    this.#failure = error;
    this.#setup.signal?.removeEventListener('abort', this.#onAbort);
    this.#freeBuffers.length = 0;
    const rejects = this.#rejects;
    const open = this.#open;
    const { recordCount, payloadBytes } = open;
    open.reset();
    this.#resolves = [];
    this.#rejects = [];
    for (const reject of rejects) reject?.(error);
    if (rejects.length > 0) this.#failureReported();
    this.#session.fail(error);
    this.#release(recordCount, payloadBytes);
    this.#wake(this.#readyWaiters.splice(0));
  }

  /**
   * A caller that has seen the failure need not close this appender. A failure that nobody has seen is reported when
   * the client closes.
   */
  #failureReported(): void {
    if (this.#failure) this.#setup.onRelease();
  }

  #end(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#setup.signal?.removeEventListener('abort', this.#onAbort);
    this.#session.end();
    this.#wake(this.#readyWaiters.splice(0));
    this.#setup.onRelease();
  }

  /**
   * Callbacks run while the responses of a shared call are dispatched. A callback that throws must not make other
   * appenders lose their responses.
   */
  #notify(callback: () => void): void {
    try {
      callback();
    } catch (error) {
      this.#setup.calls.connection.options.logger.error('a callback of an appender threw', {
        stream: this.stream,
        error,
      });
    }
  }

  #wake(waiters: (() => void)[]): void {
    for (const resolve of waiters) resolve();
  }
}

function checkRange(source: Buffer, start: number, end: number): void {
  if (!(source instanceof Uint8Array) && !types.isUint8Array(source)) throw wrongType('source', 'a Buffer', source);
  if (Number.isInteger(start) && Number.isInteger(end) && start >= 0 && start <= end && end <= source.length) return;
  throw new RangeError(
    `start and end must lie within the ${source.length} bytes of source, not at ${start} and ${end}`,
  );
}
