/** Exact arithmetic on decimal texts, such as `-1.50` or `2e30`, for the numbers that a float cannot tell apart. */

/** The number is `sign * 0.digits * 10 ** exponent`. The digits neither begin nor end with a zero. */
interface Decimal {
  readonly sign: number;
  readonly digits: string;
  readonly exponent: number;
}

function decimalOf(text: string): Decimal {
  const [, sign, whole = '', fraction = '', exponent = '0'] =
    /^([+-]?)(\d*)\.?(\d*)(?:e([+-]?\d+))?$/i.exec(text) ?? [];
  const all = whole + fraction;
  const first = all.search(/[1-9]/);
  if (first < 0) return { sign: 0, digits: '', exponent: 0 };
  let end = all.length;
  while (all[end - 1] === '0') end -= 1;
  return {
    sign: sign === '-' ? -1 : 1,
    digits: all.slice(first, end),
    exponent: whole.length - first + Number(exponent),
  };
}

/** Returns a negative number if `left` is the smaller one, 0 if they are equal, and otherwise a positive number. */
export function compareDecimals(left: string, right: string): number {
  if (left === right) return 0;
  const a = decimalOf(left);
  const b = decimalOf(right);
  if (a.sign !== b.sign) return a.sign - b.sign;
  if (a.exponent !== b.exponent) return a.sign * (a.exponent - b.exponent);
  return a.digits === b.digits ? 0 : a.digits < b.digits ? -a.sign : a.sign;
}

/** Multiplies a decimal of moderate size, and drops the fraction of the product. */
export function wholeProduct(text: string, factor: bigint): bigint {
  const { sign, digits, exponent } = decimalOf(text);
  const product = BigInt(sign) * BigInt(digits) * factor;
  const shift = exponent - digits.length;
  return shift < 0 ? product / 10n ** BigInt(-shift) : product * 10n ** BigInt(shift);
}
