/**
 * Finds the years of a file whose dates have none. Its modification time dates only its last year, so the years before
 * that are counted back through samples of its lines.
 */
import { aheadMsMax, halfYearMs } from '../../lib/parsers/common/log-clock.js';
import { readDate } from '../../lib/parsers/event-time/dates.js';
import { findStamp, isMention } from '../../lib/parsers/event-time/stamps.js';
import type { TailedFile } from './common/tailed-file.js';

/** Returns the modification time by which to date the line that ends at `offset`. The offsets must not decrease. */
export type FileYears = (offset: number) => number;

interface DatedLine {
  readonly endOffset: number;
  readonly date: string;
}

type ReadAt = (offset: number, length: number) => Promise<Buffer>;

const dayMs = 86_400_000;
const samplesMax = 64;
const sampleBytes = 2048;
/** A log that steps back further has a wrong clock or is not in order, so its dates say nothing about each other. */
const disorderMsMax = 31 * dayMs;

/** Returns undefined if the modification time is enough for all lines in `[from, to)`. */
export async function sampleYears(
  read: ReadAt,
  from: number,
  to: number,
  modifiedMs: number,
): Promise<FileYears | undefined> {
  const lines: DatedLine[] = [];
  const stepBytes = Math.max(sampleBytes / 2, Math.ceil((to - from) / samplesMax));
  for (let offset = from; offset < to; offset += stepBytes) {
    const text = (await read(offset, Math.min(sampleBytes, to - offset))).toString('latin1');
    const lastOffset = lines.at(-1)?.endOffset ?? 0;
    lines.push(...datedLinesOf(text, offset, offset === from).filter(({ endOffset }) => endOffset > lastOffset));
    // The beginning shows the kind of log. A sample from the middle may hold nothing but a stack trace.
    if (lines.length === 0 && from === 0) return undefined;
  }
  const latestMs = Math.min(modifiedMs, Date.now()) + aheadMsMax;
  const points: { readonly endOffset: number; readonly dateMs: number }[] = [];
  for (const { endOffset, date } of lines.toReversed()) {
    const nextMs = points.at(-1)?.dateMs;
    // The date is in the year that brings it closest to the next one.
    const dateMs = dateMsOf(date, nextMs === undefined ? latestMs : nextMs + halfYearMs);
    if (nextMs !== undefined && dateMs > nextMs + disorderMsMax) return undefined;
    points.push({ endOffset, dateMs });
  }
  if (lines[0] === undefined || points.at(-1)?.dateMs === dateMsOf(lines[0].date, latestMs)) return undefined;
  let index = points.length - 1;
  return (offset) => {
    while (offset > (points[index]?.endOffset ?? Infinity)) index -= 1;
    return Math.min(modifiedMs, (points[index]?.dateMs ?? Infinity) + halfYearMs);
  };
}

/** The unread lines of these files need no samples. The lines that they get later are dated by their modification. */
const filesOfOneYear = new WeakSet<TailedFile>();

/** Works like `sampleYears`, for the rest of a followed file. An archive cannot be read in samples. */
export async function yearsOfFile(file: TailedFile, from: number): Promise<FileYears | undefined> {
  if (file.isCompressed || filesOfOneYear.has(file)) return undefined;
  const { bytes, modifiedNs } = file.facts;
  const read: ReadAt = (offset, length) => file.bytesBefore(offset + length, length);
  const years = await sampleYears(read, from, bytes, Number(modifiedNs / 1_000_000n));
  if (years === undefined) filesOfOneYear.add(file);
  return years;
}

/** Returns the lines of a sample whose dates lack a year and have one reading. */
function datedLinesOf(text: string, offset: number, beginsWithLine: boolean): DatedLine[] {
  return [...text.matchAll(/[^\n]+\n?/g)].flatMap(({ 0: line, index }) => {
    const stamp = index > 0 || beginsWithLine ? findStamp(line.slice(0, 256)) : undefined;
    if (stamp === undefined || isMention(line, stamp)) return [];
    const [first, ...others] = readDate(stamp.date, Date.now() / dayMs);
    const isUsable = first?.lacksYear === true && others.every(({ days }) => days === first.days);
    return isUsable ? [{ endOffset: offset + index + line.length, date: stamp.date }] : [];
  });
}

function dateMsOf(date: string, latestMs: number): number {
  return (readDate(date, Math.floor(latestMs / dayMs))[0]?.days ?? NaN) * dayMs;
}
