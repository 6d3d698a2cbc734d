/**
 * Decodes requests with the generated codecs, after checking what those let pass: they take bad UTF-8 for other text and skip
 * a field of the wrong wire type. A name that was garbled, or a condition that was skipped, must not delete a stream.
 */
import protobuf from 'protobufjs';
import { LogboomError } from '../../../lib/base/errors.js';
import { ProtobufError, ProtobufReader } from '../../../lib/base/protobuf.js';
import type { Method } from '../../../lib/proto/methods.js';
import { messageTypesOf } from './descriptors.js';

/** @param path the field's place in the request, such as `config.retentionBytes` */
type FieldCheck = (reader: ProtobufReader, path: string) => unknown;

/** The checks of numbers, by their type in the proto files. */
const numberChecks: Readonly<Record<string, FieldCheck>> = {
  bool: (reader) => reader.bool(),
  uint32: (reader) => reader.uint32(),
  int32: (reader) => reader.int32(),
  uint64: checkUint64,
  int64: (reader) => reader.int64(),
  sfixed64: (reader) => reader.fixed64(),
};

/** @throws LogboomError INVALID_ARGUMENT */
export function decodeColdRequest<Request>(method: Method<Request, unknown>, bytes: Buffer): Request {
  try {
    checkMessage(new ProtobufReader(bytes), messageTypesOf(method).request, '');
    return method.request.decode(bytes);
  } catch (error) {
    if (!(error instanceof ProtobufError)) throw error;
    throw new LogboomError('INVALID_ARGUMENT', `malformed request for ${method.path}: ${error.message}`);
  }
}

/** Unknown fields only have to be well-formed. */
function checkMessage(reader: ProtobufReader, message: protobuf.Type, prefix: string): void {
  while (reader.next()) {
    const field = message.fieldsById[reader.field];
    if (field === undefined) reader.skip();
    else if (field instanceof protobuf.MapField) checkMapEntry(reader.message(), field, prefix + field.name);
    else checkValue(reader, field, prefix + field.name);
  }
}

/** On the wire, a map's entry is a message with the key in field 1 and the value in field 2. */
function checkMapEntry(reader: ProtobufReader, field: protobuf.MapField, path: string): void {
  while (reader.next()) {
    if (reader.field === 1) checkValue(reader, { type: field.keyType, resolvedType: null, repeated: false }, path);
    else if (reader.field === 2) checkValue(reader, field, path);
    else reader.skip();
  }
}

function checkValue(
  reader: ProtobufReader,
  { type, resolvedType, repeated }: Pick<protobuf.Field, 'type' | 'resolvedType' | 'repeated'>,
  path: string,
): void {
  // Repeated numbers may be packed.
  const checkNumber = repeated ? undefined : numberChecks[resolvedType instanceof protobuf.Enum ? 'int32' : type];
  if (resolvedType instanceof protobuf.Type) checkMessage(reader.message(), resolvedType, `${path}.`);
  else if (type === 'string') reader.string();
  else if (type === 'bytes') reader.bytes();
  else if (checkNumber) checkNumber(reader, path);
  else reader.skip();
}

function checkUint64(reader: ProtobufReader, path: string): void {
  const value = reader.bigUint64();
  if (value <= Number.MAX_SAFE_INTEGER) return;
  // The error spells the field as the proto files do.
  const field = path.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
  throw new LogboomError('INVALID_ARGUMENT', `${field} is ${value}; the maximum is 2^53 - 1`, {
    facts: { field, value: String(value) },
  });
}
