/** `| line_format "template"` and `| label_format a=b, c="template"`. Where a template fails, the line or label stays. */
import { invalidQuery } from '../common/errors.js';
import type { LabelAssignment } from '../common/syntax.js';
import type { Line } from './needle.js';
import { lineOf } from './needle.js';
import type { CompiledStage, Failure, Fields, Place, View } from './stage.js';
import { addFailure, errorDetailsLabel, errorLabel, failureLabel, isErrorLabel, Layer, removeField } from './stage.js';
import type { Template } from './templates/template.js';
import { compileTemplate } from './templates/template.js';

abstract class TemplateLayer extends Layer {
  readonly #template: Template;
  readonly #source: View;
  #result: string | Failure | undefined;

  /** @param source what the template reads */
  constructor(input: View, template: Template, source: View) {
    super(input);
    this.#template = template;
    this.#source = source;
  }

  forget(): void {
    this.#result = undefined;
  }

  /** Undefined when the template fails. */
  protected text(): string | undefined {
    this.#result ??= this.#template(this.#source);
    return typeof this.#result === 'string' ? this.#result : undefined;
  }

  readonly #failure = (): Failure | undefined => (this.text() === undefined ? (this.#result as Failure) : undefined);

  override label(name: string): string {
    return isErrorLabel(name) ? failureLabel(this.input, name, this.#failure) : this.input.label(name);
  }

  override fields(): Fields {
    return addFailure(this.input.fields(), this.#failure());
  }
}

class LineLayer extends TemplateLayer {
  #line: Line | undefined;

  override forget(): void {
    super.forget();
    this.#line = undefined;
  }

  override line(): Line {
    const text = this.text();
    return text === undefined ? this.input.line() : (this.#line ??= lineOf(text));
  }
}

class LabelLayer extends TemplateLayer {
  readonly #name: string;

  constructor(input: View, name: string, template: Template, source: View) {
    super(input, template, source);
    this.#name = name;
  }

  override label(name: string): string {
    return (name === this.#name ? this.text() : undefined) ?? super.label(name);
  }

  override fields(): Fields {
    const fields = super.fields();
    const text = this.text();
    if (text !== undefined) removeField(fields, this.#name);
    if (text) fields.parsed.set(this.#name, text);
    return fields;
  }
}

/** Does nothing where `from` is missing. */
class RenameLayer extends Layer {
  readonly #name: string;
  readonly #from: string;
  #value: string | undefined;

  constructor(input: View, name: string, from: string) {
    super(input);
    this.#name = name;
    this.#from = from;
  }

  forget(): void {
    this.#value = undefined;
  }

  #moved(): string {
    return (this.#value ??= this.input.label(this.#from));
  }

  override label(name: string): string {
    if (name === this.#name) return this.#moved() || this.input.label(name);
    const isRemoved = name === this.#from || (name === errorDetailsLabel && this.#from === errorLabel);
    return isRemoved ? '' : this.input.label(name);
  }

  override fields(): Fields {
    const fields = this.input.fields();
    if (this.#moved() === '') return fields;
    if (this.#from === errorLabel) removeField(fields, errorDetailsLabel);
    removeField(fields, this.#from);
    removeField(fields, this.#name);
    fields.parsed.set(this.#name, this.#moved());
    return fields;
  }
}

export function compileLineFormat(template: string, place: Place, input: View): CompiledStage {
  const output = new LineLayer(input, compileTemplate(template, place), input);
  return { ...formatStage([output], new Set()), changesLine: true };
}

/** Assignments apply from the left, but all templates read the labels as they are before the first of them. */
export function compileLabelFormat(assignments: readonly LabelAssignment[], place: Place, input: View): CompiledStage {
  const layers: (LabelLayer | RenameLayer)[] = [];
  let source: View | undefined;
  for (const assignment of assignments) {
    const { name } = assignment;
    if (isErrorLabel(name))
      throw invalidQuery(
        place.text,
        place.position,
        `label_format cannot set ${name}. To remove it, write | drop ${name}.`,
      );
    const before = layers.at(-1) ?? input;
    if ('from' in assignment) layers.push(new RenameLayer(before, name, assignment.from));
    else layers.push(new LabelLayer(before, name, compileTemplate(assignment.template, place), (source ??= before)));
  }
  const changed = new Set(assignments.flatMap((it) => ('from' in it ? [it.name, it.from] : [it.name])));
  return { ...formatStage(layers, changed), setsLabels: true };
}

function formatStage(layers: readonly (TemplateLayer | RenameLayer)[], changed: ReadonlySet<string>): CompiledStage {
  return {
    output: layers.at(-1),
    enter() {
      for (const layer of layers) layer.forget();
      return true;
    },
    judge: () => 'some',
    knownAfter: (known) => (name) => (changed.has(name) || isErrorLabel(name) ? undefined : known(name)),
  };
}
