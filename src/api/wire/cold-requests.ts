/**
 * Decodes requests with the generated codecs, after checking what those let pass: they take bad UTF-8 for other text and skip
 * a field of the wrong wire type. A name that was garbled, or a condition that was skipped, must not delete a stream.
 */
import type { ServiceDefinition } from '@grpc/proto-loader';
import { assert } from '../../base/assert.js';
import { LogboomError } from '../../base/errors.js';
import { ProtobufError, ProtobufReader } from '../../base/protobuf.js';
import type { Method } from '../../proto/methods.js';
import { descriptors, packageName } from './descriptors.js';

/** What is used of a DescriptorProto (google/protobuf/descriptor.proto). */
interface MessageType {
  readonly field: readonly FieldType[];
  readonly nestedType: readonly (MessageType & { readonly name: string })[];
}

interface FieldType {
  readonly name: string;
  readonly number: number;
  readonly label: string;
  readonly type: string;
  readonly typeName: string;
}

/** @param path of the field in the request, for errors: `config.retention_bytes` */
type FieldCheck = (reader: ProtobufReader, path: string) => unknown;

const numberChecks: Readonly<Record<string, FieldCheck>> = {
  TYPE_BOOL: (reader) => reader.bool(),
  TYPE_UINT32: (reader) => reader.uint32(),
  TYPE_INT32: (reader) => reader.int32(),
  TYPE_ENUM: (reader) => reader.int32(),
  TYPE_UINT64: checkUint64,
  TYPE_INT64: (reader) => reader.int64(),
};

/** @throws LogboomError INVALID_ARGUMENT */
export function decodeColdRequest<Request>(method: Method<Request, unknown>, bytes: Buffer): Request {
  const service = descriptors[method.service] as ServiceDefinition;
  try {
    checkMessage(new ProtobufReader(bytes), service[method.name]?.requestType.type as MessageType, '');
    return method.request.decode(bytes);
  } catch (error) {
    if (!(error instanceof ProtobufError)) throw error;
    throw new LogboomError('INVALID_ARGUMENT', `the bytes are no request of ${method.path}: ${error.message}`);
  }
}

/** Unknown fields only have to be well-formed. */
function checkMessage(reader: ProtobufReader, type: MessageType, prefix: string): void {
  while (reader.next()) {
    const field = type.field.find(({ number }) => number === reader.field);
    // Repeated numbers may be packed.
    const checkNumber = field?.label === 'LABEL_REPEATED' ? undefined : numberChecks[field?.type ?? ''];
    if (field?.type === 'TYPE_MESSAGE') checkMessage(reader.message(), typeOf(field, type), `${prefix}${field.name}.`);
    else if (field?.type === 'TYPE_STRING') reader.string();
    else if (field?.type === 'TYPE_BYTES') reader.bytes();
    else if (field && checkNumber) checkNumber(reader, prefix + field.name);
    else reader.skip();
  }
}

function typeOf({ typeName }: FieldType, parent: MessageType): MessageType {
  const shared = descriptors[`${packageName}.${typeName}`] as { readonly type: MessageType } | undefined;
  const type = parent.nestedType.find(({ name }) => name === typeName) ?? shared?.type;
  assert(type !== undefined, () => `no message ${typeName} in the proto files`);
  return type;
}

function checkUint64(reader: ProtobufReader, field: string): void {
  const value = reader.bigUint64();
  if (value <= Number.MAX_SAFE_INTEGER) return;
  throw new LogboomError('INVALID_ARGUMENT', `${field} is ${value}; it must not be beyond 2^53 - 1`, {
    facts: { field, value: String(value) },
  });
}
