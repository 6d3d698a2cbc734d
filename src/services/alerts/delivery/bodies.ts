/** Formats alerts as JSON for Alertmanager's API v2, and in the form that Alertmanager posts to webhooks. */
import { withClassicNames } from '../common/labels.js';
import type { LabelSet, AlertNotification } from '../common/ports.js';
import type { TemplateGlobals } from '../rules/templates.js';

/** Go's zero time, which Alertmanager gives webhooks as the end of an alert that fires. */
const noEnd = '0001-01-01T00:00:00Z';

export interface PostedAlert {
  readonly labels: LabelSet;
  readonly annotations: LabelSet;
  readonly startsAt: string;
  readonly endsAt: string;
  readonly generatorURL: string;
}

/**
 * Normalizes label names and times. Alertmanager refuses an alert with invalid ones, and that alert would block the
 * others.
 */
export function postedAlert(
  notification: AlertNotification,
  { externalLabels, externalUrl }: TemplateGlobals,
): PostedAlert {
  const startsUnixMs = Math.min(notification.firedUnixMs || notification.activeUnixMs, notification.endsUnixMs);
  const lines = notification.samples.map(({ line }) => line).filter((line) => line !== '');
  const own = { value: String(notification.value), ...(lines.length === 0 ? {} : { log_lines: lines.join('\n') }) };
  return {
    labels: { ...externalLabels, ...withClassicNames(notification.labels) },
    annotations: { ...own, ...withClassicNames(notification.annotations) },
    startsAt: new Date(startsUnixMs).toISOString(),
    endsAt: new Date(notification.endsUnixMs).toISOString(),
    generatorURL: new URL(externalUrl + notification.link).href,
  };
}

/** Each alert is a group of its own: receivers close the incident of a `groupKey` when its `status` is resolved. */
export function webhookMessage(notification: AlertNotification, globals: TemplateGlobals): object {
  const alert = postedAlert(notification, globals);
  const { state: status, fingerprint } = notification;
  const pairs = Object.entries(alert.labels).map(([name, value]) => `${name}=${JSON.stringify(value)}`);
  return {
    version: '4',
    groupKey: `{}:{${pairs.sort().join(', ')}}`,
    truncatedAlerts: 0,
    status,
    receiver: 'logboom',
    groupLabels: alert.labels,
    commonLabels: alert.labels,
    commonAnnotations: alert.annotations,
    externalURL: globals.externalUrl,
    alerts: [{ status, ...alert, endsAt: status === 'resolved' ? alert.endsAt : noEnd, fingerprint }],
  };
}
