/** The messages of OTLP's logs as JSON names them, and how its scalars are written. */
import { oldScopeLogsField } from './protobuf-format.js';

type Scalar = 'string' | 'base64' | 'hex' | 'bool' | 'int64' | 'uint32' | 'severity' | 'fixed32' | 'fixed64' | 'double';

export interface JsonField {
  readonly name: string;
  readonly number: number;
  readonly type: Scalar | JsonMessage;
  readonly isRepeated: boolean;
}

export class JsonMessage {
  readonly #fields: { readonly key: Buffer; readonly field: JsonField }[] = [];

  /** OTLP asks for lowerCamelCase, but senders that print protobuf with a library's defaults write snake_case. */
  with(number: number, name: string, type: Scalar | JsonMessage | [JsonMessage]): this {
    const field = { name, number, type: Array.isArray(type) ? type[0] : type, isRepeated: Array.isArray(type) };
    const snakeCase = name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
    for (const key of new Set([name, snakeCase])) this.#fields.push({ key: Buffer.from(key), field });
    return this;
  }

  find(bytes: Buffer, start: number, end: number): JsonField | undefined {
    for (const { key, field } of this.#fields) {
      if (key.length !== end - start) continue;
      let same = 0;
      while (same < key.length && key[same] === bytes[start + same]) same += 1;
      if (same === key.length) return field;
    }
    return undefined;
  }
}

export const anyValue: JsonMessage = new JsonMessage();
const keyValue = new JsonMessage().with(1, 'key', 'string').with(2, 'value', anyValue);
anyValue
  .with(1, 'stringValue', 'string')
  .with(2, 'boolValue', 'bool')
  .with(3, 'intValue', 'int64')
  .with(4, 'doubleValue', 'double')
  .with(5, 'arrayValue', new JsonMessage().with(1, 'values', [anyValue]))
  .with(6, 'kvlistValue', new JsonMessage().with(1, 'values', [keyValue]))
  .with(7, 'bytesValue', 'base64');

export const logRecord: JsonMessage = new JsonMessage()
  .with(1, 'timeUnixNano', 'fixed64')
  .with(2, 'severityNumber', 'severity')
  .with(3, 'severityText', 'string')
  .with(4, 'name', 'string')
  .with(5, 'body', anyValue)
  .with(6, 'attributes', [keyValue])
  .with(7, 'droppedAttributesCount', 'uint32')
  .with(8, 'flags', 'fixed32')
  .with(9, 'traceId', 'hex')
  .with(10, 'spanId', 'hex')
  .with(11, 'observedTimeUnixNano', 'fixed64')
  .with(12, 'eventName', 'string');

const scope = new JsonMessage()
  .with(1, 'name', 'string')
  .with(2, 'version', 'string')
  .with(3, 'attributes', [keyValue])
  .with(4, 'droppedAttributesCount', 'uint32');
export const scopeLogs: JsonMessage = new JsonMessage()
  .with(1, 'scope', scope)
  .with(2, 'logRecords', [logRecord])
  // These two names, and instrumentationLibraryLogs below, are those of OTLP's early versions.
  .with(1, 'instrumentationLibrary', scope)
  .with(2, 'logs', [logRecord])
  .with(3, 'schemaUrl', 'string');
const resource = new JsonMessage().with(1, 'attributes', [keyValue]).with(2, 'droppedAttributesCount', 'uint32');
export const resourceLogs: JsonMessage = new JsonMessage()
  .with(1, 'resource', resource)
  .with(2, 'scopeLogs', [scopeLogs])
  .with(oldScopeLogsField, 'instrumentationLibraryLogs', [scopeLogs])
  .with(3, 'schemaUrl', 'string');

export const exportRequest: JsonMessage = new JsonMessage().with(1, 'resourceLogs', [resourceLogs]);

/**
 * Converts the text of a JSON string, number or boolean to bytes, a double or an integer. Returns undefined if the text
 * is not valid for the type.
 */
export function parseJsonScalar(type: Scalar, text: string): Buffer | number | bigint | undefined {
  switch (type) {
    case 'string':
      return Buffer.from(text);
    case 'base64':
      return base64Of(text);
    case 'hex':
      // Protobuf libraries by default write ids in base64. For 8 and 16 bytes that ends in `=`, which no hex does.
      if (text.endsWith('=')) return base64Of(text);
      return text.length % 2 === 0 && /^[\da-f]*$/i.test(text) ? Buffer.from(text, 'hex') : undefined;
    case 'bool':
      return text === 'true' ? 1n : text === 'false' ? 0n : undefined;
    case 'double':
      return /^(NaN|-?Infinity|-?\d+(\.\d+)?(e[+-]?\d+)?)$/i.test(text) ? Number(text) : undefined;
    case 'severity':
      return severities.get(text) ?? integerOf(text, -0x8000_0000n, 0x7fff_ffffn);
    case 'int64':
      return integerOf(text, -0x8000_0000_0000_0000n, 0x7fff_ffff_ffff_ffffn);
    case 'fixed64':
      return integerOf(text, 0n, 0xffff_ffff_ffff_ffffn);
    case 'uint32':
    case 'fixed32':
      return integerOf(text, 0n, 0xffff_ffffn);
  }
}

const base64Of = (text: string): Buffer | undefined =>
  /^[\w+/-]*={0,2}$/.test(text) ? Buffer.from(text, 'base64') : undefined;

const severities = new Map(
  ['TRACE', 'DEBUG', 'INFO', 'WARN', 'ERROR', 'FATAL']
    .flatMap((level) => ['', '2', '3', '4'].map((step) => level + step))
    .map((level, index) => [`SEVERITY_NUMBER_${level}`, BigInt(index + 1)]),
).set('SEVERITY_NUMBER_UNSPECIFIED', 0n);

/** Parses an integer exactly, even if it is written with a fraction or an exponent, as in `1.7e18`. */
function integerOf(text: string, least: bigint, greatest: bigint): bigint | undefined {
  const match = /^(-?\d{1,30})(?:\.(\d{1,30}))?(?:[eE]\+?(\d\d?))?$/.exec(text);
  if (match === null) return undefined;
  const [, whole = '', fraction = '', exponent = '0'] = match;
  const shift = Number(exponent);
  if (/[1-9]/.test(fraction.slice(shift))) return undefined;
  const value = BigInt(whole + fraction.slice(0, shift).padEnd(shift, '0'));
  return value < least || value > greatest ? undefined : value;
}
