/** The row model that all file formats share. */
import type { PieceLayout } from './index-entry.js';
import type { FileSpec } from './types.js';

/** The columns that every file has, in this order. The export's fields follow them. */
export const fixedColumns = [
  'shard',
  'seq',
  'time',
  'time_unix_nanos',
  'append_time',
  'line',
  'line_bytes',
  'labels',
  'attributes',
  'exact_pairs',
] as const;

export interface ExportRow {
  readonly seq: number;
  readonly appendTimeMs: number;
  /** The record's own timestamp. */
  readonly nanos: bigint | null;
  readonly line: Buffer;
  /** `labels` and `attributes` are JSON objects. */
  readonly labels: string;
  readonly attributes: string;
  /**
   * The text of `[labels, attributes]` as JSON lists of `[key, value]`. It is set only if the objects cannot represent
   * the record exactly.
   */
  readonly exactPairs: string | null;
}

export interface RowToWrite extends ExportRow {
  readonly fields: readonly (string | null)[];
}

export interface EncodedRows {
  readonly bytes: Uint8Array;
  readonly sizes: readonly number[];
  /** The piece's metadata for `frame`. */
  readonly summary?: unknown;
}

/**
 * A file is a head, pieces, and a foot. A piece is encoded without regard to the others, so any thread can do it, and is decoded
 * without them.
 */
export interface RowFormat {
  encode(rows: readonly RowToWrite[], shard: number, spec: FileSpec): EncodedRows;
  frame(summaries: readonly unknown[], spec: FileSpec): { readonly head: Uint8Array; readonly foot: Uint8Array };
  decode(bytes: Buffer, layout: PieceLayout, spec: FileSpec): ExportRow[] | Promise<ExportRow[]>;
}

export const eventNanos = (row: ExportRow): bigint => row.nanos ?? BigInt(row.appendTimeMs) * 1_000_000n;

/** Rounds down, even before 1970. */
export const microsOf = (nanos: bigint): bigint => (nanos < 0n ? nanos - 999n : nanos) / 1000n;
