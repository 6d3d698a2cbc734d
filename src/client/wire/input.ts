/**
 * Checks what programs without types pass, before any of it is written into a batch. Forms that the types do not name,
 * but that convert without loss, are accepted, because released clients took them.
 */
import { types } from 'node:util';

export function kindOf(value: unknown): string {
  if (value === null || value === undefined) return String(value);
  const kind = typeof value === 'object' ? Object.prototype.toString.call(value).slice(8, -1) : typeof value;
  return `${/^[aeio]/i.test(kind) ? 'an' : 'a'} ${kind === 'Object' || kind === 'Array' ? kind.toLowerCase() : kind}`;
}

/** The message names the type of the value and not its content, which may be secret. */
export function wrongType(field: string, wanted: string, value: unknown, advice?: string): TypeError {
  return new TypeError(`${field} must be ${wanted}, not ${kindOf(value)}${advice ? `: ${advice}` : ''}`);
}

const isByte = (item: unknown): boolean => typeof item === 'number' && (item & 0xff) === item;

function converted(value: unknown): Buffer | undefined {
  if (typeof value === 'string' || types.isStringObject(value)) return Buffer.from(value.toString());
  if (types.isAnyArrayBuffer(value)) return Buffer.from(new Uint8Array(value));
  if (types.isTypedArray(value)) return value.BYTES_PER_ELEMENT === 1 ? Buffer.from(value as Uint8Array) : undefined;
  // `JSON.stringify` writes a Buffer as such an object.
  const { type, data } = (value ?? {}) as { type?: unknown; data?: unknown };
  const items = type === 'Buffer' ? data : value;
  return Array.isArray(items) && items.every(isByte) ? Buffer.from(items as number[]) : undefined;
}

/** Returns a copy. @throws TypeError */
export function bytesOf(value: unknown, field: string): Buffer {
  const bytes = converted(value);
  if (bytes !== undefined) return bytes;
  const isData = typeof value === 'object' && !ArrayBuffer.isView(value);
  const advice = value === undefined || value === null ? undefined : `use ${isData ? 'JSON.stringify()' : 'String()'}`;
  throw wrongType(field, 'a string or a Uint8Array', value, ArrayBuffer.isView(value) ? undefined : advice);
}

/** Works like `bytesOf`, but also takes an object that defines its own text, as a Date or a database's id does. */
export function bytesOrTextOf(value: unknown, field: string): Buffer {
  if (typeof value !== 'object' || value === null) return bytesOf(value, field);
  const inner: unknown = typeof value.valueOf === 'function' ? value.valueOf() : value;
  if (typeof inner === 'string') return Buffer.from(inner);
  const toPrimitive = (value as { [Symbol.toPrimitive]?: unknown })[Symbol.toPrimitive];
  return bytesOf(typeof toPrimitive === 'function' ? toPrimitive.call(value, 'string') : value, field);
}

/** Returns the usual forms as they are, without a copy. @throws TypeError */
export function textOrBytes(value: unknown, field: string): string | Uint8Array {
  return typeof value === 'string' || value instanceof Uint8Array ? value : bytesOf(value, field);
}

/** A number counts as its digits, because released clients took an id as a key. @throws TypeError */
export function keyOf(key: unknown): string | Uint8Array | undefined {
  if (typeof key === 'number' || typeof key === 'bigint') return String(key);
  return key === undefined || key === null ? undefined : textOrBytes(key, 'key');
}

/** Takes a Set or a generator too, but no text or bytes, whose items are not meant one by one. @throws TypeError */
export function listOf<Item>(items: readonly Item[], field: string): readonly Item[] {
  const given: unknown = items;
  if (Array.isArray(given)) return items;
  if (types.isSet(given) || types.isSetIterator(given) || types.isMapIterator(given) || types.isGeneratorObject(given))
    return [...items];
  throw wrongType(field, 'an array', given);
}

/** @throws TypeError for a Map or a list, whose items `Object.entries` would lose or number */
export function pairsOf<Value>(pairs: Readonly<Record<string, Value>> | undefined, field: string): [string, Value][] {
  if (!pairs) return [];
  if (typeof pairs !== 'object') throw wrongType(field, 'an object', pairs);
  if (Symbol.iterator in pairs && [...(pairs as Iterable<unknown>)].length > 0)
    throw wrongType(field, 'a plain object', pairs, 'use Object.fromEntries()');
  return Object.entries(pairs);
}

/** @throws TypeError unless the value is absent, or a position as a number or in digits */
export function positionOf<Value extends number | undefined>(value: Value, field: string): Value {
  if (value === undefined) return value;
  const given: unknown = value;
  const position = typeof given === 'string' && /^\d+$/.test(given) ? Number(given) : value;
  if (Number.isSafeInteger(position) && position >= 0) return position as Value;
  if (typeof given !== 'number') throw wrongType(field, 'a number', given);
  throw new RangeError(`${field} must be a whole number from 0 on, not ${given}`);
}

/** Checks a batch that the caller has encoded. @throws TypeError */
export function checkEncoded({ payload, recordCount }: { payload: unknown; recordCount: unknown }): void {
  if (!types.isUint8Array(payload)) throw wrongType('records.payload', 'an encoded RecordSet', payload);
  if (!Number.isSafeInteger(recordCount)) throw wrongType('records.recordCount', 'a whole number', recordCount);
}
