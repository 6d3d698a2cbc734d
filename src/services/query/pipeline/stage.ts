/**
 * What all stages have in common.
 *
 * A stage that changes a record does not copy it: it is a `View` of the one before, and computes a label or the line only when
 * somebody asks. So `| json` costs nothing where only stream labels are used, and makes one string for `| status = 500`.
 */
import type { Literal, RecordView, Requirements } from '../common/records.js';
import type { Line } from './needle.js';
import type { Budget } from './templates/values.js';

export const errorLabel = '__error__';
export const errorDetailsLabel = '__error_details__';

/** A parser adds it to a name that the record has already. */
export const extractedSuffix = '_extracted';

export function isErrorLabel(name: string): boolean {
  return name === errorLabel || name === errorDetailsLabel;
}

/** The values of `__error__` and `__error_details__`. */
export interface Failure {
  readonly error: 'JSONParserErr' | 'LogfmtParserErr' | 'LabelFilterErr' | 'TemplateFormatErr';
  readonly details: string;
}

export type Fields = Readonly<Record<'labels' | 'attributes' | 'parsed', Map<string, string>>>;

/** The current record as the stages so far have left it. */
export interface View {
  record(): RecordView;
  line(): Line;
  /** '' when there is none. */
  label(name: string): string;
  /** For a name that has a value: whether that is implied (implied.ts), and a parser may replace it. */
  yields(name: string): boolean;
  /** New maps, which the caller may change. They agree with `label`. */
  fields(): Fields;
  /** What is left for the record's templates, all of which share it. */
  budget(): Budget;
}

/** A view that shows the one before, but for what a subclass changes. */
export abstract class Layer implements View {
  protected readonly input: View;

  constructor(input: View) {
    this.input = input;
  }

  record(): RecordView {
    return this.input.record();
  }

  line(): Line {
    return this.input.line();
  }

  label(name: string): string {
    return this.input.label(name);
  }

  yields(name: string): boolean {
    return this.input.yields(name);
  }

  fields(): Fields {
    return this.input.fields();
  }

  budget(): Budget {
    return this.input.budget();
  }
}

export function removeField(fields: Fields, name: string): void {
  fields.labels.delete(name);
  fields.attributes.delete(name);
  fields.parsed.delete(name);
}

/** A record keeps its first failure. */
export function failureLabel(input: View, name: string, failure: () => Failure | undefined): string {
  const earlier = input.label(errorLabel);
  if (earlier !== '') return name === errorLabel ? earlier : input.label(name);
  return failure()?.[name === errorLabel ? 'error' : 'details'] ?? '';
}

export function addFailure(fields: Fields, failure: Failure | undefined): Fields {
  if (failure !== undefined && !fields.parsed.has(errorLabel))
    fields.parsed.set(errorLabel, failure.error).set(errorDetailsLabel, failure.details);
  return fields;
}

export type Verdict = 'none' | 'some' | 'all';

/** The value that a label has in all records of a group, '' for none; undefined when it is not known or may differ. */
export type Known = (name: string) => string | undefined;

export interface CompiledStage {
  /** What the next stage sees; absent when that is the input. */
  readonly output?: View;
  /** Called once for each record that gets here: forgets the record before, and says whether this one goes on. */
  enter(): boolean;
  /** As `Pipeline.judge`. */
  judge(known: Known): Verdict;
  /** What is known behind the stage; absent when it changes no label. */
  knownAfter?(known: Known): Known;
  /** What the input's line has if it passes: one of each group. */
  readonly literals?: readonly (readonly Literal[])[];
  /** What the input's labels have if it passes. */
  readonly equalities?: Requirements['fields'];
  readonly changesLine?: boolean;
  /** It may add a label or change the value of one. */
  readonly setsLabels?: boolean;
}

/** A query that is being compiled. Its regular expressions share one limit, and this counts what they have taken. */
export interface Compilation {
  readonly text: string;
  readonly regexps: { count: number; steps: number };
}

export function compilationOf(text: string): Compilation {
  return { text, regexps: { count: 0, steps: 0 } };
}

/** Where a stage stands in its query, for errors. */
export interface Place extends Compilation {
  readonly position: number;
}
