/** The files of sealed segments on all disks, compared with what the log says of them. It asks no replica what it has. */
import { batchKey } from '../../src/core/streams/format/keys.js';
import { isLogboomError } from '../../src/lib/base/errors.js';
import type { SeenPage } from '../clients/node-calls.js';
import type { MachineWatcher } from '../clients/observed-machine.js';
import type { SimulatedNode } from '../nodes/simulated-node.js';
import type { Build, Manager, Surroundings } from '../nodes/surroundings.js';
import type { SealingStep } from '../plan.js';
import type { DiskFault, DiskOperation } from '../simulated-disk.js';
import { HistoryBook, type KnownSegment } from './history-book.js';
import { MergeChecker } from './merge-checker.js';
import { describeConfiguration, isQuorum } from './quorums.js';
import type { ReplicaRecord } from './replica-record.js';
import { SegmentObjects } from './segment-objects.js';
import { isSegment, segmentPath, segmentPaths } from './segment-places.js';
import { TierChecker } from './tier-checker.js';

interface Cluster extends Surroundings {
  readonly nodes: readonly SimulatedNode[];
  node(id: number): SimulatedNode | undefined;
  leaderOf(partitionId: number): SimulatedNode | undefined;
}

export class SegmentChecker {
  readonly history: HistoryBook;
  readonly objects: SegmentObjects;
  readonly tiers: TierChecker;
  readonly merges: MergeChecker;
  /** Told of a record that is being merged. */
  onMergeOf: (stream: string, seq: number) => void = () => {};
  /** Told when a node builds a merged file. It returns the time that this takes. */
  onMerge: (node: SimulatedNode, partitionId: number) => number = () => 0;
  /** Told of each step as a node takes it. It may answer a fault of the step's disk operation. */
  onStep: (step: SealingStep, node: SimulatedNode, partitionId: number) => DiskFault | undefined = () => undefined;
  /** The copies that were damaged on purpose, repaired or not. */
  readonly damaged: { readonly node: SimulatedNode; readonly segment: KnownSegment }[] = [];
  /** The ids of rewritten or merged files that a replica outside the quorum has tried to read before its first copy (rule 15). */
  readonly readEarly = new Set<number>();
  /** By node, replica, partition and id: the files that have had their name. */
  readonly #stored = new Set<string>();
  readonly #cluster: Cluster;
  #isApplying = false;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    this.history = new HistoryBook({
      verdict: cluster.verdict,
      isTimeSteady: !cluster.plan.actions.some(({ kind }) => kind === 'clock-jump' || kind === 'clock-leap'),
      count: (what) => cluster.count(what),
      merges: () => this.merges,
      onBegun: (partitionId) => this.#leaderAt('begin', partitionId),
      onSealed: (segment) => {
        this.#checkQuorum(segment);
        if (cluster.faultsOn) cluster.count('segments sealed under faults');
        this.#leaderAt('seal', segment.partitionId);
      },
    });
    this.merges = new MergeChecker(cluster, this.history);
    this.objects = new SegmentObjects(cluster, this.history);
    this.tiers = new TierChecker(cluster, this.history, this.objects);
  }

  /** Whether the node has the whole file, and would have it after a power loss. */
  hasIntactFile(node: SimulatedNode, segment: KnownSegment): boolean {
    return isSegment(node.disk.durableContents(segmentPath(segment)), segment);
  }

  /** Whether a page has records of a segment whose file is on no disk. */
  isRemote(partitionId: number, { records, last }: SeenPage): boolean {
    if (this.#cluster.plan.tiering === undefined) return false;
    const streams = [...this.history.of(partitionId).streams.values()];
    const { segments = [] } = streams.find(({ batches }) => batches.some(({ lsn }) => lsn === last?.lsn)) ?? {};
    const oldestSeq = Math.min(...records.map(({ seq }) => seq));
    const segment = segments.find(({ toSeq }) => oldestSeq < toSeq);
    return segment !== undefined && !this.#isOnAnyDisk(segment);
  }

  diskOperation(node: SimulatedNode, { kind, path }: DiskOperation): DiskFault | undefined {
    this.#requireOutsideOfApply(node, path);
    const [, partition, id, isPart] = segmentPaths.exec(path) ?? [];
    if (id === undefined) return undefined;
    const partitionId = Number(partition);
    const copy = `${node.id} ${node.replicaIdIn(partitionId)} ${partitionId} ${id}`;
    if (isPart === undefined) {
      if (kind === 'readFile' && !this.#stored.has(copy)) this.#readsEarly(partitionId, Number(id));
      if (kind !== 'removeTree' && kind !== 'removeFile') return undefined;
      return this.onStep(this.#checkDeletion(node, { partitionId, id: Number(id), path }), node, partitionId);
    }
    if (kind === 'rename') {
      this.#stored.add(copy);
      this.tiers.stores(node, path.slice(0, -isPart.length));
      return this.onStep('rename', node, partitionId);
    }
    if (kind !== 'write' && kind !== 'datasync') return undefined;
    const replica = replicaOn(node, partitionId);
    const step = replica?.status.bootstrap !== undefined ? 'install' : replica?.isLeader === true ? 'write' : 'copy';
    if (step === 'install' && kind === 'write') this.#cluster.count('segments fetched for a snapshot');
    return this.onStep(step, node, partitionId);
  }

  #readsEarly(partitionId: number, id: number): void {
    if (!this.history.of(partitionId).sealed.get(id)?.generation) return;
    this.readEarly.add(id);
    this.#cluster.count('reads of a rewritten file before its copy');
  }

  builds(nodeId: number, build: Build): number {
    const node = this.#cluster.node(nodeId) as SimulatedNode;
    const merge = this.merges.builds(build);
    if (merge === undefined) return 0;
    if (merge.parts.some((part) => this.tiers.mayBeRemote(part) && !this.hasIntactFile(node, part)))
      this.#cluster.count('merges of parts from the repository');
    const [part] = merge.parts as [KnownSegment];
    this.onMergeOf(this.history.of(merge.partitionId).allStreams.get(part.streamId)?.name ?? '', part.fromSeq);
    return this.onMerge(node, merge.partitionId);
  }

  /** A request to the object store. */
  request(nodeId: number, kind: string, name: string): void {
    const node = this.#cluster.node(nodeId) as SimulatedNode;
    this.#requireOutsideOfApply(node, name);
    if (kind === 'get') this.objects.reads(nodeId, name);
    if (kind !== 'put' || !name.includes('/segments/')) return;
    this.objects.uploads(name, (partitionId) => this.#recordOf(node, partitionId)?.archivedLsn ?? 0);
    this.onStep('upload', node, Number(name.split('/')[1]));
  }

  watcherOf(nodeId: number, partitionId: number): MachineWatcher {
    return {
      onApplying: (isApplying) => (this.#isApplying = isApplying),
      onApplied: (applied) => this.history.applied(applied),
      onRelease: (streamId, seq) => this.#releases(nodeId, partitionId, { streamId, seq }),
    };
  }

  #releases(nodeId: number, partitionId: number, { streamId, seq }: { streamId: number; seq: number }): void {
    const node = this.#cluster.node(nodeId) as SimulatedNode;
    const history = this.history.of(partitionId);
    const holdsSeq = (each: KnownSegment): boolean =>
      each.streamId === streamId && each.fromSeq < seq && seq <= each.toSeq;
    const segment = history.streams.get(streamId)?.segments.find(holdsSeq);
    if (segment === undefined) return;
    // The replica may not know yet that an erasure or a merge has replaced its file.
    const generations = segment.generation === 0 ? [segment] : [...history.sealed.values()].filter(holdsSeq);
    this.#cluster.count('segments released');
    this.#cluster.verdict.require(
      generations.some((each) => this.#mayLack(node, each) || this.hasIntactFile(node, each)),
      'replicas-read-their-own-disks',
      () =>
        `node ${nodeId}, partition ${partitionId}: deletes the batches of ${segmentPath(segment)} without that file`,
    );
    this.onStep('release', node, partitionId);
  }

  /** Once a second, at a node that runs. */
  look(node: SimulatedNode): void {
    for (const replica of node.manager?.replicas ?? []) {
      if (replica.partitionId === 0 || replica.stopped !== undefined || node.damaged) continue;
      try {
        this.#checkReadable(node, replica);
        this.#checkStreams(node, replica);
      } catch (error) {
        // The store is being reopened, or its reads fail.
        if (!isLogboomError(error)) throw error;
      }
    }
  }

  #checkReadable(node: SimulatedNode, { partitionId, reader }: Manager['replicas'][number]): void {
    const history = this.history.of(partitionId);
    for (const segment of history.segmentsAt(reader.appliedLsn)) {
      if (node.disk.durableContents(segmentPath(segment))?.length === segment.fileBytes) continue;
      if (this.tiers.mayBeRemote(segment) || this.tiers.wasLeftOut(node, segment)) {
        this.#requireCopy(segment);
        continue;
      }
      // A replica outside the quorum that got a rewritten file may have released its batches long before.
      if (this.#mayLack(node, segment) || segment.generation > 0) continue;
      const { streamId, fromSeq, toSeq, last } = segment;
      const firstSeq = Math.max(fromSeq, history.streams.get(streamId)?.firstSeq ?? toSeq);
      const seqs = [Math.min(firstSeq, toSeq - last.recordCount), toSeq - last.recordCount];
      this.#cluster.verdict.require(
        seqs.every((seq) => reader.getIndex(batchKey(streamId, seq)) !== undefined),
        'replicas-read-their-own-disks',
        () => `node ${node.id}, partition ${partitionId}: has neither ${segmentPath(segment)} nor its batches`,
      );
    }
  }

  #requireCopy(segment: KnownSegment): void {
    if (this.history.of(segment.partitionId).ended.has(segment.id)) return;
    this.#cluster.verdict.require(
      this.objects.hasCopy(segment) || this.#isOnAnyDisk(segment),
      'segments-keep-a-copy',
      () => `neither a disk nor the repository has ${segmentPath(segment)}`,
    );
  }

  #isOnAnyDisk(segment: KnownSegment): boolean {
    return this.#cluster.nodes.some((node) => this.hasIntactFile(node, segment));
  }

  /** Retention decides by these. */
  #checkStreams(node: SimulatedNode, { partitionId, machine, lsns }: Manager['replicas'][number]): void {
    const history = this.history.of(partitionId);
    if (lsns.applied < history.lsn) return;
    for (const [id, known] of history.streams) {
      const [expected, found] = [known, machine.streamById(id)].map(
        (stream) => `seqs [${stream?.firstSeq}, ${stream?.nextSeq}) and ${stream?.storedBytes} bytes`,
      );
      this.#cluster.verdict.require(
        found === expected,
        'sealing-changes-no-answer',
        () => `node ${node.id}, partition ${partitionId}: stream ${id} has ${found}, not ${expected}`,
      );
      const [sealed, listed] = [known.segments, [...machine.segments.of(id)]].map((all) =>
        all.map((each) => each.id).join(' '),
      );
      this.#cluster.verdict.require(
        listed === sealed,
        'merges-stand-for-their-parts',
        () => `node ${node.id}, partition ${partitionId}: stream ${id} has the segments {${listed}}, not {${sealed}}`,
      );
    }
  }

  #mayLack(node: SimulatedNode, segment: KnownSegment): boolean {
    if (this.tiers.mayBeRemote(segment)) return true;
    return node.damaged || this.damaged.some((copy) => copy.node === node && copy.segment === segment);
  }

  /** The voters may have changed since the segment was begun. A replica that is gone by now may have had the file. */
  #checkQuorum(segment: KnownSegment): void {
    const { checker, verdict } = this.#cluster;
    const { partitionId, id } = segment;
    const all = checker.truth(partitionId)?.configurations ?? [];
    const meanwhile = all.slice(all.findLastIndex(({ lsn }) => lsn <= id)).map(({ confState }) => confState);
    if (meanwhile.length > 1) this.#cluster.count('segments sealed while the members changed');
    const holds = (replicaId: number): boolean => {
      const record = checker.record(partitionId, replicaId);
      const node = this.#cluster.node(record?.nodeId ?? 0);
      return node === undefined || record?.discarded === true || node.damaged || this.hasIntactFile(node, segment);
    };
    verdict.require(
      meanwhile.some((confState) => isQuorum(confState, holds)),
      'sealed-is-on-a-durable-quorum',
      () =>
        `partition ${partitionId}: segment ${id} is sealed, and no quorum of ${meanwhile.map(describeConfiguration).join(' or ')} has its file`,
    );
  }

  #checkDeletion(node: SimulatedNode, file: { partitionId: number; id: number; path: string }): SealingStep {
    const { partitionId, id, path } = file;
    const { ended, sealed } = this.history.of(partitionId);
    const [segment, endedLsn = Infinity] = [sealed.get(id), ended.get(id)];
    const record = this.#recordOf(node, partitionId);
    // Only an unfinished import brings a file that lies beyond the log, and the replica may discard that to make room.
    if (record !== undefined && id > Math.max(record.lastLsn, record.installing?.lsn ?? 0)) {
      this.#cluster.count('files of unfinished imports deleted');
      return 'sweep';
    }
    const [persistedLsn, appliedLsn] = [record?.persisted ?? 0, record?.applied ?? 0];
    // A file that may be evicted need not wait for its retirement to be persisted.
    const liveLsn = segment !== undefined && this.tiers.mayBeRemote(segment) ? persistedLsn : appliedLsn;
    if (this.#cluster.plan.tiering !== undefined && segment !== undefined && liveLsn < endedLsn) {
      this.tiers.evicts(node, segment, appliedLsn);
      this.merges.meets('the eviction of a part', partitionId, (part) => part === segment);
      return 'eviction';
    }
    this.#cluster.count('files of segments deleted');
    this.#cluster.verdict.require(
      endedLsn <= persistedLsn,
      'segments-go-through-the-log',
      () =>
        `node ${node.id}, partition ${partitionId}: deletes ${path} with persisted LSN ${persistedLsn}; the log ends it at ${endedLsn}`,
    );
    return 'sweep';
  }

  #recordOf(node: SimulatedNode, partitionId: number): ReplicaRecord | undefined {
    return this.#cluster.checker.record(partitionId, node.replicaIdIn(partitionId));
  }

  #requireOutsideOfApply(node: SimulatedNode, what: string): void {
    const message = (): string => `node ${node.id}: touches ${what} while it applies an entry`;
    this.#cluster.verdict.require(!this.#isApplying, 'apply-needs-no-segment', message);
  }

  #leaderAt(step: SealingStep, partitionId: number): void {
    const leader = this.#cluster.leaderOf(partitionId);
    if (leader !== undefined) this.onStep(step, leader, partitionId);
  }
}

export const replicaOn = (node: SimulatedNode, partitionId: number): Manager['replicas'][number] | undefined =>
  node.manager?.replicas.find((replica) => replica.partitionId === partitionId);
