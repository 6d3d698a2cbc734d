/** Strikes a node in the moment in which it takes a step of sealing: chance alone would seldom hit those few milliseconds. */
import { isLogboomError } from '../../src/lib/base/errors.js';
import { replicaOn, type SegmentChecker } from '../checkers/segment-checker.js';
import type { RandomStream } from '../engine/random.js';
import { cutsOf } from '../network/topologies.js';
import type { Cluster } from '../nodes/cluster.js';
import type { SimulatedNode } from '../nodes/simulated-node.js';
import type { SealingPlan, SealingStep } from '../plan.js';
import type { DiskFault } from '../simulated-disk.js';

type Blow = 'crash' | 'depose' | 'full' | 'stays full' | 'error' | 'stall';

const noSpace: DiskFault = { kind: 'fail', code: 'ENOSPC' };
const ofFiles: readonly Blow[] = ['crash', 'crash', 'full', 'error', 'stall'];
const blowsAt: Readonly<Record<SealingStep, readonly Blow[]>> = {
  begin: ['crash', 'depose'],
  write: [...ofFiles, 'depose'],
  copy: [...ofFiles, 'stays full', 'stays full', 'stays full'],
  rename: ['crash', 'crash', 'error', 'stall'],
  seal: ['crash', 'depose'],
  release: ['crash'],
  sweep: ['crash', 'crash', 'error'],
  upload: ['crash', 'depose'],
  install: [...ofFiles, 'crash', 'crash'],
  eviction: ['crash', 'crash', 'error', 'stall'],
};

interface Moment {
  readonly step: SealingStep | 'merge';
  readonly node: SimulatedNode;
  readonly partitionId: number;
}

export class SealingStrikes {
  readonly #cluster: Cluster;
  readonly #random: RandomStream;
  /** Until then a node has room for its log and its store, but for no copy. So it applies seals without having their files. */
  readonly #fullUntilMs = new Map<SimulatedNode, number>();

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    this.#random = cluster.random('sealing strikes');
  }

  run(segments: SegmentChecker, plan: SealingPlan): void {
    const { struckSteps, strikeEveryMs, copyDelayMsMax } = plan;
    segments.onMerge = (node, partitionId) => this.#disturbMerge({ step: 'merge', node, partitionId }, plan);
    const { world } = this.#cluster;
    // Few runs install a snapshot more than once or twice.
    const nextMs = (step: SealingStep): number =>
      world.nowMs + this.#random.exponential(strikeEveryMs / (step === 'install' ? 10 : 1));
    const dueMs = new Map(struckSteps.map((step) => [step, nextMs(step)]));
    segments.onStep = (step, node, partitionId) => {
      if (!this.#cluster.faultsOn) return undefined;
      if (step === 'copy' && world.nowMs < (this.#fullUntilMs.get(node) ?? 0)) return noSpace;
      if (world.nowMs < (dueMs.get(step) ?? Infinity)) {
        if (step !== 'copy' || copyDelayMsMax === undefined) return undefined;
        return { kind: 'delay', delayMs: this.#random.between(0, copyDelayMsMax) };
      }
      dueMs.set(step, nextMs(step));
      return this.#strike(this.#random.pick(blowsAt[step]), { step, node, partitionId });
    };
  }

  /** Returns the time that the build takes. The blow comes during the build, or as the file is copied and sealed. */
  #disturbMerge(moment: Moment, { mergeDelayMsMax, mergeStrikeChance = 0 }: SealingPlan): number {
    const [random, { world, faultsOn, plan }] = [this.#random, this.#cluster];
    if (!faultsOn || mergeDelayMsMax === undefined) return 0;
    const delayMs = random.chance(0.5) ? random.between(0, mergeDelayMsMax) : 0;
    if (random.chance(mergeStrikeChance)) {
      const sealMs = 4 * (plan.disk.syncMsMax + plan.network.latencyMsMax);
      const atMs = random.pick([0, delayMs, delayMs]) + random.between(0, sealMs);
      world.after(atMs, () => void this.#strike(random.pick(['crash', 'depose']), moment));
    }
    return delayMs;
  }

  #strike(blow: Blow, moment: Moment): DiskFault | undefined {
    const cluster = this.#cluster;
    cluster.note(moment.node.id, `p${moment.partitionId}: is struck at the ${moment.step} of a segment: ${blow}`);
    switch (blow) {
      case 'full':
        cluster.count('segments that met a full disk');
        return noSpace;
      case 'stays full':
        cluster.count('followers that had no room for segments');
        this.#fullUntilMs.set(moment.node, cluster.world.nowMs + this.#random.between(5000, 30_000));
        return noSpace;
      case 'error':
        cluster.count('segments that met a disk error');
        return { kind: 'fail', code: 'EIO' };
      case 'stall':
        cluster.count('segments that met a stalled disk');
        return { kind: 'delay', delayMs: this.#random.between(500, 10_000) };
      case 'crash':
        this.#soon(() => this.#crash(moment));
        return undefined;
      case 'depose':
        if (moment.step === 'upload') this.#holdUploads(moment.node);
        this.#soon(() => this.#depose(moment));
        // The deposed leader writes its file when another has long aborted the segment.
        return moment.step === 'write' ? { kind: 'delay', delayMs: this.#random.between(0, 5000) } : undefined;
    }
  }

  /** In the middle of the step's operation, or of one of the next few. */
  #soon(strike: () => void): void {
    const { world, plan } = this.#cluster;
    const delayMs = this.#random.pick([0, plan.disk.operationMsMax, 3 * plan.disk.syncMsMax]) * this.#random.fraction();
    world.after(delayMs, () => this.#cluster.faultsOn && strike());
  }

  #crash({ step, node }: Moment): void {
    if (node.state === 'down') return;
    const kind = this.#random.pick(['process', 'power'] as const);
    this.#cluster.count(`crashes at a segment's ${step}`);
    this.#cluster.count(kind === 'power' ? 'power losses while sealing' : 'kills while sealing');
    node.crash(kind, this.#random.between(50, 2000));
  }

  /** They arrive when its successor has uploaded the same segments, or collects garbage. */
  #holdUploads({ repository }: SimulatedNode): void {
    repository?.delay('put', 2 * (this.#cluster.plan.snapshots?.graceMs ?? 0), 100);
    this.#cluster.count('late uploads of segments');
  }

  /** By a transfer, or by a cut: then it goes on for a while as if it led. */
  #depose({ node, partitionId }: Moment): void {
    const { world, network, nodes, plan } = this.#cluster;
    const replica = replicaOn(node, partitionId);
    const others = replica?.confState.voters.filter((voter) => voter !== replica.replicaId) ?? [];
    if (replica?.isLeader !== true || others.length === 0) return;
    this.#cluster.count('sealers deposed');
    if (this.#random.chance(0.5)) {
      const order = [node, ...nodes.filter((other) => other !== node)].map(({ id }) => id);
      world.after(this.#random.between(2, 4) * plan.electionTicks * plan.tickMs, network.cut(cutsOf('isolate', order)));
      return;
    }
    try {
      replica.group.transferLeader(this.#random.pick(others));
    } catch (error) {
      if (!isLogboomError(error)) throw error;
    }
  }
}
