/**
 * Iterates over the stored batches of a stream or of one producer, in either direction. Each scan reads many index
 * entries, and their number adapts to the average batch size seen so far.
 */
import { asLsn, type Lsn } from '../../../lib/base/ids.js';
import type { HistoryReader } from './history.js';
import { scanBatches, scanBatchesBackward } from './batch-source.js';
import type { BatchEntry } from '../state/batch-index.js';
import { scanProducerBatches, type ProducerScan } from './producer-batches.js';
import type { SealedEntry } from './sealed-batches.js';
import type { StreamView } from '../common/types.js';

export interface BatchRef {
  readonly lsn: Lsn;
  readonly firstSeq: number;
  readonly recordCount: number;
  /** An estimate or upper bound of the batch's size. */
  readonly bytes: number;
}

/** The index entry or the records at `seq` are missing: retention has deleted them, or the data is corrupt. */
export class RecordsGone extends Error {
  override readonly name = 'RecordsGone';
  readonly seq: number;

  constructor(seq: number) {
    super(`no batch at seq ${seq}`);
    this.seq = seq;
  }
}

const scanFirst = 16;
const scanMin = 4;
const scanMax = 1024;

export abstract class BatchCursor {
  #buffer: readonly BatchRef[] = [];
  #next = 0;
  #ended = false;
  #seen = 0;
  #seenRecords = 0;
  #seenBytes = 0;

  /** Returns the next batches, at most `limit`; fewer only at the end. */
  protected abstract scan(limit: number): Promise<readonly BatchRef[]>;

  /**
   * Returns the next batches, up to the one that reaches any of the three limits. There is at least one, unless the
   * cursor is at the end.
   *
   * @throws RecordsGone
   */
  async take(records: number, bytes: number, batches = Infinity): Promise<BatchRef[]> {
    const taken: BatchRef[] = [];
    let recordsLeft = records;
    let bytesLeft = bytes;
    do {
      if (this.#mustScan) await this.#scan(recordsLeft, bytesLeft);
      const batch = this.#buffer[this.#next];
      if (batch === undefined) break;
      this.#next += 1;
      taken.push(batch);
      recordsLeft -= batch.recordCount;
      bytesLeft -= batch.bytes;
    } while (recordsLeft > 0 && bytesLeft > 0 && taken.length < batches);
    return taken;
  }

  async hasMore(): Promise<boolean> {
    if (this.#mustScan) await this.#scan(1, 1);
    return this.#next < this.#buffer.length;
  }

  get #mustScan(): boolean {
    return this.#next === this.#buffer.length && !this.#ended;
  }

  async #scan(recordsLeft: number, bytesLeft: number): Promise<void> {
    const limit = this.#scanLimit(recordsLeft, bytesLeft);
    this.#buffer = await this.scan(limit);
    this.#next = 0;
    this.#ended = this.#buffer.length < limit;
    this.#seen += this.#buffer.length;
    for (const batch of this.#buffer) {
      this.#seenRecords += batch.recordCount;
      this.#seenBytes += batch.bytes;
    }
  }

  #scanLimit(recordsLeft: number, bytesLeft: number): number {
    if (this.#seen === 0) return scanFirst;
    const byRecords = (recordsLeft * this.#seen) / this.#seenRecords;
    const byBytes = (bytesLeft * this.#seen) / this.#seenBytes;
    return Math.max(scanMin, Math.min(scanMax, Math.ceil(Math.min(byRecords, byBytes)) + 1));
  }
}

/** A sealed batch is decoded even if it comes back compressed. So it counts at least with its content divided by this. */
const sealedShrinkMax = 8;

function refsOf(entries: readonly (BatchEntry & Partial<SealedEntry>)[], { sealed }: HistoryReader): BatchRef[] {
  const shrink = sealed?.isCompact === true ? sealedShrinkMax : 1;
  return entries.map(({ lsn, firstSeq, recordCount, storedBytes, uncompressedBytes = 0, isPlain }) => ({
    lsn: asLsn(lsn),
    firstSeq,
    recordCount,
    bytes: isPlain === true ? storedBytes : Math.max(storedBytes, uncompressedBytes / shrink),
  }));
}

/** Iterates over the batches from the one that holds `from` to the end of `stream`. Checks for gaps. */
export class ForwardCursor extends BatchCursor {
  readonly #reader: HistoryReader;
  readonly #stream: Pick<StreamView, 'id' | 'nextSeq'>;
  #position: number;
  #isInside = true;

  constructor(reader: HistoryReader, stream: Pick<StreamView, 'id' | 'nextSeq'>, from: number) {
    super();
    this.#reader = reader;
    this.#stream = stream;
    this.#position = from;
  }

  protected override async scan(limit: number): Promise<readonly BatchRef[]> {
    const { id, nextSeq } = this.#stream;
    if (this.#position >= nextSeq) return [];
    const entries = await scanBatches(this.#reader, id, this.#position, nextSeq, limit);
    if (this.#isInside && entries[0]?.firstSeq !== this.#position) {
      // The position lies inside of a batch that begins before it.
      const [around] = await scanBatchesBackward(this.#reader, id, 0, this.#position, 1);
      if (around === undefined || around.endSeq <= this.#position) throw new RecordsGone(this.#position);
      if (entries.length === limit) entries.pop();
      entries.unshift(around);
      this.#position = around.firstSeq;
    }
    this.#isInside = false;
    for (const entry of entries) {
      if (entry.firstSeq !== this.#position) throw new RecordsGone(this.#position);
      this.#position = entry.endSeq;
    }
    if (entries.length < limit && this.#position < nextSeq) throw new RecordsGone(this.#position);
    return refsOf(entries, this.#reader);
  }
}

/** Iterates over the batches from the one that holds `upTo - 1` down to the one that holds `downTo`. Checks for gaps. */
export class BackwardCursor extends BatchCursor {
  readonly #reader: HistoryReader;
  readonly #streamId: number;
  readonly #downTo: number;
  #position: number;

  constructor(reader: HistoryReader, stream: StreamView, upTo: number, downTo: number) {
    super();
    this.#reader = reader;
    this.#streamId = stream.id;
    this.#position = upTo;
    this.#downTo = downTo;
  }

  protected override async scan(limit: number): Promise<readonly BatchRef[]> {
    if (this.#position <= this.#downTo) return [];
    // A scan that went on below the end would open a sealed file that the read does not need.
    const found = await scanBatchesBackward(this.#reader, this.#streamId, this.#downTo, this.#position, limit);
    const lowestSeq = found.at(-1)?.firstSeq ?? this.#position;
    if (found.length < limit && lowestSeq > this.#downTo)
      found.push(...(await scanBatchesBackward(this.#reader, this.#streamId, 0, lowestSeq, 1)));
    const entries: BatchEntry[] = [];
    for (const entry of found) {
      if (this.#position <= this.#downTo) break;
      if (entry.endSeq < this.#position) throw new RecordsGone(this.#position - 1);
      entries.push(entry);
      this.#position = entry.firstSeq;
    }
    if (entries.length < limit && this.#position > this.#downTo) throw new RecordsGone(this.#position - 1);
    return refsOf(entries, this.#reader);
  }
}

/** Iterates over the retained batches of one producer, by its own numbering, up or down from one of them. */
export class ProducerCursor extends BatchCursor {
  readonly #reader: HistoryReader;
  readonly #stream: StreamView;
  #from: Omit<ProducerScan, 'limit'>;

  constructor(reader: HistoryReader, stream: StreamView, from: Omit<ProducerScan, 'streamId' | 'limit'>) {
    super();
    this.#reader = reader;
    this.#stream = stream;
    this.#from = { ...from, streamId: stream.id };
  }

  protected override async scan(limit: number): Promise<readonly BatchRef[]> {
    const refs: BatchRef[] = [];
    for (const batch of await scanProducerBatches(this.#reader, { ...this.#from, limit })) {
      const { lsn, firstSeq, recordCount, firstNumber } = batch;
      if (firstSeq < this.#stream.firstSeq || firstSeq >= this.#stream.nextSeq) break;
      refs.push({ lsn: asLsn(lsn), firstSeq, recordCount, bytes: batch.uncompressedBytes });
      this.#from = { ...this.#from, number: firstNumber + (this.#from.isReverse ? 0 : 1), seq: firstSeq };
    }
    return refs;
  }
}
