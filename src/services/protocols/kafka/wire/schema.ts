/**
 * The language in which Kafka's messages are written down. One table describes all versions of a message:
 *
 *     export const heartbeat = defineApi({
 *       key: 12, name: 'Heartbeat', versions: [0, 4], flexibleFrom: 4,
 *       request: { groupId: string, generationId: int32, memberId: string, groupInstanceId: string.nullable().from(3) },
 *       response: { throttleTimeMs: int32.from(1), errorCode: int16 },
 *     });
 *
 * Fields are in the order of the wire. A decoded message has every field: one that its version lacks has its default. In a
 * message to be encoded, a field that is left out has its default, and one that the version lacks is ignored.
 */
import { isDeepStrictEqual } from 'node:util';
import { assert } from '../../../../lib/base/assert.js';
import { KafkaWriter, malformed, stringBytesMax, type KafkaReader } from './bytes.js';

export interface WireEncoding {
  readonly version: number;
  /** Flexible versions have compact lengths and tagged fields (KIP-482). */
  readonly isFlexible: boolean;
}

type Kind = 'bool' | 'integer' | 'string' | 'bytes' | 'uuid' | 'array' | 'struct';

interface Type {
  readonly kind: Kind;
  /** Only an array has an element type. */
  readonly element?: KafkaField;
  /** Only a struct has a table of fields. */
  readonly table?: Table;
  read(reader: KafkaReader, encoding: WireEncoding): unknown;
  write(writer: KafkaWriter, value: never, encoding: WireEncoding): void;
}

interface Options {
  readonly from: number;
  readonly to: number;
  readonly nullableFrom: number;
  readonly tag: number | undefined;
  readonly default: unknown;
}

/** `Value` is the type that decoding returns, and `Init` the type that encoding accepts. */
export class KafkaField<Value = unknown, Init = Value> {
  declare readonly types?: { readonly value: Value; readonly init: Init };
  readonly type: Type;
  readonly options: Options;

  constructor(type: Type, options: Pick<Options, 'default'> & Partial<Options>) {
    this.type = type;
    this.options = { from: 0, to: Infinity, nullableFrom: Infinity, tag: undefined, ...options };
  }

  /** Sets the first version that has the field. */
  from(version: number): KafkaField<Value, Init> {
    return new KafkaField(this.type, { ...this.options, from: version });
  }

  /** Sets the last version that has the field. */
  to(version: number): KafkaField<Value, Init> {
    return new KafkaField(this.type, { ...this.options, to: version });
  }

  /**
   * Allows null in a field of string, bytes or array type. The default becomes null. In earlier versions null is
   * written as empty.
   */
  nullable(fromVersion = 0): KafkaField<Value | null, Init | null> {
    return new KafkaField(this.type, { ...this.options, nullableFrom: fromVersion, default: null });
  }

  /** Replaces the usual default, which is 0, false or empty. */
  default(value: Value): KafkaField<Value, Init> {
    return new KafkaField(this.type, { ...this.options, default: value });
  }

  /** Makes the field a tagged one, which is written only in flexible versions, and only if it differs from its default. */
  tag(tag: number): KafkaField<Value, Init> {
    return new KafkaField(this.type, { ...this.options, tag });
  }

  isIn({ version, isFlexible }: WireEncoding): boolean {
    const { from, to, tag } = this.options;
    return version >= from && version <= to && (isFlexible || tag === undefined);
  }

  /** @throws LogboomError INVALID_ARGUMENT, REQUEST_TOO_LARGE */
  read(reader: KafkaReader, encoding: WireEncoding): Value {
    const value = this.type.read(reader, encoding);
    if (value !== null || encoding.version >= this.options.nullableFrom) return value as Value;
    throw malformed(`the field before byte ${reader.position} is null, which it may not be`);
  }

  write(writer: KafkaWriter, init: Init | undefined, encoding: WireEncoding): void {
    const value = init === undefined ? this.options.default : init;
    const isRefusedNull = value === null && encoding.version < this.options.nullableFrom;
    const empty = this.type.kind === 'string' ? '' : [];
    this.type.write(writer, (isRefusedNull ? empty : value) as never, encoding);
  }
}

export type Table = Readonly<Record<string, KafkaField>>;
type TypesOf<Of extends KafkaField> = NonNullable<Of['types']>;
export type DecodedStruct<Of extends Table> = { readonly [Name in keyof Of]: TypesOf<Of[Name]>['value'] };
export type Encodable<Of extends Table> = { readonly [Name in keyof Of]?: TypesOf<Of[Name]>['init'] | undefined };

function integer(bytes: 1 | 2 | 4): KafkaField<number> {
  const type: Type = {
    kind: 'integer',
    read: (reader) => reader.bytes.readIntBE(reader.take(bytes), bytes),
    write: (writer, value: number) => writer.put(bytes, (target, at) => target.writeIntBE(value, at, bytes)),
  };
  return new KafkaField(type, { default: 0 });
}

export const int8 = integer(1);
export const int16 = integer(2);
export const int32 = integer(4);

/**
 * An int64 is a JavaScript number. A value beyond the safe integers, such as Java's `Long.MAX_VALUE`, is read as the
 * nearest safe one.
 */
export const int64 = new KafkaField<number>(
  {
    kind: 'integer',
    read: (reader) => {
      const value = reader.int32() * 2 ** 32 + (reader.int32() >>> 0);
      return Math.max(Number.MIN_SAFE_INTEGER, Math.min(Number.MAX_SAFE_INTEGER, value));
    },
    write: (writer, value: number) => {
      assert(Number.isSafeInteger(value), () => `${value} is not a safe integer`);
      writer.int32(Math.floor(value / 2 ** 32));
      writer.int32(value | 0);
    },
  },
  { default: 0 },
);

export const bool = new KafkaField<boolean>(
  {
    kind: 'bool',
    read: (reader) => reader.bytes[reader.take(1)] !== 0,
    write: (writer, value: boolean) => writer.put(1, (target, at) => target.writeUInt8(value ? 1 : 0, at)),
  },
  { default: false },
);

/** Strings are UTF-8. A string of more than 32,767 bytes is cut when it is written. */
export const string = new KafkaField<string>(
  {
    kind: 'string',
    read: (reader, { isFlexible }) => {
      const length = reader.length(isFlexible, 2);
      return length < 0 ? null : reader.text(length);
    },
    write: (writer, value: string | null, { isFlexible }) => {
      if (value === null) return writer.length(-1, isFlexible, 2);
      const length = Math.min(Buffer.byteLength(value), stringBytesMax);
      writer.length(length, isFlexible, 2);
      if (length === stringBytesMax) writer.bytes(Buffer.from(value).subarray(0, length));
      else writer.put(length, (target, at) => at + target.write(value, at));
    },
  },
  { default: '' },
);

/**
 * Decoded bytes are a view of the request, so a handler must copy those that outlive the response. Encoding takes one
 * or several buffers without copying them, so they must not change until the response is sent.
 */
export const bytes = new KafkaField<Buffer, Uint8Array | readonly Uint8Array[]>(
  {
    kind: 'bytes',
    read: (reader, { isFlexible }) => {
      const length = reader.length(isFlexible, 4);
      return length < 0 ? null : reader.view(length);
    },
    write: (writer, value: Uint8Array | readonly Uint8Array[] | null, { isFlexible }) => {
      if (value === null) return writer.length(-1, isFlexible, 4);
      const pieces = value instanceof Uint8Array ? [value] : value;
      const length = pieces.reduce((sum, piece) => sum + piece.length, 0);
      writer.length(length, isFlexible, 4);
      for (const piece of pieces) writer.bytes(piece);
    },
  },
  { default: Buffer.alloc(0) },
);

const uuidBytes = 16;

/** A UUID is a hexadecimal string. The default, all zeros, stands for none. */
export const uuid = new KafkaField<string>(
  {
    kind: 'uuid',
    read: (reader) => reader.view(uuidBytes).toString('hex'),
    write: (writer, value: string) => writer.bytes(Buffer.from(value, 'hex')),
  },
  { default: '00'.repeat(uuidBytes) },
);

/** A field of record batches. The default is empty, because some clients fail on null. */
export const records = bytes.nullable().default(Buffer.alloc(0));

export function array<Value, Init>(element: KafkaField<Value, Init>): KafkaField<readonly Value[], readonly Init[]>;
export function array<Of extends Table>(
  element: Of,
): KafkaField<readonly DecodedStruct<Of>[], readonly Encodable<Of>[]>;
export function array(of: KafkaField | Table): KafkaField {
  const element: KafkaField = of instanceof KafkaField ? of : struct(of);
  const type: Type = {
    kind: 'array',
    element,
    read: (reader, encoding) => {
      const length = reader.length(encoding.isFlexible, 4);
      if (length < 0) return null;
      reader.countElements(length);
      const values: unknown[] = [];
      while (values.length < length) values.push(element.read(reader, encoding));
      return values;
    },
    write: (writer, values: readonly unknown[] | null, encoding) => {
      writer.length(values?.length ?? -1, encoding.isFlexible, 4);
      for (const value of values ?? []) element.write(writer, value, encoding);
    },
  };
  return new KafkaField(type, { default: [] });
}

type Values = Record<string, unknown>;

export function struct<Of extends Table>(table: Of): KafkaField<DecodedStruct<Of>, Encodable<Of>> {
  const fields = Object.entries<KafkaField>(table);
  const defaults = Object.fromEntries(fields.map(([name, field]) => [name, field.options.default]));
  const plain = fields.filter(([, field]) => field.options.tag === undefined);
  const tagged = fields
    .flatMap(([name, field]) => (field.options.tag === undefined ? [] : [{ name, field, tag: field.options.tag }]))
    .sort((one, other) => one.tag - other.tag);
  const type: Type = {
    kind: 'struct',
    table,
    read: (reader, encoding) => {
      const values = { ...defaults };
      for (const [name, field] of plain) if (field.isIn(encoding)) values[name] = field.read(reader, encoding);
      if (encoding.isFlexible) readTagged(reader, tagged, values, encoding);
      return values;
    },
    write: (writer, values: Values, encoding) => {
      for (const [name, field] of plain) if (field.isIn(encoding)) field.write(writer, values[name], encoding);
      if (encoding.isFlexible) writeTagged(writer, tagged, values, encoding);
    },
  };
  return new KafkaField(type, { default: defaults });
}

/** A byte before the fields says whether they are there. The default is null. */
export function nullableStruct<Of extends Table>(
  table: Of,
): KafkaField<DecodedStruct<Of> | null, Encodable<Of> | null> {
  const fields = struct(table);
  const type: Type = {
    ...fields.type,
    read: (reader, encoding) => (int8.read(reader, encoding) < 0 ? null : fields.read(reader, encoding)),
    write: (writer, values: Encodable<Of> | null, encoding) => {
      int8.write(writer, values === null ? -1 : 1, encoding);
      if (values !== null) fields.write(writer, values, encoding);
    },
  };
  return new KafkaField(type, { nullableFrom: 0, default: null });
}

type Tagged = readonly { readonly name: string; readonly field: KafkaField; readonly tag: number }[];

/** Unknown tags are skipped. */
function readTagged(reader: KafkaReader, tagged: Tagged, values: Values, encoding: WireEncoding): void {
  const count = reader.varint();
  reader.countElements(count);
  for (let index = 0; index < count; index += 1) {
    const tag = reader.varint();
    const length = reader.varint();
    const end = reader.position + length;
    const known = tagged.find((entry) => entry.tag === tag && entry.field.isIn(encoding));
    if (known === undefined) reader.take(length);
    else values[known.name] = known.field.read(reader, encoding);
    if (reader.position !== end) throw malformed(`the field with tag ${tag} does not have its stated ${length} bytes`);
  }
}

function writeTagged(writer: KafkaWriter, tagged: Tagged, values: Values, encoding: WireEncoding): void {
  const present = tagged.filter(
    ({ name, field }) =>
      field.isIn(encoding) && values[name] !== undefined && !isDeepStrictEqual(values[name], field.options.default),
  );
  writer.varint(present.length);
  for (const { name, field, tag } of present) {
    const inner = new KafkaWriter();
    field.write(inner, values[name], encoding);
    writer.varint(tag);
    writer.varint(inner.byteLength);
    for (const piece of inner.finish()) writer.bytes(piece);
  }
}

interface ApiHead {
  readonly key: number;
  /** Kafka's own name, such as `ListOffsets`. */
  readonly name: string;
  /** The lowest and the highest version that are served and advertised. */
  readonly versions: readonly [number, number];
  /** The first flexible version, which is omitted if none of `versions` is flexible. */
  readonly flexibleFrom?: number;
  /** The API is advertised from this feature level on, because a client that finds it on one broker expects it on all. */
  readonly featureLevel?: number;
}

export interface KafkaApi<Request extends Table = Table, Response extends Table = Table> extends ApiHead {
  readonly request: KafkaField<DecodedStruct<Request>, Encodable<Request>>;
  readonly response: KafkaField<DecodedStruct<Response>, Encodable<Response>>;
}

/** Any API, whatever its tables. */
export interface AnyApi extends ApiHead {
  readonly request: KafkaField;
  readonly response: KafkaField;
}

export type KafkaRequestOf<Api extends AnyApi> = TypesOf<Api['request']>['value'];
export type ResponseInit<Api extends AnyApi> = TypesOf<Api['response']>['init'];

export function defineApi<Request extends Table, Response extends Table>(
  api: ApiHead & { readonly request: Request; readonly response: Response },
): KafkaApi<Request, Response> {
  return { ...api, request: struct(api.request), response: struct(api.response) };
}

export function wireEncodingOf(api: ApiHead, version: number): WireEncoding {
  return { version, isFlexible: version >= (api.flexibleFrom ?? Infinity) };
}
