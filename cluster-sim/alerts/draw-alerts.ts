/** What a seed of the profile `alerts` adds to its plan. */
import { systemStreams } from '../../src/lib/base/shards.js';
import { RandomStream } from '../engine/random.js';
import type { Action, Plan } from '../plan.js';
import { partitionOfStream } from '../stream-places.js';

export function withAlerts(plan: Plan): Plan {
  const random = new RandomStream(plan.seed, 'alert plan');
  const hasTrueClocks = random.chance(0.6);
  const drawn = plan.actions.filter(({ kind }) => !hasTrueClocks || !kind.startsWith('clock-'));
  return {
    ...plan,
    clocks: hasTrueClocks ? plan.clocks.map(() => ({ skewMs: 0, drift: 0 })) : plan.clocks,
    actions: [...drawn, ...strikesAtEvaluator(random, plan)].sort((a, b) => a.atMs - b.atMs),
    alerts: {
      hasTrueClocks,
      shards: random.integer(1, 2),
      matchChance: random.pick([0.1, 0.5]),
      quietMs: random.pick([500, 2000, 10_000]),
      intervalMs: random.pick([1000, 2000]),
      forMs: random.pick([4000, 10_000]),
      faultChance: random.pick([0, 0.05, 0.3]),
      outageChance: random.pick([0, 0.02, 0.1]),
    },
  };
}

function strikesAtEvaluator(random: RandomStream, { partitions, durationMs }: Plan): Action[] {
  const target = { leaderOf: partitionOfStream(systemStreams.alerts, partitions) };
  const everyMs = random.pick([12_000, 30_000]);
  const actions: Action[] = [];
  for (let atMs = 5000; (atMs += Math.floor(random.exponential(everyMs))) < durationMs;) {
    const ms = random.integer(200, 5000);
    const kind = random.pick(['crash', 'power-loss', 'restart', 'pause'] as const);
    actions.push(kind === 'pause' ? { atMs, kind, target, forMs: ms } : { atMs, kind, target, downMs: ms });
  }
  return actions;
}
