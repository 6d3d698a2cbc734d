/** Finds the fields of a JSON or logfmt line that usually hold its time. */
import { KnownKeys } from '../common/fields.js';
import { JsonError, JsonScanner } from '../common/json-scanner.js';
import { LogfmtPairs } from '../common/logfmt.js';
import { decoded, findStamp } from './stamps.js';

const sureKeys = [
  ...[
    '@timestamp',
    'timestamp',
    'time',
    'ts',
    '@t',
    '_time',
    'Timestamp',
    'TimeStamp',
    'timeStamp',
    'Time',
    'TIMESTAMP',
  ],
  ...['eventTime', 'event_time', 'EventTime', 'asctime', 'datetime', 'dateTime', 'DateTime', 'date_time', 'log_time'],
  ...['logTime', 'timeMillis', 'timestamp_ms', 'timeUnixNano', 'time_unix_nano', 'time_iso8601', 'time_local'],
  ...['_SOURCE_REALTIME_TIMESTAMP', '__REALTIME_TIMESTAMP', 'TimeGenerated', 'TimeCreated', 'EdgeStartTimestamp'],
  ...['requestReceivedTimestamp', 'UtcTime', 'time_utc', 'timestamp_utc'],
];
/** These names also have other meanings, so a value that is not a time is not an error. */
const unsureKeys = ['t', 'T', 'instant', 'date', 'Date', 'dt', 'start_time', 'StartUTC', 'msec', 'record'];

/** The usual names of time fields, the best first. */
export const timeKeys: readonly string[] = [...sureKeys, ...unsureKeys];

export interface TimeField {
  readonly key: string;
  readonly text: string;
  readonly isSure: boolean;
}

const ranks: ReadonlyMap<string, number> = new Map(timeKeys.map((key, rank) => [key, rank]));
const zoneKeys: ReadonlySet<string> = new Set(['tz', 'timezone']);
/** A line that repeats its keys must not cost more than one that has each once. */
const fieldsMax = 16;
const valueBytesMax = 200;
const scanner = new JsonScanner(64);
const pairs = new LogfmtPairs('lenient');
const keys = new KnownKeys();

/** Returns the fields of an object, the best first. A line that is cut short gives those before the cut. */
export function jsonTimeFields(bytes: Buffer, start: number, end: number): TimeField[] {
  const fields: TimeField[] = [];
  try {
    scanner.reset(bytes, start, end);
    for (scanner.enterObject(); fields.length < fieldsMax && scanner.nextKey();) {
      const key = keys.of(scanner.bytes, scanner.start, scanner.end).text;
      if (!ranks.has(key) && !zoneKeys.has(key)) scanner.readValue();
      else if (key === 'record' && scanner.peek() !== 'object') scanner.readValue();
      else fields.push(fieldOf(key, readJsonTime()));
    }
  } catch (error) {
    if (!(error instanceof JsonError)) throw error;
  }
  return ranked(fields);
}

export function logfmtTimeFields(bytes: Buffer, start: number, end: number): TimeField[] {
  const fields: TimeField[] = [];
  pairs.read(bytes, start, end);
  for (let index = 0; index < pairs.count && fields.length < fieldsMax; index += 1) {
    const key = keys.of(bytes, pairs.keyStart(index), pairs.keyEnd(index)).text;
    if ((!ranks.has(key) && !zoneKeys.has(key)) || key === 'record') continue;
    const valueEnd = pairs.valueEnd(index);
    // Hand-made formats leave out the quotes around a date and its time of day.
    const value = pairs.value(index).slice(0, valueBytesMax);
    const behind = bytes.toString('latin1', valueEnd, Math.min(end, valueEnd + 80));
    const clock = /^ \d\d?:\d\d:\S+/.exec(behind)?.[0] ?? '';
    const stamp =
      behind.startsWith(' ') && (clock !== '' || /:\d\d[.,\d]*$/.test(value)) ? findStamp(value + behind) : undefined;
    // The stamp is longer if a zone or PM follows.
    const isLonger = stamp?.index === 0 && stamp.text.length > value.length + clock.length;
    const text = isLonger ? decoded(stamp.text) : value + clock;
    fields.push(fieldOf(key, text.replace(/^'|'?[,;]$|'$/g, '')));
  }
  return ranked(fields);
}

/** Returns the text of a time that is a JSON object, or an empty one. */
export function timeOfObject(bytes: Buffer, start: number, end: number): string {
  try {
    scanner.reset(bytes, start, end);
    return readJsonTime();
  } catch (error) {
    if (!(error instanceof JsonError)) throw error;
    return '';
  }
}

/** MongoDB, Log4j 2, protobuf, PHP and Loguru write a time as an object. */
function readJsonTime(): string {
  if (scanner.peek() !== 'object') {
    scanner.readValue();
    return scanner.bytes.toString('utf8', scanner.start, Math.min(scanner.end, scanner.start + valueBytesMax));
  }
  let time = '';
  let fraction = '';
  let zone = '';
  for (scanner.enterObject(); scanner.nextKey();) {
    const key = scanner.text();
    if (/^(?:\$?date|\$numberLong|epochSecond|seconds|time|timestamp)$/.test(key)) time = readJsonTime();
    else if (key === 'nanos' || key === 'nanoOfSecond') fraction = `.${readJsonTime().padStart(9, '0')}`;
    else if (zoneKeys.has(key)) zone = ` ${readJsonTime()}`;
    else scanner.readValue();
  }
  return time + fraction + zone;
}

function fieldOf(key: string, text: string): TimeField {
  return { key, text, isSure: (ranks.get(key) ?? Infinity) < sureKeys.length };
}

/** Firewalls give the date, the time of day and the zone a field each. */
function ranked(fields: TimeField[]): TimeField[] {
  const times = fields.filter(({ key }) => ranks.has(key));
  if (times.length < 2) return times;
  const date = fields.find(({ key }) => key.toLowerCase() === 'date')?.text;
  const zone = fields.find(({ key }) => zoneKeys.has(key))?.text ?? '';
  const joined = (field: TimeField): TimeField =>
    date !== undefined && /^\d\d?:\d\d/.test(field.text) ? { ...field, text: `${date} ${field.text} ${zone}` } : field;
  return times.map(joined).sort((left, right) => (ranks.get(left.key) as number) - (ranks.get(right.key) as number));
}
