/** The codecs of the methods that carry no records. */
import { LogboomError } from '../../../lib/base/errors.js';
import type { Init } from '../../../lib/proto/codec.js';
import { methods, type Method } from '../../../lib/proto/methods.js';
import { loadMethod, type LoadedMethod, type MessageDescriptor } from './descriptors.js';
import type { PartitionId } from '../../../lib/base/ids.js';
import { ProtobufError, ProtobufReader } from '../../../lib/base/protobuf.js';
import type { DescribeClusterResponse } from '../../../lib/proto/generated/logboom/v1/cluster.js';

/**
 * Encodes responses with proto-loader, which writes every field that it is given. The generated codecs leave out 0, false and
 * '', as proto3 allows. But the first release wrote them, and a client that does not fill in defaults (proto-loader's own
 * default) would get `undefined`: a loop until `nextPageToken === ''` would never end.
 */
export function encodeColdResponse<Response>(method: Method<unknown, Response>, response: Init<Response>): Buffer {
  return loadMethod(method).definition.responseSerialize(response as object);
}

const encodedSlots = new WeakMap<readonly PartitionId[], Buffer>();

/**
 * Encodes the response of DescribeCluster, which every client requests when a leader changes. The encoded slots are
 * cached, because they are nearly all of it and rarely change.
 *
 * @param rest all fields of DescribeClusterResponse but the slots
 */
export function encodeClusterDescription(
  rest: Init<DescribeClusterResponse>,
  slotPartitions: readonly PartitionId[],
): Buffer {
  const slots = encodedSlots.get(slotPartitions) ?? encodeColdResponse(methods.DescribeCluster, { slotPartitions });
  encodedSlots.set(slotPartitions, slots);
  // In protobuf, two concatenated messages decode as one with the fields of both.
  return Buffer.concat([encodeColdResponse(methods.DescribeCluster, rest), slots]);
}

/** @param path the field's place in the request, such as `config.retentionBytes` */
type FieldCheck = (reader: ProtobufReader, path: string) => unknown;

/** The checks of numbers, by their type in the descriptors. */
const numberChecks: Readonly<Record<string, FieldCheck>> = {
  TYPE_BOOL: (reader) => reader.bool(),
  TYPE_UINT32: (reader) => reader.uint32(),
  TYPE_INT32: (reader) => reader.int32(),
  TYPE_ENUM: (reader) => reader.int32(),
  TYPE_UINT64: checkUint64,
  TYPE_INT64: (reader) => reader.int64(),
  TYPE_SFIXED64: (reader) => reader.fixed64(),
};

/**
 * Decodes requests with the generated codecs, after checking what those let pass: they take bad UTF-8 for other text and skip
 * a field of the wrong wire type. A name that was garbled, or a condition that was skipped, must not delete a stream.
 *
 * @throws LogboomError INVALID_ARGUMENT
 */
export function decodeColdRequest<Request>(method: Method<Request, unknown>, bytes: Buffer): Request {
  try {
    const loaded = loadMethod(method);
    checkMessage(new ProtobufReader(bytes), loaded, loaded.request, '');
    return method.request.decode(bytes);
  } catch (error) {
    if (!(error instanceof ProtobufError)) throw error;
    throw new LogboomError('INVALID_ARGUMENT', `malformed request for ${method.path}: ${error.message}`);
  }
}

/** Unknown fields only have to be well-formed. A map is a repeated message, in its descriptor as on the wire. */
function checkMessage(reader: ProtobufReader, method: LoadedMethod, message: MessageDescriptor, prefix: string): void {
  while (reader.next()) {
    const field = message.field.find(({ number }) => number === reader.field);
    if (field === undefined) {
      reader.skip();
      continue;
    }
    const { type, label, name } = field;
    const path = prefix + name;
    // Repeated numbers may be packed.
    const checkNumber = label === 'LABEL_REPEATED' ? undefined : numberChecks[type];
    if (type === 'TYPE_MESSAGE') checkMessage(reader.message(), method, method.messageOf(message, field), `${path}.`);
    else if (type === 'TYPE_STRING') reader.string();
    else if (type === 'TYPE_BYTES') reader.bytes();
    else if (checkNumber) checkNumber(reader, path);
    else reader.skip();
  }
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
