/** Where the whole server has a stream: its name decides. */
import { crc32 } from 'node:zlib';
import { slotOf } from '../src/lib/base/hash-slot.js';
import { slotCount } from '../src/core/metadata/common/limits.js';
import { slotsOfPattern, initialSlotPattern } from '../src/core/metadata/common/slots.js';
import type { StreamPlan } from './plan.js';

export function partitionOfStream(name: string, partitions: number): number {
  return slotsOfPattern(initialSlotPattern(partitions))[slotOf(name, slotCount, crc32)] as number;
}

/** The same stream by the next best name that puts it into its partition. */
export function placedByName(stream: StreamPlan, partitions: number): StreamPlan {
  let { name } = stream;
  for (let number = 1; partitionOfStream(name, partitions) !== stream.partition; number += 1)
    name = `${stream.name}-${number}`;
  return { ...stream, name };
}
