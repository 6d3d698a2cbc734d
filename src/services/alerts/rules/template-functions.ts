/** Implements the template functions of Prometheus. */
import {
  commonFunctions,
  fixed,
  parseNumber,
  printf,
  TemplateError,
  templateTextOf,
  Time,
  typeOf,
  variadic,
} from '../../query/pipeline/templates/index.js';
import type { Context, Functions, TemplateFunction, TemplateValue } from '../../query/pipeline/templates/index.js';
import { parseDurationMs } from '../../../lib/base/units.js';

/** Formats a number with four significant digits. */
type Short = (value: number) => string;

const largePrefixes = ['', ...'kMGTPEZY'];
const binaryPrefixes = ['', 'ki', 'Mi', 'Gi', 'Ti', 'Pi', 'Ei', 'Zi', 'Yi'];
const smallPrefixes = ['', ...'munpfazy'];
const htmlEscapes: Readonly<Record<string, string>> = {
  '"': '&#34;',
  "'": '&#39;',
  '&': '&amp;',
  '<': '&lt;',
  '>': '&gt;',
  '\0': '\ufffd',
};

const common = (name: string): TemplateFunction => commonFunctions[name] as TemplateFunction;

/** Unlike the arithmetic of LogQL's templates, these functions fail on a value that is not a number. */
function numberOf(value: TemplateValue): number {
  const number = typeof value === 'string' ? parseNumber(value) : typeof value === 'bigint' ? Number(value) : value;
  if (typeof number === 'number') return number;
  throw new TemplateError(`a number is needed, and this ${typeOf(value)} is none`);
}

function humanizing(write: (value: number, short: Short) => string): TemplateFunction {
  return fixed(['value'], (given, { budget }: Context) => {
    const value = numberOf(given);
    const short: Short = (number) => printf(budget, '%.4g', [number]);
    return Number.isFinite(value) ? write(value, short) : short(value);
  });
}

function scaledDown(value: number, base: number, prefixes: readonly string[], short: Short): string {
  let step = 0;
  for (; Math.abs(value) >= base && step < prefixes.length - 1; step++) value /= base;
  return `${short(value)}${prefixes[step]}`;
}

function scaledUp(value: number, short: Short): string {
  let step = 0;
  for (; value !== 0 && Math.abs(value) < 1 && step < smallPrefixes.length - 1; step++) value *= 1000;
  return `${short(value)}${smallPrefixes[step]}`;
}

function duration(seconds: number, short: Short): string {
  const whole = Math.floor(Math.abs(seconds));
  if (whole < 60) return `${scaledUp(seconds, short)}s`;
  const amounts = [whole / 86_400, (whole / 3600) % 24, (whole / 60) % 60, whole % 60].map(Math.floor);
  const parts = amounts.map((amount, index) => `${amount}${'dhms'.charAt(index)}`);
  return `${seconds < 0 ? '-' : ''}${parts.slice(amounts.findIndex((amount) => amount > 0)).join(' ')}`;
}

/** Prometheus keeps milliseconds. */
function timeOf(seconds: number): Time {
  if (!(Math.abs(seconds * 1e9) < 2 ** 63)) throw new TemplateError('the number is too large for a time');
  return new Time((BigInt(Math.trunc(seconds * 1e9)) / 1_000_000n) * 1_000_000n);
}

/** Formats seconds as Go prints a duration: `1h0m1.5s`, or `250ms` below a second. */
function goDuration(seconds: number): string {
  if (!(Math.abs(seconds * 1e9) < 2 ** 63)) throw new TemplateError('the number is too large for a duration');
  const nanos = BigInt(Math.trunc(Math.abs(seconds) * 1e9));
  if (nanos === 0n) return '0s';
  const decimal = (amount: bigint, digits: number): string => {
    const unit = 10n ** BigInt(digits);
    return `${amount / unit}.${String(amount % unit).padStart(digits, '0')}`.replace(/\.?0*$/, '');
  };
  const sign = seconds < 0 ? '-' : '';
  if (nanos < 1000n) return `${sign}${nanos}ns`;
  if (nanos < 1_000_000n) return `${sign}${decimal(nanos, 3)}µs`;
  if (nanos < 1_000_000_000n) return `${sign}${decimal(nanos, 6)}ms`;
  const minutes = nanos / 60_000_000_000n;
  const whole = minutes >= 60n ? `${minutes / 60n}h${minutes % 60n}m` : minutes > 0n ? `${minutes}m` : '';
  return `${sign}${whole}${decimal(nanos % 60_000_000_000n, 9)}s`;
}

function hostAndPort(address: string): { host: string; port: string } | undefined {
  const [, bracketed, plain, port] = /^(?:\[([^[\]]*)\]|([^:[\]]*)):([^:[\]]*)$/.exec(address) ?? [];
  return port === undefined ? undefined : { host: bracketed ?? plain ?? '', port };
}

function stripDomain(address: string): string {
  const { host, port } = hostAndPort(address) ?? { host: address, port: '' };
  if (host.includes(':') || /^\d{1,3}(\.\d{1,3}){3}$/.test(host)) return address;
  return `${host.split('.', 1)[0]}${port === '' ? '' : `:${port}`}`;
}

function slice([whole = '', from = 0n, to]: TemplateValue[]): TemplateValue {
  if (typeof whole !== 'string') throw new TemplateError(`slice needs a string, not ${typeOf(whole)}`);
  const bytes = Buffer.from(whole);
  const start = numberOf(from);
  const end = to === undefined ? bytes.length : numberOf(to);
  if (!(start >= 0 && start <= end && end <= bytes.length)) throw new TemplateError('slice: index out of range');
  return bytes.toString('utf8', start, end);
}

export const alertFunctions: Functions = {
  ...commonFunctions,
  humanize: humanizing((value, short) =>
    Math.abs(value) < 1 ? scaledUp(value, short) : scaledDown(value, 1000, largePrefixes, short),
  ),
  humanize1024: humanizing((value, short) => scaledDown(value, 1024, binaryPrefixes, short)),
  humanizeDuration: humanizing(duration),
  humanizePercentage: fixed(['value'], (value, { budget }) => printf(budget, '%.4g%%', [numberOf(value) * 100])),
  humanizeTimestamp: humanizing((value) => templateTextOf(timeOf(value))),
  toTime: fixed(['value'], (value) => timeOf(numberOf(value))),
  toDuration: fixed(['value'], (value) => goDuration(numberOf(value))),
  parseDuration: fixed(['text'], (text) => {
    const ms = text.length > 100 ? undefined : parseDurationMs(text);
    if (typeof ms !== 'number') throw new TemplateError('parseDuration: the text is not a duration');
    return ms / 1000;
  }),
  now: fixed([], () => Date.now() / 1000),
  toUpper: common('upper'),
  toLower: common('lower'),
  urlQueryEscape: common('urlquery'),
  match: fixed(['regexp', 'text'], (regexp, text) => regexp.test(text)),
  reReplaceAll: {
    ...common('regexReplaceAll'),
    call: (context, [regexp = '', by = '', text = '']) => common('regexReplaceAll').call(context, [regexp, text, by]),
  },
  stripPort: fixed(['text'], (address) => hostAndPort(address)?.host ?? address),
  stripDomain: fixed(['text'], stripDomain),
  safeHtml: fixed(['text'], (text) => text),
  html: variadic('text', 1, (texts) => texts.join('').replaceAll(/["'&<>\0]/g, (sign) => htmlEscapes[sign] ?? sign)),
  slice: variadic('value', 1, slice),
  args: variadic('value', 0, (values) => new Map(values.map((value, index) => [`arg${index}`, value]))),
};

/** The functions that depend on `alerts.externalUrl`. */
export function urlFunctions(externalUrl: () => string): Functions {
  return {
    externalURL: fixed([], externalUrl),
    pathPrefix: fixed([], () => externalUrl().replace(/^[^/]*\/\/[^/]*/, '')),
  };
}

/** These functions of Prometheus need its metrics, its pages or its template files. */
export const refusedFunctions = [
  'query',
  'first',
  'label',
  'value',
  'strvalue',
  'sortByLabel',
  'graphLink',
  'tableLink',
  'tmpl',
];
