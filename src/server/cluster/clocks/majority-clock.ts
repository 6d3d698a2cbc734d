/**
 * The clock that all code of a server gets ("Time is the majority's" in docs/internals/safety.md). It shows the system's
 * time, unless `ClockComparison` has found that wrong, or it has jumped since. Then it shows the majority's time,
 * carried forward by the monotonic clock.
 */
import type { Clock, Timer } from '../../../lib/base/ports/clock.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import { verdictAtStart, type ClockVerdict } from './clock-vote.js';

/** A time service corrects a running clock by less than this. */
const stepMsMax = 5000;

export interface MemberEnvironment extends Environment {
  readonly clock: MajorityClock;
}

export class MajorityClock implements Clock {
  readonly system: Clock;
  /** This is called by the first reading after a jump of the system clock, and may call `follow` at once. */
  onJump: () => void = () => {};
  #verdict = verdictAtStart;
  /** The system clock's offset from the monotonic one, as of the last verdict or jump. */
  #systemOffsetMs: number;

  constructor(system: Clock) {
    this.system = system;
    this.#systemOffsetMs = system.wallMs() - system.monotonicMs();
  }

  get verdict(): ClockVerdict {
    return this.#verdict;
  }

  /** @param systemOffsetMs the reading of the system clock that the verdict is about */
  follow(verdict: ClockVerdict, systemOffsetMs: number): void {
    this.#verdict = verdict;
    this.#systemOffsetMs = systemOffsetMs;
  }

  wallMs(): number {
    const systemMs = this.system.wallMs();
    return systemMs + this.#correctionAt(systemMs);
  }

  correctionMs(): number {
    return this.#correctionAt(this.system.wallMs());
  }

  isTrusted(): boolean {
    this.checkSystemOffsetMs();
    return this.#verdict.isTrusted;
  }

  monotonicMs(): number {
    return this.system.monotonicMs();
  }

  setTimer(delayMs: number, callback: () => void): Timer {
    return this.system.setTimer(delayMs, callback);
  }

  /** Returns the system clock's offset from the monotonic one, and notices if it has jumped. */
  checkSystemOffsetMs(systemMs: number = this.system.wallMs()): number {
    const offsetMs = systemMs - this.system.monotonicMs();
    if (Math.abs(offsetMs - this.#systemOffsetMs) > stepMsMax) {
      // Only the peers can tell a wrong jump from a correction, or from the end of a suspend.
      const isCorrected = this.#verdict.majorityOffsetMs !== undefined;
      this.follow({ ...this.#verdict, isCorrected, isTrusted: false }, offsetMs);
      this.onJump();
    }
    return offsetMs;
  }

  #correctionAt(systemMs: number): number {
    const offsetMs = this.checkSystemOffsetMs(systemMs);
    const { isCorrected, majorityOffsetMs = offsetMs } = this.#verdict;
    return isCorrected ? Math.round(majorityOffsetMs - offsetMs) : 0;
  }
}
