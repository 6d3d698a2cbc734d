/** The metrics of alerts. They stay at 0 on a node that has never evaluated rules. */
import { latencyBoundsSeconds, type Metrics } from '../../../lib/base/ports/metrics.js';

export type AlertMetrics = Readonly<ReturnType<typeof alertMetrics>>;

export function alertMetrics(metrics: Metrics) {
  return {
    rules: metrics.gauge(
      'logboom_alert_rules',
      'Alerting and recording rules that this node evaluates, by health: ok, err or unknown.',
    ),
    alerts: metrics.gauge(
      'logboom_alert_active',
      'Alerts of the rules that this node evaluates, by state: pending or firing.',
    ),
    waiting: metrics.gauge(
      'logboom_alert_waiting',
      'Alerts whose firing or resolution a receiver has not taken yet, by receiver.',
    ),
    evaluations: metrics.counter(
      'logboom_alert_evaluations_total',
      'Evaluations of rules with a metric query, by outcome: ok, failed, or skipped because they were too late to be made up.',
    ),
    evaluationSeconds: metrics.histogram(
      'logboom_alert_evaluation_duration_seconds',
      'Duration of the evaluations of rules with a metric query.',
      latencyBoundsSeconds,
    ),
    delaySeconds: metrics.histogram(
      'logboom_alert_evaluation_delay_seconds',
      'How long after it was due the evaluation of a rule with a metric query began.',
      [0.25, 0.5, 1, 2.5, 5, 10, 30, 60, 300],
    ),
    notifications: metrics.counter(
      'logboom_alert_notifications_total',
      'Attempts to send alerts, by receiver and outcome: ok or failed.',
    ),
    missedRecords: metrics.counter(
      'logboom_alert_missed_records_total',
      'Records that retention deleted before the rules with a log query had read them.',
    ),
    dropped: metrics.counter(
      'logboom_alert_dropped_total',
      'Resolved alerts that were dropped because too many waited for a receiver.',
    ),
    series: metrics.gauge('logboom_alert_recorded_series', 'Series of the recording rules that this node evaluates.'),
    unsent: metrics.gauge('logboom_alert_samples_waiting', 'Samples of recording rules that wait for remote write.'),
    samples: metrics.counter(
      'logboom_alert_samples_total',
      'Samples of recording rules, by outcome: sent, refused by the destination, expired unsent, or dropped with their series.',
    ),
    sendFailures: metrics.counter(
      'logboom_alert_remote_write_failures_total',
      'Failed attempts to send samples, which are repeated.',
    ),
  };
}
