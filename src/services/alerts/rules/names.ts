/** Tells recording rules from alerting rules, and checks what only they must satisfy. */
import type { AlertRule } from '../../../lib/proto/generated/logboom/v1/alerts.js';

export const ruleNameOf = (rule: AlertRule | undefined): string => rule?.record || (rule?.alert ?? '');

export function recordingProblem(rule: AlertRule, isLogQuery: boolean): string | undefined {
  if (!rule.record) return undefined;
  if (rule.alert !== '') return 'a rule has either "alert" or "record"; make two rules of it';
  if (!/^[a-zA-Z_:][\w:]*$/.test(rule.record))
    return 'the name of a metric has only letters, digits, _ and :, and begins with no digit';
  if (rule.forMs + rule.keepFiringForMs + Object.keys(rule.annotations).length > 0)
    return 'a recording rule cannot have "for", "keep_firing_for" or "annotations"; remove them';
  return isLogQuery ? 'a recording rule needs a metric query, such as sum(rate(QUERY [5m]))' : undefined;
}
