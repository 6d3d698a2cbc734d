/**
 * Removes the groups that nobody uses: one without checkpoints, holds and a reservation as soon as it has no members, and the others after
 * `groups.expiryMs`. Exports are not among them.
 */
import { trustedWallMs } from '../../lib/base/ports/clock.js';
import { thirdFeatureLevel } from '../../lib/base/feature-level.js';
import type { Environment } from '../../lib/base/ports/environment.js';
import type { Coordination } from './coordination.js';
import type { NativeCoordinator } from './members/coordinator.js';
import type { GroupDraft, GroupsState, GroupTable } from './table/draft.js';
import { isReserved } from './table/group-entries.js';

export interface ExpiryParts {
  readonly environment: Environment;
  readonly coordination: Coordination;
  readonly table: GroupTable;
  readonly featureLevel: () => number;
  /** 0 means that groups never expire. */
  readonly expiryMs: number;
}

/** The uses of groups that this node has seen since it began to coordinate. Times are monotonic. */
interface Term {
  readonly coordinator: NativeCoordinator;
  readonly beganMs: number;
  readonly usedMs: Map<string, number>;
  /** The groups whose last use may be later than their stored time. */
  readonly usedLately: Set<string>;
}

type Step = 'remove' | 'expire' | 'renew';

/** The stored time of use runs ahead by this part of the expiry, so that a group in use is seldom written. */
const aheadPart = 0.1;
/** A new coordinator knows no members, and after an outage stored times are old, although the consumers are about to come back. */
const returnMs = 10 * 60_000;
/** This many changes are planned in one turn of the thread that runs consensus. */
const changesAtOnce = 500;

export class Expiry {
  readonly #parts: ExpiryParts;
  #term: Term | undefined;

  constructor(parts: ExpiryParts) {
    this.#parts = parts;
  }

  /** A commit that repeats the checkpoint stores nothing, and a member may come and go between two sweeps. */
  noteUse(group: string): void {
    const term = this.#currentTerm();
    term?.usedMs.set(group, this.#parts.environment.clock.monotonicMs());
    term?.usedLately.add(group);
  }

  /** A sweep sends no message while nothing is due. */
  async sweep(): Promise<void> {
    const { coordination, table } = this.#parts;
    const term = this.#currentTerm();
    if (term === undefined) return;
    const { coordinator, usedMs, usedLately } = term;
    const state = await table.readApplied();
    const { entries } = state;
    for (const name of usedMs.keys()) {
      if (entries.hasGroup(name) || coordination.hasMembers(name)) continue;
      usedMs.delete(name);
      usedLately.delete(name);
    }
    const names = entries.groupNames();
    if (this.#expires()) for (const name of names) if (coordination.hasMembers(name)) this.noteUse(name);
    const due = names.filter((name) => this.#stepOf(term, name, state) !== undefined);
    const { signal } = coordinator;
    while (due.length > 0) {
      const some = due.splice(0, changesAtOnce);
      await Promise.all(
        some.map(async (name) => {
          const step = await coordinator.change(name, signal, (draft) => this.#plan(term, draft));
          if (step === 'renew') usedLately.delete(name);
          if (step === 'expire') this.#parts.environment.logger.info('consumer group expired', { group: name });
        }),
      );
    }
  }

  /**
   * Decides again, because the group may have been used meanwhile. A group that is too large for one change is removed
   * in several sweeps.
   */
  #plan(term: Term, draft: GroupDraft): Step | undefined {
    const step = draft.state.entries.hasGroup(draft.name) ? this.#stepOf(term, draft.name, draft.state) : undefined;
    const timeMs = draft.nowUnixMs + Math.ceil(aheadPart * this.#parts.expiryMs);
    if (step === 'renew') draft.set('used', 'until', { timeMs, tableEpoch: draft.state.epoch });
    else if (step !== undefined && !draft.removeGroup()) return undefined;
    return step;
  }

  #stepOf({ beganMs, usedMs, usedLately }: Term, name: string, state: GroupsState): Step | undefined {
    const { coordination, environment, expiryMs } = this.#parts;
    const stored = state.entries.group(name);
    const nowMs = environment.clock.monotonicMs();
    const nowUnixMs = trustedWallMs(environment.clock);
    if (stored.checkpoint.size === 0 && stored.hold.size === 0 && !isReserved(stored)) {
      // A member that waits for a topic has no lease from which a new coordinator could learn of it. Without its
      // subscription it could skip the first records.
      const mayReturn = stored.subscribed.size > 0 && !usedMs.has(name) && nowMs - beganMs <= returnMs;
      return mayReturn || coordination.hasMembers(name) ? undefined : 'remove';
    }
    if (!this.#expires() || nowUnixMs === undefined) return undefined;
    const used = stored.used.get('until');
    const untilUnixMs = used?.tableEpoch === state.epoch ? used.timeMs : undefined;
    // A time so far ahead is that of a wrong clock, or of a much longer setting.
    if (untilUnixMs === undefined || untilUnixMs > nowUnixMs + expiryMs) return 'renew';
    if (nowUnixMs <= untilUnixMs) {
      usedLately.delete(name);
      return undefined;
    }
    if (usedLately.has(name) || coordination.hasMembers(name)) return 'renew';
    const seenMs = usedMs.get(name);
    const isIdleHere =
      seenMs === undefined ? nowMs - beganMs > Math.min(expiryMs, returnMs) : nowMs - seenMs > expiryMs;
    const isOld = (unixMs: number): boolean => nowUnixMs - unixMs > expiryMs;
    if (!isIdleHere || !isOld(untilUnixMs)) return undefined;
    // A reset is a use too.
    return [...stored.checkpoint.values()].every(({ timeMs }) => isOld(timeMs)) ? 'expire' : undefined;
  }

  #expires(): boolean {
    return this.#parts.expiryMs > 0 && this.#parts.featureLevel() >= thirdFeatureLevel;
  }

  #currentTerm(): Term | undefined {
    const { coordination, environment } = this.#parts;
    const { coordinator } = coordination;
    if (this.#term?.coordinator !== coordinator) {
      const beganMs = environment.clock.monotonicMs();
      this.#term = coordinator && { coordinator, beganMs, usedMs: new Map(), usedLately: new Set() };
    }
    return this.#term;
  }
}
