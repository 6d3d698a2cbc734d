/** What a seed of the profile `merging` makes of a plan of `erasure`. */
import { RandomStream } from '../engine/random.js';
import { fairWeather } from '../network/network.js';
import type { Plan, SealingPlan, SnapshotPlan } from '../plan.js';

const kibibyte = 1024;

/**
 * The network and the elections are quick, so that a short run has many merges. The merges are slow, so that much happens while they are
 * under way. Half of the seeds erase nothing, because purges switch off the check of the collector's grace period.
 */
export function withMerging({ erasure, ...plan }: Plan): Plan {
  const random = new RandomStream(plan.seed, 'merging plan');
  const erases = plan.seed % 2 === 0;
  const clients = {
    appendsPerSecond: erases ? 3 : 12,
    recordsMax: 2,
    recordBytesMax: 40,
    walkers: 1,
    loss: 0,
    lullEveryMs: 0,
  };
  return {
    ...plan,
    ...(erases && erasure && { erasure: { ...erasure, appendEveryMs: 500, eraseEveryMs: 12_000 } }),
    ...(plan.snapshots && { snapshots: forShortRuns(plan.snapshots, random) }),
    network: fairWeather,
    disk: { ...plan.disk, syncMsMax: Math.min(5, plan.disk.syncMsMax) },
    electionTicks: 5,
    clients: { ...plan.clients, ...clients },
    streams: plan.streams.map((stream) => (stream.retentionAgeMs > 0 ? { ...stream, retentionAgeMs: 4000 } : stream)),
    sealing: drawMerges(plan.sealing as SealingPlan, random),
  };
}

function drawMerges({ firstSearchVersion, ...sealing }: SealingPlan, random: RandomStream): SealingPlan {
  // As with a quiet topic, these segments are far from full, and grow in steps.
  const isQuiet = random.chance(0.25);
  return {
    ...sealing,
    ...(firstSearchVersion !== undefined && random.chance(0.2) && { firstSearchVersion }),
    segmentBatches: isQuiet ? 1 : 2,
    segmentBytes: kibibyte * (isQuiet ? random.pick([5, 64]) : random.pick([1.25, 1.5, 2])),
    tailBatches: 4,
    intervalMs: 250,
    scrubIntervalMs: 10_000,
    mergeIntervalMs: random.pick([100, 1000]),
    mergeDelayMsMax: random.pick([300, 1000, 2500]),
    mergeStrikeChance: random.pick([0.05, 0.2]),
  };
}

/** The end of a run waits out the grace period, which must leave a snapshot the time for its requests. */
function forShortRuns(snapshots: SnapshotPlan, random: RandomStream): SnapshotPlan {
  const objects = { ...snapshots.objects, networkMsMax: Math.min(10, snapshots.objects.networkMsMax) };
  const sizes = { logBytes: 16 * kibibyte, pageSegments: random.pick([3, 5, 8]) };
  return { ...snapshots, ...sizes, objects, graceMs: 6000, collectEveryMs: 2000 };
}
