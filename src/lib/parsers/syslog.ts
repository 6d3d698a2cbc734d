/** Syslog messages of RFC 5424 and RFC 3164, with the deviations of common senders. */
import type { TimeZone } from './time-zone.js';

/** A field that the message lacks, or gives as `-`, is undefined. */
export interface SyslogMessage {
  /** `none`: text follows the priority directly. */
  readonly header: 'rfc5424' | 'rfc3164' | 'none';
  /** Facility times 8, plus severity. The files that syslog daemons write have none. */
  readonly priority: number | undefined;
  /** Nanoseconds since the Unix epoch. */
  readonly timeNanos?: bigint | undefined;
  readonly host?: string | undefined;
  readonly app?: string | undefined;
  readonly procId?: string | undefined;
  readonly msgId?: string | undefined;
  /** `element.parameter` and its value; an element without parameters has its own name and an empty value. */
  readonly structuredData?: readonly (readonly [string, string])[];
  /** What stands in the place of the structured data is none. The text then begins with it. */
  readonly isStructuredDataInvalid?: boolean;
  /** Where the free text begins; it goes on to the end. */
  readonly textStart: number;
}

/** What RFC 3164 leaves out of a timestamp. */
export interface SyslogContext {
  readonly nowMs: number;
  readonly zone: TimeZone;
}

export const severityNames: readonly string[] = 'emerg alert crit error warning notice info debug'.split(' ');
export const facilityNames: readonly string[] = [
  ...'kern user mail daemon auth syslog lpr news uucp cron authpriv ftp ntp audit alert clock'.split(' '),
  ...Array.from({ length: 8 }, (_, index) => `local${index}`),
];

const months = 'jan feb mar apr may jun jul aug sep oct nov dec'.split(' ');
const byteOrderMark = '\xef\xbb\xbf';

// All are sticky, and run on Latin-1 text, so that an index is an offset of bytes. `\s` would match bytes of UTF-8 there.
const priorityPattern = /<(\d{1,3})>/y;
const versionPattern = /1 +(?=- |\d{4}-)/y;
const isoTimePattern =
  /(\d{4})-(\d\d)-(\d\d)T(\d\d):(\d\d):(\d\d)(?:\.(\d+))?(?:(Z)|([+-])([01]\d|2[0-3]):?([0-5]\d))?(?= |$)/iy;
const bsdTimePattern = /([a-z]{3}) {1,2}(\d\d?) (?:(\d{4}) )?(\d\d):(\d\d):(\d\d)(?:\.(\d+))?:?(?= |$)/iy;
const fieldsPattern = / +([^ ]{1,255}) +([^ ]{1,255}) +([^ ]{1,255}) +([^ ]{1,255}) +/y;
const elementPattern = /\[([^ =\]"]{1,255})/y;
const parameterPattern = / +([^ =\]"]{1,255})="/y;
const elementEndPattern = / *\]/y;
const spacesPattern = / */y;
const hostPattern = / +([\w.:%-]{0,254}[\w.])(?: |$)/y;
const tagPattern = / *([^ :[{"]{1,128})(?:\[([^ \]]{1,128})\](?:: ?| |$)|:(?: |$))/y;

class Cursor {
  at = 0;
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }

  /** Moves behind the match, if there is one. */
  take(pattern: RegExp): RegExpExecArray | undefined {
    pattern.lastIndex = this.at;
    const match = pattern.exec(this.text);
    if (match === null) return undefined;
    this.at = pattern.lastIndex;
    return match;
  }

  skip(literal: string): boolean {
    if (!this.text.startsWith(literal, this.at)) return false;
    this.at += literal.length;
    return true;
  }
}

/** Undefined when the bytes have neither a priority nor a header, or a damaged header of RFC 5424. */
export function parseSyslog(bytes: Buffer, context: SyslogContext): SyslogMessage | undefined {
  const cursor = new Cursor(bytes.toString('latin1'));
  const digits = cursor.take(priorityPattern)?.[1];
  const priority = digits === undefined ? undefined : Number(digits);
  if (priority === undefined) return parseRfc3164(cursor, priority, context);
  if (priority >= facilityNames.length * 8) return undefined;
  if (cursor.take(versionPattern) !== undefined) return parseRfc5424(cursor, priority, context);
  const textStart = cursor.at;
  // Without a timestamp nothing shows that the first word is a host.
  return parseRfc3164(cursor, priority, context) ?? { header: 'none', priority, textStart };
}

function parseRfc5424(cursor: Cursor, priority: number, context: SyslogContext): SyslogMessage | undefined {
  const hasTime = !cursor.skip('-');
  const timeNanos = hasTime ? takeIsoTime(cursor, context) : undefined;
  if (hasTime && timeNanos === undefined) return undefined;
  const fields = cursor.take(fieldsPattern);
  if (fields === undefined) return undefined;
  const dataStart = cursor.at;
  const structuredData = cursor.skip('-') ? [] : takeStructuredData(cursor);
  // ESXi, for one, writes parameters without quotes. Its host, time and severity are good all the same.
  const isValid = structuredData !== undefined && (cursor.skip(' ') || cursor.at === cursor.text.length);
  cursor.skip(byteOrderMark);
  return {
    header: 'rfc5424',
    priority,
    timeNanos,
    host: fieldOf(fields[1]),
    app: fieldOf(fields[2]),
    procId: fieldOf(fields[3]),
    msgId: fieldOf(fields[4]),
    ...(isValid ? { structuredData, textStart: cursor.at } : { isStructuredDataInvalid: true, textStart: dataStart }),
  };
}

function takeStructuredData(cursor: Cursor): [string, string][] | undefined {
  const pairs: [string, string][] = [];
  for (let element = cursor.take(elementPattern); element !== undefined; element = cursor.take(elementPattern)) {
    const id = decoded(element[1] ?? '');
    const countBefore = pairs.length;
    for (let name = cursor.take(parameterPattern); name !== undefined; name = cursor.take(parameterPattern)) {
      const { text, at: start } = cursor;
      while (cursor.at < text.length && text[cursor.at] !== '"') cursor.at += text[cursor.at] === '\\' ? 2 : 1;
      const value = text.slice(start, cursor.at);
      if (!cursor.skip('"')) return undefined;
      // A backslash before any other character is an ordinary one (RFC 5424, section 6.3.3).
      pairs.push([`${id}.${decoded(name[1] ?? '')}`, decoded(value.replaceAll(/\\(["\\\]])/g, '$1'))]);
    }
    if (cursor.take(elementEndPattern) === undefined) return undefined;
    if (pairs.length === countBefore) pairs.push([id, '']);
  }
  return pairs.length === 0 ? undefined : pairs;
}

function parseRfc3164(cursor: Cursor, priority: number | undefined, context: SyslogContext): SyslogMessage | undefined {
  cursor.take(spacesPattern);
  const timeNanos = takeBsdTime(cursor, context) ?? takeIsoTime(cursor, context);
  if (timeNanos === undefined) return undefined;
  // The C library's syslog() and BusyBox leave the host out.
  let tag = cursor.take(tagPattern);
  let host: string | undefined;
  if (tag === undefined) {
    host = cursor.take(hostPattern)?.[1];
    if (host === undefined) cursor.skip(' ');
    else tag = cursor.take(tagPattern);
  }
  const [app, procId] = [fieldOf(tag?.[1]), fieldOf(tag?.[2])];
  return { header: 'rfc3164', priority, timeNanos, host, app, procId, textStart: cursor.at };
}

function takeIsoTime(cursor: Cursor, { zone }: SyslogContext): bigint | undefined {
  const match = cursor.take(isoTimePattern);
  if (match === undefined) return undefined;
  const wallMs = wallMsOf(Number(match[1]), Number(match[2]) - 1, Number(match[3]), match);
  if (wallMs === undefined) return undefined;
  const [utc, sign, hours = 0, minutes = 0] = match.slice(8);
  const offsetMs = (sign === '-' ? -1 : 1) * (Number(hours) * 60 + Number(minutes)) * 60_000;
  return nanosOf((utc ?? sign) === undefined ? zone(wallMs) : wallMs - offsetMs, match[7]);
}

function takeBsdTime(cursor: Cursor, { nowMs, zone }: SyslogContext): bigint | undefined {
  const match = cursor.take(bsdTimePattern);
  if (match === undefined) return undefined;
  const month = months.indexOf((match[1] ?? '').toLowerCase());
  const thisYear = new Date(nowMs).getUTCFullYear();
  let nearestMs = Infinity;
  for (const year of match[3] === undefined ? [thisYear - 1, thisYear, thisYear + 1] : [Number(match[3])]) {
    const wallMs = wallMsOf(year, month, Number(match[2]), match) ?? Infinity;
    if (Math.abs(wallMs - nowMs) < Math.abs(nearestMs - nowMs)) nearestMs = wallMs;
  }
  return nearestMs === Infinity ? undefined : nanosOf(zone(nearestMs), match[7]);
}

/** Groups 4 to 6 of `match` are the time of day. Undefined for an impossible time, or one that 64 bits of nanoseconds do not hold. */
function wallMsOf(year: number, month: number, day: number, match: RegExpExecArray): number | undefined {
  const [hour, minute, second] = [Number(match[4]), Number(match[5]), Number(match[6])];
  if (year < 1678 || year > 2261 || month < 0 || month > 11 || hour > 23 || minute > 59 || second > 60)
    return undefined;
  if (day < 1 || (day > 28 && Date.UTC(year, month, day) >= Date.UTC(year, month + 1))) return undefined;
  return Date.UTC(year, month, day, hour, minute, second);
}

const nanosOf = (unixMs: number, fraction = ''): bigint =>
  BigInt(unixMs) * 1_000_000n + BigInt(fraction.slice(0, 9).padEnd(9, '0'));

const fieldOf = (field: string | undefined): string | undefined =>
  field === undefined || field === '-' ? undefined : decoded(field);

const decoded = (latin1: string): string =>
  /[\x80-\xff]/.test(latin1) ? Buffer.from(latin1, 'latin1').toString() : latin1;
