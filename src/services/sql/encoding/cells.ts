/** DuckDB's values in the few kinds that SqlValue, JSON and CSV have. */
import {
  DuckDBArrayValue,
  DuckDBBlobValue,
  DuckDBDecimalValue,
  DuckDBListValue,
  DuckDBMapValue,
  DuckDBStructValue,
  DuckDBTimestampMillisecondsValue,
  DuckDBTimestampNanosecondsValue,
  DuckDBTimestampSecondsValue,
  DuckDBTimestampTZNanosecondsValue,
  DuckDBTimestampTZValue,
  DuckDBTimestampValue,
  DuckDBTupleValue,
  DuckDBTypeId,
  DuckDBUnionValue,
  DuckDBVariantValue,
  type DuckDBType,
  type DuckDBValue,
} from '@duckdb/node-api';
import { asBuffer } from '../../../lib/base/byte-buffer.js';
import type { SqlValue } from '../../../lib/proto/generated/logboom/v1/sql.js';

export function cellOf(value: DuckDBValue, type: DuckDBType): SqlValue {
  if (value === null) return {};
  if (typeof value === 'string') return type.alias === 'JSON' ? { json: value } : { text: value };
  if (typeof value === 'boolean') return { boolean: value };
  if (typeof value === 'bigint')
    return BigInt.asIntN(64, value) === value ? { integer: `${value}` } : { text: `${value}` };
  if (typeof value === 'number') {
    if (type.typeId === DuckDBTypeId.FLOAT) return { real: shortestFloat(value) };
    return type.typeId === DuckDBTypeId.DOUBLE ? { real: value } : { integer: `${value}` };
  }
  if (value instanceof DuckDBBlobValue) return { blob: asBuffer(value.bytes) };
  const json = nestedJsonOf(value, type);
  return json === undefined ? { text: textOf(value) } : { json };
}

/** Returns JSON on one line. Numbers keep all their digits; those that JSON lacks, and bytes (base64), are strings. */
export function jsonOf(value: DuckDBValue, type: DuckDBType | undefined): string {
  if (typeof value === 'string') return type?.alias === 'JSON' ? embedded(value) : JSON.stringify(value);
  if (typeof value === 'number' && !Number.isFinite(value)) return `"${value}"`;
  if (typeof value === 'number' && type?.typeId === DuckDBTypeId.FLOAT) return String(shortestFloat(value));
  if (value === null || typeof value !== 'object' || value instanceof DuckDBDecimalValue) return String(value);
  return nestedJsonOf(value, type) ?? JSON.stringify(textOf(value));
}

/** Returns the number with the fewest digits that is the same FLOAT: 0.1, and not 0.10000000149011612. */
export function shortestFloat(value: number): number {
  for (let digits = 1; digits < 10; digits++) {
    const short = Number(value.toPrecision(digits));
    if (Math.fround(short) === value) return short;
  }
  return value;
}

let lastValidJson = 'null';

/** DuckDB's JSON may have NaN or a trailing comma. */
function embedded(json: string): string {
  try {
    if (json !== lastValidJson) JSON.parse(json);
    lastValidJson = json;
  } catch {
    return JSON.stringify(json);
  }
  return json.replaceAll(/[\r\n]/g, ' ');
}

function nestedJsonOf(value: DuckDBValue, type: DuckDBType | undefined): string | undefined {
  const inner = type !== undefined && 'valueType' in type ? type.valueType : undefined;
  const entryTypes = type !== undefined && 'entryTypes' in type ? type.entryTypes : undefined;
  if (value instanceof DuckDBListValue || value instanceof DuckDBArrayValue || value instanceof DuckDBTupleValue) {
    return `[${value.items.map((item, index) => jsonOf(item, inner ?? entryTypes?.[index])).join(',')}]`;
  }
  if (value instanceof DuckDBStructValue) {
    const names = type?.typeId === DuckDBTypeId.STRUCT ? type.entryNames : Object.keys(value.entries);
    return objectOf(names.map((name, index) => [name, jsonOf(value.entries[name] ?? null, entryTypes?.[index])]));
  }
  if (value instanceof DuckDBMapValue)
    return objectOf(value.entries.map((each) => [textOf(each.key), jsonOf(each.value, inner)]));
  if (value instanceof DuckDBUnionValue || value instanceof DuckDBVariantValue) return jsonOf(value.value, undefined);
  return undefined;
}

const objectOf = (entries: readonly (readonly [name: string, json: string])[]): string =>
  `{${entries.map(([name, json]) => `${JSON.stringify(name)}:${json}`).join(',')}}`;

/** Times are RFC 3339, and bytes base64. */
function textOf(value: DuckDBValue): string {
  if (value instanceof DuckDBTimestampTZValue && value.micros >= 0n && value.micros < exactMicrosMax)
    return recentTimeOf(Number(value.micros));
  if (value instanceof DuckDBBlobValue) return asBuffer(value.bytes).toString('base64');
  const isTime =
    value instanceof DuckDBTimestampTZValue ||
    value instanceof DuckDBTimestampValue ||
    value instanceof DuckDBTimestampSecondsValue ||
    value instanceof DuckDBTimestampMillisecondsValue ||
    value instanceof DuckDBTimestampNanosecondsValue ||
    value instanceof DuckDBTimestampTZNanosecondsValue;
  // The process and DuckDB both are in UTC.
  return isTime ? String(value).replace(/^(\d{4}-\d\d-\d\d) ([\d:.]+)(?:\+00)?$/, '$1T$2Z') : String(value);
}

const exactMicrosMax = BigInt(Number.MAX_SAFE_INTEGER);
let lastSecond = { micros: -1, text: '' };

/** The library takes several times as long, which shows in a result of many rows. */
function recentTimeOf(micros: number): string {
  const fraction = micros % 1e6;
  const whole = micros - fraction;
  if (whole !== lastSecond.micros)
    lastSecond = { micros: whole, text: new Date(whole / 1000).toISOString().slice(0, 19) };
  return `${lastSecond.text}${`.${String(fraction).padStart(6, '0')}`.replace(/\.?0*$/, '')}Z`;
}
