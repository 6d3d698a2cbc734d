/** The records of one history, and which of them the operator has erased or destroyed. A copy of a cluster gets a copy of the book. */
import type { LogRecord } from '../../src/client/index.js';
import type { Verdict } from '../checkers/verdict.js';

export interface SeqRange {
  readonly stream: string;
  readonly fromSeq: number;
  /** The seq after the last. */
  readonly toSeq: number;
}

export interface BookedRecord {
  readonly value: string;
  readonly lsn: number;
  /** Its producer's number for the record after it. */
  readonly nextNumber: number;
  readonly mayBeErased?: boolean;
  /** All its copies were destroyed. */
  readonly mayBeLost?: boolean;
  /** A command or the status has said that it is lost. */
  readonly isNamed?: boolean;
}

export interface BookedStream {
  /** The acknowledged records, by seq. */
  readonly records: BookedRecord[];
  /** The values of the batch that is being sent. */
  unanswered: readonly string[];
}

export class RecordBook {
  readonly streams = new Map<string, BookedStream>();
  /** By hash: the records of the segments of which a copy was harmed. */
  readonly harmed = new Map<string, SeqRange>();
  /** The partitions in which the last erasure has a match. */
  purged: readonly number[] = [];
  readonly #verdict: Verdict;

  constructor(verdict: Verdict) {
    this.#verdict = verdict;
  }

  copy(): RecordBook {
    const copy = new RecordBook(this.#verdict);
    for (const [name, { records, unanswered }] of this.streams)
      copy.streams.set(name, { records: [...records], unanswered });
    for (const [hash, range] of this.harmed) copy.harmed.set(hash, range);
    copy.purged = this.purged;
    return copy;
  }

  of(stream: string): BookedStream {
    const booked = this.streams.get(stream) ?? { records: [], unanswered: [] };
    this.streams.set(stream, booked);
    return booked;
  }

  mark({ stream, fromSeq, toSeq }: SeqRange, mark: 'mayBeErased' | 'mayBeLost' | 'isNamed'): void {
    const records = this.streams.get(stream)?.records ?? [];
    for (const [at, record] of records.slice(fromSeq, toSeq).entries())
      records[fromSeq + at] = { ...record, [mark]: true };
  }

  /** In the place of a segment without a copy, a fork takes the one in which the other history has erased records. */
  takeOverErasures(other: RecordBook): void {
    for (const [stream, { records }] of this.streams) {
      for (const [seq, { mayBeLost }] of records.entries()) {
        if (mayBeLost === true && other.of(stream).records[seq]?.mayBeErased === true)
          this.mark({ stream, fromSeq: seq, toSeq: seq + 1 }, 'mayBeErased');
      }
    }
  }

  /** A restore has taken the stream back to a snapshot of that LSN. */
  cutBack(stream: string, lsn: number): void {
    const booked = this.of(stream);
    const count = booked.records.findIndex((record) => record.lsn > lsn);
    if (count < 0) return;
    booked.records.length = count;
    booked.unanswered = [];
  }

  /**
   * Judges a read of the whole stream.
   *
   * @param acknowledged the number of records that were acknowledged when it began
   */
  readBack(
    who: string,
    stream: string,
    found: readonly Pick<LogRecord, 'seq' | 'text' | 'erased' | 'lost'>[],
    acknowledged: number,
  ): void {
    const verdict = this.#verdict;
    const { records, unanswered } = this.of(stream);
    verdict.require(
      found.length >= acknowledged,
      'nothing-acknowledged-is-lost',
      () => `${who}: ${stream} has ${found.length} records of ${acknowledged}`,
    );
    for (const [at, { seq, text, erased, lost }] of found.entries()) {
      const known = records[at];
      const value = known?.value ?? unanswered[at - records.length];
      const says = (what: string) => (): string => `${who}: seq ${seq} of ${stream} ${what}`;
      verdict.require(seq === at, 'page-walks-return-each-record-once', says(`comes in the place of ${at}`));
      if (lost === true) {
        verdict.require(known?.mayBeLost === true, 'damage-costs-only-its-records', says('is lost, and had a copy'));
        verdict.require(known?.isNamed === true, 'losses-are-named', says('is lost, and nobody was told'));
      } else if (erased === true)
        verdict.require(known?.mayBeErased === true, 'nothing-else-is-destroyed', says('is erased'));
      else verdict.require(text === value, 'content-never-changes', says(`is "${text}", and not "${value}"`));
    }
  }
}
