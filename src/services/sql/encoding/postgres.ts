/** Encodes rows as PostgreSQL's DataRow messages. It runs in the child process. */
import { pieceBytes, type ResultColumn, type RowEncoder } from './row-encoder.js';
import {
  dateText,
  epochDays,
  epochMicros,
  intervalText,
  numericBinary,
  timestampText,
  timeText,
} from '../postgres/scalars.js';
import { postgresType, typeOfDuckdb, type ScalarName } from '../postgres/types.js';
import { jsonOf, shortestFloat } from './cells.js';
import type {
  DuckDBBlobValue,
  DuckDBDataChunk,
  DuckDBDateValue,
  DuckDBIntervalValue,
  DuckDBListValue,
  DuckDBTimeValue,
  DuckDBValue,
} from '@duckdb/node-api';
import { floorDivide } from '../../../lib/base/bigints.js';
import { ByteBuffer } from '../../../lib/base/byte-buffer.js';
import { kib } from '../../../lib/base/units.js';

type Value = NonNullable<DuckDBValue>;
/** A returned string is sent as UTF-8. */
type Encode = (value: Value) => string | Uint8Array;

interface Codec {
  readonly text: (value: Value) => string;
  /** The binary form defaults to the text form. */
  readonly binary?: Encode;
}

const int32Max = 2 ** 31 - 1;
const int64Max = 2n ** 63n - 1n;

function fixed(length: number, write: (bytes: Buffer) => unknown): Buffer {
  const bytes = Buffer.allocUnsafe(length);
  write(bytes);
  return bytes;
}

const int32 = (value: number): Buffer => fixed(4, (bytes) => bytes.writeInt32BE(value));
const int64 = (value: bigint): Buffer => fixed(8, (bytes) => bytes.writeBigInt64BE(value));
const blob = (value: Value): Uint8Array => (value as DuckDBBlobValue).bytes;
const daysOf = (value: Value): number => (value as DuckDBDateValue).days;

/** Returns undefined for a finite date or time. */
function infinityOf(value: Value): 'infinity' | '-infinity' | undefined {
  if ((value as { isFinite?: boolean }).isFinite !== false) return undefined;
  return (Object.values(value)[0] as number | bigint) > 0 ? 'infinity' : '-infinity';
}

function microsOf(value: Value): bigint {
  const {
    micros,
    nanos,
    millis,
    seconds = 0n,
  } = value as Partial<Record<'micros' | 'nanos' | 'millis' | 'seconds', bigint>>;
  if (nanos !== undefined) return floorDivide(nanos, 1000n);
  return micros ?? (millis ?? seconds * 1000n) * 1000n;
}

const timestamp = (zone: string): Codec => ({
  text: (value) => infinityOf(value) ?? timestampText(microsOf(value), zone),
  binary(value) {
    const infinity = infinityOf(value);
    if (infinity !== undefined) return int64(infinity === 'infinity' ? int64Max : -int64Max - 1n);
    const micros = microsOf(value) - epochMicros;
    return int64(micros < -int64Max ? -int64Max : micros);
  },
});

const codecs: Partial<Record<ScalarName, Codec>> = {
  // PostgreSQL's text has no NUL, and psql would silently drop all that follows one.
  text: { text: (value) => String(value).replaceAll('\0', '\uFFFD') },
  bool: { text: (value) => (value === true ? 't' : 'f'), binary: (value) => Uint8Array.of(Number(value)) },
  bytea: { text: (value) => `\\x${Buffer.from(blob(value)).toString('hex')}`, binary: blob },
  int2: { text: String, binary: (value) => int32(value as number).subarray(2) },
  int4: { text: String, binary: (value) => int32(value as number) },
  oid: { text: String, binary: (value) => int32((value as number) | 0) },
  int8: { text: String, binary: (value) => int64(BigInt(value as number | bigint)) },
  float4: {
    text: (value) => String(shortestFloat(value as number)),
    binary: (value) => fixed(4, (bytes) => bytes.writeFloatBE(value as number)),
  },
  float8: { text: String, binary: (value) => fixed(8, (bytes) => bytes.writeDoubleBE(value as number)) },
  numeric: { text: String, binary: (value) => numericBinary(String(value)) },
  uuid: { text: String, binary: (value) => Buffer.from(String(value).replaceAll('-', ''), 'hex') },
  date: {
    text: (value) => infinityOf(value) ?? dateText(daysOf(value)),
    binary(value) {
      const infinity = infinityOf(value);
      if (infinity !== undefined) return int32(infinity === 'infinity' ? int32Max : -int32Max - 1);
      return int32(Math.max(-int32Max, daysOf(value) - epochDays));
    },
  },
  time: {
    text: (value) => timeText((value as DuckDBTimeValue).micros),
    binary: (value) => int64((value as DuckDBTimeValue).micros),
  },
  timestamp: timestamp(''),
  timestamptz: timestamp('+00'),
  interval: {
    text(value) {
      const { months, days, micros } = value as DuckDBIntervalValue;
      return intervalText(months, days, micros);
    },
    binary(value) {
      const { months, days, micros } = value as DuckDBIntervalValue;
      return Buffer.concat([int64(micros), int32(days), int32(months)]);
    },
  },
};

const itemsOf = (value: Value): readonly DuckDBValue[] => (value as DuckDBListValue).items;

function arrayText(item: Codec): Encode {
  const quoted = (text: string): string =>
    /^(null)?$|[\t-\r {}",\\]/i.test(text) ? `"${text.replace(/["\\]/g, '\\$&')}"` : text;
  return (value) =>
    `{${itemsOf(value)
      .map((each) => (each === null ? 'NULL' : quoted(item.text(each))))
      .join(',')}}`;
}

function arrayBinary(item: Codec, oid: number): Encode {
  return (value) => {
    const items = itemsOf(value);
    const head = items.length === 0 ? [0, 0, oid] : [1, Number(items.includes(null)), oid, items.length, 1];
    const values = items.flatMap((each) => {
      const bytes = each === null ? undefined : Buffer.from((item.binary ?? item.text)(each));
      return bytes === undefined ? [int32(-1)] : [int32(bytes.length), bytes];
    });
    return Buffer.concat([...head.map(int32), ...values]);
  };
}

/** Removes trailing zeros from the decimals that stand for a `numeric` without a scale, and from their products. */
const trimmed = (value: Value): string => String(value).replace(/\.?0+$/, '');

export function valueEncoderOf({ type, typeName: name }: ResultColumn, isBinary: boolean): Encode {
  const { scalar, isArray } = typeOfDuckdb(name);
  if (/^DECIMAL\(38,(12|24)\)$/.test(name)) return isBinary ? (value) => numericBinary(trimmed(value)) : trimmed;
  const codec: Codec =
    scalar === 'json' ? { text: (value) => jsonOf(value, type) } : (codecs[scalar] ?? { text: String });
  if (isArray) return isBinary ? arrayBinary(codec, postgresType(scalar).oid) : arrayText(codec);
  return (isBinary ? codec.binary : undefined) ?? codec.text;
}

class RowBuffer extends ByteBuffer {
  /** Reserves `count` bytes, and returns their offset. */
  extend(count: number): number {
    const at = this.length;
    this.reserve(count);
    this.length += count;
    return at;
  }

  field(value: string | Uint8Array | null): void {
    const length = value === null ? -1 : Buffer.byteLength(value);
    const at = this.extend(4 + Math.max(0, length));
    this.bytes.writeInt32BE(length, at);
    if (typeof value === 'string') this.bytes.write(value, at + 4);
    else if (value !== null) this.bytes.set(value, at + 4);
  }
}

/** @param binary no entry (all are text), one for all columns, or one for each */
export function postgresEncoder(columns: readonly ResultColumn[], binary: readonly boolean[]): RowEncoder {
  const encoders = columns.map((column, index) =>
    valueEncoderOf(column, binary[binary.length === 1 ? 0 : index] ?? false),
  );
  return {
    *encode(chunk: DuckDBDataChunk) {
      const fields = encoders.map((encode, index) => ({ encode, vector: chunk.getColumnVector(index) }));
      let buffer = new RowBuffer(16 * kib);
      for (let row = 0, { rowCount } = chunk; row < rowCount; row++) {
        const at = buffer.extend(7);
        for (const { encode, vector } of fields) {
          const value = vector.getItem(row);
          buffer.field(value === null ? null : encode(value));
        }
        buffer.bytes.write('D', at);
        buffer.bytes.writeInt32BE(buffer.length - at - 1, at + 1);
        buffer.bytes.writeUInt16BE(fields.length, at + 5);
        if (buffer.length < pieceBytes && row + 1 < rowCount) continue;
        yield buffer.written;
        buffer = new RowBuffer(16 * kib);
      }
    },
  };
}
