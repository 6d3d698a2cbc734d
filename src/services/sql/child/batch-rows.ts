/** Decodes the rows of a page of batches. */
import type { QueryBatch } from '../../query/common/records.js';
import { Candidates, pipelineOf, type WantedColumns } from '../../query/for-tasks.js';
import { decodeBatches } from '../common/batches.js';
import type { BatchesPage } from '../common/messages.js';
import { appendTimes, attributes, hasCapacityAfter, lines, setSeq, times, type PageRows } from './chunk.js';

/** The candidates whose batch is currently in the thread's shared decompression buffer. */
let bufferOwner: Candidates | undefined;

export class BatchRows implements PageRows {
  readonly #wanted: WantedColumns;
  /** The unread part of the page. `#candidates` shares this object, and sees its changes. */
  readonly #range: { fromSeq: number; readonly toSeq: number };
  readonly #candidates: Candidates;
  /** The remaining batches, in reverse order. */
  readonly #batches: QueryBatch[];

  constructor({ fromSeq, toSeq, batches }: BatchesPage, query: string, wanted: WantedColumns) {
    this.#wanted = wanted;
    this.#range = { fromSeq, toSeq };
    this.#candidates = new Candidates('', pipelineOf(query).requirements, this.#range);
    this.#batches = decodeBatches(batches).reverse();
  }

  fill(): number {
    let rows = 0;
    for (
      let batch = this.#batches.at(-1);
      batch !== undefined && hasCapacityAfter(rows);
      batch = this.#batches.at(-1)
    ) {
      const from = rows;
      rows = this.#decode(batch, rows);
      appendTimes.fill(BigInt(batch.appendTimeMs) * 1000n, from, rows);
    }
    return rows;
  }

  /**
   * Adds rows from index `first` on, and returns the chunk's new row count. Rows are counted one by one, because a
   * batch header counts erased records too.
   */
  #decode(batch: QueryBatch, first: number): number {
    const candidates = this.#candidates;
    const { reader } = candidates;
    if (bufferOwner !== candidates) candidates.open(batch);
    bufferOwner = candidates;
    const wanted = this.#wanted;
    let row = first;
    for (; hasCapacityAfter(row); row++) {
      if (!candidates.next()) {
        this.#batches.pop();
        bufferOwner = undefined;
        return row;
      }
      setSeq(row, reader.seq);
      if (wanted.time) times[row] = microsOf(reader.timeNanos());
      if (wanted.line) lines.set(row, reader.bytes, reader.start, reader.end);
      if (wanted.attributes) attributes.set(row, reader.labels, reader.attributes(), wanted.attributeNames);
    }
    // The scan resumes here if another scan overwrites the decompression buffer meanwhile.
    this.#range.fromSeq = reader.seq + 1;
    return row;
  }
}

/** Rounds down, also for times before 1970. */
const microsOf = (nanos: bigint): bigint => (nanos < 0n ? nanos - 999n : nanos) / 1000n;
