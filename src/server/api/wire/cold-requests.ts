/**
 * Decodes requests with the generated codecs, after checking what those let pass: they take bad UTF-8 for other text and skip
 * a field of the wrong wire type. A name that was garbled, or a condition that was skipped, must not delete a stream.
 */
import type { ServiceDefinition } from '@grpc/proto-loader';
import { assert } from '../../../lib/base/assert.js';
import { LogboomError } from '../../../lib/base/errors.js';
import { ProtobufError, ProtobufReader } from '../../../lib/base/protobuf.js';
import type { Method } from '../../../lib/proto/methods.js';
import { descriptors, packageName } from './descriptors.js';

/** What is used of a DescriptorProto (google/protobuf/descriptor.proto). */
interface MessageType {
  readonly name: string;
  readonly field: readonly FieldType[];
  readonly nestedType: readonly MessageType[];
}

interface NamedType {
  readonly type: MessageType;
  /** With its package, and the messages that it is nested in. */
  readonly fullName: string;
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
  TYPE_SFIXED64: (reader) => reader.fixed64(),
};

/** @throws LogboomError INVALID_ARGUMENT */
export function decodeColdRequest<Request>(method: Method<Request, unknown>, bytes: Buffer): Request {
  const service = descriptors[method.service] as ServiceDefinition;
  try {
    const type = service[method.name]?.requestType.type as MessageType;
    checkMessage(new ProtobufReader(bytes), { type, fullName: `${packageName}.${type.name}` }, '');
    return method.request.decode(bytes);
  } catch (error) {
    if (!(error instanceof ProtobufError)) throw error;
    throw new LogboomError('INVALID_ARGUMENT', `malformed request for ${method.path}: ${error.message}`);
  }
}

/** Unknown fields only have to be well-formed. */
function checkMessage(reader: ProtobufReader, message: NamedType, prefix: string): void {
  while (reader.next()) {
    const field = message.type.field.find(({ number }) => number === reader.field);
    // Repeated numbers may be packed.
    const checkNumber = field?.label === 'LABEL_REPEATED' ? undefined : numberChecks[field?.type ?? ''];
    if (field?.type === 'TYPE_MESSAGE')
      checkMessage(reader.message(), typeOf(field, message), `${prefix}${field.name}.`);
    else if (field?.type === 'TYPE_STRING') reader.string();
    else if (field?.type === 'TYPE_BYTES') reader.bytes();
    else if (field && checkNumber) checkNumber(reader, prefix + field.name);
    else reader.skip();
  }
}

/** As protobuf resolves a name: in the innermost scope that has it. */
function typeOf({ typeName }: FieldType, parent: NamedType): NamedType {
  // The entries of a map are listed only here.
  const nested = parent.type.nestedType.find(({ name }) => name === typeName);
  if (nested) return { type: nested, fullName: `${parent.fullName}.${typeName}` };
  for (const scope = parent.fullName.split('.'); ; scope.pop()) {
    const fullName = [...scope, typeName].join('.');
    const found = descriptors[fullName] as { readonly type: MessageType } | undefined;
    if (found) return { type: found.type, fullName };
    assert(scope.length > 0, () => `no message ${typeName} in the proto files`);
  }
}

function checkUint64(reader: ProtobufReader, field: string): void {
  const value = reader.bigUint64();
  if (value <= Number.MAX_SAFE_INTEGER) return;
  throw new LogboomError('INVALID_ARGUMENT', `${field} is ${value}; the maximum is 2^53 - 1`, {
    facts: { field, value: String(value) },
  });
}
