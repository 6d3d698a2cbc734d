/**
 * Encodes responses with proto-loader, which writes every field that it is given. The generated codecs leave out 0, false and
 * '', as proto3 allows. But the first release wrote them, and a client that does not fill in defaults (proto-loader's own
 * default) would get `undefined`: a loop until `nextPageToken === ''` would never end.
 */
import type { MethodDefinition, ServiceDefinition } from '@grpc/proto-loader';
import type { Init } from '../../../lib/proto/codec.js';
import type { Method } from '../../../lib/proto/methods.js';
import { loadDescriptors } from './descriptors.js';

const camelCased = loadDescriptors({ keepCase: false });

export function encodeColdResponse<Response>(method: Method<unknown, Response>, response: Init<Response>): Buffer {
  const definition = (camelCased[method.service] as ServiceDefinition)[method.name] as MethodDefinition<
    object,
    unknown
  >;
  return definition.responseSerialize(response);
}
