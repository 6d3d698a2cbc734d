/** Supports sources that start reading in the middle of a file. */
import { textEncodingOf, lineFeedOf } from '../../../lib/content/encoding.js';
import { carriageReturnFor, lineEndsAt } from '../../../lib/content/line-ends.js';
import { LineReader } from '../../../lib/content/line-reader.js';
import { fingerprintOfEdges } from '../../tailer/common/fingerprint.js';
import type { FileGeneration, GenerationRecord } from '../../tailer/tracking/generation.js';
import type { TailedFile } from '../../tailer/common/tailed-file.js';

const lastLineBytesMax = 1024 * 1024;
const headerBytesMax = 64 * 1024;
/** A header may change anywhere, but in a larger file only the beginning is searched, so that starting stays quick. */
export const searchedBytesMax = 256 * 1024 * 1024;
const utf8Mark = Buffer.from('\ufeff');

/** Returns records positioned after the last complete lines, or undefined if a file was truncated since its scan. */
export async function recordsAtEnd(
  generations: readonly FileGeneration[],
  encoding: string | undefined,
): Promise<GenerationRecord[] | undefined> {
  const records = await Promise.all(generations.map((generation) => atEnd(generation, encoding)));
  for (const { file } of generations) if (file && !(await file.hasSeen())) return undefined;
  return records;
}

async function atEnd({ record, file }: FileGeneration, encoding: string | undefined): Promise<GenerationRecord> {
  if (!file) return { ...record };
  if (record.state !== 'live' || file.isCompressed) {
    const position = file.isCompressed ? record.position : file.seen;
    return { ...record, position, seen: position, isHistory: true, finishedStamp: file.facts.stamp };
  }
  const edges = await file.edgesAt(await lastLineStart(file, encoding).catch(() => 0));
  return edges?.offset ? { ...record, position: fingerprintOfEdges(edges), lines: 1 } : { ...record };
}

async function lastLineStart(file: TailedFile, encoding: string | undefined): Promise<number> {
  const head = await file.head();
  const lineFeed = lineFeedOf(textEncodingOf(head, encoding).name);
  const end = file.seen.offset - (file.seen.offset % lineFeed.length);
  for (const length of [4096, lastLineBytesMax]) {
    const bytes = await file.bytesBefore(end, length);
    const endsWithCr = length === lastLineBytesMax && lineEndsAt(head, bytes, lineFeed) === 'cr';
    const lineEnd = endsWithCr ? carriageReturnFor(lineFeed) : lineFeed;
    let found = bytes.lastIndexOf(lineEnd);
    while (found > 0 && found % lineEnd.length !== 0) found = bytes.lastIndexOf(lineEnd, found - 1);
    if (found >= 0) return end - bytes.length + found + lineFeed.length;
  }
  return end > lastLineBytesMax ? end : 0;
}

/** Yields the lines that may hold the header in effect at `offset`, chunk by chunk. */
export async function* linesAbove(
  file: TailedFile,
  encoding: string | undefined,
  offset: number,
): AsyncGenerator<Iterable<LineReader>, void> {
  const lines = new LineReader({ lineBytesMax: headerBytesMax, encoding });
  function* linesOfChunk(): Iterable<LineReader> {
    while (lines.next()) {
      if (lines.lineNumber === 1) dropByteOrderMark(lines);
      yield lines;
    }
  }
  let remainingBytes = offset <= searchedBytesMax ? offset : headerBytesMax;
  try {
    for await (const chunk of file.chunks(0)) {
      lines.push(chunk.subarray(0, remainingBytes));
      yield linesOfChunk();
      remainingBytes -= chunk.length;
      if (remainingBytes <= 0) break;
    }
    if (lines.settle()) yield linesOfChunk();
  } catch {
    // The reader reports a damaged file when it gets there.
  }
}

/** The tailer keeps a UTF-8 byte order mark, because `append` stores files byte for byte. */
export function dropByteOrderMark(first: LineReader): void {
  if (first.buffer.subarray(first.start, first.end).indexOf(utf8Mark) === 0) first.start += utf8Mark.length;
}
