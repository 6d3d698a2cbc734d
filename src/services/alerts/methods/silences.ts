/** Implements SilenceAlerts and EndSilence, on the node that leads `@alerts`. */
import { LogboomError } from '../../../lib/base/errors.js';
import { fifthFeatureLevel, requireFeatureLevel } from '../../../lib/base/feature-level.js';
import type * as messages from '../../../lib/proto/generated/logboom/v1/alerts.js';
import type { CallContext } from '../../../server/api/index.js';
import { alertLimits } from '../common/limits.js';
import { change, type EngineParts } from '../evaluation/parts.js';
import { isActive, keys, type AlertEntries, type StoredSilence } from '../state/entries.js';
import { rulesOf, type Rule } from '../state/rule.js';
import { alertsUnder, isAbout, isOver } from '../state/silences.js';
import { requireToChange } from './access.js';

const silenceMessage = ({ fingerprint, author, fromMs, untilMs }: StoredSilence): messages.Silence => ({
  fingerprint,
  author,
  fromUnixMs: fromMs,
  untilUnixMs: untilMs,
});

/** Returns the rule's silences that are in force, the longest first. */
export const shownSilences = ({ silences }: AlertEntries, rule: Rule, nowMs: number): messages.Silence[] =>
  [...silences.values()]
    .filter((silence) => isAbout(silence, rule) && !isOver(silence, nowMs))
    .sort((a, b) => b.untilMs - a.untilMs)
    .map(silenceMessage);

const quoted = (name: string): string => JSON.stringify(name.slice(0, alertLimits.nameBytes));

function notFound({ namespace, group }: messages.EndSilenceRequest, what: string): LogboomError {
  const message = `The group ${quoted(group)} of the namespace ${quoted(namespace)} has no ${what}.`;
  return new LogboomError('RULE_GROUP_NOT_FOUND', message, { facts: { namespace, group } });
}

/** @throws LogboomError RULE_GROUP_NOT_FOUND, PERMISSION_DENIED */
function requireRule(entries: AlertEntries, request: messages.EndSilenceRequest, { caller }: CallContext): void {
  const stored = entries.groups.get(keys.group(request.namespace, request.group));
  if (stored !== undefined) requireToChange(caller, stored, true);
  if (stored === undefined || !rulesOf(stored).some(({ name }) => name === request.rule))
    throw notFound(request, `rule ${quoted(request.rule)}`);
}

export async function silenceAlerts(
  parts: EngineParts,
  { durationMs, ...subject }: messages.SilenceAlertsRequest,
  context: CallContext,
): Promise<messages.Silence> {
  // An older leader would send the alerts all the same.
  requireFeatureLevel('a silence', fifthFeatureLevel, parts.featureLevel());
  if (durationMs < 1000 || durationMs > alertLimits.durationMs)
    throw new LogboomError('RULE_INVALID', 'A silence must last 1s to 365d.', { facts: { field: 'duration_ms' } });
  return change({ ...parts, signal: context.signal }, (draft) => {
    const { entries, nowMs } = draft;
    requireRule(entries, subject, context);
    const key = keys.silence(subject);
    const before = entries.silences.get(key);
    const alerts = alertsUnder(entries, subject);
    if (subject.fingerprint !== '' && before === undefined && !alerts.some(isActive))
      throw notFound(subject, `active alert ${quoted(subject.fingerprint)} of the rule ${quoted(subject.rule)}`);
    if (before === undefined && entries.silences.size >= alertLimits.silences) {
      const [used, max] = [entries.silences.size + 1, alertLimits.silences];
      const message = `The cluster would have ${used} silences, and ${max} are allowed. Silence whole rules instead.`;
      throw new LogboomError('RULE_LIMIT_REACHED', message, { facts: { limit: 'silences', used, max } });
    }
    // The alerts that have fired already must count as older, whichever node's clock has dated them.
    const fromMs = before?.fromMs ?? alerts.reduce((ms, { firedMs = 0 }) => Math.max(ms, firedMs + 1), nowMs);
    const silence = { ...subject, author: context.caller.name ?? '', fromMs, untilMs: nowMs + durationMs };
    draft.set(key, silence);
    return silenceMessage(silence);
  });
}

/** Returns whether there was such a silence. The upkeep then releases its alerts. */
export function endSilence(
  parts: EngineParts,
  subject: messages.EndSilenceRequest,
  context: CallContext,
): Promise<boolean> {
  return change({ ...parts, signal: context.signal }, (draft) => {
    requireRule(draft.entries, subject, context);
    const silence = draft.entries.silences.get(keys.silence(subject));
    if (silence === undefined || isOver(silence, draft.nowMs)) return false;
    draft.set(keys.silence(subject), { ...silence, untilMs: draft.nowMs, isEnded: true });
    return true;
  });
}
