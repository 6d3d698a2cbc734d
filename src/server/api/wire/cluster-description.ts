/**
 * Encodes the response of DescribeCluster, which every client requests when a leader changes. The encoded slots are
 * cached, because they are nearly all of it and rarely change.
 */
import type { PartitionId } from '../../../lib/base/ids.js';
import type { Init } from '../../../lib/proto/codec.js';
import type { DescribeClusterResponse } from '../../../lib/proto/generated/logboom/v1/cluster.js';
import { methods } from '../../../lib/proto/methods.js';
import { encodeColdResponse } from './cold-responses.js';

const encodedSlots = new WeakMap<readonly PartitionId[], Buffer>();

/** @param rest all fields of DescribeClusterResponse but the slots */
export function encodeClusterDescription(
  rest: Init<DescribeClusterResponse>,
  slotPartitions: readonly PartitionId[],
): Buffer {
  const slots = encodedSlots.get(slotPartitions) ?? encodeColdResponse(methods.DescribeCluster, { slotPartitions });
  encodedSlots.set(slotPartitions, slots);
  // In protobuf, two concatenated messages decode as one with the fields of both.
  return Buffer.concat([encodeColdResponse(methods.DescribeCluster, rest), slots]);
}
