/** Checks that the alerts of log rules count each matching record once, at every receiver. */
import type { AlertNotification } from '../../src/services/alerts/common/ports.js';
import type { Verdict } from '../checkers/verdict.js';
import type { LogRule } from './rules.js';

export interface MatchingRecord {
  readonly stream: string;
  readonly seq: number;
  readonly kind: string;
}

/** One time that an alert fired, as a receiver knows it. */
interface Time {
  count: number;
  isResolved: boolean;
  /** An earlier time has its records now. */
  isMerged: boolean;
}

const invariant = 'matching-records-raise-alerts';
const placeOf = ({ stream, seq }: MatchingRecord): string => `seq ${seq} of ${stream}`;

export class MatchBook {
  readonly #verdict: Verdict;
  readonly #count: (name: string) => void;
  /** By alert, the records that it must count. */
  readonly #owed = new Map<string, Set<string>>();
  /** By rule, the records that were acknowledged before it was applied. */
  readonly #history = new Map<LogRule, Set<string>>();
  /** By receiver and alert, then by the time of firing, in the order in which it heard of them. */
  readonly #heard = new Map<string, Map<number, Time>>();

  constructor(verdict: Verdict, count: (name: string) => void) {
    this.#verdict = verdict;
    this.#count = count;
  }

  precedes(rule: LogRule, record: MatchingRecord): void {
    this.#history.set(rule, (this.#history.get(rule) ?? new Set<string>()).add(placeOf(record)));
  }

  /** It was acknowledged while the rule was in force. Or the rule has read it, which is how appends without an answer count. */
  concerns(rule: LogRule, record: MatchingRecord): void {
    const [alert, place] = [`${rule} ${record.kind}`, placeOf(record)];
    const isOld = this.#history.get(rule)?.has(place) === true;
    this.#verdict.require(!isOld, invariant, () => `${rule} reads ${place}, which is older than the rule`);
    this.#owed.set(alert, (this.#owed.get(alert) ?? new Set<string>()).add(place));
  }

  heard(receiver: string, { rule, labels, state, firedUnixMs, value }: AlertNotification): void {
    const alert = `${rule} ${labels['kind']}`;
    const times = this.#heard.get(`${receiver} ${alert}`) ?? new Map<number, Time>();
    this.#heard.set(`${receiver} ${alert}`, times);
    const isInOrder = state === 'firing' || times.has(firedUnixMs);
    this.#verdict.require(
      isInOrder,
      invariant,
      () => `${receiver} hears that ${alert} resolved, but not that it fired`,
    );
    const time = times.get(firedUnixMs) ?? { count: 0, isResolved: false, isMerged: false };
    if (!times.has(firedUnixMs)) this.#count('firings of log rules heard');
    times.set(firedUnixMs, time);
    if (value > time.count) this.#merge([...times.values()], time);
    time.count = Math.max(time.count, value);
    time.isResolved ||= state === 'resolved';
    const [counted, owed] = [this.#counted(receiver, alert), this.#owed.get(alert)?.size ?? 0];
    this.#verdict.require(
      counted <= owed,
      invariant,
      () => `${receiver} has ${counted} of ${owed} records of ${alert}`,
    );
  }

  /** What the receiver has yet to hear. */
  missing(receiver: string): string | undefined {
    for (const [alert, { size }] of this.#owed) {
      const counted = this.#counted(receiver, alert);
      if (counted < size) return `${receiver} has ${counted} of ${size} records of ${alert}`;
      if (this.#times(receiver, alert).some(({ isResolved }) => !isResolved))
        return `${receiver} has not heard that ${alert} resolved`;
    }
    return undefined;
  }

  /** When many times wait for a receiver, the first takes in the next. So one that grows has the records of all that followed it. */
  #merge(times: readonly Time[], grown: Time): void {
    for (const later of times.slice(times.indexOf(grown) + 1)) later.isMerged = true;
  }

  #times(receiver: string, alert: string): Time[] {
    return [...(this.#heard.get(`${receiver} ${alert}`)?.values() ?? [])].filter(({ isMerged }) => !isMerged);
  }

  #counted(receiver: string, alert: string): number {
    return this.#times(receiver, alert).reduce((sum, { count }) => sum + count, 0);
  }
}
