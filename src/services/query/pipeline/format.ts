/**
 * Implements `| line_format "template"` and `| label_format a=b, c="template"`. If a template fails, the line or label
 * is unchanged.
 *
 * Templates are evaluated eagerly. With lazy evaluation each would call the one before it, and a long query could
 * overflow the stack.
 */
import { isErasureMode } from '../common/modes.js';
import { invalidQuery } from '../common/errors.js';
import type { LabelAssignment } from '../common/syntax.js';
import { lineOf, type LineBytes } from './needle.js';
import type { SentValues } from './sent-values.js';
import type { CompiledStage, StageFailure, StageFields, Known, StagePosition, View } from './stage.js';
import {
  addFailure,
  anyLabel,
  errorDetailsLabel,
  errorLabel,
  failureLabel,
  isErrorLabel,
  Layer,
  removeField,
} from './stage.js';
import { compileTemplate } from './templates/template.js';

class FormatLayer extends Layer {
  newLine: LineBytes | undefined;
  /** '' removes a label. */
  readonly changes = new Map<string, string>();
  /** The labels that were to be set from something in doubt, or by a template that failed. */
  readonly doubted = new Set<string>();
  isLineDoubted: boolean | undefined;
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

  override doubts(name: string): boolean {
    if (name === anyLabel) return this.doubted.size > 0 || this.input.doubts(name);
    return this.doubted.has(name) || (!this.changes.has(name) && this.input.doubts(name));
  }

  override doubtsLine(): boolean {
    return this.isLineDoubted ?? this.input.doubtsLine();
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

/** Notes whether a template has read anything that is in doubt. */
class DoubtWatch extends Layer {
  hasDoubt = false;

  override line(): LineBytes {
    this.hasDoubt ||= this.input.doubtsLine();
    return this.input.line();
  }

  override label(name: string): string {
    this.hasDoubt ||= this.input.doubts(name);
    return this.input.label(name);
  }

  override fields(): StageFields {
    this.hasDoubt ||= this.input.doubts(anyLabel);
    const fields = this.input.fields();
    this.hasDoubt ||= [...fields.parsed.keys()].some((name) => this.input.doubts(name));
    return fields;
  }
}

/** Compiles a template for one view. In an erasure, it calls `onDoubt` if its result rests on a failure. */
function compileFor(
  view: View,
  source: string,
  place: StagePosition,
  onDoubt: () => void,
): () => string | StageFailure {
  const template = compileTemplate(source, place);
  if (!isErasureMode(place.text)) return () => template(view);
  return () => {
    const watch = new DoubtWatch(view);
    const result = template(watch);
    if (watch.hasDoubt || typeof result !== 'string') onDoubt();
    return result;
  };
}

export function compileLineFormat(source: string, place: StagePosition, input: View): CompiledStage {
  const output = new FormatLayer(input);
  const template = compileFor(input, source, place, () => (output.isLineDoubted = true));
  return {
    output,
    enter() {
      output.isLineDoubted = false;
      const result = template();
      output.newLine = typeof result === 'string' ? lineOf(result) : undefined;
      output.failure = typeof result === 'string' ? undefined : result;
      return true;
    },
    judge: () => 'some',
    knownAfter: forgetting(new Set()),
  };
}

/** Assignments apply from the left, but all templates read the labels as they are before the first of them. */
export function compileLabelFormat(
  assignments: readonly LabelAssignment[],
  place: StagePosition,
  input: View,
  sent: SentValues,
): CompiledStage {
  const output = new FormatLayer(input);
  const forbidden = assignments.find(({ name }) => isErrorLabel(name))?.name;
  if (forbidden !== undefined) {
    const problem = `label_format cannot set ${forbidden}. To remove it, write | drop ${forbidden}.`;
    throw invalidQuery(place.text, place.position, problem);
  }
  const doubtedResults: string[] = [];
  const templates = assignments.map((it) =>
    'template' in it ? compileFor(output, it.template, place, () => doubtedResults.push(it.name)) : undefined,
  );
  const isErasure = isErasureMode(place.text);

  function rename(from: string, name: string): void {
    if (isErasure && output.doubts(from)) output.doubted.add(name);
    const value = output.label(from);
    if (value === '') return;
    if (from === errorLabel) output.changes.set(errorDetailsLabel, '');
    output.changes.set(from, '').set(name, value);
  }

  return {
    output,
    enter() {
      output.changes.clear();
      if (isErasure) {
        output.doubted.clear();
        doubtedResults.length = 0;
      }
      output.failure = undefined;
      let results: (string | StageFailure | undefined)[] | undefined;
      for (const [index, assignment] of assignments.entries()) {
        if ('from' in assignment) {
          rename(assignment.from, assignment.name);
          continue;
        }
        if ('field' in assignment) {
          const value = sent.find(input.record(), assignment.field);
          if (isErasure && value === undefined && sent.isJsonBroken(input.record()))
            output.doubted.add(assignment.name);
          output.changes.set(assignment.name, value ?? '');
          continue;
        }
        const result = (results ??= templates.map((template) => template?.()))[index];
        if (doubtedResults.includes(assignment.name)) output.doubted.add(assignment.name);
        if (typeof result === 'string') output.changes.set(assignment.name, result);
        else output.failure ??= result;
      }
      return true;
    },
    judge: () => 'some',
    knownAfter: forgetting(new Set(assignments.flatMap((it) => ('from' in it ? [it.name, it.from] : [it.name])))),
  };
}

function forgetting(names: ReadonlySet<string>): (known: Known) => Known {
  return (known) => (name) => (names.has(name) || isErrorLabel(name) ? undefined : known(name));
}
