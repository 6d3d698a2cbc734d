/** One interface over the generated messages and the tables of hot-messages.ts. */
import { asBuffer } from '../base/byte-buffer.js';
import { messageOf } from '../base/errors.js';
import { ProtobufError } from '../base/protobuf.js';

/** A message to encode: any field may be left out, at any depth. */
export type Init<Value> = Value extends Uint8Array | string | number | boolean | undefined
  ? Value
  : Value extends readonly (infer Item)[]
    ? readonly Init<Item>[]
    : { readonly [Name in keyof Value]?: Init<Value[Name]> | undefined };

export interface MessageCodec<Value> {
  /** @throws ProtobufError when a value does not fit its field */
  encode(value: Init<Value>): Buffer;
  /** Fields that were not set have their defaults. Bytes fields may be views of `bytes`. @throws ProtobufError */
  decode(bytes: Buffer): Value;
}

export type ValueOf<Of> = Of extends { decode(bytes: Buffer): infer Value } ? Value : never;

/** The object that ts-proto generates for a message. */
export interface GeneratedMessage<Value> {
  encode(value: Value): { finish(): Uint8Array };
  decode(bytes: Uint8Array): Value;
  fromPartial(value: never): Value;
}

export function codecOf<Value>(message: GeneratedMessage<Value>): MessageCodec<Value> {
  return {
    encode: (value) => asBuffer(checked(() => message.encode(message.fromPartial(value as never)).finish())),
    decode: (bytes) => checked(() => message.decode(bytes)),
  };
}

/**
 * Works like `codecOf`, but refuses a request that would not arrive as it was given. The generated code takes `null`
 * for a field that is not set, and `''` for 0: a caller's mistake would turn a conditional delete into an unconditional
 * one.
 */
export function requestCodecOf<Value>(message: GeneratedMessage<Value>): MessageCodec<Value> {
  const codec = codecOf(message);
  return {
    ...codec,
    encode: (value) => {
      const bytes = codec.encode(value);
      requireSame(value, codec.decode(bytes), 'request');
      return bytes;
    },
  };
}

function requireSame(given: unknown, decoded: unknown, path: string): void {
  if (given === undefined || typeof decoded === 'boolean' || decoded instanceof Uint8Array) return;
  // Numbers that changed on the way do not decode. Text may change: a lone surrogate becomes U+FFFD.
  if (given === null || typeof given !== typeof decoded) {
    throw new ProtobufError(`${path} cannot be ${given === null ? 'null' : `of type ${typeof given}`}`);
  }
  if (typeof decoded !== 'object' || decoded === null) return;
  for (const [name, value] of Object.entries(decoded)) {
    requireSame((given as Readonly<Record<string, unknown>>)[name], value, `${path}.${name}`);
  }
}

/** The library throws plain errors, which callers could not tell from bugs. */
function checked<Result>(work: () => Result): Result {
  try {
    return work();
  } catch (error) {
    throw new ProtobufError(messageOf(error), { cause: error });
  }
}
