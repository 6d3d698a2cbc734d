/** Describes options at run time. The types make the compiler compare each description with the declared options. */
import type { CallOptions } from '../routing/connection.js';
import type { LogRecord } from '../wire/records.js';

export interface Rule<Value = unknown> {
  /** The words that follow "must be". */
  readonly wanted: string;
  readonly fits: (value: unknown) => boolean;
  /** A wrong value of this type is no secret, so a message shows it. */
  readonly shows?: 'number' | 'string';
  readonly fields?: Readonly<Record<string, Rule>>;
  readonly isRequired?: boolean;
  /** Only the compiler uses this. */
  readonly value?: Value;
}

/** The compiler takes it only for a type that has exactly these names. */
type ObjectRule<Value, Names = keyof Value> = Rule<Value> & { readonly names?: (name: Names) => Names };
type Presence<IsRequired> = IsRequired extends true ? { readonly isRequired: true } : unknown;

type Rules<Options> = {
  readonly [Name in keyof Options]-?: Rule<Options[Name]> & Presence<undefined extends Options[Name] ? false : true>;
};

type ArgumentsOf<Method> = Method extends (...given: infer Arguments) => unknown ? Arguments : never;
type LastOf<List> = Required<List> extends readonly [...unknown[], infer Last] ? NonNullable<Last> : never;
type HasOwnRule<List> = [List] extends [never] ? false : keyof LastOf<List> extends keyof CallOptions ? false : true;
type MethodRule<List> = [LastOf<List>] extends [LogRecord]
  ? null
  : ObjectRule<LastOf<List>> & Presence<List extends Required<List> ? true : false>;

/** A method that takes only `CallOptions` needs no entry, and one that takes no options has `null`. */
export type MethodRules<Api> = {
  readonly [Name in keyof Api & string as HasOwnRule<ArgumentsOf<Api[Name]>> extends true ? Name : never]: MethodRule<
    ArgumentsOf<Api[Name]>
  >;
};

const isObject = (value: unknown): boolean => typeof value === 'object' && value !== null;

export const text: Rule<string> = { wanted: 'a string', fits: (value) => typeof value === 'string' };
export const flag: Rule<boolean> = { wanted: 'true or false', fits: (value) => typeof value === 'boolean' };
export const nanos: Rule<bigint> = { wanted: 'a bigint', fits: (value) => typeof value === 'bigint' };
export const callback: Rule<() => never> = { wanted: 'a function', fits: (value) => typeof value === 'function' };
export const anyObject: Rule<never> = { wanted: 'an object', fits: isObject };
/** A Map or a signal in the place of the options has no names, and would be ignored in silence. */
const record: Rule<never> = {
  wanted: 'a plain object',
  fits: (value) => isObject(value) && !(value instanceof Map || value instanceof AbortSignal || Array.isArray(value)),
};
export const list: Rule<never[]> = { wanted: 'an array', fits: Array.isArray };
export const signal: Rule<AbortSignal> = {
  wanted: 'an AbortSignal',
  fits: (value) => isObject(value) && 'aborted' in (value as object),
};
export const number: Rule<number> = {
  wanted: 'a number',
  shows: 'number',
  fits: (value) => typeof value === 'number' && !Number.isNaN(value),
};
export const whole: Rule<number> = {
  wanted: 'a whole number from 0 on',
  shows: 'number',
  fits: (value) => Number.isSafeInteger(value) && (value as number) >= 0,
};

export function oneOf<const Value>(...values: readonly Value[]): Rule<Value> {
  const wanted = values.map(String).join(' or ');
  return { wanted, shows: 'string', fits: (value) => values.includes(value as Value) };
}

export function either<First, Second>(first: Rule<First>, second: Rule<Second>): Rule<First | Second> {
  const fits = (value: unknown): boolean => first.fits(value) || second.fits(value);
  return { ...first, wanted: `${first.wanted} or ${second.wanted}`, fits };
}

export function required<Given extends Rule>(rule: Given): Given & { readonly isRequired: true } {
  return { ...rule, isRequired: true };
}

export function object<Options>(fields: NoInfer<Rules<Options>>): ObjectRule<Options> {
  return { ...record, fields };
}

/** Describes `CallOptions` and the given ones. */
export function call<Options>(fields: NoInfer<Rules<Omit<Options, keyof CallOptions>>>): ObjectRule<Options> {
  return { ...record, fields: { ...fields, signal, deadlineMs: number } };
}
