/** The answer of DescribeCluster. Every client asks for it when a leader changes, and nearly all of it is slots, which hardly ever do. */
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
  // Two messages in a row are one with the fields of both.
  return Buffer.concat([encodeColdResponse(methods.DescribeCluster, rest), slots]);
}
