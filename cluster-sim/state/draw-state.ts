import { RandomStream } from '../engine/random.js';
import type { Plan } from '../plan.js';
import { partitionOfStream } from '../stream-places.js';

export const storeStream = 'key-value-store';

/** Returns whether this is the store's stream, or that of its snapshots. */
export const isOfStore = (stream: string): boolean => stream.startsWith(storeStream);

/** The smallest limit there is, so that a snapshot of a few keys takes several records. */
export const smallRecordLimits = { recordBytes: 1024, attributeBytesPerRecord: 1024 };

/** Kills the leader of the store's stream every few seconds, beside the faults that the plan has. */
export function withStore(plan: Plan): Plan {
  const random = new RandomStream(plan.seed, 'state plan');
  const target = { leaderOf: partitionOfStream(storeStream, plan.partitions) };
  const actions = [...plan.actions];
  for (let atMs = 8000; atMs < plan.durationMs; atMs += random.integer(6000, 16_000))
    actions.push({ atMs, kind: 'crash', target, downMs: random.integer(200, 3000) });
  return {
    ...plan,
    clients: { ...plan.clients, recordBytesMax: Math.min(plan.clients.recordBytesMax, 200) },
    actions: actions.sort((one, other) => one.atMs - other.atMs),
  };
}
