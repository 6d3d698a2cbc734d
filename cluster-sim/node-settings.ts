/** What operators configure of a node, and may configure otherwise on the next one. */
import { supportedFeatureLevel } from '../src/core/metadata/index.js';
import { defaultRaftLimits } from '../src/core/raft/types.js';
import { RandomStream } from './engine/random.js';
import type { NodeSettings, Plan } from './plan.js';

const kibibyte = 1024;
const mebibyte = 1024 * kibibyte;
/** The effects of one entry on the index are smaller, also where it deletes many keys. */
export const indexMemtableBytesMax = 192 * kibibyte;

/** Above all batches of simulated clients. */
const noBlobs = mebibyte;

/** Of the build that nodes are upgraded to; it is this one, too, and says that it supports one more. */
const newerFeatureLevel = supportedFeatureLevel + 1;

/** The same for all nodes, as they start first. */
export function initialSettings(plan: Omit<Plan, 'actions'>): NodeSettings {
  return {
    featureLevel: supportedFeatureLevel,
    electionTicks: plan.electionTicks,
    segmentBytes: plan.segmentBytes,
    cacheBytes: 256 * kibibyte,
    flushAgeMs: plan.flushAgeMs,
    flushBytes: 8 * mebibyte,
    dirtyBudgetBytes: 96 * mebibyte,
    // With next to none, an apply waits for the databases each time: commits run ahead of it.
    heldBytesMax: new RandomStream(plan.seed, 'held bytes').pick([1, 2 * kibibyte, 128 * kibibyte, 128 * kibibyte]),
    blobBytesMin:
      plan.profile === 'calm' ? noBlobs : new RandomStream(plan.seed, 'blobs').pick([1, 200, noBlobs, noBlobs]),
    proposalBytesMax: 64 * mebibyte,
    // The links of `congestion` are as much slower than real ones as its messages are smaller.
    messageBytesMax: plan.profile === 'congestion' ? 64 * kibibyte : defaultRaftLimits.messageBytesMax,
    inflightMessagesMax: defaultRaftLimits.inflightMessagesMax,
    inflightBytesMax: defaultRaftLimits.inflightBytesMax,
    // The writes of one group must fit the small memtables of the simulation.
    groupEntriesMax: 128,
    snapshots: plan.snapshots,
  };
}

/** For each node by itself; some stay with what they had at first. */
export function drawSettings(random: RandomStream, plan: Omit<Plan, 'actions'>): NodeSettings {
  const first = initialSettings(plan);
  if (random.chance(0.25)) return first;
  const messageBytesMax = random.pick([2 * kibibyte, 64 * kibibyte, mebibyte]);
  return {
    featureLevel: random.pick([supportedFeatureLevel, newerFeatureLevel, newerFeatureLevel]),
    // A lease lasts as long as the others' patience: it is right only where all have the same.
    electionTicks: plan.readMode === 'lease' ? plan.electionTicks : random.pick([5, 10, 20]),
    segmentBytes: random.pick([64, 128, 256]) * kibibyte,
    cacheBytes: random.pick([8, 64, 256]) * kibibyte,
    flushAgeMs: Math.min(random.pick([1000, 5000, 20_000]), Math.max(first.flushAgeMs, 1000)),
    flushBytes: random.pick([16 * kibibyte, 128 * kibibyte, 8 * mebibyte]),
    dirtyBudgetBytes: random.pick([256 * kibibyte, mebibyte, 96 * mebibyte]),
    heldBytesMax: random.pick([1, 2 * kibibyte, 128 * kibibyte]),
    // Follows what was drawn anyway: a replay then puts values elsewhere than they were.
    blobBytesMin: messageBytesMax < mebibyte ? first.blobBytesMin : 150,
    proposalBytesMax: random.pick([32 * kibibyte, mebibyte, 64 * mebibyte]),
    messageBytesMax,
    inflightMessagesMax: random.pick([2, 16, 256]),
    inflightBytesMax: random.pick([1, 16]) * messageBytesMax,
    groupEntriesMax: random.pick([1, 16, 128]),
    snapshots: plan.snapshots && {
      logBytes: random.pick([1, 3, 8]) * kibibyte,
      ageMs: random.pick([3000, 8000]),
      busyBytesPerSecond: random.pick([1, 64 * kibibyte]),
      marginEntries: random.pick([0, 5, 40]),
      delayMs: random.pick([0, 1000, 5000]),
      bootstrapHoldMs: Math.max(plan.snapshots.bootstrapHoldMs, random.pick([2000, 10_000, 40_000])),
      manifestsKept: random.pick([1, 2, 3]),
    },
  };
}

/**
 * During a flush, a store takes one buffer and one group of entries. Flushes that outlast `flushAgeMs` follow each other without a
 * pause, so with both of them tiny a node falls behind for good. With a buffer that no entry fits, each step of a client waits for a
 * flush. A real server's buffer has 16 MiB, and no setting changes that.
 */
export const appliesLittlePerFlush = ({ heldBytesMax, groupEntriesMax }: NodeSettings): boolean =>
  heldBytesMax <= 1 || (heldBytesMax <= 2 * kibibyte && groupEntriesMax <= 16);

/** Of the most patient node that there ever is. */
export function electionTicksMax({ electionTicks, actions }: Pick<Plan, 'electionTicks' | 'actions'>): number {
  let most = electionTicks;
  for (const action of actions) {
    if (action.kind !== 'rolling-restart') continue;
    for (const settings of action.settings ?? []) most = Math.max(most, settings.electionTicks);
  }
  return most;
}

/** What differs, in words. */
export function describeSettings(settings: NodeSettings, before: NodeSettings): string {
  const { snapshots, ...others } = settings;
  const old: Readonly<Record<string, number | undefined>> = { ...before.snapshots, ...before, snapshots: undefined };
  const changed = Object.entries({ ...snapshots, ...others }).filter(([name, value]) => old[name] !== value);
  return changed.map(([name, value]) => `${name} ${JSON.stringify(value)}`).join(', ');
}
