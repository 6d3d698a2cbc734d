/** Implements `| drop a, b="x"` and `| keep a, b="x"`. */
import type { Stage } from '../common/syntax.js';
import { compileMatcher } from './matcher.js';
import type { CompiledStage, StageFields, Known, StagePosition, View } from './stage.js';
import { anyLabel, errorDetailsLabel, errorLabel, isErrorLabel, Layer, removeField } from './stage.js';

type Label = (name: string) => string;

export function compileDropOrKeep(
  { type, labels }: Stage & { readonly type: 'drop' | 'keep' },
  place: StagePosition,
  input: View,
): CompiledStage {
  const names = new Set(labels.filter((label) => typeof label === 'string'));
  const matchers = labels.filter((label) => typeof label !== 'string').map((label) => compileMatcher(label, place));
  const conditional = new Set(matchers.map(({ name }) => name));
  const isListed = (name: string, value: string): boolean =>
    names.has(name) || (conditional.has(name) && matchers.some((it) => it.name === name && it.matches(value)));
  const removes = (name: string, value: string): boolean =>
    type === 'drop' ? isListed(name, value) : !isListed(name, value) && !isErrorLabel(name);
  /** Whether the label is removed regardless of its value, which then need not be computed. */
  const alwaysRemoves = (name: string): boolean => (names.has(name) || !conditional.has(name)) && removes(name, '');
  const mayRemoveError = type === 'drop' && (names.has(errorLabel) || conditional.has(errorLabel));

  const labelAfter = <T extends string | undefined>(before: (name: string) => T, name: string): T | '' => {
    if (alwaysRemoves(name)) return '';
    if (name === errorDetailsLabel && mayRemoveError) {
      // The details are removed together with their error.
      const error = labelAfter(before, errorLabel);
      if (error === '' || error === undefined) return error;
    }
    const value = before(name);
    return value !== undefined && removes(name, value) ? '' : value;
  };
  const isUnchanged = (known: Known, name: string): boolean =>
    known(name) !== undefined && labelAfter(known, name) === known(name);
  const inputLabel: Label = (name) => input.label(name);
  const doubts = (name: string): boolean => {
    if (name !== anyLabel) return !alwaysRemoves(name) && input.doubts(name);
    if (type === 'drop') return input.doubts(anyLabel);
    // The error stays among the labels, and would be absent without its failure.
    return input.label(errorLabel) !== '' || [...names, ...conditional].some((kept) => input.doubts(kept));
  };

  return {
    output: new RemovingLayer(
      input,
      (name) => labelAfter(inputLabel, name),
      doubts,
      (fields) => {
        for (const kind of [fields.labels, fields.attributes, fields.parsed])
          for (const [name, value] of kind) if (removes(name, value)) removeField(fields, name);
        fields.odd &&= fields.odd.filter(({ name, value }) => !removes(name, value));
        if (mayRemoveError && !fields.parsed.has(errorLabel)) fields.parsed.delete(errorDetailsLabel);
      },
    ),
    enter: () => true,
    // `keep` may remove attributes, whose names are not known here.
    judge: (known) =>
      type === 'drop' && [...names, ...conditional].every((name) => isUnchanged(known, name)) ? 'all' : 'some',
    knownAfter: (known) => (name) => labelAfter(known, name),
  };
}

class RemovingLayer extends Layer {
  readonly #label: Label;
  readonly #doubts: View['doubts'];
  readonly #remove: (fields: StageFields) => void;

  constructor(input: View, label: Label, doubts: View['doubts'], remove: (fields: StageFields) => void) {
    super(input);
    this.#label = label;
    this.#doubts = doubts;
    this.#remove = remove;
  }

  override label(name: string): string {
    return this.#label(name);
  }

  override doubts(name: string): boolean {
    return this.#doubts(name);
  }

  override fields(): StageFields {
    const fields = this.input.fields();
    this.#remove(fields);
    return fields;
  }
}
