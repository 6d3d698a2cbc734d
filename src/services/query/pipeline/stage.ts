/**
 * The types and helpers that all stages share.
 *
 * A stage that changes a record does not copy it: it is a `View` of the one before, and computes a label or the line
 * only when that is read. So `| json` costs nothing where only stream labels are used, and makes one string for `|
 * status = 500`.
 */
import { detectedLevelLabel, extractedSuffix, topicLabel } from '../common/records.js';
import type { EntryFields, FieldOrigin, Labels, Literal, OddField, RecordView } from '../common/records.js';
import type { LineBytes } from './needle.js';
import type { Budget } from './templates/values.js';

export const errorLabel = '__error__';
export const errorDetailsLabel = '__error_details__';

export { extractedSuffix } from '../common/records.js';

/**
 * In `doubts`, this stands for the labels that a failure has kept away. No label has this name, and every parser may give
 * one with its suffix.
 */
export const anyLabel = `#${extractedSuffix}`;

export function isErrorLabel(name: string): boolean {
  return name === errorLabel || name === errorDetailsLabel;
}

/** Logboom gives records values of its own under these names, so their columns are not the sender's fields. */
export const isReservedName = (name: string): boolean =>
  name === topicLabel || name === detectedLevelLabel || isErrorLabel(name) || name.endsWith(extractedSuffix);

/** The values of `__error__` and `__error_details__`. */
export interface StageFailure {
  readonly error: 'JSONParserErr' | 'LogfmtParserErr' | 'LabelFilterErr' | 'TemplateFormatErr';
  readonly details: string;
}

export interface StageFields extends Readonly<Record<FieldOrigin, Map<string, string>>> {
  odd?: EntryFields['odd'];
}

/** The current record as the stages so far have left it. */
export interface View {
  record(): RecordView;
  line(): LineBytes;
  /** Returns '' if the label is missing. */
  label(name: string): string;
  /**
   * Returns whether a parser may replace the label's value: it is only implied (implied.ts), or is that of an attribute with the
   * suffix `_extracted`. The label must have a value.
   */
  yields(name: string): boolean;
  /** Whether the label might have another value if no stage had failed. Only an erasure asks (common/modes.ts). */
  doubts(name: string): boolean;
  /** Like `doubts`, for the line. */
  doubtsLine(): boolean;
  /** Returns new maps, which the caller may modify. Their values agree with `label`. */
  fields(): StageFields;
  /** Returns the budget that all templates share for this record. */
  budget(): Budget;
}

/** A view that delegates to its input. A subclass overrides the methods that its stage changes. */
export abstract class Layer implements View {
  protected readonly input: View;

  constructor(input: View) {
    this.input = input;
  }

  record(): RecordView {
    return this.input.record();
  }

  line(): LineBytes {
    return this.input.line();
  }

  label(name: string): string {
    return this.input.label(name);
  }

  yields(name: string): boolean {
    return this.input.yields(name);
  }

  doubts(name: string): boolean {
    return this.input.doubts(name);
  }

  doubtsLine(): boolean {
    return this.input.doubtsLine();
  }

  fields(): StageFields {
    return this.input.fields();
  }

  budget(): Budget {
    return this.input.budget();
  }
}

/** Removes every field that has this LogQL name, so that none is still shown under its sender's name. */
export function removeField(fields: StageFields, name: string): void {
  fields.labels.delete(name);
  fields.attributes.delete(name);
  fields.parsed.delete(name);
  fields.odd &&= fields.odd.filter((field) => field.name !== name);
}

export function addOddFields(fields: StageFields, origin: FieldOrigin, odd: readonly OddField[] | undefined): void {
  if (odd !== undefined) fields.odd = [...(fields.odd ?? []), ...odd.map((field) => ({ ...field, origin }))];
}

/** A record keeps its first failure. */
export function failureLabel(input: View, name: string, failure: () => StageFailure | undefined): string {
  const earlier = input.label(errorLabel);
  if (earlier !== '') return name === errorLabel ? earlier : input.label(name);
  return failure()?.[name === errorLabel ? 'error' : 'details'] ?? '';
}

export function addFailure(fields: StageFields, failure: StageFailure | undefined): StageFields {
  if (failure !== undefined && !fields.parsed.has(errorLabel))
    fields.parsed.set(errorLabel, failure.error).set(errorDetailsLabel, failure.details);
  return fields;
}

export type MatchVerdict = 'none' | 'some' | 'all';

/**
 * Returns the value that a label has in all records of a group: '' if all lack it, and undefined if it is unknown or
 * may differ.
 */
export type Known = (name: string) => string | undefined;

/** A pipeline judges the stored records of one source by these facts. */
export interface JudgedRecords {
  readonly labels: Labels;
  /** Returns false only if no attribute and no line has a field with this name, which is that of a label or of its parent. */
  readonly mayHaveBesideLabels: (name: string) => boolean;
}

export interface CompiledStage {
  /** The view that the next stage reads. If it is absent, the next stage reads this stage's input. */
  readonly output?: View;
  /**
   * Resets the stage for a new record, and returns whether the record passes. The pipeline calls it once for each
   * record that reaches the stage.
   */
  enter(): boolean;
  /** Judges a group of records for this stage alone; see `Pipeline.judge`. */
  judge(known: Known, source?: JudgedRecords): MatchVerdict;
  /** Returns the label values that are known after the stage. A stage that changes no label omits this method. */
  knownAfter?(known: Known): Known;
  /** A line that passes the stage contains one literal of each group. */
  readonly literals?: readonly (readonly Literal[])[];
  /** If this is defined, a line passes the stage exactly when one of the texts that it searches contains one of these. */
  readonly equivalent?: readonly Literal[] | undefined;
}

export interface LineMatcher {
  testLine(line: LineBytes): boolean;
  /** A line that passes contains one literal of each group. The most selective group is first. */
  readonly required: readonly (readonly Literal[])[];
  /** If this is defined, a line passes exactly when it contains one of these. */
  readonly equivalent?: readonly Literal[] | undefined;
  readonly matchesEverything: boolean;
}

/** A query that is being compiled. Its regular expressions share one limit, and `regexps` counts their use of it. */
export interface Compilation {
  readonly text: string;
  readonly regexps: { count: number; steps: number };
}

export function compilationOf(text: string): Compilation {
  return { text, regexps: { count: 0, steps: 0 } };
}

/** The position of a stage in its query, for error messages. */
export interface StagePosition extends Compilation {
  readonly position: number;
}
