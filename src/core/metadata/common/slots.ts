/** The mapping of hash slots to partitions. */
import { asPartitionId, type PartitionId } from '../../../lib/base/ids.js';
import { slotCount } from './limits.js';

/** Slot s belongs to `pattern[s % pattern.length]`. */
export function slotsOfPattern(pattern: readonly number[]): Uint16Array {
  const slots = new Uint16Array(slotCount);
  slots.set(pattern.slice(0, slotCount));
  for (let filled = pattern.length; filled > 0 && filled < slotCount; filled *= 2) slots.copyWithin(filled, 0, filled);
  return slots;
}

/**
 * Returns the shortest pattern that repeats to give these slots, which is the form that is stored and sent. It is short
 * while slots are assigned round-robin, and can list every slot after a partition was split in some other way.
 */
export function patternOfSlots(slots: Uint16Array): readonly number[] {
  // The failure function of Knuth, Morris and Pratt: its last value is how far the sequence overlaps itself.
  const overlap = new Uint16Array(slots.length);
  for (let at = 1, length = 0; at < slots.length; at++) {
    while (length > 0 && slots[at] !== slots[length]) length = overlap[length - 1] ?? 0;
    if (slots[at] === slots[length]) length += 1;
    overlap[at] = length;
  }
  return [...slots.subarray(0, slots.length - (overlap[slots.length - 1] ?? 0))];
}

/** Returns the partition of each slot. Loops by index, because an iterator would allocate an object per slot. */
export function partitionsOfSlots(slots: Uint16Array): readonly PartitionId[] {
  const partitions = new Array<PartitionId>(slots.length);
  for (let slot = 0; slot < slots.length; slot++) partitions[slot] = slots[slot] as PartitionId;
  return partitions;
}

/** Assigns slots round-robin to stream partitions 1 to `partitionCount`. */
export function initialSlotPattern(partitionCount: number): readonly PartitionId[] {
  return Array.from({ length: partitionCount }, (_, index) => asPartitionId(1 + index));
}
