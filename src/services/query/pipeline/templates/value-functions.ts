/**
 * The functions of templates that compare values, look into them, or read the record. `and` and `or` are part of the language.
 */
import { assert } from '../../../../lib/base/assert.js';
import { JsonError, JsonScanner } from '../../../../lib/parsers/common/json-scanner.js';
import type { View } from '../stage.js';
import { fixed, variadic, type Context, type Functions, type TemplateFunction } from './function.js';
import {
  compareTexts,
  isTrue,
  TemplateError,
  templateTextOf,
  Time,
  typeOf,
  type Budget,
  type TemplateValue,
} from './values.js';

const ordering = (holds: (order: number) => boolean): TemplateFunction =>
  fixed(['value', 'value'], (a, b) => holds(compare(a, b)));

export const valueFunctions: Functions = {
  not: fixed(['value'], (value) => !isTrue(value)),
  eq: variadic('value', 2, ([first = null, ...others]) => others.some((other) => isEqual(first, other))),
  ne: fixed(['value', 'value'], (a, b) => !isEqual(a, b)),
  lt: ordering((order) => order < 0),
  le: ordering((order) => order <= 0),
  gt: ordering((order) => order > 0),
  ge: ordering((order) => order >= 0),
  default: fixed(['value', 'value'], (fallback, value) => (isTrue(value) ? value : fallback)),
  len: fixed(['value'], (value) => {
    if (typeof value === 'string') return BigInt(Buffer.byteLength(value));
    if (value instanceof Map) return BigInt(value.size);
    if (Array.isArray(value)) return BigInt(value.length);
    throw new TemplateError(`len: ${typeOf(value)} has no length`);
  }),
  index: variadic('value', 1, (values) => values.reduce(itemOf)),
  fromJson: fixed(['text'], (text, { budget }) => fromJson(text, budget)),
};

/** Returns '' for a missing key or index. */
export function itemOf(container: TemplateValue, key: TemplateValue): TemplateValue {
  if (container instanceof Map) return container.get(templateTextOf(key)) ?? '';
  if (Array.isArray(container) && typeof key === 'bigint') return container[Number(key)] ?? '';
  if (container === '' || container === null) return '';
  throw new TemplateError(`${typeOf(container)} has no such field or item`);
}

function isEqual(a: TemplateValue, b: TemplateValue): boolean {
  if (a === null || b === null || (typeof a === typeof b && typeof a !== 'object')) return a === b;
  return compare(a, b) === 0;
}

function compare(a: TemplateValue, b: TemplateValue): number {
  if (typeof a === 'string' && typeof b === 'string') return compareTexts(a, b);
  if (isNumber(a) && isNumber(b)) return a < b ? -1 : a > b ? 1 : a >= b ? 0 : NaN;
  throw new TemplateError(`${typeOf(a)} and ${typeOf(b)} cannot be compared: convert a label with int or float64`);
}

function isNumber(value: TemplateValue): value is number | bigint {
  return typeof value === 'number' || typeof value === 'bigint';
}

/** Returns '' if the text is not JSON. A whole number stays an integer, so that an id keeps its digits. */
function fromJson(text: string, budget: Budget): TemplateValue {
  const scanner = new JsonScanner(200);
  scanner.reset(Buffer.from(text));
  try {
    const value = readValue(scanner, budget);
    scanner.finish();
    return value;
  } catch (error) {
    if (error instanceof JsonError) return '';
    throw error;
  }
}

function readValue(scanner: JsonScanner, budget: Budget): TemplateValue {
  const kind = scanner.peek();
  // An empty map takes far more memory than its text.
  budget.spend(kind === 'object' ? 96 : 0);
  if (kind === 'object') {
    const map = new Map<string, TemplateValue>();
    for (scanner.enterObject(); scanner.nextKey();) map.set(scanner.text(), readValue(scanner, budget));
    return map;
  }
  if (kind === 'array') {
    const list: TemplateValue[] = [];
    for (scanner.enterArray(); scanner.nextItem();) list.push(readValue(scanner, budget));
    return list;
  }
  scanner.readValue();
  const text = scanner.text();
  if (kind === 'number') return /^-?\d{1,20}$/.test(text) ? BigInt(text) : Number(text);
  return kind === 'string' ? text : kind === 'null' ? null : text === 'true';
}

/** The functions of templates that read the record. */
export const recordFunctions: Functions = {
  __line__: fixed([], (context) => {
    const { bytes, start, end } = requireView(context).line();
    return bytes.toString('utf8', start, end);
  }),
  __timestamp__: fixed([], (context) => new Time(requireView(context).record().timeNanos())),
};

export function requireView({ view }: Context): View {
  assert(view !== undefined, () => 'only the templates of a query read a record');
  return view;
}
