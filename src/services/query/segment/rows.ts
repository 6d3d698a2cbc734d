/**
 * The records of a segment that is being written, split into columns. A record's index is its seq minus the segment's
 * first.
 */
import { Codec } from '../../../lib/base/ports/compressor.js';
import { isErasedRecord } from '../../../lib/records/erased.js';
import { RecordSetSplitter, type RecordSetFrame } from '../../../lib/records/parts.js';
import type { WholeBatch } from './batch-facts.js';
import { Dictionary } from './dictionary.js';
import { PartWriter } from './part.js';

/** This value in `SegmentRows.sources` marks an erased record, which gets no row and has no data in the other arrays. */
export const erasedSource = 2 ** 30 - 1;

const prefixed = new PartWriter(1024);

export class SegmentRows {
  /** Erased records count too. */
  count = 0;
  /** Whether the label sets begin with their topic. */
  hasManyTopics = false;
  /** The value of a record is `contents[batch][start, start + length)`. */
  readonly contents: Buffer[] = [];
  readonly batches: Uint32Array;
  readonly starts: Uint32Array;
  readonly lengths: Uint32Array;
  /** The event time, as in `nanosOf`. */
  readonly times: Float64Array;
  readonly nanos: Uint32Array;
  /** The number of each record's entry in `labelSets`, and in `shapeList`. */
  readonly sources: Uint32Array;
  readonly shapes: Uint32Array;
  readonly labelSets = new Dictionary();
  readonly shapeList = new Dictionary();
  readonly #splitter = new RecordSetSplitter();

  constructor(capacity: number) {
    this.batches = new Uint32Array(capacity);
    this.starts = new Uint32Array(capacity);
    this.lengths = new Uint32Array(capacity);
    this.times = new Float64Array(capacity);
    this.nanos = new Uint32Array(capacity);
    this.sources = new Uint32Array(capacity);
    this.shapes = new Uint32Array(capacity);
  }

  /**
   * Adds a batch's records, and returns the result of `RecordSetSplitter.frame`.
   *
   * @throws LogboomError DATA_CORRUPT
   */
  add({ facts, content, topicPrefix }: WholeBatch): RecordSetFrame | undefined {
    const splitter = this.#splitter;
    const { reader, shape } = splitter;
    const batch = this.contents.push(content) - 1;
    const sourceOfSet: number[] = [];
    for (splitter.open(content, facts.codec === Codec.zstdLabels, facts.recordCount); splitter.next();) {
      const row = this.count++;
      if (isErasedRecord(content, reader.start, reader.end)) {
        this.sources[row] = erasedSource;
        continue;
      }
      const ms = reader.timestampMs(facts.appendTimeMs);
      this.times[row] = ms;
      this.nanos[row] = reader.nanosAfter(ms);
      this.batches[row] = batch;
      this.starts[row] = reader.valueStart;
      this.lengths[row] = reader.valueEnd - reader.valueStart;
      this.sources[row] = sourceOfSet[reader.labelSet] ??= this.#sourceOf(
        topicPrefix,
        content,
        reader.labelsStart(),
        reader.labelsEnd(),
      );
      this.shapes[row] = this.shapeList.add(shape.bytes, 0, shape.length);
    }
    return splitter.frame();
  }

  #sourceOf(topicPrefix: Buffer | undefined, content: Buffer, start: number, end: number): number {
    if (topicPrefix === undefined) return this.labelSets.add(content, start, end);
    this.hasManyTopics = true;
    prefixed.reset(0);
    prefixed.raw(topicPrefix);
    prefixed.raw(content, start, end);
    return this.labelSets.add(prefixed.bytes, 0, prefixed.length);
  }
}

/** Returns the records with the first and the last time, and with the lowest and the highest seq. */
export function extremesOf(
  records: Uint32Array,
  { times, nanos }: SegmentRows,
): Record<'earliest' | 'latest' | 'lowest' | 'highest', number> {
  const isBefore = (a: number, b: number): boolean =>
    times[a] === times[b] ? (nanos[a] as number) < (nanos[b] as number) : (times[a] as number) < (times[b] as number);
  let earliest = records[0] as number;
  let [latest, lowest, highest] = [earliest, earliest, earliest];
  for (let row = 1; row < records.length; row += 1) {
    const record = records[row] as number;
    if (isBefore(record, earliest)) earliest = record;
    if (isBefore(latest, record)) latest = record;
    if (record < lowest) lowest = record;
    if (record > highest) highest = record;
  }
  return { earliest, latest, lowest, highest };
}
