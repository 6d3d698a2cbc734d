/** Which files a replica may evict or do without, by the limits that the log has set and by what the repository holds. */
import type { Clock } from '../../src/lib/base/ports/clock.js';
import type { SimulatedNode } from '../nodes/simulated-node.js';
import type { Surroundings } from '../nodes/surroundings.js';
import type { HistoryBook, KnownSegment, KnownStream } from './history-book.js';
import type { ReplicaRecord } from './replica-record.js';
import type { SegmentObjects } from './segment-objects.js';
import { segmentPath } from './segment-places.js';

const clockOf = (node: SimulatedNode): Clock => node.memberProgram?.clock ?? node.clock;

export class TierChecker {
  readonly #cluster: Surroundings;
  readonly #history: HistoryBook;
  readonly #objects: SegmentObjects;
  readonly #evicted = new Set<string>();
  /** By partition, replica and segment: the files that a snapshot has let a replica do without. */
  readonly #leftOut = new Set<string>();
  /** The ids of those among them that the snapshot's own state did not know as archived. */
  readonly #leftOutEarly = new Set<number>();
  /** Ascending. A state of the LSN `commit` knows that its partition is archived up to `archivedLsn`. */
  readonly #archives: Pick<ReplicaRecord, 'partitionId' | 'archivedLsn' | 'commit'>[] = [];

  constructor(cluster: Surroundings, history: HistoryBook, objects: SegmentObjects) {
    this.#cluster = cluster;
    this.#history = history;
    this.#objects = objects;
  }

  /** Whether the stream has had limits since the segment was sealed, and a snapshot has been archived with it. */
  mayBeRemote(segment: KnownSegment): boolean {
    return this.#hadLimits(segment) && this.#objects.wasArchived(segment);
  }

  archived({ partitionId, archivedLsn, commit }: ReplicaRecord): void {
    this.#archives.push({ partitionId, archivedLsn, commit });
  }

  /** A replica installs the repository's snapshot of that LSN. */
  installs({ partitionId, replicaId }: ReplicaRecord, lsn: number): void {
    const known = this.#archives.findLast((each) => each.partitionId === partitionId && each.commit <= lsn);
    const { sealed } = this.#history.of(partitionId);
    for (const id of this.#objects.remoteIn(partitionId, lsn)) {
      this.#leftOut.add(`${partitionId} ${replicaId} ${id}`);
      if ((sealed.get(id)?.sealLsn ?? 0) > (known?.archivedLsn ?? 0)) this.#leftOutEarly.add(id);
    }
  }

  /** A replica reads such a segment only once it has fetched the file, or has applied the entry that calls it archived. */
  wasLeftOutEarly(id: number): boolean {
    return this.#leftOutEarly.has(id);
  }

  /**
   * Whether the stream has had limits, and the node's replica has installed a confirmed snapshot that calls the segment remote. That
   * snapshot may never be archived, so it lets no other replica lack the file, and none delete it.
   */
  wasLeftOut(node: SimulatedNode, segment: KnownSegment): boolean {
    const { partitionId, id } = segment;
    return this.#leftOut.has(`${partitionId} ${node.replicaIdIn(partitionId)} ${id}`) && this.#hadLimits(segment);
  }

  /** A node deletes the file of a segment that its state, as of that LSN, names. */
  evicts(node: SimulatedNode, segment: KnownSegment, appliedLsn: number): void {
    const { verdict, faultsOn } = this.#cluster;
    const what = (why: string) => () => `node ${node.id}: evicts ${segmentPath(segment)} at LSN ${appliedLsn}, ${why}`;
    const stream = this.#streamOf(segment);
    const limits = stream.limits.findLast(({ lsn }) => lsn <= appliedLsn);
    const { localAgeMs = 0, localBytes = 0 } = limits ?? {};
    const isOld = localAgeMs > 0 && clockOf(node).wallMs() - stream.timeOf(segment.last, appliedLsn) >= localAgeMs;
    const isTooMuch = localBytes > 0 && this.#bytesFrom(segment, stream) > localBytes;
    verdict.require(
      isOld || isTooMuch,
      'files-go-only-when-asked',
      what(`within the limits ${JSON.stringify(limits)}`),
    );
    const problem = this.#objects.whyNotKept(node.id, segment);
    verdict.require(problem === undefined, 'files-go-only-when-archived', what(`and ${problem}`));
    this.#evicted.add(`${node.id} ${segmentPath(segment)}`);
    this.#cluster.count('files evicted');
    if (faultsOn) this.#cluster.count('files evicted under faults');
    this.#cluster.count(isTooMuch ? 'files evicted for their bytes' : 'files evicted for their age');
  }

  /** A file gets its name. */
  stores(node: SimulatedNode, path: string): void {
    if (this.#evicted.delete(`${node.id} ${path}`)) this.#cluster.count('evicted files brought back');
  }

  /**
   * Where the limits of now, which all replicas have applied, want the file. Undefined if both are right: a replica estimates what the
   * unsealed batches take.
   */
  placeOf(node: SimulatedNode, segment: KnownSegment): 'disk' | 'repository' | undefined {
    const stream = this.#streamOf(segment);
    const { localAgeMs = 0, localBytes = 0 } = stream.limits.at(-1) ?? {};
    const mayBeOld = localAgeMs > 0 && clockOf(node).wallMs() - stream.timeOf(segment.last) >= localAgeMs;
    if (!mayBeOld && (localBytes === 0 || 2 * this.#bytesFrom(segment, stream) <= localBytes)) return 'disk';
    const newer = stream.segments.filter(({ toSeq }) => toSeq >= segment.toSeq);
    const files = newer.reduce((sum, { fileBytes }) => sum + fileBytes, 0);
    const newestMs = Math.max(
      ...stream.segments.map(({ toSeq, appendTimeMsMax }) => (toSeq > segment.toSeq ? 0 : appendTimeMsMax)),
    );
    const isOld =
      localAgeMs > 0 && clockOf(node).isTrusted?.() !== false && clockOf(node).wallMs() - newestMs > 2 * localAgeMs;
    return isOld || (localBytes > 0 && files > localBytes) ? 'repository' : undefined;
  }

  #hadLimits(segment: KnownSegment): boolean {
    const { limits } = this.#streamOf(segment);
    return limits.some(
      (each, at) => each.localAgeMs + each.localBytes > 0 && (limits[at + 1]?.lsn ?? Infinity) > segment.sealLsn,
    );
  }

  /** At most what the stream takes on a disk that has this file and all newer ones: each batch may be in the store as well. */
  #bytesFrom(segment: KnownSegment, stream: KnownStream): number {
    const files = [...this.#history.of(segment.partitionId).sealed.values()]
      .filter(({ streamId, toSeq }) => streamId === segment.streamId && toSeq >= segment.toSeq)
      .reduce((sum, { fileBytes }) => sum + fileBytes, 0);
    return files + stream.bytesThrough - segment.bytesThrough;
  }

  #streamOf({ partitionId, streamId }: KnownSegment): KnownStream {
    return this.#history.of(partitionId).allStreams.get(streamId) as KnownStream;
  }
}
