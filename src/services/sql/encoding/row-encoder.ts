import type { DuckDBDataChunk, DuckDBType } from '@duckdb/node-api';

export interface ResultColumn {
  readonly name: string;
  readonly type: DuckDBType;
  /** The type name that is reported to the caller. */
  readonly typeName: string;
}

/** A piece ends with the row that brings it to this size. */
export const pieceBytes = 256 * 1024;

/** Encoders run in the child process. */
export interface RowEncoder {
  /** The header is sent before the rows, even if there are none. */
  readonly header?: Uint8Array;
  /** Yields pieces that each hold whole rows. */
  encode(chunk: DuckDBDataChunk): Iterable<Uint8Array>;
}
