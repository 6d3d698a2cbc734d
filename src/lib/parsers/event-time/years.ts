/**
 * Finds the years of a log whose dates have none. The time of its last write dates only its last year, so the years
 * before that are counted back through samples of its lines.
 */
import { dayMs } from '../../base/units.js';
import { aheadMsMax, halfYearMs } from '../common/log-clock.js';
import { readDate } from './dates.js';
import { findStamp, isMention } from './stamps.js';

/** Returns the time of writing by which to date the line that ends at `offset`. */
export type LogYears = (offset: number) => number;

interface DatedLine {
  readonly endOffset: number;
  readonly date: string;
}

interface Point extends DatedLine {
  readonly dateMs: number;
}

export const sampleBytes = 2048;
const samplesMax = 64;
/** A log that steps back further has a wrong clock or is not in order, so its dates say nothing about each other. */
const disorderMsMax = 31 * dayMs;

/** Returns the distance between the samples of a log of this size. Those of a short log overlap, so that no line is missed. */
export function sampleStepBytes(logBytes: number): number {
  return Math.max(sampleBytes / 2, Math.ceil(logBytes / samplesMax));
}

export class YearSamples {
  /** Each of these is the last of a run of lines whose date lacks a year and has one reading. */
  readonly #lines: DatedLine[] = [];

  /**
   * Samples must come in order. Returns false if the log needs no more.
   * @param beginsWithLine is false if the sample may begin within a line
   */
  add(sample: Buffer, offset: number, beginsWithLine = offset === 0): boolean {
    const lastOffset = this.#lines.at(-1)?.endOffset ?? 0;
    for (const { 0: line, index } of sample.toString('latin1', 0, sampleBytes).matchAll(/[^\n]+\n?/g)) {
      const endOffset = offset + index + line.length;
      const stamp = endOffset > lastOffset && (index > 0 || beginsWithLine) ? findStamp(line.slice(0, 256)) : undefined;
      if (stamp === undefined || isMention(line, stamp)) continue;
      // Most logs have one date for many lines, and it is read only once.
      if (stamp.date === this.#lines.at(-1)?.date) {
        this.#lines.splice(-1, 1, { endOffset, date: stamp.date });
        continue;
      }
      const [first, ...others] = readDate(stamp.date, Date.now() / dayMs);
      if (first?.lacksYear === true && others.every(({ days }) => days === first.days))
        this.#lines.push({ endOffset, date: stamp.date });
    }
    // The beginning shows the kind of log. A sample from the middle may hold nothing but a stack trace.
    return offset > 0 || this.#lines.length > 0;
  }

  /** Returns undefined if the time of the last write is enough for all lines. */
  years(writtenMs: number): LogYears | undefined {
    return this.#countedBack(writtenMs) ?? this.#beginningAYearBack(writtenMs);
  }

  #countedBack(writtenMs: number): LogYears | undefined {
    const [first] = this.#lines;
    if (first === undefined) return undefined;
    const latestMs = Math.min(writtenMs, Date.now()) + aheadMsMax;
    const points: Point[] = [];
    for (const { endOffset, date } of this.#lines.toReversed()) {
      const nextMs = points.at(-1)?.dateMs;
      // The date is in the year that brings it closest to the next one.
      const dateMs = dateMsOf(date, nextMs === undefined ? latestMs : nextMs + halfYearMs);
      if (nextMs !== undefined && dateMs > nextMs + disorderMsMax) return undefined;
      points.push({ endOffset, date, dateMs });
    }
    if (points.at(-1)?.dateMs === dateMsOf(first.date, latestMs) || endsWithWrongClock(points, latestMs))
      return undefined;
    let index = points.length - 1;
    return (offset) => {
      while (offset <= (points[index + 1]?.endOffset ?? -Infinity)) index += 1;
      while (offset > (points[index]?.endOffset ?? Infinity)) index -= 1;
      return Math.min(writtenMs, (points[index]?.dateMs ?? Infinity) + halfYearMs);
    };
  }

  /**
   * A sparse log cannot be counted back. If it begins with dates just after its last write and then steps back by days, those
   * dates are of the year before, and not of a clock that is ahead.
   */
  #beginningAYearBack(writtenMs: number): LogYears | undefined {
    const lastWriteMs = Math.min(writtenMs, Date.now());
    const datesMs = this.#lines.map(({ date }) => dateMsOf(date, lastWriteMs + aheadMsMax));
    const after = datesMs.findIndex((dateMs) => dateMs <= lastWriteMs);
    if (!((datesMs[after - 1] ?? NaN) - (datesMs[after] ?? NaN) > dayMs)) return undefined;
    const { endOffset } = this.#lines[after] as DatedLine;
    return (offset) => (offset < endOffset ? lastWriteMs - aheadMsMax : writtenMs);
  }
}

/** Samples a log that is in memory. */
export function yearsOfBytes(log: Buffer, writtenMs: number): LogYears | undefined {
  const samples = new YearSamples();
  for (let offset = 0; offset < log.length; offset += sampleStepBytes(log.length))
    if (!samples.add(log.subarray(offset), offset)) break;
  return samples.years(writtenMs);
}

/**
 * A log that leaps from the day of its last write to its last date more likely ends with lines from a wrong clock than
 * began exactly a year ago.
 * @param points begin with the last line
 */
function endsWithWrongClock(points: readonly Point[], latestMs: number): boolean {
  const lastMs = points[0]?.dateMs ?? NaN;
  const before = points.find(({ dateMs }) => lastMs - dateMs > 2 * dayMs);
  const beforeMs = before === undefined ? NaN : dateMsOf(before.date, latestMs);
  return beforeMs > lastMs && latestMs - beforeMs < aheadMsMax + 2 * dayMs;
}

function dateMsOf(date: string, latestMs: number): number {
  return (readDate(date, Math.floor(latestMs / dayMs))[0]?.days ?? NaN) * dayMs;
}
