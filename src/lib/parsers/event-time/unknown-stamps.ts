/** Recognizes the times that stamps.ts cannot read by their form, so that their lines are marked in any language. */
import { asBytes, decoded } from './stamps.js';

const { raw } = String;
const foreignMonth = raw`[a-z\x80-\xff]{3,16}\.?`;
const knownForms = [
  raw`\d\d?\.?[ /-]${foreignMonth}[ /-]\d{4},?[ :]`,
  raw`(?:[a-z]{3}|[a-z]{0,2}[\x80-\xff]{2,8}[a-z]{0,2})\.? {1,2}\d\d?(?:,? \d{4})? `,
  raw`(?:19|20)\d\d\D{1,4}\d\d?\D{1,4}\d\d?\D{1,12}`,
];
/** Matches a time of day that begins a line or the date of an access log, alone or after a date of a usual form. */
const leadingClock = new RegExp(
  raw`^(?:\[|\S+ - \S+ \[)?((?:${knownForms.join('|')})?\d\d?:[0-5]\d:[0-5]\d)(?!\d|:\w\w:)`,
  'i',
);

// The patterns below search decoded text, because many scripts have digits of their own.
const number = raw`\p{Nd}{1,2}(?!\p{Nd})`;
/** The years from 1400 are Persian, and those from 2500 Buddhist. */
const year = raw`(?:(?:14|19|20|25)\d\d|(?!\d)\p{Nd}{4})(?!\p{Nd})`;
const word = raw`[\p{L}\p{M}'’-]{1,24}`;
/** Matches what stands between two numbers, if it has at most this many words. */
const gap = (words: number): string =>
  raw`(?=\P{Nd})[^\p{Nd}\s:=]{0,24}(?:\s{1,2}[^\p{Nd}\s:=]{1,24}){0,${words}}:?\s{0,2}`;
const date = (words: number): string => {
  const days = `${number}(?:${gap(words)}${number})?`;
  return raw`(?:${days}${gap(words)}${year}|${year}${gap(words)}${days})`;
};
const shortDate = raw`${number}(?:\u200f?[./-] ?${number}){2}`;
const clock = raw`(?<![\w.-])${number}(?:(?::| h )${number}(?::${number})?|[時时시])`;
/** A price or a version looks the same, so this counts only right after a date. */
const dottedClock = raw`(?<=\s)(?:[01]?\d|2[0-3])\.[0-5]\d(?!\d)`;
const forms = [
  `(?:${date(3)}|${shortDate})${gap(3)}${clock}`,
  `(?:${date(1)}${gap(2)}|${shortDate},? )${dottedClock}`,
  `${clock}${gap(2)}(?:${date(1)}|${shortDate})`,
  raw`${number}\.? (?:[\p{L}\p{M}]{3,24}\.? )?\p{Nd}{2}:\p{Nd}{2}:\p{Nd}{2}`,
];
/** A level, a weekday and a month may stand before the first number. */
const dateAndClock = new RegExp(
  raw`^[^\p{L}\p{Nd}]{0,5}?(?:[A-Z]{4,7}\W{1,3})?((?:${word}[.,،၊]{0,2} ){0,3}(?:${forms.join('|')}))`,
  'u',
);
/** Most lines fail this test, which spares decoding them. */
const mayHaveClock = /\d(?:[:.]| h )\d|[\x80-\xff]/;

/** Matches day, month and year as numbers. After a word without a comma, they are more likely a version. */
const numericDate = /^(?:\S+, )?(?=\d).*?\d[./-] ?\d\d?[./ -] ?\d|^\d\d? \d\d? \d{4}/;
/** With a year and a colon in the time, any word may be the month. The total of a count is no year. */
const yearAndClock = /(?<!of |\/)20\d\d\b.*\d:[0-5]\d/;
/** The months of these languages are recognized without a year too, and before a time with a dot. */
const languages =
  'af as az bs ca cs cy da de en es et eu fi fil fo fr ga gl hr hu id is it kl lt lv ms mt nb nl pl pt ro si sk sl sq su sv sw tr uz vi';
/** The set is made on first use, because loading the languages takes time. */
let monthNames: ReadonlySet<string> | undefined;

const wordsOf = (text: string): string[] => text.toLowerCase().match(/[\p{L}\p{M}]{3,}/gu) ?? [];

/** Programs shorten a name as they like, so its beginnings count too. */
function loadMonthNames(): Set<string> {
  const names = new Set<string>();
  for (const language of languages.split(' '))
    for (const month of ['short', 'long'] as const) {
      const format = new Intl.DateTimeFormat(language, { day: 'numeric', month, timeZone: 'UTC' });
      for (let index = 0; index < 12; index += 1)
        for (const name of wordsOf(format.format(Date.UTC(2000, index))))
          for (let length = 3; length <= name.length; length += 1) names.add(name.slice(0, length));
    }
  return names;
}

/** Counts and durations have the form of a date too, as in `12 of 2000 rows in 1.25 s`, but they have no month. */
function mayHaveMonth(written: string): boolean {
  if (numericDate.test(written) || yearAndClock.test(written)) return true;
  // Other scripts have too many languages to know their months.
  if (/[^ -~]/.test(written) && !/ \d\d?\.\d\d$/.test(written)) return true;
  const names = (monthNames ??= loadMonthNames());
  return wordsOf(written).some((name) => names.has(name));
}

/** Returns the time that begins a line, for a line whose date is missing or is in another language. The text is Latin-1. */
export function findUnknownStamp(text: string, hasKnownOne: boolean): string | undefined {
  const found = leadingClock.exec(text)?.[1];
  if (found !== undefined || hasKnownOne || text.startsWith('  ') || !mayHaveClock.test(text)) return found;
  const written = dateAndClock.exec(decoded(text))?.[1];
  return written !== undefined && mayHaveMonth(written) ? asBytes(written) : undefined;
}
