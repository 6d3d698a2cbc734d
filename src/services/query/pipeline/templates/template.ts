/** Compiles a Go template (text/template) into functions. */
import { LogboomError } from '../../../../lib/base/errors.js';
import { invalidQuery } from '../../common/errors.js';
import { compileRegexp, type Regexp } from '../regexp/regexp.js';
import { compilationOf, type StageFailure, type StagePosition, type View } from '../stage.js';
import type { Context, Functions, TemplateFunction } from './function.js';
import { numberFunctions } from './number-functions.js';
import { itemOf, recordFunctions, requireView, valueFunctions } from './value-functions.js';
import { textFunctions } from './text-functions.js';
import { tokensOf, type TemplateToken } from './tokens.js';
import type { Budget, TemplateValue } from './values.js';
import { isTrue, sortedEntries, TemplateError, templateTextOf, typeOf } from './values.js';

/** The functions that need no record. */
export const commonFunctions: Functions = { ...textFunctions, ...numberFunctions, ...valueFunctions };
const functions = new Map(Object.entries({ ...commonFunctions, ...recordFunctions }));
const constants = new Map<string, TemplateValue>(Object.entries({ true: true, false: false, nil: null }));
const unsupportedActions = new Set(['define', 'template', 'block', 'break', 'continue']);
/** This limit on the nesting of actions, parentheses and pipes prevents a stack overflow. */
const depthMax = 100;
const computedRegexpsMax = 4;
/**
 * A cache of the regular expressions that templates compute at run time. The whole thread shares it, so that many
 * templates take no more memory than one.
 */
const computedRegexps = new Map<string, Regexp>();

export type Construct = 'action' | 'function' | 'method';

/** The differences between the templates of a query and those of an alert. Offsets are relative to the template. */
export interface Dialect {
  readonly functions: ReadonlyMap<string, TemplateFunction>;
  /** The predefined variables. `.` and `$` are the view's labels unless they are listed here. */
  readonly variables: readonly string[];
  /** Returns the position that errors report for a regular expression at this offset. */
  placeOf(offset: number): StagePosition;
  invalid(offset: number, problem: string): Error;
  unsupported(offset: number, what: Construct, name: string): Error;
  /** Changes what each action prints. The template's own text is not affected. */
  readonly escape?: ((text: string) => string) | undefined;
}

/**
 * @param values the values of the dialect's variables; the template may modify the array
 * @throws TemplateError
 */
export type Fill = (budget: Budget, values: TemplateValue[], view?: View) => string;

/** @throws the dialect's errors; LogboomError QUERY_INVALID for a regular expression */
export function compileInDialect(source: string, dialect: Dialect): Fill {
  const compiler = new Compiler(source, dialect);
  const write = compiler.template();
  const regexp = (expression: string): Regexp => compiler.regexp(expression);
  return (budget, slots, view) => {
    const run: Run = { view, budget, regexp, slots, output: '' };
    write(run);
    return run.output;
  };
}

/** Fills the template in for the view's record. */
export type Template = (view: View) => string | StageFailure;

/** @throws LogboomError QUERY_INVALID, QUERY_NOT_SUPPORTED */
export function compileTemplate(source: string, place: StagePosition): Template {
  const fill = compileInDialect(source, queryDialect(source, place));
  return (view) => {
    try {
      return fill(view.budget(), [], view);
    } catch (error) {
      if (error instanceof TemplateError) return { error: 'TemplateFormatErr', details: error.message };
      throw error;
    }
  };
}

function queryDialect(source: string, place: StagePosition): Dialect {
  const { text, position } = place;
  /** Falls back to the stage's position if the template is written with unusual escapes. */
  const positionOf = (offset: number): number => {
    const raw = text.indexOf(`\`${source}\``, position);
    if (raw >= 0) return raw + 1 + offset;
    const quoted = text.indexOf(JSON.stringify(source), position);
    return quoted < 0 ? position : quoted + JSON.stringify(source.slice(0, offset)).length - 1;
  };
  return {
    functions,
    variables: [],
    placeOf: (offset) => ({ ...place, position: positionOf(offset) }),
    invalid: (offset, problem) => invalidQuery(text, positionOf(offset), problem),
    unsupported(offset, what, name) {
      const label = what === 'function' ? ` For a label, write .${name} with the dot.` : '';
      const problem = `The template ${what} ${name} is not supported. docs/read/logql.md lists what is.${label}`;
      return invalidQuery(text, positionOf(offset), problem, 'QUERY_NOT_SUPPORTED');
    },
  };
}

interface Run extends Context {
  /** The values of variables, and of `.` within `with` and `range`. */
  readonly slots: TemplateValue[];
  output: string;
}

type Expression = ((run: Run) => TemplateValue) & { readonly constant?: TemplateValue };
type Statement = (run: Run) => void;

const constant = (value: TemplateValue): Expression => Object.assign(() => value, { constant: value });

const allLabels: Expression = (run) => {
  const { labels, attributes, parsed } = requireView(run).fields();
  const all = new Map<string, TemplateValue>([...labels, ...attributes, ...parsed]);
  run.budget.spend(64 * all.size + sizeOf(all));
  return all;
};

function print(run: Run, text: string): void {
  run.budget.allow(run.output.length + text.length);
  run.budget.spend(text.length);
  run.output += text;
}

function computedRegexp(source: string): Regexp {
  const known = computedRegexps.get(source);
  if (known !== undefined) return known;
  try {
    const regexp = compileRegexp(source, { ...compilationOf(''), position: 0 });
    if (computedRegexps.size >= computedRegexpsMax) computedRegexps.clear();
    computedRegexps.set(source, regexp);
    return regexp;
  } catch (error) {
    throw error instanceof LogboomError ? new TemplateError('a regular expression is invalid or too large') : error;
  }
}

/** A recursive descent compiler. Each method reads one construct and returns the function that evaluates it. */
class Compiler {
  readonly #dialect: Dialect;
  readonly #tokens: readonly TemplateToken[];
  readonly #constantRegexps = new Map<string, Regexp>();
  #at = 0;
  #depth = 0;
  #slotCount = 0;
  /** The slots of the variables in scope. `.` has a slot only where it does not mean the labels. */
  #scope = new Map<string, number>();

  constructor(source: string, dialect: Dialect) {
    this.#dialect = dialect;
    for (const name of dialect.variables) this.#declare(name);
    this.#tokens = tokensOf(source, (offset, problem) => this.#invalid({ offset }, problem));
  }

  template(): Statement {
    const body = this.#statements();
    if (this.#peek().kind !== 'stop') throw this.#unexpected(this.#peek(1));
    return body;
  }

  regexp(source: string): Regexp {
    return this.#constantRegexps.get(source) ?? computedRegexp(source);
  }

  /** Reads up to `{{else`, `{{end` or the end of the text. */
  #statements(): Statement {
    const statements: Statement[] = [];
    for (let token = this.#peek(); token.kind !== 'stop'; token = this.#peek()) {
      if (token.kind === 'open' && (this.#is('else', 1) || this.#is('end', 1))) break;
      this.#at += 1;
      const { text } = token;
      statements.push(token.kind === 'text' ? (run) => print(run, text) : this.#action());
    }
    return (run) => {
      for (const statement of statements) statement(run);
    };
  }

  #action(): Statement {
    const first = this.#peek();
    if (first.kind === 'name' && unsupportedActions.has(first.text)) throw this.#unsupported(first, 'action');
    if (this.#is('if') || this.#is('with') || this.#is('range')) return this.#control();
    const assigned = first.kind === 'variable' && this.#is('=', 1) ? this.#slotOf(first) : undefined;
    if (assigned !== undefined) this.#at += 2;
    const names = assigned === undefined ? this.#declaredNames(1) : [];
    const value = this.#pipeline();
    this.#expect('}}');
    const slot = assigned ?? names.map((name) => this.#declare(name))[0];
    const { escape } = this.#dialect;
    if (slot === undefined && escape) return (run) => print(run, escape(templateTextOf(value(run) ?? '')));
    if (slot === undefined) return (run) => print(run, templateTextOf(value(run) ?? ''));
    return (run) => void (run.slots[slot] = value(run));
  }

  /** Reads an `if`, `with` or `range` action from its keyword to its `{{end}}`. */
  #control(): Statement {
    const keyword = this.#next();
    const outer = this.#scope;
    this.#scope = new Map(outer);
    this.#descend(keyword);
    const names = this.#declaredNames(keyword.text === 'range' ? 2 : 1);
    const subject = this.#pipeline();
    this.#expect('}}');
    const slots = names.map((name) => this.#declare(name));
    const elseScope = new Map(this.#scope);
    const keySlot = slots.length === 2 ? slots.shift() : undefined;
    if (keyword.text !== 'if') slots.push(this.#declare('.'));
    const body = this.#statements();
    this.#scope = elseScope;
    const otherwise = this.#otherwise(keyword);
    this.#scope = outer;
    this.#depth -= 1;

    return (run) => {
      const value = subject(run);
      run.budget.spend(0);
      for (const slot of slots) run.slots[slot] = value;
      if (!isTrue(value)) return otherwise?.(run);
      if (keyword.text !== 'range') return body(run);
      for (const [key, item] of entriesOf(value)) {
        run.budget.spend(0);
        if (keySlot !== undefined) run.slots[keySlot] = key;
        for (const slot of slots) run.slots[slot] = item;
        body(run);
      }
    };
  }

  /** Reads the optional `else` branch and the `{{end}}` of a control action. */
  #otherwise(keyword: TemplateToken): Statement | undefined {
    let otherwise: Statement | undefined;
    if (this.#is('else', 1)) {
      this.#at += 2;
      if (this.#is('if') || this.#is('with')) return this.#control();
      this.#expect('}}');
      otherwise = this.#statements();
    }
    if (this.#peek().kind === 'stop') throw this.#invalid(keyword, `has no {{end}} for its ${keyword.text}.`);
    for (const text of ['{{', 'end', '}}']) this.#expect(text);
    return otherwise;
  }

  /** Reads `$a :=` or `$a, $b :=`, if one of them comes next. */
  #declaredNames(max: 1 | 2): string[] {
    const count = max === 2 && this.#is(',', 1) ? 2 : 1;
    const names = Array.from({ length: count }, (_, index) => this.#peek(2 * index));
    if (names.some(({ kind }) => kind !== 'variable') || !this.#is(':=', 2 * count - 1)) return [];
    this.#at += 2 * count;
    return names.map(({ text }) => text);
  }

  #declare(name: string): number {
    this.#scope.set(name, this.#slotCount);
    return this.#slotCount++;
  }

  #slotOf(variable: TemplateToken): number {
    const slot = this.#scope.get(variable.text);
    if (slot === undefined) throw this.#invalid(variable, `uses ${variable.text} without defining it.`);
    return slot;
  }

  #pipeline(): Expression {
    const depth = this.#depth;
    let result: Expression | undefined;
    do {
      this.#descend(this.#peek());
      result = this.#command(result);
    } while (this.#take('|'));
    this.#depth = depth;
    return result;
  }

  /** @param piped becomes the last argument */
  #command(piped: Expression | undefined): Expression {
    const first = this.#peek();
    const isCall = first.kind === 'name' && !constants.has(first.text);
    if (isCall) this.#requireFunction(this.#next());
    const operands = isCall ? [] : [this.#operand()];
    while (!this.#is('}}') && !this.#is('|') && !this.#is(')')) {
      if (!isCall) throw this.#invalid(this.#peek(), 'gives an argument to something that is not a function.');
      operands.push(this.#operand());
    }
    if (isCall) return this.#call(first, piped === undefined ? operands : [...operands, piped]);
    if (piped !== undefined) throw this.#invalid(first, 'pipes into something that is not a function.');
    return operands[0] as Expression;
  }

  /** Checks the name of a function that was just read. `and` and `or` are part of the language. */
  #requireFunction(name: TemplateToken): void {
    const isKnown = this.#dialect.functions.has(name.text);
    if (!isKnown && name.text !== 'and' && name.text !== 'or') throw this.#unsupported(name, 'function');
    if (this.#isAtField()) throw this.#unsupported(this.#peek(), 'method');
  }

  #call(name: TemplateToken, operands: readonly Expression[]): Expression {
    const callee = this.#dialect.functions.get(name.text);
    const least = callee?.parameters.length ?? 1;
    const takesMore = callee?.takesMore ?? true;
    if (operands.length < least || (operands.length > least && !takesMore)) {
      const wanted = takesMore ? `at least ${least}` : least;
      throw this.#invalid(name, `gives ${name.text} ${operands.length} arguments, and it takes ${wanted}.`);
    }
    if (callee === undefined) return shortCircuit(operands, name.text === 'or');
    const source = callee.parameters[0] === 'regexp' ? operands[0]?.constant : undefined;
    if (typeof source === 'string' && !this.#constantRegexps.has(source))
      this.#constantRegexps.set(source, compileRegexp(source, this.#dialect.placeOf(name.offset)));
    return (run) => {
      const values = operands.map((operand) => charged(run, operand(run)));
      const result = callee.call(run, values);
      if (typeof result === 'string') run.budget.allow(result.length);
      // Results are charged too, because variables may keep all of them.
      run.budget.spend(typeof result === 'string' ? result.length : 0);
      return result;
    };
  }

  #operand(): Expression {
    const token = this.#next();
    const { kind, text } = token;
    if (kind === 'string') return constant(text);
    if (kind === 'number') return constant(this.#number(token));
    if (kind === 'name' && constants.has(text)) return constant(constants.get(text) ?? null);
    if (kind === 'name') {
      this.#requireFunction(token);
      return this.#call(token, []);
    }
    let base: Expression;
    if (kind === 'field' || kind === 'variable') {
      const slot = kind === 'field' || text === '$' ? this.#scope.get(text.charAt(0)) : this.#slotOf(token);
      base = slot === undefined ? allLabels : (run) => run.slots[slot] ?? null;
    } else if (kind === 'sign' && text === '(') {
      base = this.#pipeline();
      this.#expect(')');
    } else throw this.#unexpected(token);
    const fields = kind === 'field' && text !== '.' ? [text.slice(1)] : [];
    while (this.#isAtField()) fields.push(this.#next().text.slice(1));
    const label = base === allLabels ? fields.shift() : undefined;
    const first: Expression = label === undefined ? base : (run) => requireView(run).label(label);
    return fields.length === 0 ? first : (run) => fields.reduce(itemOf, first(run));
  }

  #number(token: TemplateToken): TemplateValue {
    const digits = token.text.replace(/^[+-]/, '');
    if (!/^(?:\d+|0x.*)$/i.test(digits)) return Number(token.text);
    const integer = BigInt(digits.replace(/^0(?=[0-7]+$)/, '0o')) * (token.text.startsWith('-') ? -1n : 1n);
    if (BigInt.asIntN(64, integer) !== integer) throw this.#invalid(token, 'has an integer of more than 64 bits.');
    return integer;
  }

  #peek(ahead = 0): TemplateToken {
    return this.#tokens[Math.min(this.#at + ahead, this.#tokens.length - 1)] as TemplateToken;
  }

  #next(): TemplateToken {
    const token = this.#peek();
    this.#at += 1;
    return token;
  }

  #is(text: string, ahead = 0): boolean {
    const token = this.#peek(ahead);
    return token.text === text && token.kind !== 'string' && token.kind !== 'text';
  }

  #isAtField(): boolean {
    return this.#peek().kind === 'field' && !this.#peek().followsSpace;
  }

  #take(text: string): boolean {
    const isThere = this.#is(text);
    if (isThere) this.#at += 1;
    return isThere;
  }

  #expect(text: string): void {
    if (!this.#take(text)) throw this.#unexpected(this.#peek());
  }

  #descend(token: TemplateToken): void {
    this.#depth += 1;
    if (this.#depth > depthMax) throw this.#invalid(token, `is nested more than ${depthMax} deep.`);
  }

  #unexpected(token: TemplateToken): Error {
    return this.#invalid(token, `has an unexpected ${token.text}.`);
  }

  #invalid({ offset }: { readonly offset: number }, problem: string): Error {
    return this.#dialect.invalid(offset, `The template ${problem}`);
  }

  #unsupported({ text, offset }: TemplateToken, what: Construct): Error {
    return this.#dialect.unsupported(offset, what, text);
  }
}

/** Charges a value by its size as text, so that many copies of one large map cannot fill the heap. */
function charged(run: Run, value: TemplateValue): TemplateValue {
  run.budget.spend(sizeOf(value));
  return value;
}

function sizeOf(value: TemplateValue): number {
  if (typeof value === 'string') return value.length;
  let size = 1;
  if (Array.isArray(value)) for (const item of value) size += 1 + sizeOf(item);
  else if (value instanceof Map) for (const [key, item] of value) size += 1 + key.length + sizeOf(item);
  return size;
}

/** Evaluates to the first operand whose truth value is `stopsAt`, or else to the last operand. */
function shortCircuit(operands: readonly Expression[], stopsAt: boolean): Expression {
  return (run) => {
    let value: TemplateValue = null;
    for (const operand of operands) {
      value = operand(run);
      if (isTrue(value) === stopsAt) break;
    }
    return value;
  };
}

function entriesOf(value: TemplateValue): (readonly [TemplateValue, TemplateValue])[] {
  if (value instanceof Map) return sortedEntries(value);
  if (Array.isArray(value)) return value.map((item, index) => [BigInt(index), item]);
  throw new TemplateError(`range needs a list or a map, not ${typeOf(value)}`);
}
