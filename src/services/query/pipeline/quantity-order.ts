/**
 * Orders a label's value against the number, duration or size of a filter. Floats decide where they are far apart.
 * Otherwise the digits do, because neighbouring ids of 64 bits round to the same float.
 */
import { compareDecimals } from '../common/decimals.js';
import type { QuantityFilter } from '../common/syntax.js';
import { exactBytes, exactSeconds, parseDurationSeconds, parseLogqlBytes, parseNumber } from './units.js';

interface Conversion {
  readonly approximate: (text: string) => number | undefined;
  /** Returns a decimal, for a text that `approximate` accepts. */
  readonly exact: (text: string) => string;
}

const conversions: Readonly<Record<QuantityFilter['type'], Conversion>> = {
  number: {
    // An integer that is too large for a float is still an integer.
    approximate: (text) => parseNumber(text) ?? (/^[+-]?\d+$/.test(text) ? Number(text) : undefined),
    exact: (text) => text,
  },
  duration: { approximate: parseDurationSeconds, exact: exactSeconds },
  bytes: { approximate: parseLogqlBytes, exact: exactBytes },
};

/** This is far above the rounding errors of a conversion. */
const relativeError = 1e-12;

/**
 * The returned function gives a negative number, 0 or a positive number for a value below, at or above the filter's. It
 * gives NaN for NaN, and undefined for a text that cannot be converted.
 */
export function compileOrder(filter: QuantityFilter): (text: string) => number | undefined {
  const { value, exact: digits = String(value) } = filter;
  const { approximate, exact } = conversions[filter.type];
  const margin = Math.abs(value) * relativeError;
  // The digits are slow to compare, and a log mostly writes the filter's value in one way, such as `0s`.
  let closeText: string | undefined;
  let closeOrder = 0;
  return (text) => {
    if (text === closeText) return closeOrder;
    const number = approximate(text);
    if (number === undefined) return undefined;
    const difference = number - value;
    if (Number.isNaN(difference) || Math.abs(difference) > margin) return difference;
    closeText = text;
    closeOrder = compareDecimals(exact(text), digits);
    return closeOrder;
  };
}
