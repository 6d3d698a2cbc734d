/** Writes the state changes of alerts to the change topic, where users can search them. */
import { alertTopic } from '../../lib/base/shards.js';
import type { OwnRecord, OwnTopics } from '../../server/api/topics/own-topics.js';
import type { StateChange } from './state/entries.js';

export const appendChanges = (
  ownTopics: OwnTopics,
  changes: readonly StateChange[],
  signal: AbortSignal,
): Promise<void> => ownTopics.append({ topic: alertTopic, records: changes.map(recordOf) }, signal);

function recordOf({ timeMs, ...change }: StateChange): OwnRecord {
  const { state, rule, namespace, group } = change;
  const level = state === 'firing' ? 'warn' : 'info';
  const line = {
    time: new Date(timeMs).toISOString(),
    level,
    message: `${change.labels['alertname']} is ${state}`,
    ...change,
  };
  return { line: JSON.stringify(line), attributes: { state, rule, rule_namespace: namespace, rule_group: group } };
}
