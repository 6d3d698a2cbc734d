/** Samples files and archives for the years of dates that have none. */
import { ContentError } from '../../lib/content/content-error.js';
import { sampleBytes, sampleStepBytes, YearSamples, type LogYears } from '../../lib/parsers/event-time/years.js';
import type { TailedFile } from './common/tailed-file.js';

export type ReadAt = (offset: number, length: number) => Promise<Buffer>;

/** Returns undefined if the modification time is enough for all lines in `[from, to)`. */
export async function sampleYears(
  read: ReadAt,
  from: number,
  to: number,
  modifiedMs: number,
): Promise<LogYears | undefined> {
  const samples = new YearSamples();
  for (let offset = from; offset < to; offset += sampleStepBytes(to - from))
    if (!samples.add(await read(offset, Math.min(sampleBytes, to - offset)), offset, offset === from)) break;
  return samples.years(modifiedMs);
}

/** The size of an archive's content shows only at its end, so the steps between the samples grow as it is read. */
export async function sampleArchiveYears(
  content: AsyncIterable<Buffer>,
  modifiedMs: number,
): Promise<LogYears | undefined> {
  const samples = new YearSamples();
  let chunkOffset = 0;
  let offset = 0;
  try {
    for await (const chunk of content) {
      for (; offset < chunkOffset + chunk.length; offset += sampleStepBytes(offset))
        if (!samples.add(chunk.subarray(offset - chunkOffset), offset)) return undefined;
      chunkOffset += chunk.length;
    }
  } catch (error) {
    // The reader reports the damage when it gets there.
    if (!(error instanceof ContentError)) throw error;
  }
  return samples.years(modifiedMs);
}

/** The unread lines of these files need no samples. The lines that they get later are dated by their modification. */
const filesOfOneYear = new WeakSet<TailedFile>();
/** An archive is read in many slices, and sampling it takes a whole pass. */
const yearsOfArchives = new WeakMap<TailedFile, { readonly stamp: string; readonly years: LogYears | undefined }>();

/** Works like `sampleYears`, for the rest of a followed file. */
export async function yearsOfFile(file: TailedFile, from: number): Promise<LogYears | undefined> {
  const { bytes, modifiedNs, stamp } = file.facts;
  const modifiedMs = Number(modifiedNs / 1_000_000n);
  if (file.isCompressed) {
    if (yearsOfArchives.get(file)?.stamp !== stamp)
      yearsOfArchives.set(file, { stamp, years: await sampleArchiveYears(file.chunks(0), modifiedMs) });
    return yearsOfArchives.get(file)?.years;
  }
  if (filesOfOneYear.has(file)) return undefined;
  const read: ReadAt = (offset, length) => file.bytesBefore(offset + length, length);
  const years = await sampleYears(read, from, bytes, modifiedMs);
  if (years === undefined) filesOfOneYear.add(file);
  return years;
}
