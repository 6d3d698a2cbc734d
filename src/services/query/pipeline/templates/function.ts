/** The helpers with which template functions are declared. */
import type { Regexp } from '../regexp/regexp.js';
import type { View } from '../stage.js';
import { floatOf, integerOf, TemplateError, templateTextOf, Time, type Budget, type TemplateValue } from './values.js';

/** The context of one evaluation, for a record or for an alert. An alert has no view. */
export interface Context {
  readonly view: View | undefined;
  readonly budget: Budget;
  regexp(source: string): Regexp;
}

const conversions = {
  value: (value: TemplateValue): TemplateValue => value,
  text: (value: TemplateValue): string => (value === null ? '' : templateTextOf(value)),
  integer: integerOf,
  float: floatOf,
  count: (value: TemplateValue): number => Number(integerOf(value)),
  regexp: (value: TemplateValue, context: Context): Regexp => context.regexp(templateTextOf(value)),
  /** Returns nanoseconds. An integer argument is read as seconds. */
  time(value: TemplateValue): bigint {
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
  call(context: Context, values: readonly TemplateValue[]): TemplateValue;
}

export type Functions = Readonly<Record<string, TemplateFunction>>;

/** `body` gets its arguments converted, and then the context. */
export function fixed<const Kinds extends readonly Kind[]>(
  parameters: Kinds,
  body: (...values: [...Arguments<Kinds>, Context]) => TemplateValue,
): TemplateFunction {
  return {
    parameters,
    takesMore: false,
    call(context, values) {
      const converted = parameters.map((kind, index) => conversions[kind](values[index] as TemplateValue, context));
      return (body as (...values: unknown[]) => TemplateValue)(...converted, context);
    },
  };
}

/** Declares a function that takes `least` or more arguments, all of one kind. */
export function variadic<K extends Kind>(
  kind: K,
  least: number,
  body: (values: Converted<K>[], context: Context) => TemplateValue,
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
