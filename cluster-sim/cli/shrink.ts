/**
 * `shrink`: leaves out of a plan what a failure does not need. A run without one of its faults goes another way from
 * there on; but a failure that comes about easily comes about again, and what is left shows what it takes.
 */
import { calmObjects } from '../faults/draw-snapshots.js';
import { calmDisk } from '../faults/make-plan.js';
import { fairWeather } from '../network/network.js';
import type { ObjectWeather, OperationCrash, Plan } from '../plan.js';
import { noStoreFaults } from '../simulated-ordered-store.js';
import { withoutNode } from './without-node.js';

export interface ShrinkOptions {
  /** Whether the failure is still there; runs the plan. */
  readonly fails: (plan: Plan) => boolean;
  /** Processes that ended by chance in the failing run: with them in its plan, each can be left out by itself. */
  readonly operationCrashes?: readonly OperationCrash[];
  readonly print: (line: string) => void;
  readonly runsMax: number;
}

/** Answers the smallest plan found. */
export function shrinkPlan(plan: Plan, options: ShrinkOptions): Plan {
  let runs = 0;
  let smallest = plan;
  const attempt = (candidate: Plan, what: string): boolean => {
    if (runs >= options.runsMax) return false;
    runs += 1;
    if (!options.fails(candidate)) return false;
    smallest = candidate;
    options.print(
      `${what}: still fails (run ${runs}, ${candidate.actions.length} actions, ${(candidate.durationMs / 1000).toFixed(0)} s)`,
    );
    return true;
  };
  const { operationCrashes = [] } = options;
  if (operationCrashes.length > 0) attempt({ ...plan, operationCrashes }, 'crashes at I/O boundaries as recorded');
  for (let before = ''; before !== JSON.stringify(smallest) && runs < options.runsMax;) {
    before = JSON.stringify(smallest);
    for (const list of ['actions', 'operationCrashes'] as const) dropParts(list, () => smallest, attempt);
    for (const [what, change] of simplifications) {
      const candidate = change(smallest);
      if (candidate !== undefined && JSON.stringify(candidate) !== JSON.stringify(smallest)) attempt(candidate, what);
    }
    for (let node = smallest.nodes; node >= 1; node -= 1) {
      const candidate = withoutNode(smallest, node);
      if (candidate !== undefined) attempt(candidate, `without node ${node}`);
    }
  }
  return smallest;
}

/** Delta debugging (Zeller and Hildebrandt, 2002): ever smaller parts of a list are left out. */
function dropParts(
  list: 'actions' | 'operationCrashes',
  current: () => Plan,
  attempt: (candidate: Plan, what: string) => boolean,
): void {
  const length = (): number => current()[list]?.length ?? 0;
  const what = list === 'actions' ? 'actions' : 'crashes at I/O boundaries';
  for (let parts = 1; parts <= length();) {
    const size = Math.ceil(length() / parts);
    let dropped = false;
    for (let from = 0; from < length();) {
      const plan = current();
      const rest = (plan[list] ?? []).filter((_, index) => index < from || index >= from + size);
      if (attempt({ ...plan, [list]: rest }, `without ${length() - rest.length} ${what}`)) dropped = true;
      else from += size;
    }
    if (!dropped || length() === 0) parts *= 2;
    if (size === 1) break;
  }
}

type Simplification = readonly [what: string, change: (plan: Plan) => Plan | undefined];

const quietDisk = { ...calmDisk, tornSectorsPerMille: 0 };

/** What chance does, all of a kind at once and then one by one. */
const simplifications: readonly Simplification[] = [
  ['nothing that only its profile does', withoutDisturbances],
  ['half the time', (plan) => ({ ...plan, durationMs: Math.ceil(plan.durationMs / 2000) * 1000 })],
  ['fair network', (plan) => ({ ...plan, network: fairWeather })],
  ...eachOf('network', {
    'no bandwidth limit': { bytesPerMs: 0 },
    'no loss': { loss: 0 },
    'no duplicates': { duplicate: 0 },
    'no reordering': { reorder: 0, reorderMsMax: 0 },
    'no replays': { replayOld: 0 },
    'a near network': { latencyMsMax: fairWeather.latencyMsMax },
  }),
  ['calm disks', (plan) => ({ ...plan, disk: quietDisk, operationCrashes: [] })],
  ['no crashes at I/O boundaries', withoutOperationCrashes],
  ...eachOf('disk', {
    'no torn sectors': { tornSectorsPerMille: quietDisk.tornSectorsPerMille },
    'no power losses at I/O boundaries': { powerLossPerMille: 0 },
    'quick disks': { operationMsMax: quietDisk.operationMsMax, syncMsMax: quietDisk.syncMsMax },
  }),
  ['calm stores', (plan) => ({ ...plan, stores: { ...noStoreFaults } })],
  ...eachOf('stores', {
    'quick writes to stores': { writeMsMax: noStoreFaults.writeMsMax },
    'quick flushes of stores': { flushMsMax: noStoreFaults.flushMsMax },
  }),
  ['exact clocks', (plan) => ({ ...plan, clocks: [] })],
  ['no snapshots', withoutSnapshots],
  ['a faithful object store', withFaithfulObjects],
  ...(Object.keys(calmObjects) as (keyof ObjectWeather)[]).map(objectsCalmIn),
  [
    'everyone sees the repository',
    (plan) => plan.snapshots && { ...plan, snapshots: { ...plan.snapshots, blind: [] } },
  ],
  ['one configuration for all nodes', withoutSettings],
  ['no client losses', (plan) => ({ ...plan, clients: { ...plan.clients, loss: 0 } })],
  ['no walkers', (plan) => ({ ...plan, clients: { ...plan.clients, walkers: 0 } })],
  ['no readers', (plan) => ({ ...plan, clients: { ...plan.clients, readers: 0 } })],
  ['no conditional appenders', (plan) => ({ ...plan, clients: { ...plan.clients, conditionalAppenders: 0 } })],
  ['no lulls', (plan) => ({ ...plan, clients: { ...plan.clients, lullMs: 0, lullEveryMs: 0 } })],
  ['one producer', (plan) => ({ ...plan, clients: { ...plan.clients, producers: 1 } })],
  ['one record an append', (plan) => ({ ...plan, clients: { ...plan.clients, recordsMax: 1, recordBytesMax: 0 } })],
  ['first stream only', (plan) => ({ ...plan, streams: plan.streams.slice(0, 1) })],
  ['one partition', onePartition],
];

/** One change of a part of the plan for each name. */
function eachOf<Part extends 'network' | 'disk' | 'stores'>(
  part: Part,
  changes: Readonly<Record<string, Partial<Plan[Part]>>>,
): readonly Simplification[] {
  return Object.entries(changes).map(([what, change]) => [
    what,
    (plan) => ({ ...plan, [part]: { ...plan[part], ...change } }),
  ]);
}

function objectsCalmIn(name: keyof ObjectWeather): Simplification {
  const calm = (plan: Plan): Plan | undefined => {
    const { snapshots } = plan;
    const objects = snapshots && { ...snapshots.objects, [name]: calmObjects[name] };
    return objects && { ...plan, snapshots: { ...snapshots, objects } };
  };
  return [`an object store that is calm in ${name}`, calm];
}

function withoutOperationCrashes(plan: Plan): Plan {
  return { ...plan, disk: { ...plan.disk, crashPerMillion: 0 }, operationCrashes: [] };
}

function withoutDisturbances(plan: Plan): Plan | undefined {
  if (plan.membership !== undefined) return { ...plan, membership: { ...plan.membership, disturbances: [] } };
  return ['churn', 'bootstrap', 'lease'].includes(plan.profile) ? { ...plan, profile: 'wired' } : undefined;
}

function withoutSettings(plan: Plan): Plan {
  const actions = plan.actions.map((action) => {
    if (action.kind !== 'rolling-restart') return action;
    const { settings: _none, ...rest } = action;
    return rest;
  });
  return { ...plan, actions };
}

function withoutSnapshots(plan: Plan): Plan {
  const { snapshots: _none, ...rest } = plan;
  return rest;
}

function withFaithfulObjects(plan: Plan): Plan | undefined {
  return plan.snapshots && { ...plan, snapshots: { ...plan.snapshots, objects: calmObjects } };
}

function onePartition(plan: Plan): Plan | undefined {
  const streams = plan.streams.filter(({ partition }) => partition === 1);
  return streams.length === 0 ? undefined : { ...plan, partitions: 1, streams };
}
