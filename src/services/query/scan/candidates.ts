/** The records of a batch that are worth running a pipeline on. */
import type { QueryBatch, Requirements, SeqRange } from '../common/records.js';
import { probeBuffer } from '../filter/byte-probe.js';
import { LiteralFinder } from '../filter/literal-finder.js';
import { BatchReader } from '../records/batch-reader.js';

/** At most this many of a query's groups of literals are searched for, longest first. */
const findersMax = 4;

const known = new WeakMap<Requirements, readonly LiteralFinder[]>();

function findersOf(requirements: Requirements): readonly LiteralFinder[] {
  const finders =
    known.get(requirements) ??
    [...requirements.literals, ...requirements.values.map(({ literals }) => literals)]
      .map((group) => new LiteralFinder(group))
      .sort((a, b) => b.length - a.length)
      .slice(0, findersMax);
  known.set(requirements, finders);
  return finders;
}

/** All instances in a thread share one batch buffer, so a task must finish one batch before it opens another. */
export class Candidates {
  readonly reader: BatchReader;
  readonly #finders: readonly LiteralFinder[];
  /** The seqs to visit in the next batch that is opened. */
  range: SeqRange;
  #finder: LiteralFinder | undefined;
  /** The position of the last match of `#finder`, or -1 if the batch has no further candidate. */
  #place = 0;

  constructor(topic: string, requirements: Requirements, range: SeqRange) {
    this.reader = new BatchReader(topic, probeBuffer);
    this.#finders = findersOf(requirements);
    this.range = range;
  }

  /** @param opened as in `BatchReader.open` */
  open(batch: QueryBatch, opened?: Buffer): void {
    this.reader.open(batch, opened);
    const { bytes } = this.reader;
    this.#finder = undefined;
    this.#place = 0;
    // The literal whose first match comes latest is likely the rarest in this batch.
    for (const finder of this.#finders) {
      if (!finder.open(bytes)) continue;
      const place = finder.find(0);
      if (place >= 0 && place < this.#place) continue;
      this.#finder = finder;
      this.#place = place;
      if (place < 0) return;
    }
  }

  /** Moves the reader to the next candidate. */
  next(): boolean {
    const { reader } = this;
    if (this.#finder !== undefined && this.#place >= 0 && this.#place < reader.stored.end) {
      this.#place = this.#finder.find(reader.stored.end);
    }
    if (this.#place < 0 || !reader.nextFrom(this.#place, this.range.fromSeq)) return false;
    // A match before the record may be in a label set, which any later record may have.
    if (this.#finder?.looksAtLabels && this.#place < reader.stored.tagStart) this.#finder = undefined;
    return reader.seq < this.range.toSeq;
  }
}
