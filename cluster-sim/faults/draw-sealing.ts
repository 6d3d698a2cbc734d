/** How a seed's nodes seal. It is drawn from a stream of its own, after all else. */
import { RandomStream } from '../engine/random.js';
import { fairWeather } from '../network/network.js';
import { isAboutSegments, sealingSteps, type ActionKind, type Plan, type SealingPlan } from '../plan.js';
import { storedSeeds } from '../seeds/seeds.js';

const kibibyte = 1024;
const quickSnapshots = {
  ageMs: 3000,
  busyBytesPerSecond: 64 * kibibyte,
  recordsChunkBytes: 16 * kibibyte,
  indexChunkBytes: 4 * kibibyte,
};
const aimed = new Set<ActionKind>(['objects-unavailable', 'objects-damage', 'wipe', 'power-loss', 'replica-moves']);

export function withSealing(plan: Plan): Plan {
  const random = new RandomStream(plan.seed, 'sealing');
  if (!isAboutSegments(plan.profile) && (isFromBeforeSealing(plan) || random.chance(0.25))) return plan;
  const drawn = drawSealing(random, plan);
  const stored = storedSeeds.find(({ seed, profile }) => seed === plan.seed && profile === plan.profile);
  const merges = stored === undefined || stored.merges === true;
  // With merging, the least limit would seal each batch by itself, which makes a run slow.
  const tailBatches = Math.max(drawn.tailBatches, 2 * drawn.segmentBatches);
  const sealing = merges ? { ...drawn, tailBatches, mergeIntervalMs: random.pick([1000, 5000]) } : drawn;
  const isOutdated = isAboutSegments(plan.profile) && (stored ? stored.reindexes === true : plan.seed % 3 !== 0);
  return { ...plan, sealing: isOutdated ? { ...sealing, firstSearchVersion: 1 } : sealing };
}

/** In every third new seed about segments, a handful of them fill a manifest's page. */
export function withPages(plan: Plan): Plan {
  const { seed, profile, snapshots } = plan;
  const isStored = storedSeeds.some((stored) => stored.seed === seed && stored.profile === profile);
  const random = new RandomStream(seed, 'pages');
  if (snapshots === undefined || isStored || !isAboutSegments(profile) || !random.chance(1 / 3)) return plan;
  return { ...plan, snapshots: { ...snapshots, pageSegments: random.pick([3, 5, 8]) } };
}

/**
 * Retention seldom passes into a segment between its beginning and its seal. In every tenth seed it follows the appends closely and in
 * small steps, records expire at about the age at which they are sealed, and the copies are slow. It has fewer faults, so that appends flow.
 */
export function withCloseRetention(plan: Plan): Plan {
  const { sealing } = plan;
  if (sealing === undefined || plan.seed % 10 !== 0) return plan;
  const random = new RandomStream(plan.seed, 'close retention');
  const retentionAgeMs = 500 * (sealing.segmentBatches + 1);
  return {
    ...plan,
    maintenanceMs: 200,
    clients: { ...plan.clients, lullEveryMs: 0, loss: 0 },
    network: fairWeather,
    disk: { ...plan.disk, crashPerMillion: 0 },
    actions: plan.actions.filter(() => random.chance(0.1)),
    streams: plan.streams.map((stream) => (stream.retentionAgeMs > 0 ? { ...stream, retentionAgeMs } : stream)),
    // Such short-lived records are sealed only when the partition has too many batches.
    sealing: { ...sealing, tailBatches: 1, struckSteps: [], copyDelayMsMax: 300 },
  };
}

/** Strikes at the other steps hold sealing up, so these are seldom reached. Every tenth seed strikes only them, and often, among few other faults. */
export function withRareStrikes(plan: Plan): Plan {
  const { sealing, snapshots } = plan;
  if (sealing === undefined || plan.seed % 10 !== 5) return plan;
  const random = new RandomStream(plan.seed, 'rare strikes');
  return {
    ...withQuickFlushes(plan),
    ...(snapshots && { snapshots: { ...snapshots, ...quickSnapshots } }),
    actions: plan.actions.filter(() => random.chance(0.25)),
    sealing: { ...sealing, struckSteps: ['copy', 'upload', 'sweep', 'install'], strikeEveryMs: 8000 },
  };
}

/** An install needs a snapshot with segments, a trim and a lost disk, which other faults seldom let come together. Every tenth seed aims at it. */
export function withStruckInstalls(plan: Plan): Plan {
  const { sealing, snapshots } = plan;
  if (sealing === undefined || snapshots === undefined || plan.seed % 10 !== 3) return plan;
  const random = new RandomStream(plan.seed, 'struck installs');
  const wipes = [0.4, 0.6, 0.8].map(
    (share, at) => ({ atMs: share * plan.durationMs, kind: 'wipe', node: at + 1, downMs: 500 }) as const,
  );
  return {
    ...withQuickFlushes(plan),
    snapshots: { ...snapshots, ...quickSnapshots, blind: [], marginEntries: 0, delayMs: 0 },
    actions: [...plan.actions.filter(() => random.chance(0.1)), ...wipes].sort((a, b) => a.atMs - b.atMs),
    sealing: { ...sealing, struckSteps: ['install'], strikeEveryMs: 8000 },
  };
}

/** A single node can lose a file only after a snapshot has its segment, which other faults seldom allow. So it has fewer of them. */
export function withRepairsFromRepository(plan: Plan): Plan {
  const { sealing, snapshots } = plan;
  if (sealing === undefined || snapshots === undefined || plan.nodes > 1) return plan;
  const random = new RandomStream(plan.seed, 'repairs from the repository');
  return {
    ...withQuickFlushes(plan),
    snapshots: { ...snapshots, ...quickSnapshots },
    actions: plan.actions.filter(() => random.chance(0.25)),
    sealing: { ...sealing, fileDamageEveryMs: 3000 },
  };
}

const withQuickFlushes = (plan: Plan): Plan => ({
  ...plan,
  flushAgeMs: 500,
  maintenanceMs: 1000,
  stores: { ...plan.stores, flushMsMax: Math.min(400, plan.stores.flushMsMax) },
});

/**
 * A file goes only after a seal, a flush, a release and a snapshot, so these come soon, and most seeds have fewer faults than `sealing`.
 * All nodes see the same repository: what one of them leaves only in a repository of its own, the others cannot read.
 */
export function withTiering(plan: Plan): Plan {
  const random = new RandomStream(plan.seed, 'tiering');
  const sizes = [1, 1, 2 * kibibyte, 10 * kibibyte];
  const share = random.pick([0.1, 0.25, 0.25, 0.7]);
  return {
    ...withQuickFlushes(plan),
    clients: { ...plan.clients, walkers: 2, lullEveryMs: random.chance(0.7) ? 0 : plan.clients.lullEveryMs },
    ...(plan.snapshots && { snapshots: { ...plan.snapshots, ...quickSnapshots, blind: [] } }),
    ...(plan.sealing && { sealing: { ...plan.sealing, intervalMs: 100, strikeEveryMs: 40_000 } }),
    actions: plan.actions.filter(
      ({ kind }) => kind !== 'objects-copied' && random.chance(aimed.has(kind) ? 0.7 : share),
    ),
    tiering: {
      limits: [
        { localAgeMs: 0, localBytes: random.pick(sizes) },
        { localAgeMs: random.pick([1, 5000, 15_000]), localBytes: 0 },
        { localAgeMs: random.pick([10_000, 3_600_000]), localBytes: random.pick([...sizes, 1024 * kibibyte]) },
      ],
      changeEveryMs: random.pick([1500, 5000, 20_000]),
      objectLossEveryMs: random.pick([0, 700, 2000, 5000]),
    },
  };
}

/** Such a seed would take another course with sealing, and miss the bug that it is kept for. */
const isFromBeforeSealing = ({ seed, profile }: Plan): boolean =>
  storedSeeds.some((stored) => stored.seed === seed && stored.profile === profile && stored.seals !== true);

function drawSealing(random: RandomStream, { profile, durationMs, clients }: Plan): SealingPlan {
  const presses = isAboutSegments(profile);
  // A longer run has larger segments rather than more of them, which the simulated disk is slow with.
  const scale = Math.max(1, Math.round(durationMs / 60_000));
  const segmentBatches = scale * random.pick(presses ? [2, 3, 6] : [6, 12]);
  const batchWeight = 300 + ((1 + clients.recordsMax) * clients.recordBytesMax) / 4;
  const sometimes = (everyMs: number): number => (random.chance(presses ? 0.7 : 0.3) ? everyMs : 0);
  const steps = sealingSteps.filter((step) => step !== 'eviction' || profile === 'tiering');
  return {
    segmentBatches,
    segmentBytes: Math.max(kibibyte, Math.floor(segmentBatches * batchWeight * random.pick([0.8, 8]))),
    tailBatches: random.pick([1, 1, 2 * segmentBatches, 100_000]),
    intervalMs: random.pick(presses ? [100, 300, 1000] : [500, 1000]),
    scrubIntervalMs: scale * random.pick([5000, 30_000]),
    builds: random.pick([1, 2, 4]),
    blockBytes: random.chance(presses ? 0.8 : 0.2) ? random.pick([1, 16]) * kibibyte : undefined,
    struckSteps: steps.filter(() => random.chance(presses ? 0.5 : 0.15)),
    strikeEveryMs: presses ? random.pick([15_000, 40_000]) : 60_000,
    fileDamageEveryMs: sometimes(presses ? 3000 : 30_000),
    objectDamageEveryMs: sometimes(presses ? 8000 : 60_000),
  };
}
