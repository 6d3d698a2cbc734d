/** PostgreSQL's patterns and formats in the notations of DuckDB. */
import { unsupported } from './nodes.js';

/** Matches an escape, a bracket expression, or another character. */
const regexpPiece = /\\[^]|\[\^?\]?(?:\[:\w+:\]|\\[^]|[^\]])*\]|[^]/gu;
/** RE2's own classes have only ASCII. */
const wordCharacters = '\\pL\\p{Nd}_';
const classes: Readonly<Record<string, string>> = {
  '\\w': wordCharacters,
  '[:alpha:]': '\\pL',
  '[:alnum:]': '\\pL\\p{Nd}',
  '[:lower:]': '\\p{Ll}',
  '[:upper:]': '\\p{Lu}',
};
const escapes: Readonly<Record<string, string>> = {
  '\\y': '\\b',
  '\\Y': '\\B',
  '\\b': '\\x08',
  '\\B': '\\\\',
  '\\Z': '\\z',
  '\\w': `[${wordCharacters}]`,
  '\\W': `[^${wordCharacters}]`,
};

/** In PostgreSQL a dot matches a line break too, and `\b` is a backspace. RE2 refuses the escapes that it lacks. */
export function re2PatternOf(pattern: string): string {
  if (/^\(\?[a-z]*[^ics:=!<)][a-z]*\)/.test(pattern))
    throw unsupported('This option of a regular expression', 'Leave it out.');
  const pieces: string[] = pattern.match(regexpPiece) ?? [];
  return (pieces.includes('.') ? '(?s)' : '') + pieces.map(pieceOf).join('');
}

const pieceOf = (piece: string): string =>
  piece.startsWith('[')
    ? `[${piece.slice(1).replace(/\\[^]|\[:\w+:\]/g, (inner) => classes[inner] ?? inner)}`
    : (escapes[piece] ?? piece);

export function groupCountOf(pattern: string): number {
  const pieces: string[] = pattern.match(regexpPiece) ?? [];
  return pieces.filter((piece, at) => piece === '(' && pieces[at + 1] !== '?').length;
}

const wildcards: Readonly<Record<string, string>> = {
  '%': '.*',
  _: '.',
  '.': '\\.',
  '^': '\\^',
  $: '\\$',
  '\\': '\\\\',
};

/** Converts a SIMILAR TO pattern to a regular expression that must match the whole text. */
export function regexpOfSimilar(pattern: string, escape: string): string {
  let result = '(?s)';
  let isEscaped = false;
  let isInBrackets = false;
  for (const character of pattern) {
    if (isEscaped) result += character === '"' ? '' : (escapes[`\\${character}`] ?? `\\${character}`);
    else if (character !== escape) {
      result += isInBrackets && character !== '\\' ? character : (wildcards[character] ?? character);
      isInBrackets = character === '[' || (isInBrackets && character !== ']');
    }
    isEscaped = !isEscaped && character === escape;
  }
  return result;
}

/** A field must come before any field that is its prefix. */
const fields: Readonly<Record<string, string>> = {
  YYYY: '%Y',
  IYYY: '%G',
  YY: '%y',
  MM: '%m',
  DDD: '%j',
  DD: '%d',
  HH24: '%H',
  HH12: '%I',
  HH: '%I',
  MI: '%M',
  SS: '%S',
  MS: '%g',
  US: '%f',
  IW: '%V',
  ID: '%u',
};
const words: Readonly<Record<string, string>> = {
  FMMonth: '%B',
  FMDay: '%A',
  FMDD: '%-d',
  FMMM: '%-m',
  FMHH24: '%-H',
  FMHH12: '%-I',
  Mon: '%b',
  Dy: '%a',
  AM: '%p',
  PM: '%p',
};
const formatPiece = new RegExp(
  `"[^"\\\\]*"|Month|[sS]{4}|${Object.keys(words).join('|')}|${Object.keys(fields)
    .flatMap((field) => [field, field.toLowerCase()])
    .join('|')}|[^]`,
  'g',
);

/** Converts a PostgreSQL time format to one for `strftime` and `strptime`. */
export function timeFormatOf(format: string): string {
  return format.replace(formatPiece, (piece, at: number) => {
    const field = words[piece] ?? fields[piece.toUpperCase()];
    if (field !== undefined) return field;
    if (/^".*"$|^[^a-z"\\]$/is.test(piece)) return piece.replaceAll('"', '').replaceAll('%', '%%');
    const known = [...Object.keys(fields), ...Object.keys(words)].join(' ');
    throw unsupported(
      `The format ${JSON.stringify(format.slice(at, at + 20))}`,
      `Use ${known}, and text in double quotes.`,
    );
  });
}

/** PostgreSQL and DuckDB fill in a missing year or century in different ways. */
export function parsingFormatOf(format: string): string {
  if (/yyyy/i.test(format)) return timeFormatOf(format);
  throw unsupported('A format without YYYY', 'Read the year with four digits.');
}
