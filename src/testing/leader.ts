import { setTimeout as delay } from 'node:timers/promises';
import type { LogboomClient } from '../client/index.js';
import { waitMsMax } from './launcher.js';

/** Returns the id of the node that leads a partition, and waits for an election if there is none. */
export async function leaderOf(partition: number, client: LogboomClient): Promise<number> {
  for (const untilMs = performance.now() + waitMsMax; performance.now() < untilMs;) {
    const found = (await client.cluster.partitions()).find(({ id }) => id === partition);
    // A leader that was replaced and does not know yet has the lower term.
    const leaders = (found?.replicas ?? []).filter(({ role }) => role === 'leader');
    const leader = leaders.toSorted((left, right) => right.term - left.term)[0];
    if (leader) return leader.nodeId;
    await delay(50);
  }
  throw new Error(`partition ${partition} has no leader`);
}
