/** The memory of the requests of all connections, from their first byte until they are served. */
import { linkAbort } from '../../../../lib/async/abort.js';
import { LogboomError } from '../../../../lib/base/errors.js';
import { Semaphore } from '../../../../lib/async/semaphore.js';
import type { GrowingMemoryParts } from '../../common/growing-memory.js';
import type { KafkaParts } from '../wire/handler.js';

export interface MemoryPool extends GrowingMemoryParts {
  readonly sink: GrowingMemoryParts['sink'] & { readonly isMemoryAwaited: boolean };
}

export interface RequestMemory {
  /** Produce requests use `ingest.inFlightBytes`, which all senders share. */
  readonly produce: MemoryPool;
  /**
   * Other requests have their own pool. Fetches and joins wait for as long as their clients like, and need no
   * permission to write, so they must not block senders.
   */
  readonly other: MemoryPool;
}

const otherBytesMax = 32 * 2 ** 20;

export function requestMemory({ sink, configuration, environment: { clock } }: KafkaParts): RequestMemory {
  const budget = new Semaphore(otherBytesMax);
  const own = {
    async reserve(bytes: number, signal?: AbortSignal): Promise<() => void> {
      const over = new AbortController();
      const unlink = linkAbort(over, signal);
      const timer = clock.setTimer(configuration.ingest.waitMs, () => over.abort(noMemory()));
      try {
        return await budget.acquire(bytes, over.signal);
      } finally {
        timer.cancel();
        unlink();
      }
    },
    get isMemoryAwaited(): boolean {
      return budget.isAwaited;
    },
  };
  return {
    produce: { sink, clock, overdraft: new Semaphore(1) },
    other: { sink: own, clock, overdraft: new Semaphore(1) },
  };
}

function noMemory(): LogboomError {
  const message = `large requests without records hold all of their ${otherBytesMax} bytes; send again, or ask for less at a time`;
  return new LogboomError('QUEUE_FULL', message);
}
