/** Decides which named receivers get a rule's alerts. Only the rule's own label counts, so that no log line can choose one. */
import type { LabelSet, Receiver } from './ports.js';

const fallback = 'default';

const namesIn = ({ receiver = '' }: LabelSet): string[] =>
  receiver
    .split(',')
    .map((name) => name.trim())
    .filter((name) => name !== '');

/** The receiver `default` also stands in for a name that is not known. */
export function chosenReceivers(ruleLabels: LabelSet, known: readonly string[]): string[] {
  const names = namesIn(ruleLabels);
  return names.length === 0 ? [fallback] : names.map((name) => (known.includes(name) ? name : fallback));
}

/** Without named receivers, the label is an ordinary one, by which an Alertmanager may route. */
function unknownReceivers(ruleLabels: LabelSet, receivers: readonly Receiver[]): string[] {
  if (receivers.every(({ takes }) => takes === undefined)) return [];
  return namesIn(ruleLabels).filter((name) => !receivers.some((receiver) => receiver.name === name));
}

export function routingWarnings(ruleLabels: LabelSet, receivers: readonly Receiver[]): string[] {
  const reached = receivers.filter(({ takes }) => takes?.(ruleLabels) ?? true);
  const unknown = unknownReceivers(ruleLabels, receivers).map((name) => JSON.stringify(name));
  if (unknown.length === 0 && (reached.length > 0 || receivers.length === 0)) return [];
  const problem = unknown.length === 0 ? 'It names no receiver' : `There is no receiver ${unknown.join(' or ')}`;
  const outcome =
    reached.length === 0
      ? 'are sent nowhere'
      : `go only to ${[...new Set(reached.map(({ name, takes }) => (takes ? name : 'the receivers of all alerts')))].join(' and ')}`;
  const named = receivers.flatMap(({ name, takes }) => (takes ? name : []));
  return [`${problem}, so its alerts ${outcome}. Set its label receiver to one of ${named.join(', ')}.`];
}
