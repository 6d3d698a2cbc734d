/** Silences, and what a receiver must be told in view of them. */
import { isTemplate } from '../common/labels.js';
import type { Receiver } from '../common/ports.js';
import { isActive, keys, stateOf, takenBy } from './entries.js';
import type { AlertEntries, StoredAlert, StoredSilence } from './entries.js';
import type { Rule } from './rule.js';

export type Addressee = Pick<Receiver, 'name' | 'takes'>;

/** A resolution waits this long for a leader that knows its receiver, which should outlast a rolling restart. */
const unknownReceiverMs = 3_600_000;

/** A silence that is over still holds alerts back until the upkeep has removed it, so that no clock decides that twice. */
export const isOver = ({ isEnded, untilMs }: StoredSilence, nowMs: number): boolean =>
  isEnded === true || untilMs <= nowMs;

export const isAbout = (
  silence: Pick<StoredSilence, 'namespace' | 'group' | 'rule'>,
  rule: Rule | undefined,
): boolean => rule?.name === silence.rule && rule.group === silence.group && rule.namespace === silence.namespace;

export function silencesOf(
  { silences }: AlertEntries,
  { namespace, group, name: rule }: Rule,
  alert: StoredAlert,
): StoredSilence[] {
  if (silences.size === 0) return [];
  return ['', alert.fingerprint].flatMap(
    (fingerprint) => silences.get(keys.silence({ namespace, group, rule, fingerprint })) ?? [],
  );
}

export function alertsUnder(
  entries: AlertEntries,
  silence: Pick<StoredSilence, 'namespace' | 'group' | 'rule' | 'fingerprint'>,
): StoredAlert[] {
  return [...entries.alerts.values()].filter(
    (alert) => ['', alert.fingerprint].includes(silence.fingerprint) && isAbout(silence, entries.ruleOf(alert)),
  );
}

/**
 * The rule's label chooses the receivers. An alert from before a change of that label does not go to the new ones,
 * because its successor has another fingerprint and would open a second incident.
 */
function isMeantFor({ takes }: Addressee, rule: Rule, alert: StoredAlert): boolean {
  if (takes === undefined) return true;
  const label = rule.labels['receiver'];
  const isFromLogs = label === undefined ? alert.labels['receiver'] === alert.source['receiver'] : isTemplate(label);
  // An alert about the rule itself gets no successor while it lasts.
  const isLasting = alert.trouble !== undefined && isActive(alert);
  return takes(rule.labels) && (isFromLogs || isLasting || takes(alert.labels));
}

/** Returns whether a resolved alert must be kept for some receiver, which may be one that only other nodes know. */
export function isAwaited(
  receivers: readonly Addressee[],
  entries: AlertEntries,
  alert: StoredAlert,
  nowMs: number,
  rule = entries.ruleOf(alert),
): boolean {
  if (receivers.some((receiver) => owedTo(receiver, entries, alert, rule))) return true;
  if (rule === undefined || Math.abs(nowMs - (alert.resolvedMs ?? 0)) >= unknownReceiverMs) return false;
  return Object.values(alert.taken).some((taken) => taken !== 'resolved');
}

/** Returns what the receiver must be told next, not counting repetitions. */
export function owedTo(
  receiver: Addressee,
  entries: AlertEntries,
  alert: StoredAlert,
  rule = entries.ruleOf(alert),
): 'firing' | 'resolved' | undefined {
  const { firedMs, resolvedMs = 0 } = alert;
  const taken = takenBy(alert, receiver.name);
  if (firedMs === undefined || rule === undefined || taken === stateOf(alert)) return undefined;
  // Whoever has heard of the firing hears of its end, even if the rule names other receivers by now.
  if (taken !== undefined && !isActive(alert)) return 'resolved';
  if (taken === undefined && !isMeantFor(receiver, rule, alert)) return undefined;
  const silences = silencesOf(entries, rule, alert);
  if (isActive(alert)) return silences.length === 0 ? 'firing' : undefined;
  const endedIn = silences.filter(({ fromMs, untilMs }) => fromMs <= resolvedMs && resolvedMs <= untilMs);
  if (endedIn.length === 0) return 'firing';
  // An attempt from before the silence may have opened an incident, although its answer was lost.
  return endedIn.some(({ fromMs }) => fromMs <= firedMs) ? undefined : 'resolved';
}
