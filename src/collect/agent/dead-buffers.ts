/**
 * The agent reads and sends through buffers, and makes few other objects. V8 frees dead buffers only when it collects, and for
 * their sake alone it waits until there are 32 MB of young ones, or 64 MB in all: more than the rest of the agent needs.
 */
import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { isRuntimeTuned } from '../../lib/platform/runtime-tuning.js';

type Collect = (options?: { type: 'minor' }) => void;

const busyMs = 25;
const idleMs = 250;
/** The growth that triggers a minor collection, which takes under a millisecond. */
const youngBytesMax = 3 << 20;
/** The growth that triggers a full collection, which takes ten milliseconds or more. */
const oldBytesMax = 12 << 20;

/** Collects earlier than V8 would, until the returned function is called. */
export function collectDeadBuffers(): () => void {
  if (!isRuntimeTuned) return () => {};
  setFlagsFromString('--expose-gc');
  const collect = runInNewContext('globalThis.gc') as Collect | undefined;
  if (collect === undefined) return () => {};
  const externalBytes = (): number => getHeapStatistics().external_memory;
  /**
   * These are the lowest readings since the last collection of each kind. V8 frees in the background, so the first
   * reading after one is too high.
   */
  let youngFloor = Infinity;
  let oldFloor = Infinity;
  let lastBytes = 0;
  const check = (): void => {
    const bytes = externalBytes();
    youngFloor = Math.min(youngFloor, bytes);
    oldFloor = Math.min(oldFloor, bytes);
    if (bytes - youngFloor > youngBytesMax) {
      const isFull = youngFloor - oldFloor > oldBytesMax;
      if (isFull) collect();
      else collect({ type: 'minor' });
      youngFloor = externalBytes();
      if (isFull) oldFloor = youngFloor;
    }
    timer = setTimeout(check, Math.abs(bytes - lastBytes) > 64 << 10 ? busyMs : idleMs).unref();
    lastBytes = bytes;
  };
  let timer = setTimeout(check, idleMs).unref();
  return () => clearTimeout(timer);
}
