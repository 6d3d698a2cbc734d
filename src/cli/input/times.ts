/** Resolves the settings of `append --time`, and reports on the times of lines. */
import { EventTimeFinder, timeModes } from '../../lib/parsers/event-time/finder.js';
import { findTimeZone, type TimeZone } from '../../lib/parsers/time/time-zone.js';
import type { StreamInfo } from '../../client/index.js';
import { LineTimes, type LineBytes } from '../../collect/tailer/line-times.js';
import { UsageError } from '../common/failure.js';
import type { AppendCommandTotals } from './totals.js';

export interface TimeOptions {
  readonly time?: string;
  readonly timeZone?: TimeZone;
}

/** A callback for each line that is sent. It runs after the line was searched for a time. */
export type LineObserver = (line: LineBytes, file: string, lineNumber: number, hasTime: boolean) => void;

/** Only a file's first lines can cause the hint, so a job that continues a file does not repeat it. */
const sampledLinesMax = 100;

export function parseTimeZone(name: string): TimeZone {
  const zone = findTimeZone(name);
  if (zone !== undefined) return zone;
  throw new UsageError(
    `'${name}' is not a known time zone`,
    'Give --time-zone a name such as Europe/Berlin, an offset such as +05:30, or local.',
  );
}

/** Each flag wins over the topic's setting. Returns undefined when records get no times. */
export function lineTimesOf({ time, timeZone }: TimeOptions, topic: StreamInfo): LineTimes | undefined {
  const wanted = time ?? topic.time ?? (timeZone && 'auto');
  const mode = timeModes.find((known) => known === wanted);
  if (mode === undefined) return undefined;
  return new LineTimes({ mode, zone: timeZone ?? parseTimeZone(topic.timeZone ?? 'local') });
}

export function timeCounter(times: LineTimes, totals: AppendCommandTotals): LineObserver {
  return (_line, _file, _lineNumber, hasTime) => {
    if (!hasTime && times.problem === undefined) totals.linesWithoutTime += 1;
  };
}

/** Returns an observer that gives a single hint if lines have times that are not used. */
export function timeHinter(onHint: (message: string) => void): LineObserver {
  let finder: EventTimeFinder | undefined = new EventTimeFinder({ nowMs: Date.now() });
  return ({ buffer, start, end }, file, lineNumber) => {
    if (lineNumber > sampledLinesMax || finder === undefined) return;
    if (!finder.findInLine(buffer, start, end) && finder.problem === undefined) return;
    finder = undefined;
    onHint(
      `the lines of ${file} have times of their own, but are searched by the time of the append; ` +
        'give --time auto to use theirs, or --time none to hide this hint',
    );
  };
}
