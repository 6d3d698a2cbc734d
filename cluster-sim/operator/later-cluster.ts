/**
 * A cluster that begins with disks that are not empty: a backup, a clone, or a restore. It has a network of its own, and shares the
 * bucket. The checkers of Raft need a log from its first entry, so here only the replicas' states are compared.
 */
import type { ReplicaObserver, ReplicaStart } from '../../src/core/partition/index.js';
import { historiesOf } from '../../src/core/metadata/index.js';
import type { WireMessage } from '../../src/core/raft/types.js';
import { StreamsStateMachine } from '../../src/core/streams/index.js';
import { isLogboomError } from '../../src/lib/base/errors.js';
import { contentDigest } from '../checkers/content-digest.js';
import type { KnownSegment } from '../checkers/history-book.js';
import { replicaOn } from '../checkers/segment-checker.js';
import { tinySegmentTable, type ObservedMachine } from '../clients/observed-machine.js';
import type { ExportLocations } from '../exports/export-world.js';
import { drawActions } from '../faults/draw-actions.js';
import { Nemesis } from '../faults/nemesis.js';
import type { StoredObject } from '../memory-object-store.js';
import { Cluster } from '../nodes/cluster.js';
import type { SimulatedNode } from '../nodes/simulated-node.js';
import type { Plan } from '../plan.js';
import { someOf } from './draw-operator.js';

/** By partition. */
export type Lsns = ReadonlyMap<number, number>;

export interface LaterClusterParts {
  readonly earlier: Cluster;
  /** The first cluster of a run is number 1. */
  readonly number: number;
  readonly nodes: number;
  readonly bucket: Map<string, StoredObject>;
  readonly exportLocations: ExportLocations;
  /** The cluster whose disks were copied, and where its logs ended then. */
  readonly origin: { readonly cluster: LaterCluster; readonly lsns: Lsns } | undefined;
  /** A clone gets addresses of its own, and a backup that is put back has those of its origin. */
  readonly isClone: boolean;
  readonly changes?: Partial<Plan> | undefined;
}

export interface StreamSegment extends KnownSegment {
  readonly stream: string;
}

const stopped = 'stopped by the operator';
const faultsMsMax = 40_000;

export class LaterCluster extends Cluster {
  readonly name: string;
  readonly madeAtMs: number;
  /** By partition: the highest LSN that any log has had. */
  readonly lastLsns = new Map<number, number>();
  /** By partition: the replica that comes from another history. Only it may differ from the others, and be fenced. */
  forkedReplicas: ReadonlyMap<number, number | undefined> = new Map();
  onTrim: (partitionId: number, trimPoint: number) => void = () => {};
  onSent: (partitionId: number, message: WireMessage) => void = () => {};
  readonly #installation: number;
  readonly #origin: LaterClusterParts['origin'];
  readonly #nemesis = new Nemesis(this);
  /** By partition and LSN. */
  readonly #stateHashes = new Map<string, string>();
  #prefixes: readonly string[] = [];
  #periods = 0;

  constructor({ earlier, number, nodes, bucket, exportLocations, origin, isClone, changes }: LaterClusterParts) {
    const { plan, verdict } = earlier;
    super({
      ...earlier.parts,
      plan: {
        ...plan,
        ...changes,
        ...(plan.operator?.holders && { export: plan.operator.holders.export }),
        // No two clusters draw the same random numbers.
        seed: (plan.seed % 2 ** 32) + number * 2 ** 32,
        nodes,
        initialVoters: Array.from({ length: nodes }, (_, index) => index + 1),
        ...(plan.membership && { membership: { ...plan.membership, replicationFactor: Math.min(3, nodes) } }),
      },
      inherited: { verdict, bucket, exportLocations },
    });
    this.name = `cluster ${number}`;
    this.madeAtMs = this.world.nowMs;
    this.#origin = origin;
    const inherited = origin === undefined ? 0 : origin.cluster.#installation;
    this.#installation = isClone ? number : inherited;
    for (const program of this.nodes.flatMap(({ memberProgram }) => memberProgram ?? [])) {
      program.installation = this.#installation;
      if (isClone) program.receivers.original = inherited;
    }
    for (const node of this.nodes) node.keptDown = stopped;
  }

  /** The prefixes of its histories in the repository, the current one first. */
  get prefixes(): readonly string[] {
    for (const { memberProgram } of this.nodes) {
      const state = memberProgram?.member?.view.state;
      if (state !== undefined && historiesOf(state).length > this.#prefixes.length) this.#prefixes = historiesOf(state);
    }
    return this.#prefixes;
  }

  get partitionIds(): number[] {
    return Array.from({ length: this.plan.partitions }, (_, index) => index + 1);
  }

  /** The live segments, as the replica that is furthest ahead has them. */
  get liveSegments(): StreamSegment[] {
    return this.partitionIds.flatMap((partitionId) => {
      const replicas = this.nodes
        .flatMap((node) => replicaOn(node, partitionId) ?? [])
        .filter(({ stopped }) => stopped === undefined);
      const machine = replicas.toSorted((one, other) => other.lsns.applied - one.lsns.applied)[0]?.machine;
      return [...(machine?.segments.all() ?? [])]
        .filter(({ isLost }) => isLost !== true)
        .map((segment) => ({ ...segment, partitionId, stream: machine?.streamById(segment.streamId)?.name ?? '' }));
    });
  }

  /** Whether the state that a cluster had at an LSN is in the past of this one. */
  descendsFrom(other: LaterCluster, partitionId: number, lsn: number): boolean {
    if (other === this) return true;
    const origin = this.#origin;
    return (
      lsn <= (origin?.lsns.get(partitionId) ?? 0) && origin?.cluster.descendsFrom(other, partitionId, lsn) === true
    );
  }

  /** The state hash covers only what entries write, and not what each replica has deleted or kept on its own. */
  async compareContents(): Promise<void> {
    for (const partitionId of this.partitionIds) {
      const replicas = this.nodes.flatMap((node) => replicaOn(node, partitionId) ?? []);
      const contents = await Promise.all(replicas.map((replica) => contentDigest(replica)));
      this.verdict.require(
        contents.every((one) => contents.every(({ lsn, digest }) => lsn !== one.lsn || digest === one.digest)),
        'equal-lsn-equal-content',
        () =>
          `${this.name}, partition ${partitionId}: ${contents.map(({ lsn, digest }) => `${digest} at LSN ${lsn}`).join(', ')}`,
      );
      if (new Set(contents.map(({ lsn }) => lsn)).size < contents.length)
        this.count('contents compared after a recovery');
    }
  }

  start(nodes: readonly SimulatedNode[] = this.nodes): void {
    for (const node of nodes) {
      node.keptDown = undefined;
      node.start();
    }
  }

  stop(nodes: readonly SimulatedNode[] = this.nodes): void {
    for (const node of nodes) {
      node.keptDown = stopped;
      node.crash(this.random('stops').pick(['process', 'power'] as const), undefined);
    }
  }

  /** Crashes, cuts and outages go on until `endFaults`. */
  beginFaults(): void {
    const { plan, world } = this;
    const period = (this.#periods += 1);
    const share = plan.operator?.faultShare ?? 0;
    const random = this.random('faults');
    const drawn = drawActions(random, { ...plan, seed: random.nextUint32(), durationMs: faultsMsMax });
    this.faultsOn = share > 0;
    for (const action of someOf(random, drawn, share))
      world.after(action.atMs, () => this.#periods === period && this.#nemesis.do(action));
  }

  endFaults(): void {
    this.#periods += 1;
    this.faultsOn = false;
    this.network.heal();
    this.objectsOutage = undefined;
    for (const node of this.nodes) {
      if (node.repository !== undefined) node.repository.outage = undefined;
      node.resume();
      node.start();
    }
  }

  override leaderOf(partitionId: number): SimulatedNode | undefined {
    return this.nodes.find((node) => node.isUp && replicaOn(node, partitionId)?.isLeader === true);
  }

  override createMachine(): ObservedMachine {
    return new StreamsStateMachine(tinySegmentTable) as ObservedMachine;
  }

  override checkSent(partitionId: number, message: WireMessage): void {
    this.onSent(partitionId, message);
  }

  override note(nodeId: number, text: string): void {
    super.note(nodeId, `${this.name}: ${text}`);
  }

  override remark(nodeId: number, text: string): void {
    super.remark(nodeId, `${this.name}: ${text}`);
  }

  override observe(
    nodeId: number,
    { partitionId, replicaId, durableLsn, appliedLsn, stateHash }: ReplicaStart,
  ): ReplicaObserver {
    const where = `${this.name}, node ${nodeId}, partition ${partitionId}`;
    const isForked = this.forkedReplicas.get(partitionId) === replicaId;
    const reaches = (lsn = 0): void =>
      void this.lastLsns.set(partitionId, Math.max(lsn, this.lastLsns.get(partitionId) ?? 0));
    const compare = (lsn: number, { high, low }: ReplicaStart['stateHash']): void => {
      if (isForked) return;
      const [key, hash] = [`${partitionId} ${lsn}`, `${high}:${low}`];
      const other = this.#stateHashes.get(key) ?? hash;
      this.#stateHashes.set(key, other);
      this.verdict.require(
        other === hash,
        'equal-lsn-equal-state',
        () => `${where}: has ${hash} at LSN ${lsn}, another had ${other}`,
      );
    };
    const ignore = (): void => {};
    reaches(durableLsn);
    compare(appliedLsn, stateHash);
    return {
      onOutput: ({ persist }) => reaches(persist?.entries.at(-1)?.lsn),
      onApplied: compare,
      onInstalled: ({ lsn }, hash) => compare(lsn, hash),
      onArchive: ({ trimPoint }) => this.onTrim(partitionId, trimPoint),
      onFault: (error) => {
        if (!isForked || !isLogboomError(error, 'STATE_DIVERGED')) this.#onFault(nodeId, where, error);
      },
      onTrimPoint: ignore,
      onDurable: ignore,
      onConfChange: ignore,
      onStoreReopened: ignore,
      onSteppedDown: ignore,
      onPersisted: ignore,
      onInstalling: ignore,
      onDiscarded: ignore,
      onCorruptHandover: ignore,
    };
  }

  #onFault(nodeId: number, where: string, error: Error): void {
    const node = this.node(nodeId);
    if (node === undefined || node.state === 'down' || isLogboomError(error, 'SHUTTING_DOWN')) return;
    this.note(nodeId, `${where} stops: ${error.message}`);
    this.verdict.broken('assertion', `${where}: ${error.stack ?? error.message}`);
  }
}
