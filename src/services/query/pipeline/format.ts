/**
 * Implements `| line_format "template"` and `| label_format a=b, c="template"`. If a template fails, the line or label
 * is unchanged.
 *
 * Templates are evaluated eagerly. With lazy evaluation each would call the one before it, and a long query could
 * overflow the stack.
 */
import { invalidQuery } from '../common/errors.js';
import type { LabelAssignment } from '../common/syntax.js';
import type { LineBytes } from './needle.js';
import { lineOf } from './needle.js';
import type { CompiledStage, StageFailure, StageFields, Known, StagePosition, View } from './stage.js';
import { addFailure, errorDetailsLabel, errorLabel, failureLabel, isErrorLabel, Layer, removeField } from './stage.js';
import { compileTemplate } from './templates/template.js';

class FormatLayer extends Layer {
  newLine: LineBytes | undefined;
  /** '' removes a label. */
  readonly changes = new Map<string, string>();
  failure: StageFailure | undefined;
  readonly #failure = (): StageFailure | undefined => this.failure;

  override line(): LineBytes {
    return this.newLine ?? this.input.line();
  }

  override label(name: string): string {
    return (
      this.changes.get(name) ??
      (isErrorLabel(name) ? failureLabel(this.input, name, this.#failure) : this.input.label(name))
    );
  }

  override yields(name: string): boolean {
    return !this.changes.has(name) && this.input.yields(name);
  }

  override fields(): StageFields {
    const fields = addFailure(this.input.fields(), this.failure);
    for (const [name, value] of this.changes) {
      removeField(fields, name);
      if (value !== '') fields.parsed.set(name, value);
    }
    return fields;
  }
}

export function compileLineFormat(source: string, place: StagePosition, input: View): CompiledStage {
  const template = compileTemplate(source, place);
  const output = new FormatLayer(input);
  return {
    output,
    enter() {
      const result = template(input);
      output.newLine = typeof result === 'string' ? lineOf(result) : undefined;
      output.failure = typeof result === 'string' ? undefined : result;
      return true;
    },
    judge: () => 'some',
    knownAfter: forgetting(new Set()),
    changesLine: true,
  };
}

/** Assignments apply from the left, but all templates read the labels as they are before the first of them. */
export function compileLabelFormat(
  assignments: readonly LabelAssignment[],
  place: StagePosition,
  input: View,
): CompiledStage {
  const output = new FormatLayer(input);
  const forbidden = assignments.find(({ name }) => isErrorLabel(name))?.name;
  if (forbidden !== undefined) {
    const problem = `label_format cannot set ${forbidden}. To remove it, write | drop ${forbidden}.`;
    throw invalidQuery(place.text, place.position, problem);
  }
  const templates = assignments.map((it) => ('template' in it ? compileTemplate(it.template, place) : undefined));

  function rename(from: string, name: string): void {
    const value = output.label(from);
    if (value === '') return;
    if (from === errorLabel) output.changes.set(errorDetailsLabel, '');
    output.changes.set(from, '').set(name, value);
  }

  return {
    output,
    enter() {
      output.changes.clear();
      output.failure = undefined;
      let results: (string | StageFailure | undefined)[] | undefined;
      for (const [index, assignment] of assignments.entries()) {
        if ('from' in assignment) {
          rename(assignment.from, assignment.name);
          continue;
        }
        const result = (results ??= templates.map((template) => template?.(output)))[index];
        if (typeof result === 'string') output.changes.set(assignment.name, result);
        else output.failure ??= result;
      }
      return true;
    },
    judge: () => 'some',
    knownAfter: forgetting(new Set(assignments.flatMap((it) => ('from' in it ? [it.name, it.from] : [it.name])))),
    setsLabels: true,
  };
}

function forgetting(names: ReadonlySet<string>): (known: Known) => Known {
  return (known) => (name) => (names.has(name) || isErrorLabel(name) ? undefined : known(name));
}
