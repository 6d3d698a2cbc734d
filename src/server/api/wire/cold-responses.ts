/**
 * Encodes responses with proto-loader, which writes every field that it is given. The generated codecs leave out 0, false and
 * '', as proto3 allows. But the first release wrote them, and a client that does not fill in defaults (proto-loader's own
 * default) would get `undefined`: a loop until `nextPageToken === ''` would never end.
 */
import type { Init } from '../../../lib/proto/codec.js';
import type { Method } from '../../../lib/proto/methods.js';
import { loadMethod } from './descriptors.js';

export function encodeColdResponse<Response>(method: Method<unknown, Response>, response: Init<Response>): Buffer {
  return loadMethod(method).definition.responseSerialize(response as object);
}
