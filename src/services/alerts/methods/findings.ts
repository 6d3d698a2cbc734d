/** What `logboom status` says about alerts. It names no error of a rule, which may hold labels from the logs. */
import { plural } from '../../../lib/base/format.js';
import { finding, type Finding } from '../../../server/api/diagnosis/finding.js';
import type { Term } from '../evaluation/term.js';
import { isActive, type AlertEntries } from '../state/entries.js';

const namedMax = 3;

export function findingsOf(term: Term, entries: AlertEntries): Finding[] {
  const troubled = (code: Finding['code'], trouble: 'failing' | 'missed', what: string, action: string): Finding[] => {
    const alerts = [...entries.alerts.values()].filter((alert) => alert.trouble === trouble && isActive(alert));
    const names = alerts.flatMap(({ ruleId }) => entries.rules.get(ruleId)?.name ?? []);
    if (names.length === 0) return [];
    const some = `${names.slice(0, namedMax).join(', ')}${names.length > namedMax ? ' ...' : ''}`;
    const details = { rules: String(names.length) };
    return [
      finding({
        code,
        severity: 'degraded',
        what: `${what} ${plural(names.length, 'alerting rule')}: ${some}`,
        action,
        details,
      }),
    ];
  };
  const show = '`logboom alert list` shows the cause.';
  return [
    ...troubled(
      'ALERT_RULE_FAILING',
      'failing',
      'evaluation fails for',
      `${show} Such a rule neither fires nor resolves.`,
    ),
    ...troubled(
      'ALERT_RECORDS_MISSED',
      'missed',
      'retention deleted unread records of',
      `${show} Raise the topic's retention.`,
    ),
    ...term.senders.flatMap((sender) => {
      const { lastError, receiver } = sender;
      if (lastError === '') return [];
      const waiting = sender.waiting(entries);
      return finding({
        code: 'ALERT_RECEIVER_FAILING',
        severity: 'degraded',
        what: `receiver ${receiver.name} does not take alerts, with ${plural(waiting, 'alert')} waiting: ${lastError}`,
        action: 'Fix the cause. The alerts are kept, and sent when it answers.',
        details: { receiver: receiver.name, waiting: String(waiting) },
      });
    }),
  ];
}
