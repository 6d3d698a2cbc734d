/** Frees large buffers at once. V8 lets each thread accumulate 64 MB of dead ones before it collects them. */
import * as threads from 'node:worker_threads';

const { port1: nowhere } = new threads.MessageChannel();
nowhere.close();

const { isMarkedAsUntransferable } = threads as { isMarkedAsUntransferable?: (value: object) => boolean };

/** Node marks the pool of small Buffers. Node 20 copies a marked buffer that is transferred; later versions throw. */
export const isTransferable = (buffer: ArrayBufferLike): boolean => isMarkedAsUntransferable?.(buffer) !== true;

/** Whether no other Buffer shares the memory behind `bytes`, given that it was allocated for them: small ones come from a pool. */
export function hasOwnMemory(bytes: ArrayBufferView): boolean {
  // The size alone does not tell, because Node 26 pads its pool.
  return bytes.buffer.byteLength > Buffer.poolSize && isTransferable(bytes.buffer);
}

/** Every view of that memory is empty afterwards. (`ArrayBuffer.transfer` does this from Node 21 on.) */
export function freeBytes(bytes: ArrayBufferView): void {
  if (hasOwnMemory(bytes)) nowhere.postMessage(null, [bytes.buffer as ArrayBuffer]);
}

/**
 * Returns the size to allocate for a large buffer that is soon freed. Up to 32 MiB, glibc reacts to a freed buffer by
 * keeping twice its size in the arena of every thread from then on. A larger one goes back to the kernel, and its
 * untouched pages cost nothing. This matters only where malloc.ts cannot set glibc's thresholds.
 */
export const returnedSizeOf = (bytes: number): number => (bytes < 2 ** 22 ? bytes : Math.max(bytes, 2 ** 25 + 2 ** 16));
