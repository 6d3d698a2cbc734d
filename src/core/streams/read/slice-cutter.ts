/** Cuts windows out of stored batches under a budget of bytes, in the codec that the client accepts. */
import { asSeq, type Lsn } from '../../../lib/base/ids.js';
import { Codec, type Compressor } from '../../../lib/base/ports/compressor.js';
import { encodeUtf8 } from '../../../lib/base/bytes.js';
import { limitWindow, zstdBytesMax } from '../../../lib/zstd/frame.js';
import { LabelledRecords, recordOffsets, sliceRecords } from '../../../lib/records/windows.js';
import { recordSetOf, type StoredRecords } from '../format/stored-records.js';
import type { PageSlice } from '../common/types.js';

/** A stored batch that was read. */
export interface LoadedBatch {
  readonly lsn: Lsn;
  readonly records: StoredRecords;
}

/** Records `[from, to)` of a batch, counted from its first. */
export interface RecordWindow {
  readonly from: number;
  readonly to: number;
}

/** A batch whose records can be cut apart. */
export interface OpenBatch {
  /** The payload size of a window's slice: exact, or an upper bound if the slice is recompressed. */
  bytesOf(window: RecordWindow): number;
  slice(window: RecordWindow): PageSlice | Promise<PageSlice>;
}

/** The bytes that a page has left. */
export interface PageBudget {
  readonly bytesLeft: number;
  readonly bytesMax: number;
  readonly fromEnd: boolean;
}

/** An upper bound on an encoded BatchSlice's size apart from payload and producer id: tags, lengths, varints. */
const sliceFieldsBytes = 96;

/** Returns an upper bound on a slice's size apart from its payload. */
export function sliceOverheadBytes({ records }: LoadedBatch): number {
  return sliceFieldsBytes + (records.producer === undefined ? 0 : encodeUtf8(records.producer.id).length);
}

/** Returns an upper bound on a slice's size on the wire. */
export const sliceBytes = (batch: LoadedBatch, slice: PageSlice): number =>
  sliceOverheadBytes(batch) + slice.payload.length;

export class SliceCutter {
  readonly #compressor: Compressor;
  readonly #acceptCodecs: readonly number[];

  constructor(compressor: Compressor, acceptCodecs: readonly number[]) {
    this.#compressor = compressor;
    this.#acceptCodecs = acceptCodecs;
  }

  /** Returns whether the batch goes out compressed when it fits. */
  staysCompressed({ records }: LoadedBatch): boolean {
    return records.codec !== Codec.none && this.#acceptCodecs.includes(records.codec);
  }

  /**
   * Returns as many records of the window as fit into `bytesLeft`, from its start or, with `fromEnd`, from its end. A
   * compressed batch is sent whole, with its window, if it would fit an empty page. Returns undefined if the batch must
   * wait for the next page, or if no record fits. An empty page (`bytesLeft` is `bytesMax`) gets at least one record.
   * Returns a promise only if it must decompress, because a page has many batches and most need no decompression.
   *
   * @param isWhole an uncompressed batch is sent whole too, and an empty page takes a batch of any size
   */
  cut(
    batch: LoadedBatch,
    window: RecordWindow,
    budget: PageBudget,
    isWhole = false,
  ): PageSlice | undefined | Promise<PageSlice | undefined> {
    const { bytesLeft, bytesMax } = budget;
    if (this.staysCompressed(batch) || (isWhole && batch.records.codec === Codec.none)) {
      const bytes = sliceOverheadBytes(batch) + batch.records.payload.length;
      if (bytes <= bytesLeft || (isWhole && bytesLeft === bytesMax)) return storedSlice(batch, window);
      if (bytes <= bytesMax || isWhole) return undefined;
    }
    const { records } = batch;
    if (records.codec === Codec.none) return this.#cutRecordSet(batch, records.payload, window, budget);
    return recordSetOf(records, this.#compressor).then((recordSet) =>
      this.#cutRecordSet(batch, recordSet, window, budget),
    );
  }

  /** Decompresses the batch where it is compressed, and finds its records. */
  async open(batch: LoadedBatch): Promise<OpenBatch> {
    return this.#open(batch, await recordSetOf(batch.records, this.#compressor));
  }

  #cutRecordSet(
    batch: LoadedBatch,
    recordSet: Uint8Array,
    window: RecordWindow,
    { bytesLeft, bytesMax, fromEnd }: PageBudget,
  ): PageSlice | undefined | Promise<PageSlice> {
    const payloadBytesMax = bytesLeft - sliceOverheadBytes(batch);
    if (isWholeRecordSet(batch, window) && recordSet.length <= payloadBytesMax) {
      return windowSlice(batch, recordSet, window);
    }
    const open = this.#open(batch, recordSet);
    const fitting = fit(open, window, payloadBytesMax, fromEnd, bytesLeft === bytesMax ? 1 : 0);
    return fitting.to === fitting.from ? undefined : open.slice(fitting);
  }

  #open(batch: LoadedBatch, recordSet: Uint8Array): OpenBatch {
    const { codec, recordCount } = batch.records;
    if (codec !== Codec.zstdLabels) {
      const offsets = recordOffsets(recordSet, recordCount);
      return {
        bytesOf: ({ from, to }) => (offsets[to] ?? 0) - (offsets[from] ?? 0),
        slice: (window) =>
          windowSlice(batch, sliceRecords(recordSet, offsets, window.from, window.to - window.from), window),
      };
    }
    const records = new LabelledRecords(recordSet, recordCount);
    if (!this.staysCompressed(batch)) {
      return {
        bytesOf: ({ from, to }) => records.expandedBytes(from, to),
        slice: (window) => windowSlice(batch, records.expanded(window.from, window.to), window),
      };
    }
    // Recompress the window, so that the page size does not decide whether labels arrive as labels or as attributes.
    return {
      bytesOf: ({ from, to }) => (to > from ? zstdBytesMax(records.labelledBytesMax(from, to)) : 0),
      slice: async (window) => {
        const content = records.labelled(window.from, window.to);
        const payload = await this.#compressor.compress(codec, content);
        return { ...windowSlice(batch, content, window), codec, payload };
      },
    };
  }
}

/** Returns whether the stored RecordSet, unchanged, is the plain slice of the window. */
export function isWholeRecordSet({ records }: LoadedBatch, { from, to }: RecordWindow): boolean {
  return records.codec !== Codec.zstdLabels && to - from === records.recordCount;
}

/** Returns a batch as it is stored, with a window. */
export function storedSlice({ lsn, records }: LoadedBatch, window: RecordWindow): PageSlice {
  return {
    firstSeq: asSeq(records.firstSeq),
    appendTimeMs: records.appendTimeMs,
    lsn,
    codec: records.codec,
    recordCount: records.recordCount,
    uncompressedBytes: records.uncompressedBytes,
    // Version 0.1.0 stored zstd frames without limiting their window size.
    payload: records.codec === Codec.none ? records.payload : limitWindow(records.payload, records.uncompressedBytes),
    windowOffset: window.from,
    windowCount: window.to - window.from,
    producer: records.producer,
  };
}

/** Returns the slice whose payload is the RecordSet of just this window. */
function windowSlice({ lsn, records }: LoadedBatch, payload: Uint8Array, window: RecordWindow): PageSlice {
  const { producer } = records;
  return {
    firstSeq: asSeq(records.firstSeq + window.from),
    appendTimeMs: records.appendTimeMs,
    lsn,
    codec: Codec.none,
    recordCount: window.to - window.from,
    uncompressedBytes: payload.length,
    payload,
    windowOffset: 0,
    windowCount: window.to - window.from,
    producer: producer && { ...producer, firstRecordNumber: producer.firstRecordNumber + window.from },
  };
}

/**
 * Returns the part of the window that has at most `bytesMax` bytes, from its beginning or from its end; at least
 * `recordsMin` records of it.
 */
export function fit(
  batch: OpenBatch,
  window: RecordWindow,
  bytesMax: number,
  fromEnd: boolean,
  recordsMin: number,
): RecordWindow {
  const partOf = (count: number): RecordWindow =>
    fromEnd ? { from: window.to - count, to: window.to } : { from: window.from, to: window.from + count };
  let low = Math.min(recordsMin, window.to - window.from);
  let high = window.to - window.from;
  while (low < high) {
    const middle = Math.ceil((low + high) / 2);
    if (batch.bytesOf(partOf(middle)) <= bytesMax) low = middle;
    else high = middle - 1;
  }
  return partOf(low);
}
