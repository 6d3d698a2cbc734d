/** Allocates memory that lives as long as a segment or as one of its groups. Nothing is freed on its own. */
import * as host from './host';

export const enum Lifetime {
  Segment,
  Group,
}

/** Loops that take many bytes at a time may read and write this far beyond an allocation. */
const slackBytes = 64;
const pageBits = 16;

/** This header precedes each allocation of a group, whose size is a power of two so that a later group can reuse it. */
@unmanaged
class Chunk {
  next: i32;
  sizeBits: i32;
}

const headerBytes = 16;
/** Each size has a list of free chunks. */
const freeChunks = i32(memory.data(4 * 32));
let groupChunks = 0;
let top = 0;

export function freeAll(): void {
  top = (i32(__heap_base) + 63) & ~63;
  groupChunks = 0;
  memory.fill(freeChunks, 0, 4 * 32);
}

export function freeGroup(): void {
  while (groupChunks !== 0) {
    const chunk = changetype<Chunk>(groupChunks);
    const list = freeChunks + 4 * chunk.sizeBits;
    groupChunks = chunk.next;
    chunk.next = load<i32>(list);
    store<Chunk>(list, chunk);
  }
}

export function usedBytes(): i32 {
  return top;
}

/** The address is a multiple of 16, and the memory holds whatever was there before. */
export function allocate(bytes: i32, lifetime: Lifetime): i32 {
  if (lifetime === Lifetime.Segment) return allocateForSegment(bytes);
  const sizeBits = 32 - clz(max(bytes, 16) - 1);
  const list = freeChunks + 4 * sizeBits;
  let address = load<i32>(list);
  if (address === 0) address = allocateForSegment(headerBytes + (1 << sizeBits));
  else store<i32>(list, changetype<Chunk>(address).next);
  changetype<Chunk>(address).next = groupChunks;
  changetype<Chunk>(address).sizeBits = sizeBits;
  groupChunks = address;
  return address + headerBytes;
}

export function allocateForSegment(bytes: i32): i32 {
  const address = top;
  top = (top + bytes + slackBytes + 15) & ~15;
  // Addresses are signed, so a build fails at 2 GiB.
  if (bytes < 0 || top < 0) host.failForMemory();
  const missingPages = (top >> pageBits) + 1 - memory.size();
  if (missingPages > 0 && memory.grow(max(missingPages, 64)) < 0) host.failForMemory();
  return address;
}

export function allocateZeros(bytes: i32, lifetime: Lifetime): i32 {
  const address = allocate(bytes, lifetime);
  memory.fill(address, 0, bytes);
  return address;
}

/** Returns an object whose fields are all zero. */
export function create<Type>(lifetime: Lifetime): Type {
  return changetype<Type>(allocateZeros(i32(offsetof<Type>()), lifetime));
}

/** This is the value of a module's variable until a segment or a group begins. @inline */
export function unset<Type>(): Type {
  return changetype<Type>(0);
}
