/** What the codecs read of a sealed file of either kind. All functions throw SegmentUnreadable. */
import type { BatchTable } from '../../../lib/base/ports/segment-codec.js';
import { readSpans, readTable } from '../segment/batch-table.js';
import { BatchDecoder, type DecodeOptions } from '../segment/decode.js';
import { readContents, requireName, type Contents } from '../segment/directory.js';
import type { PartFile } from '../segment/part-file.js';
import { PlainDecoder } from './plain-file.js';

/** The rest of a file's name is of its hash, which cannot be in it. */
export const nameOfSealed = (id: number): string => `${id}-`;

function contentsOf(file: PartFile, path: string): Contents {
  const contents = readContents(file.read(file.directoryPart));
  requireName(contents, path);
  return contents;
}

export function tableOf(file: PartFile, path: string): BatchTable {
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

/** The RecordSets of batches of a file with columns. They share one buffer. */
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
