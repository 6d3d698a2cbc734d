/** For a while nothing, or nothing new, gets into the object store, or out of it: what each request meets meanwhile. */
import type { Outage } from '../plan.js';
import type { ObjectFault, ObjectOperation } from '../simulated-object-store.js';

export interface OutagePeriod {
  readonly how: Outage;
  /** Simulated time. */
  readonly untilMs: number;
}

/** By the name that counts such requests. */
export const outageCounts: Readonly<Record<Outage, string>> = {
  unreachable: 'object store requests that did not arrive',
  full: 'objects that the store had no space for',
  denied: 'object store requests denied',
  hanging: 'object store requests that hung',
};

/**
 * Undefined: this request meets nothing of it, or is lost on its way.
 *
 * @param isResumed whether a request that hung is carried out in the end, as in a directory whose server is back;
 * otherwise its caller has timed out by then, as behind a network
 */
export function outageFault(
  { how, untilMs }: OutagePeriod,
  kind: ObjectOperation['kind'],
  nowMs: number,
  isResumed: () => boolean,
): ObjectFault | undefined {
  switch (how) {
    case 'unreachable':
      return undefined;
    case 'full':
      return kind === 'put' ? { kind: 'fail', code: 'FULL' } : undefined;
    case 'denied':
      return { kind: 'fail', code: 'DENIED' };
    case 'hanging':
      return { kind: isResumed() ? 'delay' : 'hang', delayMs: untilMs - nowMs };
  }
}
