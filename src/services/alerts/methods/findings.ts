/** The findings of `logboom status` about alerts. They never quote a rule's error, which may hold labels from the logs. */
import { plural } from '../../../lib/base/format.js';
import { sampleTopic } from '../../../lib/base/shards.js';
import { finding, type Finding, type NamingFinding } from '../../../server/api/index.js';
import { routingWarnings } from '../common/routing.js';
import type { AlertEngine } from '../evaluation/engine.js';
import { isActive, keys, type AlertEntries } from '../state/entries.js';
import type { Rule } from '../state/rule.js';
import { watchedBy } from './access.js';

const namedMax = 3;

function about(
  rules: readonly Rule[],
  { code, what, action }: Pick<Finding, 'code' | 'what' | 'action'>,
): NamingFinding[] {
  if (rules.length === 0) return [];
  const named = rules.slice(0, namedMax);
  const names = [...named.map(({ name }) => name), ...(rules.length > namedMax ? ['...'] : [])];
  const text = `${what} ${plural(rules.length, rules.some(({ isRecording }) => isRecording) ? 'rule' : 'alerting rule')}`;
  const details = { rules: String(rules.length) };
  const whole = finding({ code, severity: 'degraded', what: `${text}: ${names.join(', ')}`, action, details });
  const unnamed = { what: `${text}; the token may not read all of their topics` };
  return [{ ...whole, naming: { watched: named.map(watchedBy), unnamed } }];
}

export function sampleFindings({ sampleSender }: AlertEngine, { recordings }: AlertEntries): Finding[] {
  const { problem } = sampleSender;
  const loss = sampleSender.recentLoss(recordings);
  const failing =
    problem !== undefined &&
    finding({
      code: 'REMOTE_WRITE_FAILING',
      severity: 'degraded',
      what: `recording rules have ${plural(recordings.unsent, 'sample')} waiting, because ${problem}`,
      action: `Fix the cause. The samples are sent then, if ${sampleTopic} still has them.`,
      details: { waiting: String(recordings.unsent) },
    });
  const lost =
    loss !== undefined &&
    finding({
      code: 'SAMPLES_LOST',
      severity: 'degraded',
      what: `recording rules have lost ${plural(loss.count, 'sample')}: ${loss.cause}`,
      action: `Their series have gaps. If they expired, raise the retention of ${sampleTopic}.`,
      details: { samples: String(loss.count) },
    });
  return [failing, lost].filter((each) => each !== false);
}

export function alertFindings(engine: AlertEngine, entries: AlertEntries): Finding[] {
  const troubled = (trouble: 'failing' | 'missed'): Rule[] =>
    [...entries.alerts.values()]
      .filter((alert) => alert.trouble === trouble && isActive(alert))
      .flatMap(({ ruleId }) => entries.rules.get(ruleId) ?? []);
  // A silenced rule needs no receiver. The demo's rule cannot know the names of those that are configured.
  const isSilenced = ({ namespace, group, name: rule }: Rule): boolean =>
    entries.silences.has(keys.silence({ namespace, group, rule, fingerprint: '' }));
  const misrouted = [...entries.rules.values()].filter(
    (rule) => !rule.isRecording && routingWarnings(rule.labels, engine.parts.receivers).length > 0 && !isSilenced(rule),
  );
  return [
    ...about(troubled('failing'), {
      code: 'ALERT_RULE_FAILING',
      what: 'evaluation fails for',
      action:
        '`logboom alert list` shows the cause. Until it is fixed, alerts or samples may be missing, and no alert resolves.',
    }),
    ...about(troubled('missed'), {
      code: 'ALERT_RECORDS_MISSED',
      what: 'retention deleted unread records of',
      action: '`logboom alert list` names the topic. Raise its retention.',
    }),
    ...about(engine.metricRules.late, {
      code: 'ALERT_RULES_LATE',
      what: 'evaluation is more than an interval late for',
      action: 'Lengthen the intervals, narrow the slowest queries, or raise query.threads.',
    }),
    ...about(misrouted, {
      code: 'ALERT_RULE_FAILING',
      what: 'the label receiver is missing or names no configured receiver in',
      action: '`logboom alert list` says where their alerts go. Change the label, or add to alerts.receivers.',
    }),
    ...sampleFindings(engine, entries),
    ...engine.senders.flatMap((sender) => {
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
