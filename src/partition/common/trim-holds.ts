/** Why a log is not trimmed. */

/** What stays until a person changes something. */
export const standingHolds = {
  noRepository: 'no snapshot repository is configured: set snapshots.repository on every node',
  secondNode:
    'only a node alone trims to what is persisted, and a second node is known: set snapshots.repository on every node',
  unproven: "the node has not proved that it sees this leader's snapshot repository",
};
export type StandingHold = keyof typeof standingHolds;

/** Of all that holds trimming, what a person has to change and nothing else complains of; undefined: nothing. */
export function standingHold(heldBecause: string): StandingHold | undefined {
  const holds = Object.keys(standingHolds) as StandingHold[];
  return holds.find((hold) => heldBecause.includes(standingHolds[hold]));
}

export const delayed = 'trim.delayMs: ';

/** Whether there is anything that holds trimming besides time, which is as it should be and passes. */
export function isHeldUp(heldBecause: string): boolean {
  return heldBecause !== '' && !heldBecause.startsWith(delayed);
}
