/** What a seed of the profile `operator` makes of a plan of `sealing`. */
import { RandomStream } from '../engine/random.js';
import { withTiering } from '../faults/draw-sealing.js';
import { streamPlan } from '../faults/draw-weather.js';
import type { Action, ActionKind, HoldersPlan, Mistake, Plan, SnapshotPlan, StreamPlan } from '../plan.js';
import { storedSeeds, type StoredSeed } from '../seeds/seeds.js';
import { placedByName } from '../stream-places.js';

/** These faults destroy nothing, so whatever is lost was lost by the operator or the server. */
const passing: ReadonlySet<ActionKind> = new Set<ActionKind>([
  'cut',
  'crash',
  'power-loss',
  'restart',
  'pause',
  'flush',
  'transfer-leader',
  'objects-unavailable',
  'objects-cut-off',
]);

/** No request reaches the repository later than this, apart from its way through the network. */
export const lateMsMax = 2000;

export const someOf = (random: RandomStream, actions: readonly Action[], share: number): Action[] =>
  actions.filter(({ kind }) => passing.has(kind) && random.chance(share));

/** The streams whose records the operator accounts for. */
export const keptStreams = ({ streams }: Plan): StreamPlan[] =>
  streams.filter(({ retentionBytes }) => retentionBytes === 0);

export const isTiered = (stream: string): boolean => stream.startsWith('tiered');

export function withOperator(drawn: Plan): Plan {
  const random = new RandomStream(drawn.seed, 'operator plan');
  const plan = withTiering(drawn);
  const { partitions, membership, sealing, tiering, snapshots } = plan;
  const faultShare = random.pick([0, 0.3, 1]);
  const mistakes = Array.from({ length: 2 }, () => drawMistake(random, plan.nodes));
  const restore = drawRestore(random);
  const holders = drawHolders(drawn);
  const losesEntries = plan.nodes === 3 && new RandomStream(drawn.seed, 'lost entries').chance(0.5);
  return {
    ...plan,
    ...(membership && { membership: { ...membership, applicationStreams: 0, disturbances: [] } }),
    ...(sealing && { sealing: { ...sealing, tailBatches: 1, struckSteps: [], fileDamageEveryMs: 0 } }),
    ...(tiering && { tiering: { ...tiering, objectLossEveryMs: 0 } }),
    ...(snapshots && { snapshots: forCopies(snapshots) }),
    network: { ...plan.network, bytesPerMs: 0, latencyMsMax: Math.min(5, plan.network.latencyMsMax) },
    // A copy's clocks go on where those of its original were.
    clocks: plan.clocks.map(({ skewMs }) => ({ skewMs, drift: 0 })),
    streams: [
      streamPlan('tiered', 1),
      streamPlan('tiered-too', partitions),
      streamPlan('local', partitions),
      { ...streamPlan('expiring', 1), retentionBytes: 2048 },
    ].map((stream) => placedByName(stream, partitions)),
    clients: { ...plan.clients, conditionalAppenders: 0, readers: 0, walkers: 0, lullEveryMs: 0 },
    actions: someOf(random, drawn.actions, faultShare),
    operator: {
      mistakes: [
        ...(losesEntries ? [{ kind: 'lost-entries' } as const] : []),
        ...(random.chance(0.15) ? [drawRestore(random)] : []),
        ...(holders === undefined ? mistakes : forHolders(new RandomStream(drawn.seed, 'for holders'), mistakes)),
        restore,
        ...drawLostMajority(new RandomStream(drawn.seed, 'lost majority'), restore.nodes),
        ...drawDeletion(drawn),
      ],
      faultShare,
      ...(holders && { holders }),
    },
  };
}

/** The grace period is the time in which the operator must fork. An object that is misread twice in a row would pass for lost. */
function forCopies(snapshots: SnapshotPlan): SnapshotPlan {
  const { objects } = snapshots;
  return {
    ...snapshots,
    marginEntries: 0,
    delayMs: 0,
    manifestsKept: 3,
    graceMs: 60_000,
    collectEveryMs: 10_000,
    logBytes: 8192,
    objects: {
      ...objects,
      networkMsMax: Math.min(10, objects.networkMsMax),
      happenLaterMsMax: Math.min(lateMsMax, objects.happenLaterMsMax),
      delayMsMax: Math.min(lateMsMax, objects.delayMsMax),
      misreadPerMillion: Math.min(500, objects.misreadPerMillion),
    },
  };
}

/** A stored seed runs without what its profile has gained since it was found. */
const isStoredWithout = ({ seed, profile }: Plan, feature: keyof StoredSeed): boolean =>
  storedSeeds.some((each) => each.seed === seed && each.profile === profile && each[feature] !== true);

function drawHolders(plan: Plan): HoldersPlan | undefined {
  if (isStoredWithout(plan, 'holds')) return undefined;
  const random = new RandomStream(plan.seed, 'holders');
  const shards = random.integer(1, 2);
  return {
    members: random.integer(1, 2),
    export: {
      shards,
      shardsMax: shards,
      retentionBytes: 0,
      hasHold: false,
      fileBytes: 1024,
      fileAgeMs: random.pick([1000, 5000]),
      networkMsMax: 20,
      faultChance: random.pick([0, 0.03, 0.15]),
      outageChance: 0,
    },
  };
}

/** Most mistakes take no stream back, so the holders get one of their own. */
function forHolders(random: RandomStream, mistakes: readonly Mistake[]): Mistake[] {
  const oldDisks = { kind: 'old-disks', isHot: random.chance(0.5), erases: false } as const;
  const unnoticed = { ...oldDisks, isUnnoticed: true };
  const others = [oldDisks, { kind: 'clone', erases: false }, { kind: 'needless-fork' }] as const;
  const mistake = random.chance(0.55) ? unnoticed : random.pick<Mistake>(others);
  return mistakes.toSpliced(random.integer(0, mistakes.length), 0, mistake);
}

function drawDeletion(plan: Plan): Mistake[] {
  const random = new RandomStream(plan.seed, 'deletion');
  if (isStoredWithout(plan, 'deletes') || random.chance(0.4)) return [];
  const how = random.pick(['deleted', 'replaced', 'shortened'] as const);
  const erases = random.pick(['never', 'before', 'after', 'after', 'midway'] as const);
  return [{ kind: 'deletion', how, shards: random.integer(1, 3), erases }];
}

function drawMistake(random: RandomStream, nodes: number): Mistake {
  const harmed = (): Mistake => ({
    kind: 'harmed-segments',
    copies: random.pick(['files', 'objects', 'all but one', 'all', 'all']),
  });
  const unmounted = (): Mistake => ({
    kind: 'unmounted',
    finds: random.pick(['nothing', 'another repository', 'a copy']),
    isOnAll: random.chance(0.3),
    isAtStart: random.chance(0.6),
  });
  return random.pick<Mistake>([
    { kind: 'old-disks', isHot: random.chance(0.5), erases: random.chance(0.3) },
    { kind: 'clone', erases: random.chance(0.3) },
    nodes === 1 ? { kind: 'clone', erases: false } : { kind: random.pick(['old-disk', 'cloned-node']) },
    ...(nodes === 1 ? [] : [{ kind: 'old-disk' } as const]),
    unmounted(),
    unmounted(),
    { kind: 'new-repository', isCopy: random.chance(0.5) },
    harmed(),
    harmed(),
    { kind: 'erasure', hasMatches: random.chance(0.6) },
  ]);
}

const drawRestore = (random: RandomStream): Extract<Mistake, { kind: 'restore' }> => ({
  kind: 'restore',
  nodes: random.pick([1, 3]),
  harms: random.pick(['nothing', 'segments', 'segments', 'the snapshot']),
});

function drawLostMajority(random: RandomStream, nodesBefore: number): Mistake[] {
  if (nodesBefore === 1 && random.chance(0.7)) return [];
  return [
    {
      kind: 'lost-majority',
      survivors: random.pick([1, 1, 2]),
      nodes: random.pick([1, 1, 3]),
      erases: random.chance(0.3),
    },
  ];
}
