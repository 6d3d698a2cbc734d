/** The index entry of a data object: where its pieces are, and their checksums. docs/formats/export.md has the format. */
import { crc32 } from 'node:zlib';
import type { SeqRange } from '../../query/common/records.js';
import type { StreamFork } from '../../../core/streams/index.js';

export const indexVersion = 1;
export const entryBytesMax = 64 * 1024 * 1024;

/** The layout that a format needs to decode a piece. */
export interface PieceLayout {
  readonly rows: number;
  /** Parquet has the size of each fixed column's chunk. CSV and JSON have one number, the size of the text. */
  readonly sizes: readonly number[];
}

/**
 * A part of a data object that can be decoded on its own. Pieces follow each other without a hole. One whose records
 * are all erased or left out by the filter has no rows and no bytes.
 */
export interface FilePiece extends SeqRange, PieceLayout {
  readonly offset: number;
  readonly bytes: number;
  readonly crc32: number;
  /** The append time of the last record of the range, whether or not it is a row. */
  readonly lastAppendMs: number;
  /** The least and the greatest event time of its rows, as decimal text. */
  readonly minNanos: string;
  readonly maxNanos: string;
}

export interface ExportIndexEntry {
  readonly version: number;
  /** The name of the data object. There is none when no piece has rows. */
  readonly object: string;
  readonly forks: readonly StreamFork[];
  readonly pieces: readonly FilePiece[];
}

export function encodeIndexEntry(entry: ExportIndexEntry): { readonly bytes: Uint8Array; readonly checksum: number } {
  const bytes = Buffer.from(`${JSON.stringify(entry)}\n`);
  return { bytes, checksum: crc32(bytes) };
}

/** Returns undefined when the bytes fail the checksum. */
export function decodeIndexEntry(bytes: Uint8Array, checksum: number): ExportIndexEntry | undefined {
  return crc32(bytes) === checksum ? (JSON.parse(new TextDecoder().decode(bytes)) as ExportIndexEntry) : undefined;
}
