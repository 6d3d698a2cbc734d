/** The templates of labels and annotations. Users write them, so a node compiles and expands them only in the query pool. */
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import { Budget, compilationOf, compileInDialect, TemplateError } from '../../query/pipeline/templates/index.js';
import type { Dialect, Fill, Functions, TemplateValue } from '../../query/pipeline/templates/index.js';
import type { LabelSet, TemplateData } from '../common/ports.js';
import { alertFunctions, refusedFunctions, urlFunctions } from './template-functions.js';

/** The template values that are the same for all alerts. */
export interface TemplateGlobals {
  readonly externalLabels: LabelSet;
  readonly externalUrl: string;
}

const variables = ['.', '$', '$labels', '$value', '$externalLabels', '$externalURL'];

/** Returns why a label or an annotation is invalid, or undefined if it is valid. */
export function fieldProblem(name: string, source: string): string | undefined {
  if (!/^[^\p{Cc}\s]+$/u.test(name) || name === '__name__' || name === '__proto__')
    return 'this name is not allowed; use letters, digits and _';
  const compiled = compile(source, () => '');
  return typeof compiled === 'string' ? compiled : undefined;
}

/** The returned function never throws: as in Prometheus, an error becomes the text, and the alert still fires. */
export function compileAlertTemplate(source: string): (data: TemplateData & TemplateGlobals) => string {
  if (!source.includes('{{')) return () => source;
  let externalUrl = '';
  const fill = compile(source, () => externalUrl);
  if (typeof fill === 'string') return () => failureText(fill);
  return (data) => {
    externalUrl = data.externalUrl;
    try {
      return fill(new Budget(0), valuesOf(data));
    } catch (error) {
      if (error instanceof TemplateError) return failureText(error.message);
      throw error;
    }
  };
}

export const failureText = (problem: string): string => `<error expanding template: ${problem}>`;

const compile = (source: string, externalUrl: () => string): Fill | string =>
  compileWith(source, { variables, functions: urlFunctions(externalUrl) });

/** Returns the template, or why it is invalid. `functions` come on top of those that all templates of alerts have. */
export function compileWith(
  source: string,
  { functions, ...dialect }: Pick<Dialect, 'variables' | 'escape'> & { readonly functions: Functions },
): Fill | string {
  const compilation = compilationOf(source);
  const invalid = (_: number, problem: string): Error => new LogboomError('QUERY_INVALID', problem);
  try {
    return compileInDialect(source, {
      functions: new Map(Object.entries({ ...alertFunctions, ...functions })),
      ...dialect,
      placeOf: (position) => ({ ...compilation, position }),
      invalid,
      unsupported(offset, what, name) {
        const advice = what === 'function' ? adviceFor(name, dialect.variables) : listAdvice;
        return invalid(offset, `The template ${what} ${name} is not supported. ${advice}`);
      },
    });
  } catch (error) {
    // The error of a regular expression gives a position in "the query", which would mislead in a template.
    if (isLogboomError(error)) return error.message.replace(/^Line \d+, column \d+ of the query: /, '');
    throw error;
  }
}

const listAdvice = 'docs/read/alerts.md lists what is.';

/** An unknown function is often a variable or a label that lacks its beginning. */
function adviceFor(name: string, known: readonly string[]): string {
  if (known.includes(`$${name}`)) return `For the variable, write $${name}.`;
  return refusedFunctions.includes(name) ? listAdvice : `For a label, write $labels.${name}.`;
}

/** Fails on an unknown field, as a Go struct does. An empty text for `.app` would hide the mistake. */
class Dot extends Map<string, TemplateValue> {
  override get(name: string): TemplateValue | undefined {
    if (this.has(name)) return super.get(name);
    throw new TemplateError(`there is no field .${name}; for a label, write $labels.${name}`);
  }
}

/** Returns the values in the order of `variables`. */
function valuesOf({ labels, value, externalLabels, externalUrl }: TemplateData & TemplateGlobals): TemplateValue[] {
  const fields = {
    Labels: new Map(Object.entries(labels)),
    Value: value,
    ExternalLabels: new Map(Object.entries(externalLabels)),
    ExternalURL: externalUrl,
  };
  const dot = new Dot(Object.entries(fields));
  return [dot, dot, ...Object.values(fields)];
}
