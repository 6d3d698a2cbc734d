import { setMaxListeners } from 'node:events';
import { setImmediate } from 'node:timers/promises';
import { linkAbort } from '../../base/abort.js';

/** Does `work` for every item, `width` at a time. The first failure aborts the others, and is thrown when they have ended. */
export async function inParallel<Item>(
  items: readonly Item[],
  { width, signal }: { readonly width: number; readonly signal: AbortSignal },
  work: (item: Item, signal: AbortSignal, index: number) => Promise<void>,
): Promise<void> {
  const controller = new AbortController();
  // Node takes more than ten listeners for a leak.
  setMaxListeners(0, controller.signal);
  const unlink = linkAbort(controller, signal);
  const entries = items.entries();
  const lane = async (): Promise<void> => {
    for (const [index, item] of entries) {
      // Work that waits for nothing would otherwise keep consensus from running until the last item.
      if (index >= width) await setImmediate();
      controller.signal.throwIfAborted();
      await work(item, controller.signal, index);
    }
  };
  const lanes = Array.from({ length: Math.min(width, items.length) }, lane);
  await Promise.all(lanes.map((each) => each.catch((error: unknown) => controller.abort(error))));
  unlink();
  controller.signal.throwIfAborted();
}
