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

export class SequentialReaders<State extends object> {
  /** The readers, least recently used first. The owner bounds the set by deleting from it. */
  readonly all = new Set<SequentialReader & State>();
  readonly #visitsMax: number;

  /** @param visitsMax how many of its latest ranges a reader may return to without counting as a new reader */
  constructor(visitsMax: number) {
    this.#visitsMax = visitsMax;
  }

  /** Records a read of the positions from `low` to `high` in the file or stream that `key` names. A new reader gets `initial`. */
  record(
    key: string | number,
    low: number,
    high: number,
    initial: State,
  ): { reader: SequentialReader & State; visit: Visit } {
    const continues = ({ step: known, visits }: SequentialReader, step: 1 | -1): boolean => {
      const [first, last] = [visits[0], visits.at(-1)];
      if (first === undefined || last === undefined || (known ?? step) !== step) return false;
      return step === 1 ? low >= first.low && low <= last.high + 1 : high <= first.high && high >= last.low - 1;
    };
    const found = [...this.all].findLast((each) => each.key === key && (continues(each, 1) || continues(each, -1)));
    const reader: SequentialReader & State = found ?? { ...initial, key, step: undefined, visits: [] };
    let visit = reader.visits.find((each) => each.low === low && each.high === high);
    if (visit === undefined) {
      if (found !== undefined) found.step ??= continues(found, 1) ? 1 : -1;
      visit = { low, high, ordinal: (reader.visits.at(-1)?.ordinal ?? -1) + 1, reads: 0 };
      if (reader.visits.push(visit) > this.#visitsMax) reader.visits.shift();
    }
    visit.reads += 1;
    this.all.delete(reader);
    this.all.add(reader);
    return { reader, visit };
  }
}
