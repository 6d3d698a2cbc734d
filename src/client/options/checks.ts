/**
 * Compares the options of each call with their rules. Released clients took unknown names and many wrong values, so nothing
 * is refused: a mistake gets a warning, and a wrong value is named in the error if the call fails.
 */
import { types } from 'node:util';
import { ProtobufError } from '../../lib/base/protobuf.js';
import { differenceOf, meantName } from '../common/meant-name.js';
import type { Warnings } from '../common/warnings.js';
import { kindOf } from '../wire/input.js';
import { call, type MethodRules, type Rule } from './rules.js';

interface Place {
  /** The function, as messages name it. */
  readonly name: string;
  /** Places with the same key warn only once together. */
  readonly key: string;
  readonly rule: Rule;
  /** The position of the options among the arguments. */
  readonly index: number;
}

const warningsOf = new WeakMap<object, Warnings>();

/** Turns on the checks of an object whose class has been given to {@link checkMethods}. */
export function checked<Api extends object>(api: Api, warnings: Warnings): Api {
  warningsOf.set(api, warnings);
  return api;
}

/** Puts the check before every method of a class. A method's options are its last parameter, and have a default unless required. */
export function checkMethods<Api>(prefix: string, { prototype }: { prototype: Api }, table: MethodRules<Api>): void {
  const rules = table as Readonly<Record<string, Rule | null>>;
  for (const [name, { value }] of Object.entries(Object.getOwnPropertyDescriptors(prototype))) {
    if (name === 'constructor' || typeof value !== 'function' || rules[name] === null) continue;
    const method = value as (...given: unknown[]) => unknown;
    const rule = rules[name] ?? call({});
    // Methods that share a rule may call each other, as `read` calls `readPages`.
    const first = Object.keys(rules).find((other) => rules[other] === rule) ?? name;
    const index = method.length - (rule.isRequired ? 1 : 0);
    const place = { name: `${prefix}${name}()`, key: prefix + first, rule, index };
    // A proxy keeps the method's name and length, which spies and instrumentation read.
    const checkedMethod = new Proxy(method, {
      apply: (_, api: object, given: unknown[]) =>
        withOptions(place, given, warningsOf.get(api), () => method.apply(api, given)),
    });
    Object.defineProperty(prototype, name, { value: checkedMethod });
  }
}

/** Checks the options, and returns the result of `work`, which may be a promise or an asynchronous generator. */
export function withOptions<Result>(
  place: Place,
  given: readonly unknown[],
  warnings: Warnings | undefined,
  work: () => Result,
): Result {
  const options = given[place.index];
  const problems = warnings === undefined ? [] : problemsOf(place, place.rule, options, '', warnings);
  if (problems.length === 0) return work();
  const fail = (error: unknown): never => {
    throw isOfCaller(error, given, options) ? error : explained(error, problems);
  };
  try {
    const result = work();
    if (types.isPromise(result)) return result.catch(fail) as Result;
    return types.isGeneratorObject(result) ? (failingWith(result, fail) as Result) : result;
  } catch (error) {
    return fail(error);
  }
}

/** Warns of unknown names and wrong values, and returns a sentence for each of the latter. */
function problemsOf(place: Place, rule: Rule, value: unknown, path: string, warnings: Warnings): string[] {
  if (value === undefined && !rule.isRequired) return [];
  if (!rule.fits(value)) {
    const unit = /Ms(Max)?$/.test(path) ? ', in milliseconds' : '';
    const given = typeof value === rule.shows ? String(value).slice(0, 100) : kindOf(value);
    const problem = `${path || 'options'} must be ${rule.wanted}${unit}, not ${given}`;
    // Many programs write null for an option that is not set.
    if (value !== null) warnings.once(`${place.key} ${path}`, () => `${place.name}: ${problem}`);
    return [problem];
  }
  const { fields } = rule;
  if (fields === undefined || typeof value !== 'object' || value === null) return [];
  // Getters are not called, because they may throw or count.
  const options = Object.getOwnPropertyDescriptors(value);
  const prefix = path && `${path}.`;
  for (const name of Object.keys(value)) {
    if (Object.hasOwn(fields, name) || (options[name]?.value ?? options[name]?.get) === undefined) continue;
    warnings.once(`${place.key} ${prefix}${name}`, () => {
      const known = Object.keys(fields);
      const meant = meantName(name, known);
      const advice =
        meant === undefined
          ? `it takes ${known.join(', ')}`
          : `did you mean ${prefix}${meant}?${differenceOf(name, meant)}`;
      return `${place.name} does not know the option ${JSON.stringify(prefix + name.slice(0, 100))}: ${advice}`;
    });
  }
  const problems: string[] = [];
  for (const name in fields) {
    const field = fields[name] as Rule;
    const own = options[name];
    const isComputedOrInherited = own === undefined ? name in value : !('value' in own);
    if (!isComputedOrInherited) problems.push(...problemsOf(place, field, own?.value, prefix + name, warnings));
  }
  return problems;
}

/** An abort's reason and what a callback throws reach the caller as they are. A callback's TypeError cannot be told from ours. */
function isOfCaller(error: unknown, given: readonly unknown[], options: unknown): boolean {
  if (error instanceof ProtobufError) return false;
  const values = Object.values(Object.getOwnPropertyDescriptors(options ?? {})).map(({ value }): unknown => value);
  const isSource = (each: unknown): boolean =>
    typeof each === 'function' || (each instanceof AbortSignal && each.reason === error);
  return given.some(isSource) || values.some(isSource);
}

/** The errors of servers and of the network stay as they are, and so do those that name the option. */
function explained(error: unknown, problems: readonly string[]): unknown {
  const message = problems.join('; ');
  if (error instanceof ProtobufError) return new TypeError(message, { cause: error });
  const Class = [TypeError, RangeError].find((each) => (error as Error | undefined)?.constructor === each);
  const { message: said = '' } = (error ?? {}) as Partial<Error>;
  if (Class === undefined || problems.some((problem) => said.includes(`${problem.split(' ')[0]} must`))) return error;
  // Node's errors have a `code`.
  return Object.assign(new Class(`${message} (${said})`, { cause: error }), error);
}

async function* failingWith(items: unknown, fail: (error: unknown) => never): AsyncGenerator {
  try {
    yield* items as AsyncIterable<unknown>;
  } catch (error) {
    fail(error);
  }
}
