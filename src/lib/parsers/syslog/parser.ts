/** Parses syslog messages of RFC 5424 and RFC 3164, with the deviations of common senders. */
import { zoneOffsetsMs } from '../../base/calendar-time.js';
import { decoded } from '../event-time/stamps.js';
import { TextCursor, headerFieldOf } from './cursor.js';
import { findOrigin } from './devices.js';
import { readSyslogTime, type SyslogContext } from './time.js';

/** A field that the message lacks, or gives as `-`, is undefined. */
export interface SyslogMessage {
  /** `device` is a vendor's own header, which stays in the text. With `none`, the text may still give a host or a time. */
  readonly header: 'rfc5424' | 'rfc3164' | 'device' | 'none';
  /** The facility times 8, plus severity. The files that syslog daemons write have none. */
  readonly priority: number | undefined;
  /** The time since the Unix epoch. */
  readonly timeNanos?: bigint | undefined;
  /** The header of an RFC gives the year, so even an absurd time may be meant. */
  readonly statesYear?: boolean;
  readonly host?: string | undefined;
  readonly app?: string | undefined;
  readonly procId?: string | undefined;
  readonly msgId?: string | undefined;
  /** `element.parameter` and its value; an element without parameters has its own name and an empty value. */
  readonly structuredData?: readonly (readonly [string, string])[];
  /** The structured data is malformed, and is treated as the start of the text. */
  readonly isStructuredDataInvalid?: boolean;
  /** The reason why the host or the time may be wrong. */
  readonly doubt?: string | undefined;
  /** The offset of the free text, which extends to the end. */
  readonly textStart: number;
}

export const severityNames: readonly string[] = 'emerg alert crit error warning notice info debug'.split(' ');
const facilityNames: readonly string[] = [
  ...'kern user mail daemon auth syslog lpr news uucp cron authpriv ftp ntp audit alert clock'.split(' '),
  ...Array.from({ length: 8 }, (_, index) => `local${index}`),
];

const byteOrderMark = '\xef\xbb\xbf';

const priorityPattern = /<(\d{1,3})>/y;
const versionPattern = /1 +(?=- |\d{4}-)/y;
const fieldsPattern = / +([^ ]{1,255}) +([^ ]{1,255}) +([^ ]{1,255}) +([^ ]{1,255}) +/y;
const elementPattern = /\[([^ =\]"]{1,255})/y;
const parameterPattern = / +([^ =\]"]{1,255})="/y;
const elementEndPattern = / *\]/y;
const spacesPattern = / */y;
const hostPattern =
  / +([\w.%-]{0,254}[\w.](?::\d{1,5})?|[\da-f]{0,4}(?::[\da-f.]{0,15}){2,7}(?:%\w+)?|[\w\x80-\xff][\w.@/\x80-\xff-]{0,254}(?= [^ ]+: )|-(?= [^ ]+: ))(?: |$)/iy;
/** The syslogd of AIX writes this, with the host that the message is from. */
const forwardedPattern = / +(?:[\w.-]+ )?(?:Message forwarded from|From(?= [\w.-]+: [^ ]+: )) ([\w.-]{1,255}): ?/y;
/** Cisco's firewalls can put a colon after the host, which then looks like a tag. */
const hostBeforeIdPattern = / +([\w.-]*[a-z.][\w.-]*): (?=%(?:ASA|FTD|PIX|FWSM)-)/iy;
const levelWords = 'trace|debug|info|notice|warn|warning|err|error|crit|critical|alert|emerg|fatal|panic|severe';
/** BusyBox, OpenWrt and AIX write facility and severity before the tag. */
const selectorPattern = new RegExp(` *(${facilityNames.join('|')})(?:\\|\\w+)?[.:](?:${levelWords})(?:\\|\\w+)? `, 'y');
/** These selectors are names of hosts too. */
const domainPattern = /^(?:mail|news|ftp|auth|audit)\.info$/;
const notHostPattern = new RegExp(` *(?:(?:${levelWords.toUpperCase()})[ :]|last message repeated)`, 'y');
/**
 * Matches a process id or a device's message id. Without a certain header, either shows that the preceding word is a
 * host.
 */
const afterHostPattern = /[^ [\]]+\[\d+\]:|(?:: )?%%?\w+[-/]|(?:CEF|LEEF):/y;
const prosePattern = /(?!last message repeated)[\w./-]+[,!]?(?: |$)|$/y;
/** These two words would pass for a host and a tag, as in `Connection failed: timeout`. */
const outcomePattern =
  /^[A-Za-z][a-z]* (?:failed|failure|error|warning|refused|denied|closed|lost|started|stopped|received|detected): ?$/;
const tagPattern = / *([^ :[{"]{1,128})(?:\[([^ \]]{1,128})\](?:: ?| |$)|:(?: |$))/y;

/** Returns undefined if the bytes have neither a priority nor a header, or a damaged header of RFC 5424. */
export function parseSyslog(bytes: Buffer, context: SyslogContext): SyslogMessage | undefined {
  const cursor = new TextCursor(bytes.toString('latin1'));
  cursor.skip(byteOrderMark);
  const digits = cursor.take(priorityPattern)?.[1];
  const priority = digits === undefined ? undefined : Number(digits);
  if (priority !== undefined && priority >= facilityNames.length * 8) return undefined;
  if (priority !== undefined && cursor.take(versionPattern) !== undefined)
    return parseRfc5424(cursor, priority, context);
  const textStart = cursor.at;
  // Some senders put the byte order mark after the priority.
  cursor.skip(byteOrderMark);
  cursor.take(spacesPattern);
  const message = parseRfc3164(cursor, priority, textStart, context);
  if (message !== undefined) return message;
  const origin = findOrigin(cursor.text, cursor.at, context);
  if (origin !== undefined) return { ...origin, priority, textStart };
  // Without a timestamp nothing shows that the first word is a host.
  return priority === undefined ? undefined : { header: 'none', priority, textStart };
}

/** The fields other than time, host and app, under the names that records have for them. */
export function syslogAttributesOf({
  priority,
  procId,
  msgId,
  structuredData = [],
}: SyslogMessage): (readonly [string, string])[] {
  const attributes: [string, string][] = [];
  if (priority !== undefined)
    attributes.push(['level', severityNames[priority & 7] ?? ''], ['facility', facilityNames[priority >> 3] ?? '']);
  if (procId !== undefined) attributes.push(['procid', procId]);
  if (msgId !== undefined) attributes.push(['msgid', msgId]);
  // The prefix keeps an element from posing as one of the fields above.
  for (const [key, value] of structuredData) attributes.push([`sd.${key}`, value]);
  return attributes;
}

function parseRfc5424(cursor: TextCursor, priority: number, context: SyslogContext): SyslogMessage | undefined {
  let timeNanos: bigint | undefined;
  let doubt: string | undefined;
  if (!cursor.skip('-')) {
    const time = readSyslogTime(cursor.text, cursor.at, context, 'none');
    if (time?.form !== 'rfc3339') return undefined;
    ({ nanos: timeNanos, doubt } = time);
    cursor.at = time.end;
  }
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
    statesYear: true,
    ...(doubt !== undefined && { doubt }),
    host: headerFieldOf(fields[1]),
    app: headerFieldOf(fields[2]),
    procId: headerFieldOf(fields[3]),
    msgId: headerFieldOf(fields[4]),
    ...(isValid ? { structuredData, textStart: cursor.at } : { isStructuredDataInvalid: true, textStart: dataStart }),
  };
}

function takeStructuredData(cursor: TextCursor): [string, string][] | undefined {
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

/** @param start the offset after the priority */
function parseRfc3164(
  cursor: TextCursor,
  priority: number | undefined,
  start: number,
  context: SyslogContext,
): SyslogMessage | undefined {
  let time = readSyslogTime(cursor.text, cursor.at, context, 'known');
  if (time === undefined) return undefined;
  // Some senders repeat the time before the host, with its year and zone.
  if (cursor.text[time.end + 11] === 'T') time = readSyslogTime(cursor.text, time.end + 1, context, 'none') ?? time;
  const timeNanos = time.nanos;
  cursor.at = time.end;
  // The text starts after a colon, unless a tag or a message id shows that a host stands before it.
  const host =
    cursor.skip(':') && !cursor.sees(/ +[^ ]+ (?:: )?(?:%|[^ ]+: )/y) ? undefined : takeHost(cursor, priority, context);
  const hostEnd = cursor.at;
  const hasSelector = cursor.take(selectorPattern) !== undefined;
  const tag = cursor.take(tagPattern);
  let { doubt } = time;
  if (host !== undefined && !hasSelector && domainPattern.test(host) && isOwnSelector(host, priority))
    doubt ??= `${host} is read as the host, but may be the facility and the severity`;
  if (tag === undefined || hasSelector) {
    cursor.at = hostEnd;
    if (host === undefined) cursor.skip(' ');
    else if (!hasSelector && !context.isFromFile && /^[A-Za-z][a-z]*$/.test(host) && cursor.sees(prosePattern))
      doubt ??= 'the host may be the first word of the text: no tag follows it';
  } else if (host === undefined ? tag[2] === undefined && cursor.sees(/%[\w-]{1,64}-\d-/y) : isZoneName(host))
    doubt ??= 'the word behind the time may be its zone or the host';
  else if (
    !context.isFromFile &&
    host !== undefined &&
    tag[2] === undefined &&
    outcomePattern.test(`${host} ${tag[0]}`)
  )
    doubt ??= 'the host and the app may be the first words of the text';
  const isOther = time.form === 'other';
  if (isOther || (priority === undefined && time.form !== 'bsd' && !context.isFromFile)) {
    const after = new TextCursor(cursor.text, hostEnd);
    const hasTag = tag !== undefined && !after.sees(notHostPattern) && (!isOther || /\d/.test(host ?? ''));
    if (host === undefined || !(hasTag || after.sees(afterHostPattern)))
      return { header: 'none', priority, timeNanos, doubt: time.doubt, textStart: start };
  }
  if (isOther) return { header: 'device', priority, timeNanos, host, doubt, textStart: start };
  const app = headerFieldOf(tag?.[1]);
  const procId = headerFieldOf(tag?.[2]);
  return {
    header: 'rfc3164',
    priority,
    timeNanos,
    statesYear: time.hasYear,
    host,
    app,
    procId,
    doubt,
    textStart: cursor.at,
  };
}

const isZoneName = (word: string): boolean => /^[A-Z]{3,4}$/.test(word) && zoneOffsetsMs(word).length > 0;

/** The C library's syslog(), BusyBox, HAProxy and Docker leave the host out. */
function takeHost(cursor: TextCursor, priority: number | undefined, { isFromFile }: SyslogContext): string | undefined {
  if (cursor.sees(tagPattern)) return cursor.take(hostBeforeIdPattern)?.[1];
  if (cursor.sees(notHostPattern)) return undefined;
  const selector = cursor.sees(selectorPattern)
    ? new TextCursor(cursor.text, cursor.at).take(selectorPattern)?.[0].trim()
    : undefined;
  if (selector !== undefined && isOwnSelector(selector, priority) && (isFromFile || !domainPattern.test(selector)))
    return undefined;
  return headerFieldOf((cursor.take(forwardedPattern) ?? cursor.take(hostPattern))?.[1]);
}

/** `mail.info` can only be a host in a message of another facility or severity. */
function isOwnSelector(word: string, priority: number | undefined): boolean {
  if (priority === undefined) return true;
  const [facility] = word.split(/[|.:]/);
  return (
    facility === facilityNames[priority >> 3] && (!word.endsWith('.info') || severityNames[priority & 7] === 'info')
  );
}
