/** What a seed of the profile `erasure` makes of a plan of `sealing`. */
import { systemStreams } from '../../src/lib/base/shards.js';
import { RandomStream } from '../engine/random.js';
import { withTiering } from '../faults/draw-sealing.js';
import type { Action, ActionKind, Plan, SnapshotPlan } from '../plan.js';
import { storedSeeds } from '../seeds/seeds.js';
import { partitionOfStream } from '../stream-places.js';

const aimed = new Set<ActionKind>(['cut', 'transfer-leader', 'replica-moves', 'node-joins', 'node-leaves']);

/** All seeds have the quick flushes and snapshots of `tiering`, and half of them its limits. */
export function withErasure(drawn: Plan): Plan {
  const random = new RandomStream(drawn.seed, 'erasure plan');
  const { tiering, snapshots, ...plan } = withFewerFaults({ ...withTiering(drawn), actions: drawn.actions }, random);
  const hasRepository = plan.nodes > 1 || random.chance(0.5);
  const isTiered = hasRepository && random.chance(0.5);
  const isStored = storedSeeds.some(({ seed, profile }) => seed === plan.seed && profile === plan.profile);
  const isPossible = ({ kind }: Action): boolean =>
    kind !== 'objects-copied' && (hasRepository || !/^objects-|^away$|snapshot$/.test(kind));
  return {
    ...plan,
    ...(hasRepository && snapshots && { snapshots: forPurges(snapshots, random) }),
    ...(isTiered && tiering && { tiering }),
    stores: { ...plan.stores, keepsDeleted: true },
    clients: { ...plan.clients, walkers: 0 },
    actions: [...plan.actions.filter(isPossible), ...strikesAtCoordinator(random, plan)].sort(
      (a, b) => a.atMs - b.atMs,
    ),
    erasure: {
      appendEveryMs: random.pick([400, 1000]),
      eraseEveryMs: random.pick([2000, 6000, 12_000]),
      retentionBytes: random.pick([500, 3000]),
      localBytes: isTiered ? random.pick([1, 4096]) : 0,
      ...(!isStored && { searchEveryMs: 500 }),
    },
  };
}

/** A purge relies on complete listings. With a grace period of seconds, the collector would do its work for it. */
function forPurges(snapshots: SnapshotPlan, random: RandomStream): SnapshotPlan {
  const graceMs = random.chance(0.7) ? 60_000 : snapshots.graceMs;
  return { ...snapshots, graceMs, objects: { ...snapshots.objects, misreadPerMillion: 0 } };
}

/** An erasure is done only when all nodes have been well for some seconds, and it must be done while faults go on too. */
function withFewerFaults(plan: Plan, random: RandomStream): Plan {
  const share = random.pick([0.03, 0.1, 0.3]);
  const { disk, membership, sealing } = plan;
  const disturbances = membership?.disturbances?.filter(() => random.chance(2 * share)) ?? [];
  return {
    ...plan,
    disk: { ...disk, crashPerMillion: Math.floor(share * disk.crashPerMillion) },
    ...(membership && { membership: { ...membership, disturbances } }),
    ...(sealing && { sealing: { ...sealing, strikeEveryMs: 15_000 / share } }),
    actions: plan.actions.filter(({ kind }) => random.chance(aimed.has(kind) ? 3 * share : share)),
  };
}

function strikesAtCoordinator(random: RandomStream, { partitions, durationMs }: Plan): Action[] {
  const target = { leaderOf: partitionOfStream(systemStreams.erasures, partitions) };
  const everyMs = random.pick([20_000, 60_000]);
  const actions: Action[] = [];
  for (let atMs = 5000; (atMs += Math.floor(random.exponential(everyMs))) < durationMs;) {
    const ms = random.integer(200, 4000);
    const kind = random.pick(['crash', 'power-loss', 'pause'] as const);
    actions.push(kind === 'pause' ? { atMs, kind, target, forMs: ms } : { atMs, kind, target, downMs: ms });
  }
  return actions;
}
