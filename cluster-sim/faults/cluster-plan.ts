/** Plans in which the whole server runs: a cluster that is formed of some nodes, with others that join later. */
import { RandomStream } from '../engine/random.js';
import { disturbances, type Disturbance, type Plan } from '../plan.js';
import { placedByName } from '../stream-places.js';
import { noStoreFaults } from '../simulated-ordered-store.js';
import { drawActions } from './draw-actions.js';
import { drawSnapshots } from './draw-snapshots.js';
import {
  drawBandwidth,
  drawClients,
  drawClock,
  drawDisk,
  drawLulls,
  drawNetwork,
  drawStreams,
} from './draw-weather.js';

const kibibyte = 1024;

const drawDisturbances = (seed: number): readonly Disturbance[] =>
  disturbances.filter((what) => new RandomStream(seed, `has ${what}`).chance(0.4));

/** The same machines, weather and clients; the founders have a replica of every partition, and the server places them from there on. */
export function ofWholeServer(plan: Omit<Plan, 'actions'>): Omit<Plan, 'actions'> {
  const random = new RandomStream(plan.seed, 'zones');
  const zones = random.pick([1, 2, 3]);
  return {
    ...plan,
    membership: {
      replicationFactor: plan.initialVoters.length,
      applicationStreams: new RandomStream(plan.seed, 'applications').pick([0, 0, 1, 2]),
      zones: Array.from({ length: plan.nodes }, () => `zone-${random.integer(1, zones)}`),
      disturbances: drawDisturbances(plan.seed),
    },
    streams: plan.streams.map((stream) => placedByName(stream, plan.partitions)),
  };
}

export function clusterPlan(seed: number, durationMs: number): Plan {
  const random = new RandomStream(seed, 'cluster plan');
  const nodes = random.pick([3, 4, 4, 5, 5, 6]);
  const founders = random.pick([3, 3, 4, 5].filter((count) => count <= nodes));
  const partitions = random.integer(2, 6);
  const all = Array.from({ length: nodes }, (_, index) => index + 1);
  const zones = random.pick([1, 2, 3]);
  const drawn: Omit<Plan, 'actions'> = {
    seed,
    profile: 'cluster',
    durationMs,
    nodes,
    initialVoters: random
      .shuffled(all)
      .slice(0, founders)
      .sort((a, b) => a - b),
    membership: {
      replicationFactor: 3,
      applicationStreams: 2,
      zones: all.map(() => `zone-${random.integer(1, zones)}`),
      disturbances: drawDisturbances(seed),
    },
    partitions,
    tickMs: 100,
    electionTicks: random.pick([10, 10, 20]),
    segmentBytes: random.pick([64, 128, 256]) * kibibyte,
    flushAgeMs: random.pick([1000, 5000, 20_000]),
    lazySyncMs: random.pick([100, 500, 2000]),
    maintenanceMs: random.pick([2000, 5000]),
    readMode: new RandomStream(seed, 'reads').chance(0.2) ? 'lease' : 'read-index',
    network: { ...drawNetwork(random), bytesPerMs: drawBandwidth(seed) },
    disk: drawDisk(random),
    stores: { ...noStoreFaults, writeMsMax: random.pick([0.2, 2]), flushMsMax: random.pick([50, 400, 2000]) },
    clocks: all.map(() => drawClock(random)),
    streams: drawStreams(random, partitions).map((stream) => placedByName(stream, partitions)),
    clients: { ...drawClients(random), ...drawLulls(new RandomStream(seed, 'lulls')) },
  };
  const snapshots = drawSnapshots(seed, 'cluster', { nodes, durationMs, flushMsMax: drawn.stores.flushMsMax });
  const isAlone = new RandomStream(seed, 'begins alone').chance(0.2);
  const founded = isAlone ? { ...drawn, initialVoters: drawn.initialVoters.slice(0, 1) } : drawn;
  const base = snapshots === undefined ? founded : { ...founded, snapshots };
  const actions = drawActions(new RandomStream(seed, 'cluster actions'), base);
  return { ...base, actions };
}
