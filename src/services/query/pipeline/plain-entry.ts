/** The view of a record as it is stored, and the adapter that presents a view to the pipeline's callers as a `PipelineEntry`. */
import { assert } from '../../../lib/base/assert.js';
import { LogboomError } from '../../../lib/base/errors.js';
import type { PipelineEntry, RecordView } from '../common/records.js';
import { detectedLevelLabel, detectLevel } from './detected-level.js';
import type { ImpliedNames } from './implied.js';
import { bytesOfLine, type LineBytes } from './needle.js';
import type { StageFields, View } from './stage.js';
import { addOddFields, errorDetailsLabel, errorLabel, extractedSuffix, isErrorLabel, removeField } from './stage.js';
import { Budget } from './templates/values.js';

/** Returns the entry of a record to which no stage is applied. */
export function plainEntry(record: RecordView): PipelineEntry {
  const view = new StoredView();
  view.show(record);
  return new ViewEntry(view);
}

/** Stored labels named `__error__` or `__error_details__` are hidden: a sender must not be able to fail a query. */
export class StoredView implements View {
  #record: RecordView | undefined;
  #level = '';
  #budget: Budget | undefined;
  readonly #implied: ImpliedNames | undefined;

  constructor(implied?: ImpliedNames) {
    this.#implied = implied;
  }

  show(record: RecordView): void {
    this.#record = record;
    this.#level = '';
    this.#budget = undefined;
  }

  record(): RecordView {
    assert(this.#record !== undefined, () => 'a view is read before it has a record');
    return this.#record;
  }

  line(): LineBytes {
    return this.record();
  }

  label(name: string): string {
    if (isErrorLabel(name)) return '';
    const record = this.record();
    const value = record.labels.get(name) ?? record.attributes().get(name);
    if (value !== undefined) return value;
    return name === detectedLevelLabel
      ? (this.#level ||= detectLevel(record))
      : (this.#implied?.of(record, name) ?? '');
  }

  doubts(): boolean {
    return false;
  }

  doubtsLine(): boolean {
    return false;
  }

  yields(name: string): boolean {
    const record = this.record();
    if (record.labels.has(name) || name === detectedLevelLabel) return false;
    if (record.attributes().has(name)) return name.endsWith(extractedSuffix);
    return this.#implied?.isFirm(name) === false && this.#implied.of(record, name) !== '';
  }

  fields(): StageFields {
    const record = this.record();
    const fields = { labels: new Map(record.labels), attributes: new Map(record.attributes()), parsed: new Map() };
    addOddFields(fields, 'labels', record.labels.odd);
    addOddFields(fields, 'attributes', record.attributes().odd);
    removeField(fields, errorLabel);
    removeField(fields, errorDetailsLabel);
    if (!fields.labels.has(detectedLevelLabel))
      fields.attributes.set(detectedLevelLabel, this.label(detectedLevelLabel));
    this.#implied?.addTo(fields, record);
    return fields;
  }

  budget(): Budget {
    const { start, end } = this.record();
    return (this.#budget ??= new Budget(end - start));
  }
}

export class ViewEntry implements PipelineEntry {
  readonly hasStoredFields: boolean;
  readonly isAsInLoki: boolean;
  readonly #last: View;
  readonly #complete: (() => void) | undefined;

  /** @param complete is called before the line or a label is read */
  constructor(view: View, complete?: () => void, isAsInLoki = false) {
    this.isAsInLoki = isAsInLoki;
    this.hasStoredFields = view instanceof StoredView;
    this.#last = view;
    this.#complete = complete;
  }

  get #view(): View {
    this.#complete?.();
    return this.#last;
  }

  get record(): RecordView {
    return this.#last.record();
  }

  line(): Uint8Array {
    return bytesOfLine(this.#view.line());
  }

  lineBytes(): number {
    const { start, end } = this.#view.line();
    return end - start;
  }

  label(name: string): string {
    return this.#view.label(name);
  }

  fields(): StageFields {
    const fields = this.#view.fields();
    if (fields.parsed.size > 0) checkLength(this.record, fields.parsed.values());
    return fields;
  }
}

/**
 * Limits the size of a record's labels before they are written out. A query can make hundreds of labels that each hold
 * the whole line.
 *
 * @throws LogboomError QUERY_FAILED
 */
export function checkLength({ start, end }: RecordView, values: Iterable<string>): void {
  let length = 0;
  for (const value of values) length += value.length;
  if (length <= 4 * (2 ** 20 + end - start)) return;
  const problem = 'The query makes labels of more than 4 MiB plus four times the line for one record.';
  throw new LogboomError('QUERY_FAILED', `${problem} Extract fewer, or drop the long ones.`);
}
