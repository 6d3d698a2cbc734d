/** Go's `printf`, with the verbs `v s q d b o x X c f F e E g t`. A verb that does not fit its value is marked in the text. */
import { namedEscapes } from '../../logql/words.js';
import type { Budget, TemplateValue } from './values.js';
import { charactersOf, exponential, sliceCharacters, templateTextOf, typeOf } from './values.js';

const bases: ReadonlyMap<string, number> = new Map(Object.entries({ v: 10, d: 10, b: 2, o: 8, x: 16, X: 16 }));
const prefixes: ReadonlyMap<string, string> = new Map(Object.entries({ b: '0b', o: '0', x: '0x', X: '0X' }));
const escapes = new Map([...namedEscapes].map(([letter, character]) => [character, `\\${letter}`]));
/** JavaScript formats at most this many digits. */
const digitsMax = 100;

interface Directive {
  readonly flags: string;
  readonly width: number;
  readonly precision: number | undefined;
  readonly verb: string;
}

export function printf(budget: Budget, format: string, values: readonly TemplateValue[]): string {
  const described = (value: TemplateValue): string => `${typeOf(value)}=${templateTextOf(value)}`;
  let used = 0;
  let length = 0;
  const amountOf = (digits: string): number => (digits === '*' ? Number(values[used++] ?? 0) || 0 : Number(digits));
  const replace = (_: string, flags: string, digits: string, decimals: string | undefined, verb: string): string => {
    if (verb === '%') return '%';
    if (verb === '') return '%!(NOVERB)';
    const width = amountOf(digits);
    const precision = decimals === undefined ? undefined : Math.max(0, amountOf(decimals));
    const value = values[used++];
    if (value === undefined) return `%!${verb}(MISSING)`;
    budget.allow(Math.max(Math.abs(width), precision ?? 0));
    const directive = { flags: width < 0 ? `${flags}-` : flags, width: Math.abs(width), precision, verb };
    const text = formatted(value, directive) ?? `%!${verb}(${described(value)})`;
    budget.allow((length += text.length));
    return text;
  };
  const text = format.replaceAll(/%([-+# 0]*)(\*|\d*)(?:\.(\*|\d*))?(.?)/gsu, replace);
  return used < values.length ? `${text}%!(EXTRA ${values.slice(used).map(described).join(', ')})` : text;
}

function formatted(value: TemplateValue, directive: Directive): string | undefined {
  const { flags, precision, verb } = directive;
  if (typeof value === 'bigint' && verb === 'c')
    return padded('', String.fromCodePoint(value >= 0 && value <= 0x10ffff ? Number(value) : 0xfffd), directive);
  if (typeof value === 'bigint' || typeof value === 'number') {
    const size = value < 0 ? -value : value;
    const digits = typeof size === 'bigint' ? integerDigits(size, directive) : floatDigits(size, directive);
    const hasPlus = (flags.includes('+') && verb !== 'v') || (value === Infinity && !flags.includes(' '));
    const sign = value < 0 ? '-' : hasPlus ? '+' : flags.includes(' ') ? ' ' : '';
    if (digits === undefined) return undefined;
    // The precision of an integer says how many zeros it gets.
    const hasZeros = typeof size === 'bigint' && precision !== undefined;
    return padded(sign, digits, hasZeros ? { ...directive, flags: flags.replaceAll('0', '') } : directive);
  }
  if (typeof value === 'boolean') return 'tv'.includes(verb) ? padded('', String(value), directive) : undefined;
  const text = precision === undefined ? templateTextOf(value) : sliceCharacters(templateTextOf(value), 0, precision);
  if (verb === 's' || verb === 'v') return padded('', text, directive);
  if (verb === 'q') return padded('', quoted(text), directive);
  if (verb !== 'x' && verb !== 'X') return undefined;
  return padded('', inCaseOf(verb, Buffer.from(text).toString('hex')), directive);
}

function inCaseOf(verb: string, text: string): string {
  return verb < 'a' ? text.toUpperCase() : text;
}

function padded(sign: string, text: string, { flags, width }: Directive): string {
  const missing = Math.max(0, width - sign.length - charactersOf(text).length);
  if (flags.includes('-')) return sign + text + ' '.repeat(missing);
  return flags.includes('0') ? sign + '0'.repeat(missing) + text : ' '.repeat(missing) + sign + text;
}

function integerDigits(size: bigint, { flags, precision = 0, verb }: Directive): string | undefined {
  const base = bases.get(verb);
  if (base === undefined) return undefined;
  const prefix = flags.includes('#') ? (prefixes.get(verb) ?? '') : '';
  const digits = inCaseOf(verb, size.toString(base)).padStart(precision, '0');
  return verb === 'o' && digits.startsWith('0') ? digits : prefix + digits;
}

function floatDigits(size: number, { precision, verb }: Directive): string | undefined {
  if (!'vgfFeE'.includes(verb)) return undefined;
  if (!Number.isFinite(size)) return Number.isNaN(size) ? 'NaN' : 'Inf';
  const digits = Math.min(precision ?? 6, digitsMax);
  if (verb === 'f' || verb === 'F') return fixed(size, digits);
  if (verb === 'e' || verb === 'E') return inCaseOf(verb, exponential(significant(size, digits + 1), digits));
  if (precision === undefined) return templateTextOf(size);
  const rounded = Number(significant(size, Math.max(digits, 1)).toPrecision(Math.max(digits, 1)));
  const isPlain = rounded === 0 || (rounded >= 1e-4 && rounded < 10 ** Math.max(digits, 1));
  return isPlain ? String(rounded) : exponential(rounded);
}

/**
 * Rounds `size` down to `digits` if it is a tie that Go rounds down to even and JavaScript would round up. Other values
 * are unchanged.
 */
function significant(size: number, digits: number): number {
  const [mantissa = '', exponent] = size.toExponential(digitsMax).split('e');
  const kept = mantissa.slice(0, digits === 1 ? 1 : digits + 1);
  const isHalfAboveEven = /^50*$/.test(mantissa.slice(digits + 1)) && Number(kept.at(-1)) % 2 === 0;
  return isHalfAboveEven && digits <= 15 ? Number(`${kept}e${exponent}`) : size;
}

function fixed(size: number, digits: number): string {
  const exact = size < 1e21 ? size.toFixed(digitsMax) : `${BigInt(size)}.${'0'.repeat(digitsMax)}`;
  const end = exact.indexOf('.') + 1 + digits;
  const cut = exact.slice(0, digits === 0 ? end - 1 : end);
  // Go rounds a half to the even digit, JavaScript upwards.
  const isHalfAboveEven = /^50*$/.test(exact.slice(end)) && Number(cut.at(-1)) % 2 === 0;
  return isHalfAboveEven || size >= 1e21 ? cut : size.toFixed(digits);
}

function quoted(text: string): string {
  const escaped = text.replaceAll(/["\\]|(?! )[\p{C}\p{Z}]/gu, (character) => {
    const code = character.codePointAt(0) ?? 0;
    const [letter, digits] = code < 0x80 ? ['x', 2] : code < 0x10000 ? ['u', 4] : ['U', 8];
    return escapes.get(character) ?? `\\${letter}${code.toString(16).padStart(digits, '0')}`;
  });
  return `"${escaped}"`;
}
