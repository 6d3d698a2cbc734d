/** Draws the plan of a run from its seed: which nodes, which weather, which clients, and what is done to them when. */
import { withLongCuts } from '../access/draw-access.js';
import { withStore } from '../state/draw-state.js';
import { withAlerts } from '../alerts/draw-alerts.js';
import { withBadNode } from '../bad-node/draw-bad-node.js';
import { balancesLoad, withBalancing } from '../balancing/draw-balancing.js';
import { withCongestion } from '../congestion/draw-congestion.js';
import { RandomStream } from '../engine/random.js';
import { withErasure } from '../erasure/draw-erasure.js';
import { fairWeather } from '../network/network.js';
import { withOperator } from '../operator/draw-operator.js';
import { largePlan } from '../operator/large-plan.js';
import { isAboutSegments, type ClientPlan, type DiskWeather, type Plan, type Profile } from '../plan.js';
import { noStoreFaults } from '../simulated-ordered-store.js';
import { placedByName } from '../stream-places.js';
import { clusterPlan, ofWholeServer } from './cluster-plan.js';
import { drawActions } from './draw-actions.js';
import { withMerging } from './draw-merging.js';
import {
  withCloseRetention,
  withPages,
  withRareStrikes,
  withRepairsFromRepository,
  withSealing,
  withStruckInstalls,
  withTiering,
} from './draw-sealing.js';
import { calmSnapshots, drawSnapshots } from './draw-snapshots.js';
import {
  drawBandwidth,
  drawClients,
  drawClock,
  drawDisk,
  drawLulls,
  drawNetwork,
  drawStreams,
  everyKindOfStream,
  streamPlan,
} from './draw-weather.js';

const kibibyte = 1024;

export const calmDisk: DiskWeather = {
  operationMsMax: 0.1,
  syncMsMax: 1,
  tornSectorsPerMille: 100,
  crashPerMillion: 0,
  powerLossPerMille: 0,
};

export function makePlan(seed: number, profile: Profile, durationMs: number): Plan {
  return withPages(planOfProfile(seed, profile, durationMs));
}

function planOfProfile(seed: number, profile: Profile, durationMs: number): Plan {
  switch (profile) {
    case 'cluster':
      return withSealing(clusterPlan(seed, durationMs));
    case 'calm':
      return calmPlan(seed, durationMs);
    case 'congestion':
      return withCongestion(calmPlan(seed, durationMs));
    case 'large':
      return largePlan(calmPlan(seed, durationMs));
    case 'quiet':
      return quietPlan(seed, durationMs);
    case 'groups':
      if (balancesLoad(seed)) return withBalancing(withGroup({ ...calmPlan(seed, durationMs), profile }));
      return withSealing(withKafkaMembers(withGrowth(withGroup(swarmPlan(seed, durationMs, profile)))));
    case 'exports':
      return withSealing(withExport(swarmPlan(seed, durationMs, profile)));
    case 'access':
      return accessPlan(seed, durationMs);
    case 'state':
      return statePlan(seed, durationMs);
    case 'alerts':
      return withSealing(withAlerts(withFewClients(swarmPlan(seed, durationMs, profile))));
    case 'swarm':
      return withSealing(swarmPlan(seed, durationMs, profile));
    case 'sealing':
      return [withSealing, withCloseRetention, withRareStrikes, withStruckInstalls, withRepairsFromRepository].reduce(
        (plan, change) => change(plan),
        swarmPlan(seed, durationMs, profile),
      );
    case 'tiering':
      return withTiering(withSealing(swarmPlan(seed, durationMs, profile)));
    case 'erasure':
      return withErasure(withSealing(withFewClients(swarmPlan(seed, durationMs, profile))));
    case 'merging':
      return withMerging(withErasure(withSealing(withFewClients(swarmPlan(seed, durationMs, profile)))));
    case 'operator':
      return withOperator(withSealing(swarmPlan(seed, durationMs, profile)));
    case 'bad-node':
      return withBadNode(swarmPlan(seed, durationMs, profile));
    case 'wired':
    case 'bootstrap':
    case 'churn':
    case 'lease':
    case 'single':
      return swarmPlan(seed, durationMs, profile);
  }
}

/** Three nodes, three partitions, ten appends a second, a snapshot now and then, and nothing goes wrong. */
function calmPlan(seed: number, durationMs: number): Plan {
  return {
    seed,
    profile: 'calm',
    durationMs,
    nodes: 3,
    initialVoters: [1, 2, 3],
    membership: { replicationFactor: 3, applicationStreams: 0, zones: [] },
    partitions: 3,
    tickMs: 1000,
    electionTicks: 5,
    segmentBytes: 1024 * kibibyte,
    flushAgeMs: 10_000,
    lazySyncMs: 2000,
    maintenanceMs: 10_000,
    readMode: 'read-index',
    network: fairWeather,
    // Writes to the page cache and to a memtable take no time that is worth an event.
    disk: { ...calmDisk, operationMsMax: 0 },
    stores: { ...noStoreFaults, writeMsMax: 0, readMsMax: 0 },
    clocks: [],
    streams: [1, 2, 3].map((partition) => placedByName(streamPlan(`calm-${partition}`, partition), 3)),
    clients: {
      appendsPerSecond: 10,
      producers: 6,
      conditionalAppenders: 0,
      readers: 1,
      walkers: 1,
      loss: 0,
      recordsMax: 1,
      recordBytesMax: 20,
      lullMs: 0,
      lullEveryMs: 0,
    },
    snapshots: calmSnapshots,
    actions: [],
  };
}

/**
 * Swarm testing (Groce and others, 2012): each seed leaves many kinds of faults out altogether, and is hard on the rest.
 * Runs in which everything goes wrong at once find less, for one fault hides the other.
 */
function swarmPlan(seed: number, durationMs: number, profile: Exclude<Profile, 'calm' | 'cluster'>): Plan {
  const random = new RandomStream(seed, 'plan');
  const hasSpares = profile === 'churn' || profile === 'bootstrap' || isAboutSegments(profile);
  // A topic grows by itself only where further nodes and partitions can take its shards.
  const room = profile === 'groups' && hasAutomaticTopic(seed) ? 3 : 1;
  const nodes = Math.max(room, nodesOf(random, profile));
  const spares = nodes >= 4 && (hasSpares || random.chance(0.5)) ? nodes - 3 : 0;
  const partitions = Math.max(room, random.integer(1, isAboutSegments(profile) ? 2 : 3));
  const lulls = drawLulls(new RandomStream(seed, 'lulls'));
  const all = Array.from({ length: nodes }, (_, index) => index + 1);
  const drawn = {
    seed,
    profile,
    durationMs,
    nodes,
    initialVoters: random
      .shuffled(all)
      .slice(0, nodes - spares)
      .sort((a, b) => a - b),
    partitions,
    tickMs: 100,
    electionTicks: random.pick([5, 10, 10, 20]),
    segmentBytes: random.pick([64, 128, 256]) * kibibyte,
    flushAgeMs: Math.min(flushAgeOf(random.pick([1000, 5000, 20_000]), profile), lulls.lullMs > 0 ? 1000 : Infinity),
    lazySyncMs: new RandomStream(seed, 'lazy sync').pick([100, 500, 2000]),
    maintenanceMs: random.pick([2000, 5000]),
    readMode: profile === 'lease' || random.chance(0.2) ? 'lease' : 'read-index',
    network: { ...drawNetwork(random), bytesPerMs: drawBandwidth(seed) },
    disk: drawDisk(random),
    stores: {
      ...noStoreFaults,
      writeMsMax: random.pick([0.2, 2]),
      flushMsMax: random.pick([50, 400, 2000]),
    },
    clocks: all.map(() =>
      profile === 'lease' ? { skewMs: 0, drift: random.pick([-0.3, 0, 0.3]) } : drawClock(random),
    ),
    streams: isAboutSegments(profile) ? everyKindOfStream(random, partitions) : drawStreams(random, partitions),
    clients: busierFor(profile, { ...drawClients(random), ...lulls }),
  } as const;
  const snapshots = drawSnapshots(seed, profile, { nodes, durationMs, flushMsMax: drawn.stores.flushMsMax });
  const wired = { ...drawn, ...(snapshots === undefined ? {} : { snapshots }) };
  const base =
    ['swarm', 'groups', 'exports', 'alerts', 'access', 'state', 'bad-node'].includes(profile) ||
    isAboutSegments(profile)
      ? ofWholeServer(wired)
      : wired;
  return { ...base, actions: drawActions(new RandomStream(seed, 'actions'), base) };
}

/** Any other fault wakes the followers, or ends a process and its epoch with it, and so hides a follower that would sleep on. */
function quietPlan(seed: number, durationMs: number): Plan {
  const plan = swarmPlan(seed, durationMs, 'quiet');
  return {
    ...plan,
    flushAgeMs: 1000,
    network: fairWeather,
    disk: calmDisk,
    clients: { ...plan.clients, lullMs: 12_000, lullEveryMs: 20_000 },
    actions: [],
  };
}

/** The processor's time goes to the group, the export, the alerts or the erasures. */
function withFewClients(plan: Plan): Plan {
  return {
    ...plan,
    ...(plan.membership && { membership: { ...plan.membership, applicationStreams: 0 } }),
    clients: { ...plan.clients, appendsPerSecond: 2, conditionalAppenders: 0, readers: 0, walkers: 0 },
  };
}

/** Other faults often take the majority that a revocation needs, so every third seed has only the cuts. */
function accessPlan(seed: number, durationMs: number): Plan {
  const plan = seed % 3 === 1 ? { ...calmPlan(seed, durationMs), tickMs: 300 } : swarmPlan(seed, durationMs, 'access');
  return withLongCuts(withFewClients({ ...plan, profile: 'access' }));
}

/** Other faults often stop the store for most of a run, so every third seed has only the kills. */
function statePlan(seed: number, durationMs: number): Plan {
  const plan = seed % 3 === 1 ? { ...calmPlan(seed, durationMs), tickMs: 300 } : swarmPlan(seed, durationMs, 'state');
  return withSealing(withStore(withFewClients({ ...plan, profile: 'state' })));
}

function withExport(plan: Plan): Plan {
  const random = new RandomStream(plan.seed, 'export plan');
  const shards = random.integer(1, 3);
  return {
    ...withFewClients(plan),
    export: {
      shards,
      shardsMax: shards + random.integer(0, 2),
      retentionBytes: random.pick([0, 500, 2000]),
      hasHold: random.chance(0.6),
      fileBytes: random.pick([1024, 4096]),
      fileAgeMs: random.pick([1000, 5000]),
      ...(random.chance(0.3) && { recreatesAtMs: random.between(0, plan.durationMs) }),
      networkMsMax: random.pick([20, 200]),
      faultChance: random.pick([0, 0.03, 0.15]),
      outageChance: random.pick([0, 0, 0.005]),
    },
  };
}

function withGroup(plan: Plan): Plan {
  const random = new RandomStream(plan.seed, 'group plan');
  const shards = random.integer(1, 4);
  const retentionBytes = random.pick([0, 300, 1000]);
  const resetEveryMs = random.pick([0, 0, 8000, 25_000]);
  return {
    ...withFewClients(plan),
    group: {
      shards,
      shardsMax: shards + random.integer(0, 3),
      members: random.integer(1, 4),
      rawMembers: random.integer(0, 2),
      mishapEveryMs: random.pick([4000, 15_000]),
      startsAtNewest: random.chance(0.3),
      resetEveryMs,
      retentionBytes,
      // A reset may go back to records that retention has already chosen.
      hasHold: retentionBytes > 0 && resetEveryMs === 0 && random.chance(0.5),
    },
  };
}

/** A group of Kafka consumers cannot be reset while they run, and begins where they choose. */
function withKafkaMembers(plan: Plan): Plan {
  if (plan.seed % 12 !== 8 || plan.group === undefined) return plan;
  const kafkaMembers = 1 + plan.group.members;
  return {
    ...plan,
    group: { ...plan.group, members: 0, rawMembers: 0, kafkaMembers, resetEveryMs: 0, startsAtNewest: false },
  };
}

const hasAutomaticTopic = (seed: number): boolean => seed % 2 === 1;

/** Makes the group's topic automatic. Such a topic does not grow with a limit in bytes. */
function withGrowth(plan: Plan): Plan {
  if (!hasAutomaticTopic(plan.seed) || plan.group === undefined) return plan;
  const random = new RandomStream(plan.seed, 'growth plan');
  const shards = random.pick([1, 1, 1, 2]);
  const maxShards = 3;
  // A draw could leave a long range of seeds without a keyed writer.
  const growth = { maxShards, ...(plan.seed % 8 === 7 && { keyedAfterMs: random.between(0, 5000) }) };
  return {
    ...plan,
    newTopics: { shards, maxShards },
    loadRule: { sampleEveryMs: 500, busyBytesPerSecond: 1 },
    group: { ...plan.group, shards, shardsMax: maxShards + 3, retentionBytes: 0, hasHold: false, growth },
  };
}

function nodesOf(random: RandomStream, profile: Profile): number {
  if (profile === 'single') return 1;
  if (profile === 'lease' || profile === 'quiet') return random.pick([3, 5]);
  if (profile === 'bad-node') return random.pick([3, 3, 3, 5]);
  if (profile === 'bootstrap') return random.pick([3, 4, 4, 5]);
  if (profile === 'merging') return random.pick([1, 3, 3, 3, 4]);
  if (profile === 'operator') return random.pick([1, 1, 3, 3, 3]);
  if (isAboutSegments(profile)) return random.pick([1, 2, 3, 3, 3, 4, 4, 4]);
  return random.pick(profile === 'churn' ? [4, 5] : [1, 2, 3, 3, 3, 3, 3, 3, 4, 5, 5, 5]);
}

/** What is to be trimmed or released must have been flushed. */
function flushAgeOf(drawn: number, profile: Profile): number {
  return profile === 'bootstrap' || isAboutSegments(profile) ? drawn / 4 : drawn;
}

/** Logs grow fast enough that a node which is away for a while finds its entries gone. */
function busierFor(profile: Profile, clients: ClientPlan): ClientPlan {
  // Each stream has a producer, and a conditional appender brings the clients that probe the API.
  if (isAboutSegments(profile)) return { ...clients, appendsPerSecond: 10, producers: 4, conditionalAppenders: 1 };
  return profile === 'bootstrap' ? { ...clients, appendsPerSecond: 10 + clients.appendsPerSecond / 2 } : clients;
}
