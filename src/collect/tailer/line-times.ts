import { EventTimeFinder, type EventTimeMemory, type EventTimeOptions } from '../../lib/parsers/event-time/finder.js';
import type { LogYears } from '../../lib/parsers/event-time/years.js';

export interface LineBytes {
  readonly buffer: Buffer;
  readonly start: number;
  readonly end: number;
}

/** The space that is reserved in a record for its timestamp or its error mark. */
export const markReserveBytes = 256;

export const markOf = (problem: string): string => Buffer.from(problem).toString('utf8', 0, markReserveBytes - 32);

export const lineBytesMaxWith = (times: LineTimes | undefined, lineBytesMax: number): number =>
  times === undefined ? lineBytesMax : Math.max(1, lineBytesMax - markReserveBytes);

/** Finds the times of the lines of several logs, each of which has its own order of dates and its own continuation lines. */
export class LineTimes {
  /** The mark for the line in which `find` has just found no time, or a doubtful one. A line may also simply have none. */
  problem: string | undefined;
  readonly #options: Omit<EventTimeOptions, 'nowMs'>;
  readonly #finders = new Map<string, EventTimeFinder>();
  #finder: EventTimeFinder | undefined;
  #years: LogYears | undefined;

  constructor(options: Omit<EventTimeOptions, 'nowMs'>) {
    this.#options = options;
  }

  /** Selects the log that the next lines come from. Call this for every chunk, to keep the finder's clock current. */
  select(log: string, writtenMs: number | undefined, years?: LogYears): EventTimeFinder {
    this.#years = years;
    const nowMs = Date.now();
    const finder = this.#finders.get(log) ?? new EventTimeFinder({ ...this.#options, nowMs });
    this.#finders.set(log, finder);
    finder.nowMs = nowMs;
    finder.writtenMs = writtenMs;
    return (this.#finder = finder);
  }

  /** The result is valid until the next call. */
  find(line: LineBytes & { readonly offset?: number }): Pick<EventTimeFinder, 'low' | 'high' | 'nanos'> | undefined {
    const { buffer, start, end } = line;
    if (this.#years && this.#finder && line.offset !== undefined) this.#finder.writtenMs = this.#years(line.offset);
    const isFound = this.#finder?.findInLine(buffer, start, end);
    const problem = this.#finder?.problem;
    this.problem = problem && markOf(problem);
    return isFound ? this.#finder : undefined;
  }

  snapshot(): Record<string, EventTimeMemory> {
    return Object.fromEntries(Array.from(this.#finders, ([log, { memory }]) => [log, memory]));
  }

  restore(saved: Readonly<Record<string, EventTimeMemory>>, logs: Iterable<string>): void {
    for (const log of logs) if (saved[log]) this.select(log, undefined).memory = saved[log];
  }
}
