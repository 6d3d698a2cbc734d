/** Keeps a node from leading for a while after a cause has gone, and for longer each time that the cause returns. */
import { formatDuration } from '../../../lib/base/format.js';
import { minuteMs } from '../../../lib/base/units.js';
import type { UnfitCause, UnfitCode } from './fitness.js';

/** A fault that an operator has mended costs no wait at first. */
const afterFaultMs = [0, minuteMs / 2, 2 * minuteMs, 10 * minuteMs];
/** A slow disk or link may look sound only because it no longer has a leader's load. */
const afterSlownessMs = [2 * minuteMs, 10 * minuteMs, 60 * minuteMs, 360 * minuteMs];
/** A cause that stays away for this long after the wait counts as new when it returns. */
const forgetMs = 60 * minuteMs;

interface Wait {
  readonly step: number;
  readonly untilMs: number;
  readonly cause: UnfitCause;
}

export class Probation {
  readonly #waits = new Map<UnfitCode, Wait>();
  #before: readonly UnfitCause[] = [];

  /** Returns the present causes, or if there are none, a RECOVERING for each that has gone too recently. */
  apply(present: readonly UnfitCause[], nowMs: number): readonly UnfitCause[] {
    const isPresent = (code: UnfitCode): boolean => present.some((cause) => cause.code === code);
    for (const cause of this.#before) if (!isPresent(cause.code)) this.begin(cause, nowMs);
    this.#before = present;
    if (present.length > 0) return present;
    for (const [code, { untilMs }] of this.#waits) if (nowMs > untilMs + forgetMs) this.#waits.delete(code);
    return [...this.#waits.values()].filter(({ untilMs }) => nowMs < untilMs).map(({ cause }) => cause);
  }

  /** Drops a cause that has turned out to be no fault, so that no wait follows it. */
  forget(code: UnfitCode): void {
    this.#before = this.#before.filter((cause) => cause.code !== code);
    this.#waits.delete(code);
  }

  /** Begins the wait after a cause that has just gone. */
  begin({ code, message }: UnfitCause, nowMs: number): void {
    const steps = code === 'SLOW_DISK' || code === 'SLOW_LINK' ? afterSlownessMs : afterFaultMs;
    const last = this.#waits.get(code);
    // A cause that comes and goes within the wait has cost no leadership, so the same wait only begins again.
    const isWaiting = last !== undefined && nowMs < last.untilMs;
    const step = isWaiting ? last.step : Math.min(steps.length - 1, (last?.step ?? -1) + 1);
    const waitMs = steps[step] as number;
    this.#waits.set(code, {
      step,
      untilMs: nowMs + waitMs,
      cause: { code: 'RECOVERING', message: `it must stay well for ${formatDuration(waitMs)} after this: ${message}` },
    });
  }
}
