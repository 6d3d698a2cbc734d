import { RandomStream } from '../engine/random.js';
import type { Plan } from '../plan.js';

/** Chance alone seldom cuts a node off for as long as an unconfirmed change and its deadline take. */
export function withLongCuts(plan: Plan): Plan {
  const random = new RandomStream(plan.seed, 'access plan');
  const nodes = Array.from({ length: plan.nodes }, (_, index) => index + 1);
  const actions = [...plan.actions];
  // The first cut leaves the cluster time to form.
  for (let atMs = 20_000; atMs < plan.durationMs; atMs += random.integer(22_000, 30_000)) {
    const topology = random.pick(['isolate', 'isolate', 'deaf', 'mute'] as const);
    actions.push({ atMs, kind: 'cut', topology, order: random.shuffled(nodes), forMs: random.integer(10_000, 18_000) });
  }
  return { ...plan, actions: actions.sort((one, other) => one.atMs - other.atMs) };
}
