import type { DuckDBDataChunk, DuckDBType } from '@duckdb/node-api';

export interface ResultColumn {
  readonly name: string;
  readonly type: DuckDBType;
  /** As the caller is told. */
  readonly typeName: string;
}

/** A piece ends with the row that brings it to this size. */
export const pieceBytes = 256 * 1024;

/** Runs in the child process. */
export interface RowEncoder {
  /** Comes before the rows, even if there are none. */
  readonly header?: Uint8Array;
  /** Pieces of whole rows. */
  encode(chunk: DuckDBDataChunk): Iterable<Uint8Array>;
}
