/** Turns a calm plan into one whose loads fill slow links, with so few faults that most of the run excuses no election. */
import { RandomStream } from '../engine/random.js';
import { drawActions } from '../faults/draw-actions.js';
import { calmSnapshots } from '../faults/draw-snapshots.js';
import { streamPlan } from '../faults/draw-weather.js';
import { fairWeather } from '../network/network.js';
import type { Action, ActionKind, Plan, SealingPlan, SnapshotPlan } from '../plan.js';
import { placedByName } from '../stream-places.js';

const kibibyte = 1024;
/** Slow links are filled by few bytes, which keeps a run cheap. The slowest still carries the heartbeats of all partitions. */
const ratesBytesPerMs = [60, 100, 150, 300];
/** Each round has one node that is away for a while. */
const roundMs = 60_000;
const failovers: ReadonlySet<ActionKind> = new Set<ActionKind>(['cut', 'crash', 'power-loss', 'restart', 'pause']);

export function withCongestion(calm: Plan): Plan {
  const random = new RandomStream(calm.seed, 'congestion plan');
  const nodes = random.pick([3, 4, 4]);
  const partitions = random.pick([3, 8, 8, 16]);
  const { snapshots: _calmSnapshots, ...rest } = calm;
  const plan: Plan = {
    ...rest,
    profile: 'congestion',
    nodes,
    partitions,
    tickMs: 200,
    // The timeout must cover a heartbeat's interval and a round trip through two full buffers, which gRPC alone can fill.
    electionTicks: 7,
    flushAgeMs: 2000,
    network: {
      ...fairWeather,
      ...random.pick([{}, { latencyMsMin: 5, latencyMsMax: 10 }, { latencyMsMin: 35, latencyMsMax: 40 }]),
      bufferMs: random.pick([20, 100, 200]),
    },
    streams: Array.from({ length: partitions }, (_, index) =>
      placedByName(streamPlan(`bulk-${index + 1}`, index + 1), partitions),
    ),
    clients: {
      ...calm.clients,
      // Each producer has one append under way, and hardly rests.
      producers: random.pick([16, 32]),
      appendsPerSecond: 60,
      recordsMax: 2,
      recordBytesMax: random.pick([16, 32]) * kibibyte,
      // Impatient clients send again what is still on its way.
      timeoutMs: random.pick([2000, 20_000, 20_000]),
      lullMs: random.pick([0, 8000, 12_000, 12_000]),
      lullEveryMs: 20_000,
    },
    ...(random.chance(0.6) && { snapshots: drawSnapshots(random) }),
    ...(random.chance(0.4) && { sealing }),
  };
  const actions = [drawRates, drawAbsences, drawNewcomer, drawFailovers].flatMap((draw) => draw(random, plan));
  return { ...plan, actions: actions.toSorted((one, other) => one.atMs - other.atMs) };
}

/** Logs are trimmed within an absence. */
const drawSnapshots = (random: RandomStream): SnapshotPlan => ({
  ...calmSnapshots,
  logBytes: 128 * kibibyte,
  ageMs: 8000,
  busyBytesPerSecond: 1024 * kibibyte,
  bootstrapHoldMs: random.pick([10_000, 60_000]),
  checkEveryMs: 5000,
  checkpointBytes: 256 * kibibyte,
});

/** Followers copy the files over the links. The files are plain, and so as large as their records. */
const sealing: SealingPlan = {
  segmentBytes: 128 * kibibyte,
  segmentBatches: 8,
  tailBatches: 16,
  intervalMs: 1000,
  scrubIntervalMs: 60_000,
  builds: 2,
  blockBytes: undefined,
  struckSteps: [],
  strikeEveryMs: 0,
  fileDamageEveryMs: 0,
  objectDamageEveryMs: 0,
};

/** Each direction has a rate of its own, from the start. */
function drawRates(random: RandomStream, { nodes, durationMs }: Plan): Action[] {
  const actions: Action[] = [];
  const everyMs = random.pick([3000, 15_000, 60_000]);
  for (let from = 1; from <= nodes; from += 1) {
    for (let to = 1; to <= nodes; to += 1) {
      for (let atMs = 0; atMs < durationMs && from !== to; atMs += Math.ceil(random.exponential(everyMs)))
        actions.push({ atMs, kind: 'link-rate', from, to, bytesPerMs: random.pick(ratesBytesPerMs) });
    }
  }
  return actions;
}

/** The node returns when its crash excuses nothing any more. Without the object store, it gets its snapshots over the links. */
function drawAbsences(random: RandomStream, plan: Plan): Action[] {
  const actions: Action[] = [];
  for (let fromMs = 0; fromMs < plan.durationMs; fromMs += roundMs) {
    if (random.chance(0.2)) continue;
    const target = { node: random.pick(plan.initialVoters) };
    const atMs = fromMs + random.integer(5000, 18_000);
    const downMs = random.integer(11_000, 20_000);
    actions.push({ atMs, kind: 'away', target, downMs });
    if (random.chance(0.6))
      actions.push({ atMs: atMs + downMs, kind: 'objects-cut-off', target, how: 'denied', forMs: roundMs / 2 });
  }
  return actions.filter(({ atMs }) => atMs < plan.durationMs);
}

/** Leaderships move while entries wait for the links. In every fourth seed faults also strike frames that are half sent. */
function drawFailovers(random: RandomStream, plan: Plan): Action[] {
  return drawActions(random, plan).filter(
    ({ kind }) => kind === 'transfer-leader' || (plan.seed % 4 === 0 && failovers.has(kind)),
  );
}

function drawNewcomer(random: RandomStream, { nodes, initialVoters, durationMs }: Plan): Action[] {
  if (nodes === initialVoters.length) return [];
  const atMs = Math.floor(random.between(0.2, 0.6) * durationMs);
  const joins: Action = { atMs, kind: 'node-joins', node: nodes };
  if (random.chance(0.5)) return [joins];
  return [
    joins,
    { atMs: atMs + 5000, kind: 'objects-cut-off', target: { node: nodes }, how: 'denied', forMs: roundMs },
  ];
}
