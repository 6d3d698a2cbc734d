/** Reads a sealed file, whether it is plain or has columns. All functions throw SegmentUnreadable. */
import type { BatchTable } from '../../../lib/base/ports/segment-codec.js';
import { readSpans, readTable } from '../segment/batch-table.js';
import { BatchDecoder, type DecodeOptions } from '../segment/decode.js';
import { readContents, requireName, type Contents } from '../segment/directory.js';
import type { PartFile } from '../segment/part-file.js';
import { PlainDecoder } from './plain-file.js';

/** A file stores only this prefix of its name, because the rest comes from its own hash. */
export const nameOfSealed = (id: number): string => `${id}-`;

function contentsOf(file: PartFile, path: string): Contents {
  const contents = readContents(file.read(file.directoryPart));
  requireName(contents, path);
  return contents;
}

export function batchTableOf(file: PartFile, path: string): BatchTable {
  const contents = contentsOf(file, path);
  return readTable(file.read(contents.headers), contents);
}

export const spansOf = (file: PartFile, path: string): Float64Array =>
  readSpans(file.read(contentsOf(file, path).spans));

export interface OpenedFile {
  readonly table: BatchTable;
  readonly decoder: BatchDecoder | PlainDecoder;
}

export function openSealed(file: PartFile, path: string): OpenedFile {
  const contents = contentsOf(file, path);
  const table = readTable(file.read(contents.headers), contents);
  const isPlain = contents.packs.length > 0;
  return {
    table,
    decoder: isPlain ? new PlainDecoder(file, contents, table.lsns.length) : new BatchDecoder(file, contents, table),
  };
}

/** Decodes the RecordSets of batches from a file with columns. The results share one buffer. */
export function recordSetsOf(
  file: PartFile,
  { table, decoder }: { readonly table: BatchTable; readonly decoder: BatchDecoder },
  indexes: readonly number[],
  options?: DecodeOptions,
): Buffer[] {
  const distinct = [...new Set(indexes)];
  const bytes = decoder.decode(file, distinct, options);
  let end = 0;
  const contents = distinct.map((index) => bytes.subarray(end, (end += table.uncompressedBytes[index] as number)));
  if (distinct.length === indexes.length) return contents;
  const byIndex = new Map(distinct.map((index, at) => [index, contents[at]]));
  return indexes.map((index) => byIndex.get(index) as Buffer);
}
