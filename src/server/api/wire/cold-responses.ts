/**
 * Encodes responses with proto-loader, which writes every field that it is given. The generated codecs leave out 0, false and
 * '', as proto3 allows. But the first release wrote them, and a client that does not fill in defaults (proto-loader's own
 * default) would get `undefined`: a loop until `nextPageToken === ''` would never end.
 */
import type { Init } from '../../../lib/proto/codec.js';
import { methods, type Method } from '../../../lib/proto/methods.js';
import { loadMethod } from './descriptors.js';
import type { PartitionId } from '../../../lib/base/ids.js';
import type { DescribeClusterResponse } from '../../../lib/proto/generated/logboom/v1/cluster.js';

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
