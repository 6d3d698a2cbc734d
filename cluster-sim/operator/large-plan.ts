/** The profile `large`: as many nodes as a cluster may have, and a restore onto as many. */
import { metadataLimits } from '../../src/core/metadata/index.js';
import { RandomStream } from '../engine/random.js';
import { streamPlan } from '../faults/draw-weather.js';
import type { Action, Plan } from '../plan.js';
import { placedByName } from '../stream-places.js';

const nodes = metadataLimits.nodesMax;
/** With three replicas of each, every node gets one. */
const partitions = Math.ceil(nodes / 3);

/**
 * In odd seeds all nodes form the cluster. In even seeds seven do, as under the chart, and the others join. The faults are few,
 * because the heartbeats alone grow with the square of the nodes.
 */
export function largePlan(calm: Plan): Plan {
  const { seed, durationMs } = calm;
  const random = new RandomStream(seed, 'large plan');
  const ids = Array.from({ length: nodes }, (_, index) => index + 1);
  const founders = seed % 2 === 1 ? nodes : 7;
  // No move may worsen a partition's spread over zones, so with zones a node that joins may stay without streams.
  const zones = founders === nodes ? ids.map((id) => `zone-${id % 4}`) : [];
  const actions: Action[] = [
    ...ids.slice(founders).map((node): Action => ({ atMs: 0.4 * durationMs, kind: 'node-joins', node })),
    { atMs: 0.5 * durationMs, kind: 'wipe', node: random.integer(1, founders), downMs: 1000 },
    { atMs: 0.7 * durationMs, kind: 'power-loss', target: { leaderOf: 0 }, downMs: 8000 },
    { atMs: 0.9 * durationMs, kind: 'crash', target: { leaderOf: random.integer(1, partitions) }, downMs: 2000 },
  ];
  return {
    ...calm,
    profile: 'large',
    nodes,
    partitions,
    initialVoters: ids.slice(0, founders),
    membership: { replicationFactor: 3, applicationStreams: 0, zones },
    segmentBytes: 256 * 1024,
    streams: ids
      .slice(0, partitions)
      .map((id) => placedByName(streamPlan(`${id % 2 ? 'local' : 'tiered'}-${id}`, id), partitions)),
    clients: { ...calm.clients, producers: partitions },
    sealing: {
      segmentBytes: 16 * 1024,
      segmentBatches: 8,
      tailBatches: 100,
      intervalMs: 2000,
      scrubIntervalMs: 600_000,
      mergeIntervalMs: 10_000,
      builds: 1,
      blockBytes: undefined,
      struckSteps: [],
      strikeEveryMs: 0,
      fileDamageEveryMs: 0,
      objectDamageEveryMs: 0,
    },
    actions,
    operator: { mistakes: [{ kind: 'restore', nodes, harms: 'nothing' }], faultShare: 0 },
  };
}
