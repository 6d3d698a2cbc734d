/** Stores how far the log rules have read a shard. Most rules are at the same position, which is stored only once. */
import type { RulePosition } from '../common/queries.js';

/** The ends of the shards that had records when some rules were applied, by stream. */
export type Starts = Readonly<Record<string, RulePosition>>;

export interface StoredRulePositions {
  /** The position of each rule with an id up to `lastId`, unless `others` has it. A later rule is still at its start. */
  readonly common: RulePosition;
  readonly lastId: number;
  readonly others: Readonly<Record<number, RulePosition>>;
  /** The table's revision when this entry was stored. */
  readonly revision: number;
}

export const positionKey = ({ epoch, seq, lastAppendMs }: RulePosition): string => `${epoch}/${seq}/${lastAppendMs}`;

/** Returns undefined if the rule is at its start. */
export function storedRulePosition(
  positions: StoredRulePositions | undefined,
  ruleId: number,
): RulePosition | undefined {
  return positions === undefined || ruleId > positions.lastId
    ? undefined
    : (positions.others[ruleId] ?? positions.common);
}

/** Groups the rule ids by position, with the largest group first. */
export function byPosition(positions: ReadonlyMap<number, RulePosition>): { position: RulePosition; ids: number[] }[] {
  const groups = new Map<string, { position: RulePosition; ids: number[] }>();
  for (const [id, position] of positions) {
    const group = groups.get(positionKey(position)) ?? { position, ids: [] };
    groups.set(positionKey(position), group);
    group.ids.push(id);
  }
  return [...groups.values()].sort((a, b) => b.ids.length - a.ids.length);
}

/** @param positions must include every rule that reads the shard, up to the newest of them */
export function packPositions(
  positions: ReadonlyMap<number, RulePosition>,
  revision: number,
): StoredRulePositions | undefined {
  const [most, ...rest] = byPosition(positions);
  if (most === undefined) return undefined;
  const others = Object.fromEntries(rest.flatMap(({ position, ids }) => ids.map((id) => [id, position])));
  return { common: most.position, lastId: Math.max(...positions.keys()), others, revision };
}
