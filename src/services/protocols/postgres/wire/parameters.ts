/** Turns the values of a Bind message into parameters of the SQL engine, which takes text and the name of a type. */
import { arrayElementsOf, duckdbListText } from '../../../sql/postgres/arrays.js';
import {
  dateText,
  epochDays,
  epochMicros,
  numericTypeOf,
  timestampText,
  timeText,
} from '../../../sql/postgres/scalars.js';
import { duckdbNameOf, typeOfOid, type ScalarName } from '../../../sql/postgres/types.js';
import { decodeText, PostgresReader } from './frontend.js';
import { notSupported, PostgresError, protocolViolation, SqlState } from './sql-state.js';
import type { Parameter } from '../../../sql/common/sql.js';

/** Without this limit, a few bytes could expand to 130,000 digits. */
const numericDigitsMax = 80;
const int32Max = 2 ** 31 - 1;
const int64Max = 2n ** 63n - 1n;

const invalidText = (what: string): PostgresError =>
  new PostgresError(SqlState.invalidText, `it is not a valid ${what}`);

const timestamp =
  (zone: string) =>
  (reader: PostgresReader): string => {
    const micros = reader.int64();
    if (micros === int64Max) return 'infinity';
    return micros < -int64Max ? '-infinity' : timestampText(micros + epochMicros, zone);
  };

function numeric(reader: PostgresReader): string {
  const count = reader.uint16();
  const weight = reader.int16();
  const sign = reader.uint16();
  const scale = reader.uint16();
  if (sign >= 0xc000) return { 0xd000: 'Infinity', 0xf000: '-Infinity' }[sign] ?? 'NaN';
  if (Math.max(4 * count, 4 * Math.abs(weight), scale) > numericDigitsMax) {
    throw new PostgresError(SqlState.dataException, `it has more than ${numericDigitsMax} digits`);
  }
  const digits = Array.from({ length: count }, () => reader.uint16());
  if (digits.some((digit) => digit > 9999)) throw protocolViolation('a digit is above 9999');
  const groups = (from: number, length: number): string =>
    Array.from({ length }, (_, index) => String(digits[from + index] ?? 0).padStart(4, '0')).join('');
  const whole = groups(0, weight + 1).replace(/^0+/, '') || '0';
  const fraction = groups(weight + 1, Math.ceil(scale / 4)).slice(0, scale);
  return `${sign === 0 ? '' : '-'}${whole}${scale === 0 ? '' : '.'}${fraction}`;
}

/** Each reader converts a binary value to its text form. For the other types the two forms are the same. */
const binaryReaders: Partial<Record<ScalarName, (reader: PostgresReader) => string>> = {
  bool: (reader) => String(reader.bytes(1)[0] !== 0),
  bytea: (reader) => `\\x${reader.rest().toString('hex')}`,
  int2: (reader) => String(reader.int16()),
  int4: (reader) => String(reader.int32()),
  int8: (reader) => String(reader.int64()),
  oid: (reader) => String(reader.int32() >>> 0),
  float4: (reader) => String(reader.bytes(4).readFloatBE()),
  float8: (reader) => String(reader.bytes(8).readDoubleBE()),
  numeric,
  uuid: (reader) => reader.bytes(16).toString('hex'),
  // The text follows a version byte.
  jsonb: (reader) => decodeText(reader.rest().subarray(1)),
  date(reader) {
    const days = reader.int32();
    if (days === int32Max) return 'infinity';
    return days < -int32Max ? '-infinity' : dateText(days + epochDays);
  },
  time: (reader) => timeText(reader.int64()),
  timestamp: timestamp(''),
  timestamptz: timestamp('+00'),
  interval: (reader) => `${reader.int64()} microseconds ${reader.int32()} days ${reader.int32()} months`,
};

function binaryScalar(scalar: ScalarName, bytes: Buffer): string {
  const read = binaryReaders[scalar];
  return read === undefined ? decodeText(bytes) : PostgresReader.whole(bytes, read);
}

const tooManyDimensions = (): PostgresError => notSupported('an array may have only one dimension');

function binaryArray(scalar: ScalarName, bytes: Buffer): (string | null)[] {
  return PostgresReader.whole(bytes, (reader) => {
    const dimensions = reader.int32();
    // The null flag and the element type are skipped.
    reader.bytes(8);
    if (dimensions === 0) return [];
    if (dimensions !== 1) throw tooManyDimensions();
    const items = [];
    // The lower bound follows the count.
    for (let left = reader.bytes(8).readInt32BE(); left > 0; left--) {
      const item = reader.value();
      items.push(item && binaryScalar(scalar, item));
    }
    return items;
  });
}

function textArray(text: string): (string | null)[] {
  if (/^\s*\{\s*\{/.test(text)) throw tooManyDimensions();
  const items = arrayElementsOf(text);
  if (items === undefined) throw invalidText('array');
  return items;
}

/** Converts PostgreSQL's text of a value to the text that DuckDB reads. */
function duckdbText(scalar: ScalarName, text: string): string {
  switch (scalar) {
    case 'int2':
    case 'int4':
    case 'int8':
    case 'oid':
      // DuckDB would round a fraction.
      if (!/^[+-]?\d+$/.test(text.trim())) throw invalidText('integer: for a fraction, cast the parameter to numeric');
      return text;
    case 'bytea':
      if (!text.startsWith('\\x') || text.length % 2 !== 0 || /[^\da-f]/i.test(text.slice(2)))
        throw invalidText('bytea in hex');
      return text.slice(2).replace(/../g, '\\x$&');
    case 'date':
    case 'time':
    case 'timestamp':
    case 'timestamptz': {
      // JDBC adds its zone to every date and time, and PostgreSQL ignores it where the type has none.
      const [, date = '', rest = '', era] = /^(\d+-\d+-\d+)?(.*?)( BC)?$/s.exec(text) ?? [];
      const time =
        scalar === 'timestamptz'
          ? rest.replace(/^ (?=[+-])/, ' 00:00:00')
          : rest.replace(/ ?[+-]\d\d(:\d\d){0,2}$/, '');
      return date + (era === undefined ? '' : ' (BC)') + time;
    }
    case 'interval':
      return text.replace(/(^|\s)\+/g, '$1');
    default:
      return text;
  }
}

/**
 * Whether DuckDB can read the value only once its type is known: a binary one, a date with a zone, as JDBC sends it, or
 * a text that may be an array, as psycopg sends a list of strings.
 */
export const needsType = (bytes: Buffer | null, isBinary: boolean): boolean =>
  bytes !== null && (isBinary || /^\{|^\d{4}-\d\d-\d\d [+-][\d:]{2,8}$/.test(bytes.toString('latin1', 0, 32)));

function decode(oid: number, bytes: Buffer | null, isBinary: boolean): Parameter {
  const known = typeOfOid(oid);
  if (known === undefined) {
    if (isBinary && bytes !== null && oid !== 0)
      throw notSupported(`the type ${oid} has no binary form here: send it as text`);
    return { value: bytes && decodeText(bytes) };
  }
  const { scalar, isArray } = known;
  const [readArray, readScalar] = isBinary
    ? [(array: Buffer) => binaryArray(scalar, array), (value: Buffer) => binaryScalar(scalar, value)]
    : [(array: Buffer) => textArray(decodeText(array)), decodeText];
  const texts = bytes === null ? [] : isArray ? readArray(bytes) : [readScalar(bytes)];
  const items = texts.map((text) => (text === null ? null : duckdbText(scalar, text)));
  const type = scalar === 'numeric' ? numericTypeOf(items) : duckdbNameOf(scalar);
  if (!isArray) return { value: items[0] ?? null, type };
  return { value: bytes && duckdbListText(items), type: `${type}[]` };
}

/**
 * @param oid the OID of the parameter's type, or 0 if the client leaves the type to the statement
 * @param position the parameter's number, from 1
 * @throws PostgresError
 */
export function decodeParameter(oid: number, bytes: Buffer | null, isBinary: boolean, position: number): Parameter {
  try {
    return decode(oid, bytes, isBinary);
  } catch (error) {
    if (!(error instanceof PostgresError)) throw error;
    const state = error.state === SqlState.protocolViolation ? SqlState.invalidBinary : error.state;
    throw new PostgresError(state, `cannot read parameter $${position}: ${error.message}`);
  }
}
