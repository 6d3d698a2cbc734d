/** The source mutants of the engine of alerts. They run in the profile `alerts`. */
import { before, replace } from './patches.js';
import type { ProvenMutant } from './sealing-mutants.js';

const follower = 'src/services/alerts/evaluation/shard-follower.ts';
const evaluator = 'src/services/alerts/evaluation/metric-evaluator.ts';

export const alertMutants = {
  'positions-advance-before-the-alert': {
    description: 'the positions of log rules are stored first, and the alerts of the records in a second change',
    provenBy: 'matching-records-raise-alerts',
    patches: [before(follower, 'await this.#store(positions, (draft) =>', 'await this.#store(positions, () => {});')],
  },
  'rule-skips-to-the-end-of-a-new-shard': {
    description: 'a log rule begins a shard that is newer than itself at the end, and not at the first record',
    provenBy: 'matching-records-raise-alerts',
    patches: [replace(follower, 'start : { epoch: end.epoch, seq: recoveredSeq }', 'start : end')],
  },
  'failed-notification-counts-as-taken': {
    description: 'an alert is not sent again after a receiver has failed to take it',
    provenBy: 'matching-records-raise-alerts',
    patches: [
      replace(
        'src/services/alerts/evaluation/sender.ts',
        '(await this.#send(notified))',
        '(await this.#send(notified), true)',
      ),
    ],
  },
  'samples-get-new-ids': {
    description: 'each attempt to append samples has an id of its own',
    provenBy: 'nodes-add-no-duplicate',
    patches: [
      replace(
        'src/services/alerts/evaluation/sample-sender.ts',
        'sender: oldest.sender ?? epoch',
        'sender: nowMsOf(this.#parts)',
      ),
    ],
  },
  'failover-resolves-alerts': {
    description: "a node ends a metric rule's alerts before it evaluates the rule for the first time",
    provenBy: 'alerts-outlast-failovers',
    patches: [
      before(
        evaluator,
        'const seriesMax = alertsMaxOf(rule);',
        'if (!this.#presenter.values.has(rule.id)) await this.#clear(rule, atMs);',
      ),
    ],
  },
  'failover-starts-for-again': {
    description: 'only the time that the evaluating node has watched counts toward `for`',
    provenBy: 'alerts-outlast-failovers',
    patches: [replace(evaluator, 'sinceOf.get(labelFingerprint(each.source)) ?? span.fromMs', 'watchedSinceMs')],
  },
  'failover-skips-samples': {
    description: 'a new leader records from the present on, and not from the last stored tick',
    provenBy: 'samples-have-no-gap-or-conflict',
    patches: [
      replace('src/services/alerts/state/ticks.ts', 'entries.recordings.ticks.get(id)?.atMs ?? appliedMs', 'undefined'),
    ],
  },
} satisfies Record<string, ProvenMutant>;
