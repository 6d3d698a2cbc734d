/** The helpers with which template functions are declared. */
import type { Regexp } from '../regexp.js';
import type { View } from '../stage.js';
import type { Budget, Value } from './values.js';
import { floatOf, integerOf, TemplateError, textOf, Time } from './values.js';

/** The context of one evaluation, for a record or for an alert. An alert has no view. */
export interface Context {
  readonly view: View | undefined;
  readonly budget: Budget;
  regexp(source: string): Regexp;
}

const conversions = {
  value: (value: Value): Value => value,
  text: (value: Value): string => (value === null ? '' : textOf(value)),
  integer: integerOf,
  float: floatOf,
  count: (value: Value): number => Number(integerOf(value)),
  regexp: (value: Value, context: Context): Regexp => context.regexp(textOf(value)),
  /** Returns nanoseconds. An integer argument is read as seconds. */
  time(value: Value): bigint {
    if (value instanceof Time) return value.nanos;
    if (typeof value === 'bigint' && value > -1e12 && value < 1e12) return value * 1_000_000_000n;
    throw new TemplateError('a time is needed: make one with toDate or unixToTime');
  },
};

type Kind = keyof typeof conversions;
type Converted<K extends Kind> = ReturnType<(typeof conversions)[K]>;
type Arguments<Kinds extends readonly Kind[]> = { [Index in keyof Kinds]: Converted<Kinds[Index]> };

export interface TemplateFunction {
  readonly parameters: readonly Kind[];
  readonly takesMore: boolean;
  call(context: Context, values: readonly Value[]): Value;
}

export type Functions = Readonly<Record<string, TemplateFunction>>;

/** `body` gets its arguments converted, and then the context. */
export function fixed<const Kinds extends readonly Kind[]>(
  parameters: Kinds,
  body: (...values: [...Arguments<Kinds>, Context]) => Value,
): TemplateFunction {
  return {
    parameters,
    takesMore: false,
    call(context, values) {
      const converted = parameters.map((kind, index) => conversions[kind](values[index] as Value, context));
      return (body as (...values: unknown[]) => Value)(...converted, context);
    },
  };
}

/** Declares a function that takes `least` or more arguments, all of one kind. */
export function variadic<K extends Kind>(
  kind: K,
  least: number,
  body: (values: Converted<K>[], context: Context) => Value,
): TemplateFunction {
  return {
    parameters: Array.from({ length: least }, () => kind),
    takesMore: true,
    call: (context, values) =>
      body(
        values.map((value) => conversions[kind](value, context) as Converted<K>),
        context,
      ),
  };
}
