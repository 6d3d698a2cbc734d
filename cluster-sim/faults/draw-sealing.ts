/** How a seed's nodes seal. It is drawn from a stream of its own, after all else. */
import { RandomStream } from '../engine/random.js';
import { sealingSteps, type Plan, type SealingPlan } from '../plan.js';
import { storedSeeds } from '../seeds/seeds.js';

const kibibyte = 1024;

export function withSealing(plan: Plan): Plan {
  const random = new RandomStream(plan.seed, 'sealing');
  if (plan.profile !== 'sealing' && (isFromBeforeSealing(plan) || random.chance(0.25))) return plan;
  return { ...plan, sealing: drawSealing(random, plan) };
}

/** Such a seed would take another course with sealing, and miss the bug that it is kept for. */
const isFromBeforeSealing = ({ seed, profile }: Plan): boolean =>
  storedSeeds.some((stored) => stored.seed === seed && stored.profile === profile && stored.seals !== true);

function drawSealing(random: RandomStream, { profile, durationMs, clients }: Plan): SealingPlan {
  const presses = profile === 'sealing';
  // A longer run has larger segments rather than more of them, which the simulated disk is slow with.
  const scale = Math.max(1, Math.round(durationMs / 60_000));
  const segmentBatches = scale * random.pick(presses ? [2, 3, 6] : [6, 12]);
  const batchWeight = 300 + ((1 + clients.recordsMax) * clients.recordBytesMax) / 4;
  const sometimes = (everyMs: number): number => (random.chance(presses ? 0.7 : 0.3) ? everyMs : 0);
  return {
    segmentBatches,
    segmentBytes: Math.max(kibibyte, Math.floor(segmentBatches * batchWeight * random.pick([0.8, 8]))),
    tailBatches: random.pick([1, 1, 2 * segmentBatches, 100_000]),
    intervalMs: random.pick(presses ? [100, 300, 1000] : [500, 1000]),
    scrubIntervalMs: scale * random.pick([5000, 30_000]),
    builds: random.pick([1, 2, 4]),
    blockBytes: random.chance(presses ? 0.8 : 0.2) ? random.pick([1, 16]) * kibibyte : undefined,
    struckSteps: sealingSteps.filter(() => random.chance(presses ? 0.5 : 0.15)),
    strikeEveryMs: presses ? random.pick([15_000, 40_000]) : 60_000,
    fileDamageEveryMs: sometimes(presses ? 3000 : 30_000),
    objectDamageEveryMs: sometimes(presses ? 8000 : 60_000),
  };
}
