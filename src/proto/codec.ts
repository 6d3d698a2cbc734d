/** One interface over the generated messages and the tables of hot-messages.ts. */
import { ProtobufError } from '../base/protobuf.js';

/** A message to encode: any field may be left out, at any depth. */
export type Init<Value> = Value extends Uint8Array | string | number | boolean | undefined
  ? Value
  : Value extends readonly (infer Item)[]
    ? readonly Init<Item>[]
    : { readonly [Name in keyof Value]?: Init<Value[Name]> | undefined };

export interface Codec<Value> {
  /** @throws ProtobufError when a number does not fit its field */
  encode(value: Init<Value>): Buffer;
  /** Fields that were not set have their defaults. Bytes fields may be views of `bytes`. @throws ProtobufError */
  decode(bytes: Buffer): Value;
}

export type ValueOf<Of> = Of extends { decode(bytes: Buffer): infer Value } ? Value : never;

/** What ts-proto generates for a message. */
export interface GeneratedMessage<Value> {
  encode(value: Value): { finish(): Uint8Array };
  decode(bytes: Uint8Array): Value;
  fromPartial(value: never): Value;
}

export function codecOf<Value>(message: GeneratedMessage<Value>): Codec<Value> {
  return {
    encode: (value) => asBuffer(checked(() => message.encode(message.fromPartial(value as never)).finish())),
    decode: (bytes) => checked(() => message.decode(bytes)),
  };
}

/** As grpc-js wants its messages, without a copy. */
export const asBuffer = (bytes: Uint8Array): Buffer => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);

/** The library throws plain errors, which callers could not tell from bugs. */
function checked<Result>(work: () => Result): Result {
  try {
    return work();
  } catch (error) {
    throw new ProtobufError(error instanceof Error ? error.message : String(error), { cause: error });
  }
}
