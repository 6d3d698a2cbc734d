/** Records as queries see them. */
import type { Codec } from '../../../lib/base/ports/compressor.js';

/** Names are those of LogQL (`labelName`). No value is empty: an empty one is the same as none. */
export type Labels = ReadonlyMap<string, string>;

/** Every record has it. A label or attribute of this name becomes `topic_extracted`. */
export const topicLabel = 'topic';

/** LogQL's names have letters, digits and `_`, and begin with no digit. */
export function labelName(key: string): string {
  const name = key.replaceAll(/[^a-zA-Z0-9_]/gu, '_');
  return /^[a-zA-Z_]/.test(name) ? name : `_${name}`;
}

/** Records that follow each other mostly share the object of their labels, and often that of their attributes. */
export function rememberingLast<Result>(compute: (fields: Labels) => Result): (fields: Labels) => Result {
  let last: Labels = new Map();
  let result = compute(last);
  return (fields) => {
    if (fields !== last) result = compute(fields);
    last = fields;
    return result;
  };
}

/** A stored batch on its way to a worker thread. */
export interface Batch {
  readonly firstSeq: number;
  readonly recordCount: number;
  readonly appendTimeMs: number;
  readonly codec: Codec;
  readonly uncompressedBytes: number;
  readonly payload: Uint8Array;
}

/** The record that a scan stands at. It is reused for the next one, and computes only what it is asked for. */
export interface RecordView {
  readonly seq: number;
  /** The record's value is `bytes[start, end)`. */
  readonly bytes: Buffer;
  readonly start: number;
  readonly end: number;
  /** With `topic`. Within a batch, records of one label set share the object. */
  readonly labels: Labels;
  timeNanos(): bigint;
  /** One whose name is also a label's has `_extracted` appended. */
  attributes(): Labels;
}

/** A record that has passed a pipeline. Valid until its RecordView moves on, or the pipeline runs again. */
export interface Entry {
  readonly record: RecordView;
  /** The value, or what a stage made of it. */
  line(): Uint8Array;
  lineBytes(): number;
  /** Of any kind; '' when there is none. */
  label(name: string): string;
  /** All that the stages have left, by where they came from. A name occurs once. */
  fields(): { readonly labels: Labels; readonly attributes: Labels; readonly parsed: Labels };
}

/** From `startNanos` up to, but without, `endNanos`. */
export interface TimeRange {
  readonly startNanos: bigint;
  readonly endNanos: bigint;
}

export const allTime: TimeRange = { startNanos: -(2n ** 63n), endNanos: 2n ** 63n };

/** From `fromSeq` up to, but without, `toSeq`. */
export interface SeqRange {
  readonly fromSeq: number;
  readonly toSeq: number;
}

/** Records with one label set, counted. */
export interface SourceCount {
  readonly labels: Labels;
  readonly records: number;
  /** Of their values. */
  readonly bytes: number;
  readonly minNanos: bigint;
  readonly maxNanos: bigint;
}

/** Bytes that a value must contain. */
export interface Literal {
  readonly bytes: Uint8Array;
  /**
   * ASCII letters, which are lower case here, match in either case. So do, as in Unicode's case folding, U+212A for `k` and
   * U+017F for `s`. It has no other letters that have a case.
   */
  readonly ignoresCase: boolean;
  /** Where else it may be: in the decoded value; also in the values of labels and attributes; or also in their `name=value`. */
  readonly reach?: 'decoded' | 'values' | 'pairs';
}

/** What every record that passes a pipeline has. Enough to rule records out, never to let them pass. */
export interface Requirements {
  /** One of each group. */
  readonly literals: readonly (readonly Literal[])[];
  /** Each as a label or as an attribute, unless OTLP's scope has it: see `QueryPipeline.mayMatch`. */
  readonly fields: readonly { readonly name: string; readonly value: string }[];
}

/** What an index knows of some records. Each answers false only if that is certain. */
export interface IndexedRecords {
  mayMeet(requirements: Requirements): boolean;
  mayHaveAttribute(name: string): boolean;
}

/** The selector and the stages of a log query, compiled. */
export interface QueryPipeline {
  readonly requirements: Requirements;
  /** False only if none of the records passes. */
  mayMatch(records: IndexedRecords): boolean;
  /**
   * What labels alone say of the records that have them: `none` passes, or `all` pass with their lines and labels unchanged and
   * without an error.
   *
   * @param mayHaveAttribute whether one of the records may have an attribute of this name
   */
  judge(labels: Labels, mayHaveAttribute: (name: string) => boolean): 'none' | 'some' | 'all';
  run(record: RecordView): Entry | undefined;
}

/** A Hit message (query.proto), with what it is ordered by within its shard. */
export interface EncodedHit {
  readonly timeNanos: bigint;
  readonly seq: number;
  readonly bytes: Uint8Array;
}
