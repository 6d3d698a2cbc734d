/** Parses Apache's `LogFormat`. Fields are named like nginx's variables, so that one query serves both. */
import type { AccessLogFormat, Variable } from './access-log.js';
import { FormatError } from './common/fields.js';

const common = '%h %l %u %t "%r" %>s %b';
const combined = `${common} "%{Referer}i" "%{User-Agent}i"`;
const namedFormats: ReadonlyMap<string, string> = new Map(
  Object.entries({
    common,
    combined,
    combinedio: `${combined} %I %O`,
    vhost_combined: `%v:%p ${combined.replace('%b', '%O')}`,
  }),
);
const names: Readonly<Record<string, string>> = {
  ...{ h: 'remote_addr', a: 'client_addr', l: 'remote_ident', u: 'remote_user', r: 'request', s: 'status' },
  ...{ b: 'body_bytes_sent', B: 'body_bytes_sent', O: 'bytes_sent', I: 'request_length', S: 'bytes_transferred' },
  ...{
    T: 'request_time',
    D: 'request_time_us',
    m: 'request_method',
    U: 'uri',
    q: 'query_string',
    H: 'server_protocol',
  },
  ...{ v: 'server_name', V: 'server_host', A: 'server_addr', p: 'server_port', f: 'request_filename', P: 'pid' },
  ...{ k: 'keepalive_requests', L: 'log_id', R: 'handler', X: 'connection_status', '^FB': 'first_byte_time_us' },
};
/** The field prefixes of the directives whose argument names the field. */
const prefixes: Readonly<Record<string, string>> = {
  ...{ i: 'http_', o: 'sent_http_', C: 'cookie_', e: 'env_', n: 'note_', x: '', c: 'ssl_' },
  ...{ '^ti': 'trailer_', '^to': 'sent_trailer_' },
};
const epochLayouts: ReadonlyMap<string, string> = new Map(
  Object.entries({ sec: 'unix', msec: 'unix_ms', usec: 'unix_us' }),
);
/** The minimum width of each strftime directive. The default is two. */
const widths: Readonly<Record<string, number>> = {
  Y: 4,
  F: 10,
  T: 8,
  X: 8,
  D: 8,
  R: 5,
  r: 11,
  c: 24,
  z: 5,
  a: 3,
  b: 3,
  f: 3,
  s: 10,
};
const escapes: Readonly<Record<string, string>> = { t: '\t', r: '\r', n: '\n' };
/** Statuses, `<` and `>` say when and of which request a value is logged, which changes nothing in reading. */
const directive = /(%[!\d,<>]*(?:\{[^}]*\})?[<>]?(?:\^..|.?))/s;

/**
 * @param text the name of a common format; the whole directive, with or without its first word; or the format alone
 * @throws FormatError
 */
export function readApacheFormat(text: string): AccessLogFormat {
  const parts: (string | Variable)[] = [];
  let time: AccessLogFormat['time'];
  for (const [index, token] of joinTimes(readDirective(text.trim())).split(directive).entries()) {
    if (index % 2 === 0 || token === '%%') {
      parts.push(index % 2 === 0 ? token : '%');
      continue;
    }
    const [, argument = '', letter = ''] = /^%[!\d,<>]*(?:\{([^}]*)\})?[<>]?(.*)$/s.exec(token) ?? [];
    if (letter !== 't') {
      parts.push({ name: nameOf(letter, argument, token) });
      continue;
    }
    const format = argument.replace(/^(begin|end)(:|$)/, '');
    const layout = format === '' ? 'clf' : (epochLayouts.get(format) ?? format);
    const field = time !== undefined ? `time_${(index + 1) / 2}` : format === '' ? 'time_local' : 'time';
    if (format === '') parts.push('[', { name: field, bytesMin: 26 }, ']');
    else parts.push({ name: field, bytesMin: format.includes('%') ? leastBytes(format) : 0 });
    time ??= { field, layout };
  }
  if (parts.every((part) => typeof part === 'string')) {
    const known = [...namedFormats.keys()].join(', ');
    throw new FormatError(`the format has no %directive; write one of ${known}, or paste Apache's LogFormat`);
  }
  if (text.trim() !== 'combined') return { parts, hasEscapes: true, time };
  const others = [...namedFormats.values()].filter((format) => format !== combined);
  return { parts, hasEscapes: true, time, alternatives: others.map(readApacheFormat) };
}

function readDirective(text: string): string {
  const line = text.replaceAll(/\\\r?\n/g, '').replaceAll(/^\s*#.*\n\s*/gm, '');
  const [, keyword, quoted] = /^(LogFormat\s+)?"((?:\\.|[^\\"])*)"(?:\s+[\w-]+)?$/i.exec(line) ?? [];
  if (keyword === undefined && /^LogFormat\s/i.test(line))
    throw new FormatError('write one directive, as in: LogFormat "%h %l %u %t \\"%r\\" %>s %b" common');
  const format = quoted ?? namedFormats.get(line) ?? line;
  return format.replaceAll(/\\(["\\trn])/g, (_, letter: string) => escapes[letter] ?? letter);
}

/** strftime has no fractions, so Apache's manual writes one time as `%{%F %T}t.%{msec_frac}t %{%z}t`. */
function joinTimes(format: string): string {
  const next = /\}t([^%]?)%\{(?:begin:|end:)?([mu]sec_frac|%[zZTX])\}t/;
  let joined = format;
  while (next.test(joined))
    joined = joined.replace(
      next,
      (_, between: string, part: string) => `${between}${part.endsWith('frac') ? '%f' : part}}t`,
    );
  return joined.replaceAll('{sec.%f}t', '{sec}t');
}

function leastBytes(format: string): number {
  return format.replaceAll(/%(-?)(.)/g, (_, bare: string, letter: string) =>
    '0'.repeat(bare ? 1 : (widths[letter] ?? 2)),
  ).length;
}

function nameOf(letter: string, argument: string, token: string): string {
  const suffix = argument.toLowerCase().replaceAll(/\W/g, '_');
  const name = names[letter];
  const prefix = prefixes[letter];
  if (name !== undefined) return suffix === '' ? name : `${name}_${suffix}`;
  if (prefix !== undefined && suffix !== '') return prefix + suffix;
  throw new FormatError(`"${token}" is not a directive of LogFormat; write %% for a percent sign`);
}
