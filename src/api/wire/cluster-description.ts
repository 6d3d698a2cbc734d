/** The answer of DescribeCluster. Every client asks for it when a leader changes, and nearly all of it is slots, which hardly ever do. */
import type { PartitionId } from '../../base/ids.js';
import { callerOf } from './definitions.js';

const { responseSerialize } = callerOf('ClusterService', 'DescribeCluster');
const encodedSlots = new WeakMap<readonly PartitionId[], Buffer>();

/** @param rest all fields of DescribeClusterResponse but the slots */
export function encodeClusterDescription(rest: object, slotPartitions: readonly PartitionId[]): Buffer {
  const slots = encodedSlots.get(slotPartitions) ?? responseSerialize({ slotPartitions });
  encodedSlots.set(slotPartitions, slots);
  // Two messages in a row are one with the fields of both.
  return Buffer.concat([responseSerialize(rest), slots]);
}
