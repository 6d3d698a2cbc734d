/** Records as queries see them. */
import type { Codec } from '../../../lib/base/ports/compressor.js';

/** A label, an attribute or a parsed field has the name here that its sender gave it. */
export interface SentField {
  readonly key: string;
  readonly value: string;
}

/** A field is odd if its LogQL name does not identify it: another field has that name too, or the key is not ASCII. */
export interface OddField extends SentField {
  readonly name: string;
  /** An earlier field has the name, so LogQL does not see this one. */
  readonly isHidden: boolean;
}

/** Names are those of LogQL (`labelName`). No value is empty: an empty one is the same as none. */
export interface Labels extends ReadonlyMap<string, string> {
  /** This list has the fields as they were sent, also the empty ones. Without it, the names are the senders' own. */
  readonly sent?: readonly SentField[] | undefined;
  readonly odd?: readonly OddField[] | undefined;
}

/** Every record has this label. A label or attribute of this name becomes `topic_extracted`. */
export const topicLabel = 'topic';

/** Every record has this label or attribute. */
export const detectedLevelLabel = 'detected_level';

/** An attribute or a parsed field gets this suffix if the record has its name already. */
export const extractedSuffix = '_extracted';

/** LogQL's names have letters, digits and `_`, and begin with no digit. */
export function labelName(key: string): string {
  const name = key.replaceAll(/[^a-zA-Z0-9_]/gu, '_');
  return /^[a-zA-Z_]/.test(name) ? name : `_${name}`;
}

/** LogQL's name keeps nothing of such a key's letters but their number. */
export const isBeyondAscii = (key: string): boolean => /[^\0-\x7f]/.test(key);

/**
 * Caches the last result, because consecutive records mostly share their labels object, and often their attributes
 * object.
 */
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
export interface QueryBatch {
  readonly firstSeq: number;
  readonly recordCount: number;
  readonly appendTimeMs: number;
  readonly codec: Codec;
  readonly uncompressedBytes: number;
  readonly payload: Uint8Array;
}

/** The current record of a scan. The view is reused for the next record, and computes its fields on demand. */
export interface RecordView {
  readonly seq: number;
  /** The record's value is `bytes[start, end)`. */
  readonly bytes: Buffer;
  readonly start: number;
  readonly end: number;
  /** The labels include `topic`. Within a batch, records of one label set share the object. */
  readonly labels: Labels;
  timeNanos(): bigint;
  /** An attribute that has the name of a label gets the suffix `_extracted`. */
  attributes(): Labels;
}

/** A record that has passed a pipeline. The entry is valid until its RecordView moves on, or the pipeline runs again. */
export interface PipelineEntry {
  readonly record: RecordView;
  /** No stage sets or removes a field, so `fields` depends only on the record's labels, attributes and level. */
  readonly hasStoredFields?: boolean;
  /** The query is in Loki's mode, whose readers accept only LogQL's names. */
  readonly isAsInLoki?: boolean;
  /** Returns the record's value, or the line that a stage has replaced it with. */
  line(): Uint8Array;
  lineBytes(): number;
  /** Returns the label, attribute or parsed field of this name, or '' if there is none. */
  label(name: string): string;
  /** Returns the fields that remain after the stages, grouped by origin. Each name occurs once. */
  fields(): EntryFields;
}

export type FieldOrigin = 'labels' | 'attributes' | 'parsed';

export interface EntryFields extends Readonly<Record<FieldOrigin, Labels>> {
  /** No stage has overwritten or removed these odd fields. */
  readonly odd?: readonly (OddField & { readonly origin: FieldOrigin })[] | undefined;
}

/** The start is inclusive, and the end is exclusive. */
export interface TimeRange {
  readonly startNanos: bigint;
  readonly endNanos: bigint;
}

export const allTime: TimeRange = { startNanos: -(2n ** 63n), endNanos: 2n ** 63n };

/** `fromSeq` is inclusive, and `toSeq` is exclusive. */
export interface SeqRange {
  readonly fromSeq: number;
  readonly toSeq: number;
}

/** Bytes that a value must contain. */
export interface Literal {
  readonly bytes: Uint8Array;
  /**
   * ASCII letters, which are lower case here, match in either case. So do, as in Unicode's case folding, U+212A for `k`
   * and U+017F for `s`. The literal has no other letters that have a case.
   */
  readonly ignoresCase: boolean;
  /**
   * The literal may also occur in the decoded value; also in the values of labels and attributes; or also in their
   * `name=value`.
   */
  readonly reach?: 'decoded' | 'values' | 'pairs';
  /** Colour codes may stand within the literal, and it may be in a field that is stored in Base64. */
  readonly isPlain?: true | undefined;
  /** The literal may be in the name that a sender gave a field, which the index lacks. */
  readonly mayBeInName?: boolean;
  /** The next character is beyond ASCII, so the index has the literal's last word only as a part of a longer one. */
  readonly goesBeyondAscii?: boolean;
  /**
   * Texts that occur with the literal, in any case. A needle that ignores the case of letters beyond ASCII has these,
   * since its bytes are only a part of it, and may be empty.
   */
  readonly phrases?: readonly string[];
}

/** A condition on the records of a block, which its index can test. One record at least must meet each leaf. */
export type IndexCondition =
  /** Any block meets `all` without parts. */
  | { readonly type: 'all'; readonly parts: readonly IndexCondition[] }
  | { readonly type: 'any'; readonly parts: readonly IndexCondition[] }
  /** The literal is in a value, in the `name=value` of a label or an attribute, or in a decoded form of those. */
  | { readonly type: 'text'; readonly literal: Literal }
  /** A label or an attribute has this name and value. */
  | { readonly type: 'stored'; readonly name: string; readonly value: string }
  | { readonly type: 'attribute'; readonly name: string }
  /** A label, an attribute or a field of JSON or logfmt has one of the names, and the value, which `literal` spells. */
  | { readonly type: 'value'; readonly names: readonly string[]; readonly value: string; readonly literal: Literal }
  /** One of those has this decimal in any spelling, or a value that is no number. */
  | { readonly type: 'number'; readonly names: readonly string[]; readonly value: string }
  /** A record has a value that the filter of values lacks under one of the names, and the block meets `part`. */
  | { readonly type: 'odd'; readonly names: readonly string[]; readonly part: IndexCondition }
  /** `blockTraits` describes these. */
  | { readonly type: 'trait'; readonly trait: 'oddEscapes' | 'invalidJson' };

/** A record has a label or an attribute with one of the names, or its decoded value contains one of the literals. */
export interface RequiredValue {
  readonly names: readonly string[];
  readonly literals: readonly Literal[];
}

/** Conditions that every record which passes a pipeline meets. These can rule a record out, but never prove a match. */
export interface Requirements {
  /** A record must contain one literal of each group. */
  readonly literals: readonly (readonly Literal[])[];
  /** The values that filters require of parsed fields. */
  readonly values: readonly RequiredValue[];
  /** All that is required, in the terms of the index. */
  readonly condition: IndexCondition;
  /** The part of `condition` that stems from each line filter which is not negated. */
  readonly needles: readonly IndexCondition[];
}

/** The selector and the stages of a log query, compiled. */
export interface QueryPipeline {
  readonly requirements: Requirements;
  /**
   * Judges records by their labels alone: `none` passes, or `all` pass with their lines and labels unchanged and
   * without an error.
   *
   * @param mayHaveAttribute whether one of the records may have an attribute of this name
   * @param mayHaveInLine whether one of their lines may have a key with the name of a label. Any may, by default.
   */
  judge(
    labels: Labels,
    mayHaveAttribute: (name: string) => boolean,
    mayHaveInLine?: (name: string) => boolean,
  ): 'none' | 'some' | 'all';
  run(record: RecordView): PipelineEntry | undefined;
}

/** An encoded Hit message (query.proto), with its sort key within the shard. */
export interface EncodedHit {
  readonly timeNanos: bigint;
  readonly seq: number;
  readonly bytes: Uint8Array;
}
