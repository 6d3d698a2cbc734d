/**
 * Detects sequential readers, so that data can be prefetched for them. Reads carry no identity: a read is attributed to the most
 * recent reader whose range it repeats, overlaps or adjoins in that reader's direction.
 */

/** A range of positions that a reader has read. Both ends are inclusive. */
export interface Visit {
  readonly low: number;
  readonly high: number;
  /** The number of ranges that the reader visited before this one. */
  readonly ordinal: number;
  reads: number;
}

export interface SequentialReader {
  readonly key: string | number;
  /** The direction is undefined until the reader visits a second range. */
  step: 1 | -1 | undefined;
  /** The reader's latest visits, oldest first. */
  readonly visits: Visit[];
}

interface DetectionOptions {
  /** The number of its latest ranges that a reader may return to without counting as a new reader. */
  readonly visitsMax: number;
  /**
   * If set, a new range that directly follows a visited range is always a step forward, even if it also precedes a more recent one.
   * Concurrent reads of a forward reader may arrive as 3, 5, 4, and the 4 must not pass for a step back from 5.
   */
  readonly prefersForward?: boolean;
}

export class SequentialReaders<State extends object> {
  /** The readers, least recently used first. The owner bounds the set by deleting from it. */
  readonly all = new Set<SequentialReader & State>();
  readonly #options: DetectionOptions;

  constructor(options: DetectionOptions) {
    this.#options = options;
  }

  /** Records a read of the positions from `low` to `high` in the file or stream that `key` names. A new reader gets `initial`. */
  record(
    key: string | number,
    low: number,
    high: number,
    initial: State,
  ): { reader: SequentialReader & State; visit: Visit } {
    const continues = ({ step: known, visits }: SequentialReader, step: 1 | -1): boolean => {
      const first = visits[0];
      const last = visits.at(-1);
      if (first === undefined || last === undefined || (known ?? step) !== step) return false;
      return step === 1 ? low >= first.low && low <= last.high + 1 : high <= first.high && high >= last.low - 1;
    };
    const readers = [...this.all].filter((each) => each.key === key);
    const preferred = this.#options.prefersForward === true ? preferredReader(readers, low, initial) : undefined;
    const found = preferred ?? readers.findLast((each) => continues(each, 1) || continues(each, -1));
    const reader: SequentialReader & State = found ?? { ...initial, key, step: undefined, visits: [] };
    let visit = reader.visits.find((each) => each.low === low && each.high === high);
    if (visit === undefined) {
      if (found !== undefined) found.step ??= continues(found, 1) ? 1 : -1;
      visit = { low, high, ordinal: (reader.visits.at(-1)?.ordinal ?? -1) + 1, reads: 0 };
      if (reader.visits.push(visit) > this.#options.visitsMax) reader.visits.shift();
    }
    visit.reads += 1;
    this.all.delete(reader);
    this.all.add(reader);
    return { reader, visit };
  }
}

/** Returns the reader that has visited the range at `low`, or else a forward reader from the range before it, if that was visited. */
function preferredReader<State>(
  readers: readonly (SequentialReader & State)[],
  low: number,
  initial: State,
): (SequentialReader & State) | undefined {
  const repeating = readers.findLast(({ visits }) => visits.some((visit) => visit.low === low));
  if (repeating !== undefined) return repeating;
  for (const reader of readers.toReversed()) {
    const before = reader.visits.find(({ high }) => high + 1 === low);
    if (before === undefined) continue;
    // A backward reader may still be active, so it keeps its direction.
    return reader.step === -1 ? { ...initial, key: reader.key, step: 1, visits: [{ ...before, ordinal: 0 }] } : reader;
  }
  return undefined;
}
