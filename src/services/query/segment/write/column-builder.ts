/** Decides whether and how to store a column that kernels/columns/column.ts gathers. */
import { compressZstd } from '../../../../lib/zstd/sync.js';
import type { ListedColumn } from '../field-list.js';
import { unknownCode } from '../values.js';
import type { SegmentFileWriter } from './file-writer.js';
import type { Kernels } from './kernels.js';

/** An optional column is given up if its entries compress to more than this each, as random ids do. */
const optionalEntryBytesMax = 12;
/** The size of compressed entries is estimated from this many bytes of them. */
const sampleBytes = 2 ** 13;

export interface ColumnStore {
  readonly file: SegmentFileWriter;
  /** The bytes that optional columns may still take. */
  spareBytes: number;
}

export class ColumnBuilder {
  readonly address: number;
  readonly #kernels: Kernels;
  readonly #allowsOptional: boolean;
  /** The compressed size of an entry, which is estimated once the column is found to be optional. */
  #entryBytes: number | undefined;

  constructor(kernels: Kernels, rowCount: number, allowsOptional: boolean) {
    this.address = kernels.call.newColumn(rowCount);
    this.#kernels = kernels;
    this.#allowsOptional = allowsOptional;
  }

  /** Returns about the bytes that the column takes if it is optional, and otherwise 0. All rows must have been set. */
  optionalBytes(): number {
    const { call } = this.#kernels;
    if (call.isOptional(this.address) === 0) return 0;
    return (this.#entryBytes ?? this.judge()) * call.entryCountOf(this.address);
  }

  finish(target: ColumnStore): ListedColumn {
    const { call } = this.#kernels;
    const optionalBytes = this.optionalBytes();
    if (optionalBytes > 0) {
      const mayFit = target.spareBytes > optionalBytes / 2;
      const part = mayFit ? target.file.storeWithin(this.#encoded(), target.spareBytes) : undefined;
      target.spareBytes -= part?.length ?? 0;
      if (part !== undefined) return part;
      call.giveUpColumn(this.address);
    }
    const code = call.commonCodeOf(this.address);
    if (code < 0) return target.file.storeBytes(this.#encoded());
    return code === unknownCode ? undefined : this.#entries().toString();
  }

  /**
   * Returns the estimated size of an entry, and gives the column up if that is too large. Times get no column either,
   * because queries take them from the records' own.
   */
  judge(): number {
    const { call } = this.#kernels;
    const count = call.entryCountOf(this.address);
    const entries = this.#entries();
    const sample = entries.subarray(0, sampleBytes);
    const isWanted = this.#allowsOptional && !/^\d{4}-\d\d-\d\d[T ]\d/.test(sample.toString('latin1', 0, 12));
    this.#entryBytes = isWanted ? (compressZstd(sample).length / sample.length) * (entries.length / count) : 0;
    if (!isWanted || this.#entryBytes > optionalEntryBytesMax) call.giveUpColumn(this.address);
    return this.#entryBytes;
  }

  #entries(): Buffer {
    return this.#kernels.bytes(this.#kernels.call.entriesOf(this.address));
  }

  #encoded(): Buffer {
    return this.#kernels.bytes(this.#kernels.call.writeColumn(this.address));
  }
}
