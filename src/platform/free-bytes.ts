/** Gives large buffers back at once. V8 lets each thread gather 64 MB of dead ones before it looks for them. */
import { MessageChannel } from 'node:worker_threads';

const { port1: nowhere } = new MessageChannel();
nowhere.close();

/** Whether no other Buffer shares the memory behind `bytes`, given that it was allocated for them: small ones come from a pool. */
export function hasOwnMemory(bytes: Uint8Array): boolean {
  return bytes.buffer.byteLength > Buffer.poolSize;
}

/** Every view of that memory is empty afterwards. (`ArrayBuffer.transfer` does this from Node 21 on.) */
export function freeBytes(bytes: Uint8Array): void {
  if (hasOwnMemory(bytes)) nowhere.postMessage(null, [bytes.buffer as ArrayBuffer]);
}
