/** Parses nginx's `log_format`, as it stands in nginx.conf. */
import type { AccessLogFormat, Variable } from './access-log.js';
import { FormatError } from './common/fields.js';

const common = '$remote_addr - $remote_user [$time_local] "$request" $status $body_bytes_sent';
const combined = `${common} "$http_referer" "$http_user_agent"`;
/** These formats cannot be selected by name, because each site may define its own `main`. */
const stockFormats = [
  common,
  // The packages and the container image of nginx.org call this one main.
  `${combined} "$http_x_forwarded_for"`,
  // This is the default of ingress-nginx.
  `${combined} $request_length $request_time [$proxy_upstream_name] [$proxy_alternative_upstream_name] ` +
    '$upstream_addr $upstream_response_length $upstream_response_time $upstream_status $req_id',
];
/** The time variables, most precise first. */
const times = [
  { field: 'msec', layout: 'unix', bytesMin: 14 },
  { field: 'time_iso8601', layout: 'rfc3339', bytesMin: 25 },
  { field: 'time_local', layout: 'clf', bytesMin: 26 },
];
/** Matches a comment, a string in either quotes, the end of the directive, a bare word, or a quote that is never closed. */
const token = /#[^\n]*|'((?:\\.|[^\\'])*)'|"((?:\\.|[^\\"])*)"|;|[^\s;'"][^\s;]*|['"]/gs;
const escapes: Readonly<Record<string, string>> = { t: '\t', r: '\r', n: '\n' };

/**
 * @param text `combined`; the whole directive, with or without its first words; or the format alone, without quotes
 * @throws FormatError
 */
export function readNginxFormat(text: string): AccessLogFormat {
  const { format, escape } = readDirective(text.trim());
  const parts = format.split(/\$(\w+|\{\w+\})/).map((part, index): string | Variable => {
    if (index % 2 === 0) return part;
    const name = part.replaceAll(/[{}]/g, '').toLowerCase();
    return { name, bytesMin: times.find(({ field }) => field === name)?.bytesMin ?? 0 };
  });
  if (parts.length === 1)
    throw new FormatError('the format has no $variable; write "combined", or paste the log_format of nginx.conf');
  const time = times.find(({ field }) => parts.some((part) => typeof part !== 'string' && part.name === field));
  if (text.trim() !== 'combined') return { parts, hasEscapes: escape !== 'none', time };
  return { parts, hasEscapes: true, time, alternatives: stockFormats.map(readNginxFormat) };
}

function readDirective(text: string): { format: string; escape: string } {
  if (text === 'combined') return { format: combined, escape: 'default' };
  const start = text.replace(/^(#[^\n]*\n\s*)*/, '');
  // A format alone may begin with a double quote too, but does not end with a semicolon after one.
  if (!/^(log_format\s|([\w-]+\s+)?(escape=|'))/.test(start) && !start.endsWith('";'))
    return { format: text, escape: 'default' };
  const words: string[] = [];
  let hasEnded = false;
  for (const [whole, single, double] of start.matchAll(token)) {
    if (whole.startsWith('#')) continue;
    if (hasEnded) throw new FormatError('there is text after the semicolon; paste one log_format');
    if (whole === '"' || whole === "'") throw new FormatError(`the quote ${whole} is not closed`);
    hasEnded = whole === ';';
    const word = single ?? double ?? whole;
    if (!hasEnded) words.push(word.replaceAll(/\\(["'\\trn])/g, (_, letter: string) => escapes[letter] ?? letter));
  }
  words.splice(0, words[0] === 'log_format' ? 2 : /^[\w-]+\s/.test(start) ? 1 : 0);
  const escape = words[0]?.startsWith('escape=') ? (words.shift() as string).slice('escape='.length) : 'default';
  if (!['default', 'json', 'none'].includes(escape))
    throw new FormatError(`escape=${escape} is unknown; nginx has default, json and none`);
  return { format: words.join(''), escape };
}
