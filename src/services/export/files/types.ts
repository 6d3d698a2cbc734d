/**
 * The specification of an export's files, and the port through which they are written. docs/formats/export.md has the
 * formats.
 */
import type { QueryBatch, SeqRange } from '../../query/common/records.js';
import type { StreamFork } from '../../../core/streams/index.js';
import type { NewSyntax } from '../../query/for-tasks.js';
import type { FilePiece } from './index-entry.js';

export type FileFormat = 'parquet' | 'csv' | 'json';
export type FileCompression = 'none' | 'gzip' | 'zstd' | 'snappy';

/**
 * The part of an export's definition that shapes its files. It is plain data, which never changes once an object is
 * stored.
 */
export interface FileSpec {
  readonly format: FileFormat;
  readonly compression: FileCompression;
  /** A LogQL log query, whose selector may be left out; '' takes every record. */
  readonly filter: string;
  /** Labels, attributes or parsed fields, by their LogQL names, that get a column each. */
  readonly fields: readonly string[];
  /** CSV only: cells that a spreadsheet would take for formulas are written as they are. */
  readonly allowsFormulas: boolean;
  /** The last of the Hive-style prefixes. */
  readonly partitionBy: 'hour' | 'day';
}

/** One history of one shard. */
export interface FileShard {
  readonly topic: string;
  readonly shard: number;
  readonly epoch: number;
  /** The stream's forks, which let the archive reach back across a restore. */
  readonly forks?: readonly StreamFork[] | undefined;
}

/** The arguments of `ObjectStore.putIfAbsent`. */
export interface ObjectToPut {
  readonly name: string;
  readonly parts: readonly Uint8Array[];
}

export interface FinishedFile extends SeqRange {
  /** There are fewer rows than seqs if records were filtered out or erased. */
  readonly rows: number;
  /** The size of the data object. */
  readonly bytes: number;
  /**
   * The objects to put if absent, in this order: the index entry, then the data object. A range without rows has only
   * the first. `exists` is success, even if another writer's bytes for the same name differ.
   */
  readonly objects: readonly ObjectToPut[];
}

/** Encodes one range of one shard, in memory. Calls must not overlap, and a writer that has thrown is dropped. */
export interface ExportFileWriter {
  /** The first record that was not added yet. */
  readonly nextSeq: number;
  /** The approximate size of the data object so far. */
  readonly bytes: number;
  /**
   * Adds the records from `nextSeq` on and below `toSeq`. The batches are consecutive, and the first holds `nextSeq`.
   *
   * @throws LogboomError DATA_CORRUPT, and those of `Workers.run`
   */
  add(batches: readonly QueryBatch[], toSeq?: number): Promise<void>;
  /** @param name of the data object, from `objectName` */
  finish(name: string): Promise<FinishedFile>;
}

export interface LastRow {
  /** The seq after the row. */
  readonly toSeq: number;
  readonly appendMs: number;
}

export interface ExportFileWriters {
  /**
   * Returns the newer syntax that the filter uses, if any, so that the caller can require its feature level.
   *
   * @throws LogboomError INVALID_ARGUMENT, QUERY_INVALID, QUERY_NOT_SUPPORTED for a spec that cannot be written
   */
  check(spec: FileSpec, signal?: AbortSignal): Promise<NewSyntax | undefined>;
  open(spec: FileSpec, shard: FileShard, fromSeq: number, signal?: AbortSignal): ExportFileWriter;
  /** Decodes a stored piece, and returns its last row below `toSeq`, if there is one. */
  lastRow(
    spec: FileSpec,
    piece: FilePiece,
    bytes: Uint8Array,
    toSeq: number,
    signal?: AbortSignal,
  ): Promise<LastRow | undefined>;
}

/** The compressions of each format. The first is the default. */
export const compressionsOf: Readonly<Record<FileFormat, readonly [FileCompression, ...FileCompression[]]>> = {
  parquet: ['zstd', 'snappy', 'gzip', 'none'],
  csv: ['gzip', 'zstd', 'none'],
  json: ['gzip', 'zstd', 'none'],
};
