/** A rule set as it is stored. docs/send/ingest-rules.md has the written form. */
import { systemTopics } from '../../lib/base/system-topics.js';
import type { Mask } from '../../server/pipelines/pipeline.js';

/** Each of these labels or fields must have one of its values. */
export type Condition = readonly (readonly [name: string, values: readonly string[]])[];

export interface Route {
  readonly where: Condition;
  /** The parts of the topic's name. Every second part is the name of a label or field. */
  readonly to: readonly string[];
}

export interface RuleSet {
  readonly name: string;
  readonly topics: readonly string[];
  /** Text is a pattern. */
  readonly drop: readonly (string | Condition)[];
  readonly mask: readonly Mask[];
  readonly route: readonly Route[];
  readonly maxTopics: number;
  /** The masks also cover the agent, Kafka, gRPC appends and HTTP producers. This needs feature level 5. */
  readonly allWriters?: true;
  /** Conditions and placeholders see the fields that a search sees. A set that was stored below feature level 5 sees fewer. */
  readonly seesAllFields?: true;
}

/** Only this part of a set with `allWriters` applies to those writers. */
export type MaskSet = Pick<RuleSet, 'name' | 'topics' | 'mask'>;

/** No route leads to a topic with this prefix. */
export const systemPrefix = 'logboom.';

/** A choice that ends in `*` is a prefix. */
export function isAmong(choices: readonly string[], text: string): boolean {
  for (const choice of choices)
    if (choice[choice.length - 1] === '*' ? text.startsWith(choice.slice(0, -1)) : text === choice) return true;
  return false;
}

export const appliesTo = ({ topics }: Pick<RuleSet, 'topics'>, topic: string): boolean =>
  isAmong(topics, topic) && !systemTopics.has(topic);

/** Returns whether the set has a condition or a placeholder that sees only the fields that release 0.4.0 saw. */
export const seesFewerFields = ({ drop, route, seesAllFields }: RuleSet): boolean =>
  !seesAllFields &&
  (drop.some((rule) => typeof rule !== 'string') || route.some(({ where, to }) => where.length > 0 || to.length > 1));

export const byName = (left: RuleSet, right: RuleSet): number => (left.name < right.name ? -1 : 1);
