/** Finds text that looks like a date with a time of day. dates.ts and finder.ts interpret it. */
import { monthNames, zoneAbbreviations } from '../../base/calendar-time.js';

/** The parts of a timestamp, as they were written. */
export interface TimestampMatch {
  readonly index: number;
  readonly text: string;
  /** The date includes a year that was written after the time of day, as `date` does. */
  readonly date: string;
  /** The seconds since midnight, or undefined when there is no such time of day. */
  readonly seconds: number | undefined;
  readonly nanos: number;
  /** An offset, an abbreviation, an IANA name, or a name that is spelled out. */
  readonly zone: string | undefined;
}

const notAscii = /[\x80-\uffff]/;

/** The patterns of this file search UTF-8 that was read as Latin-1. This converts text to that form. */
export function asBytes(text: string): string {
  return notAscii.test(text) ? Buffer.from(text).toString('latin1') : text;
}

/** The inverse of `asBytes`. */
export function decoded(bytes: string): string {
  return notAscii.test(bytes) ? Buffer.from(bytes, 'latin1').toString() : bytes;
}

const { raw } = String;
const month = `(?:${monthNames.map((name) => `${name.slice(0, 3)}(?:${name.slice(3)})?`).join('|')}|sept)`;
const year = raw`(?:19|20)\d\d`;
/** In "14 Nov 15:04:05", the number after the month is the hour. A year would have three more after it. */
const shortYear = raw`(?:[/-]\d\d| \d\d(?!:\d\d?:\d\d?(?!\d|:\d\d(?!\d))))`;
const dates = [
  raw`\d{1,4}[-/.]\d\d?[-/.]\d{1,4}`,
  raw`${year}:[01]\d:[0-3]\d`,
  raw`\d\d?[-/.]\d\d?`,
  raw`(?:${year}[ /-])?${month}\.?(?: {1,2}|[/-])\d\d?(?:st|nd|rd|th)?(?:,?[ /-]\d{4})?`,
  raw`\d\d?\.?[ /-]?${month}\.?(?:,?[ /-]?\d{4}|${shortYear})?`,
  // klog and glog put a letter for the level before the date.
  raw`[IWEF]?${year}[01]\d[0-3]\d|(?:[IWEF]|\d\d)[01]\d[0-3]\d`,
];
const separator = raw`(?:[T_:.|;\t-]|::|,? {1,2}|\xc2\xa0|,| [-@|] | at |\] ?\[|"[,;]")`;
const clock = raw`(\d\d?)(?::(\d\d?):(\d\d?)|[.-](\d\d)[.-](\d\d)|:(\d\d))`;
// After a comma or a colon, a number of another length is the next field, unless a zone follows it.
const fraction = raw`(?:\.(\d+)|[,:](\d{3}|\d{6,7}|\d{9}|(?<=,)\d+(?=Z\b|[+-]\d\d:\d\d))(?![\d.])|:(\d\d?)(?![\d.:]))?(?!\d)`;
/** PG may also be the name of a program, so it counts only after a date with Java's comma. */
const malayMorning = raw`(?<=,(?: \d{4})? \d\d?:[\d:]{2,5}[ \x80-\xff]{1,3})PG`;
/** The words for AM and PM in other languages, as Java and Windows write them. */
const morning = asBytes(
  raw`${malayMorning}|e paradites|vorm\.|dop\.|de\.|ap\.|上午|午前|오전|ÖÖ|öö|π\.μ\.|Π\.Μ\.|πμ|ص|ДП|дп`,
);
const afternoon = asBytes(
  raw`PTG|e pasdites|nachm\.|odp\.|pop\.|du\.|ip\.|下午|午後|오후|ÖS|ös|μ\.μ\.|Μ\.Μ\.|μμ|م|ПП|пп`,
);
const foreignAfternoon = new RegExp(`^(?:${afternoon})$`, 'i');
// Java writes a narrow no-break space before AM and PM.
const gap = raw`(?: |\xe2\x80\xaf|\xc2\xa0)?`;
const half = raw`(?:${gap}(?:([ap])(?:\.${gap})?m\b(?![-.]\w)\.?|(${morning}|${afternoon})(?![\w\x80-\xff])))?`;
/** A date within a name, a path or a version is not a timestamp. */
const boundary = raw`(?<![\w/]|\w[.-])`;
const separated = new RegExp(`${boundary}(${dates.join('|')})${separator}${clock}${fraction}${half}`, 'i');
const weekdayName = '(?:mon|tue|wed|thu|fri|sat|sun)(?:[a-z]{0,3}day)?,? ';
const leading = new RegExp(`(?:${weekdayName})?(${dates.join('|')})${separator}${clock}${fraction}`, 'iy');
const compact = new RegExp(
  raw`${boundary}(${year}[01]\d[0-3]\d|\d\d[01]\d[0-3]\d(?= ))[T _:-]?([0-2]\d)([0-5]\d)([0-6]\d)(?:[.,](\d+)|(\d{3}))?(?![\da-y])`,
);

const hours = raw`[+-](?:0\d|1[0-4])`;
const offset = raw`${hours}(?::[0-5]\d|00|30|45)|(?<! )[+-]\d:[0-5]\d`;
const abbreviation = zoneAbbreviations.join('|').toUpperCase();
const region = 'Pacific|Mountain|Central|Eastern|European|Africa|Indochina|Indonesia|Singapore|Malaysia|Moscow|Nepal';
const spelledZones = [
  // A longer word in capitals is the line's level.
  raw`(?:[A-Z](?:[A-Z]{1,2}|[a-z.&-][A-Za-z.&-]*) ){0,4}(?:Standard|Daylight|Summer|Mean|Universal|${region}) Time`,
  asBytes(raw`[A-Z][a-z]+europäische (?:Normalzeit|Sommerzeit|Zeit)|Koordinierte Weltzeit`),
  asBytes(raw`heure (?:normale |d(?:'|’)été )?d(?:'|’)Europe centrale`),
  raw`[\x80-\xff]{3,24}(?:${asBytes('标准时间|夏令时间|標準時')})`,
];
const zones = [
  raw` ?(?:\(?(?:GMT|UTC))?(${offset}|(?<! )${hours}(?!-)|${hours}(?=$| ?[[\],:]| ${year})|[+-]0\d(?= ))`,
  raw` ?(?:GMT|UTC)([+-]\d)`,
  raw`[ []((?:Africa|America|Antarctica|Asia|Atlantic|Australia|Brazil|Canada|Etc|Europe|Indian|Pacific|US)/[\w/+-]+)`,
  raw` ?(${abbreviation}|(?<! )z)(?![-.]\w)`,
  raw` \((${abbreviation})\)`,
  raw` \(?(${spelledZones.join('|')})\)?`,
];
const zoneAt = new RegExp(raw`(?:${zones.join('|')})(?!\w)`, 'y');
const yearAt = new RegExp(raw` ${year}(?![\w./-])`, 'y');
/** In the output of `date`, the word between the time of day and the year is a zone, known or not. */
const zoneBeforeYearAt = new RegExp(raw` ([A-Z]{3,5})(?= ${year}\b)`, 'y');
/** Cisco writes the zone under a name that its operator chooses, before the message's code. */
const zoneBeforeCodeAt = / ([A-Z]{3,7})(?=: %[A-Z]\w*-)/y;
const lacksYear = /^(?:[a-z]{3}\D+\d\d?|\d\d?\W{1,2}[a-z]+\.?)$/i;

/** Returns the first timestamp of the text. */
export function findStamp(text: string): TimestampMatch | undefined {
  const match = separated.exec(text);
  const digits = match !== null && match.index < 2 ? null : compact.exec(text);
  // A run of digits after a word is more often an id than a time.
  if (digits !== null && (digits[0].includes('T') || /^\W*(?:\d+:)?$/.test(text.slice(0, digits.index)))) {
    if (match === null || digits.index < match.index)
      return stampOf(digits, secondsOf(Number(digits[2]), digits[3], digits[4]), digits[5] ?? digits[6]);
  }
  if (match === null) return undefined;
  // Two numbers before two more, as in "3/4 10:30", or a row of dotted numbers, may be anything.
  if (match[4] === undefined && !/\d{4}|[a-z]|\/.*\//i.test(match[1] as string)) return undefined;
  const seconds = secondsOf(Number(match[2]), match[3] ?? match[5] ?? match[7], match[4] ?? match[6]);
  const halfOfDay = match[11] ?? (match[12] && (foreignAfternoon.test(match[12]) ? 'p' : 'a'));
  return stampOf(match, seconds === undefined ? undefined : inHalfOfDay(seconds, halfOfDay), fractionOf(match));
}

export function hasSeveralStamps(bytes: Buffer, start: number, end: number): boolean {
  const line = bytes.toString('latin1', start, Math.min(end, start + 1024));
  const stamp = findStamp(line);
  return stamp !== undefined && findStamp(line.slice(stamp.index + stamp.text.length)) !== undefined;
}

/**
 * Returns the date and the time of day, with its seconds, that begin at `index`. It reads nothing after them, because
 * in a header the next word may be a host as well as a zone or a year.
 */
export function stampAt(text: string, index: number): Omit<TimestampMatch, 'zone'> | undefined {
  leading.lastIndex = index;
  const match = leading.exec(text);
  if (match?.[4] === undefined) return undefined;
  const seconds = secondsOf(Number(match[2]), match[3], match[4]);
  return { index, text: match[0], date: match[1] as string, seconds, nanos: nanosOf(fractionOf(match)) };
}

/** @param half the first letter of AM or PM */
export function inHalfOfDay(seconds: number, half: string | undefined): number {
  if (half === undefined || seconds >= 13 * 3600) return seconds;
  return (seconds % (12 * 3600)) + (half.toLowerCase() === 'p' ? 12 * 3600 : 0);
}

/** The number after a colon counts milliseconds, which some loggers do not pad. */
function fractionOf(match: RegExpExecArray): string | undefined {
  return match[8] ?? match[9] ?? match[10]?.padStart(3, '0');
}

function nanosOf(fractionDigits: string | undefined): number {
  return fractionDigits === undefined ? 0 : Number(fractionDigits.slice(0, 9).padEnd(9, '0'));
}

function secondsOf(hour: number, minute = '0', second = '0'): number | undefined {
  const minutes = smallNumberOf(minute);
  const seconds = smallNumberOf(second);
  return hour > 23 || minutes > 59 || seconds > 60 ? undefined : hour * 3600 + minutes * 60 + seconds;
}

/** Reads one or two digits. `Number` is slow for those with a leading zero. */
function smallNumberOf(digits: string): number {
  const first = digits.charCodeAt(0) - 0x30;
  return digits.length === 1 ? first : 10 * first + digits.charCodeAt(1) - 0x30;
}

/** Adds the zone and the year, which follow the time of day in either order. */
function stampOf(match: RegExpExecArray, seconds: number | undefined, fractionDigits?: string): TimestampMatch {
  const { index, input } = match;
  let date = match[1] as string;
  let end = index + match[0].length;
  const take = (pattern: RegExp): RegExpExecArray | null => {
    pattern.lastIndex = end;
    const found = pattern.exec(input);
    if (found !== null) end = pattern.lastIndex;
    return found;
  };
  let zone = take(zoneAt) ?? take(zoneBeforeCodeAt);
  if (lacksYear.test(date)) {
    if (weekday.test(input.slice(0, index))) zone ??= take(zoneBeforeYearAt);
    date += take(yearAt)?.[0] ?? '';
    zone ??= take(zoneAt);
  }
  const nanos = nanosOf(fractionDigits);
  const text = input.slice(index, end);
  return {
    index,
    text,
    date,
    seconds,
    nanos,
    zone: zone?.[1] ?? zone?.[2] ?? zone?.[3] ?? zone?.[4] ?? zone?.[5] ?? zone?.[6],
  };
}

const level = '(?:INFO|WARN|ERROR|DEBUG|TRACE|FATAL|SEVERE|NOTICE|CRIT|FINE)';
const levelAfterTime = new RegExp(raw`^ +\W?${level}`);
const wordsBeforeLevel = new RegExp(
  raw`^((?: ?[A-Za-z.'\x80-\xff]{1,40})(?: [A-Za-z.'\x80-\xff]{1,40}){0,2})\]? +\W?${level}`,
);
/** The name of a thread or a program has none of these forms. */
const foreignWord = /[\x80-\xff]|\.$|^ [A-Z]{2,4}$/;
/** One or two words stand before a class or a logger, and perhaps a method. Without a package, the word must be in capitals. */
const wordBeforeSource =
  /^ (?:[^ ]{1,24}(?: [^ ]{1,12})? [a-z]\w*\.[\w$.]+|[A-Z\x80-\xff][A-Z.\x80-\xff]{1,23} [\w$.]+)(?: [\w$<>]+)?$/;

/** Whether a word in an unknown language may stand for PM, before the line's level or where java.util.logging writes it. */
export function mayBeAfternoon(head: string, { index, text, seconds = 0 }: TimestampMatch): boolean {
  if (index > 1 || seconds < 3600 || seconds >= 13 * 3600) return false;
  // A clock of 12 hours pads no hour, and Java puts a comma before it.
  const hasComma = /, [1-9]\d?[:.]\d\d(?:[:.]\d\d)?$/.test(text);
  const isUnpadded = / [1-9]:\d\d(?::\d\d)?$/.test(text);
  const isJavaHeader = /, \d{4} \d\d?:\d\d:\d\d$/.test(text);
  if (!hasComma && !isUnpadded && !isJavaHeader) return false;
  const rest = head.slice(index + text.length);
  if (levelAfterTime.test(rest)) return false;
  const words = wordsBeforeLevel.exec(rest)?.[1];
  if (words !== undefined && (hasComma || foreignWord.test(words))) return true;
  return isJavaHeader && wordBeforeSource.test(rest);
}

const weekday = new RegExp(raw`\b${weekdayName}$`, 'i');
const prose = new RegExp(
  [
    raw`\b(?:[Aa]t|[Oo]n|[Ss]ince|[Uu]ntil|from|to|after|before|is|was|for|of|by|than|and|[Ee]xpire[sd]|due):? ["'([]?$`,
    raw`[A-Za-z]{2} [a-z]+ [a-z]+:? `,
    raw`: +[A-Za-z][a-z]+ `,
    raw`(?:Exception|Error): `,
    raw`^\s+(?!\d+:$)[^\s[]`,
    raw`^\[?\d\d:\d\d:\d\d\S* +\S+ [^|]*$`,
    raw`[^=]==?(?!=)|": ?"|'$`,
  ].join('|'),
);

/** Whether a timestamp of the text belongs to the message, as in "the token expired at", and not to the line's header. */
export function isMention(text: string, { index, date }: TimestampMatch): boolean {
  if (index < 2) return false;
  const before = text.slice(0, index);
  // In an access log, the name of a user stands before the time, and may be any text.
  if (/^\d\d\/[a-z]{3}\/\d{4}$/i.test(date) && /^\S*[.:]\S*[^\s:] .* \[$/.test(before)) return false;
  // Rails writes the time of a request at the end of a sentence.
  return prose.test(before.replace(weekday, '')) && !/^Started [A-Z]+ "/.test(before);
}

/** Whether the text holds nothing but the timestamp, a weekday, brackets and the name of its zone. */
export function isWholeValue(text: string, stamp: TimestampMatch): boolean {
  const rest = text.slice(stamp.index + stamp.text.length);
  const remarks = stamp.zone === undefined ? /^[\s\]]*$/ : /^(?:$|[\s[\]])/;
  return remarks.test(rest) && /^[\s[]*$/.test(text.slice(0, stamp.index).replace(weekday, ''));
}
