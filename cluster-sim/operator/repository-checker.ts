/** Judges what one cluster stores in a repository, deletes there, and lets go for its sake. */
import { replicaOn } from '../checkers/segment-checker.js';
import { segmentPaths } from '../checkers/segment-places.js';
import type { SharedObjects } from '../nodes/shared-objects.js';
import type { SimulatedNode } from '../nodes/simulated-node.js';
import type { DiskOperation } from '../simulated-disk.js';
import {
  confirmationOf,
  hashOf,
  hasIntactObject,
  identityObject,
  namesIn,
  snapshotOf,
  type StoredSnapshot,
} from './bucket.js';
import type { LaterCluster, Lsns } from './later-cluster.js';
import type { RecordBook } from './record-book.js';

interface Written extends StoredSnapshot {
  readonly writer: LaterCluster;
  confirmedAtMs?: number;
}

/** What all clusters of a run have done in the bucket. */
export class BucketBook {
  /** By `<prefix>/<partition>`. */
  readonly snapshots = new Map<string, Written[]>();
  /** By hash: when a server last deleted an object of the segment. */
  readonly deletedAtMs = new Map<string, number>();
}

/** A replica evicts a file within this time after it has read the object. */
const evictionMsMax = 20_000;

export class RepositoryChecker {
  /** False while the bucket is not the repository that the cluster has pinned, and nobody has told it to adopt it. */
  isPinned = true;
  /** While a voter's node has another repository: it has seen no snapshot above these LSNs. */
  seenUpTo: Lsns | undefined;
  readonly #cluster: LaterCluster;
  readonly #bucketBook: BucketBook;
  readonly #book: RecordBook;

  constructor(cluster: LaterCluster, bucketBook: BucketBook, book: RecordBook) {
    this.#cluster = cluster;
    this.#bucketBook = bucketBook;
    this.#book = book;
    cluster.objects.onChange = (name, change) => this.#changed(name, change);
    cluster.onTrim = (partitionId, trimPoint) =>
      cluster.verdict.require(
        trimPoint <= (this.seenUpTo?.get(partitionId) ?? Infinity),
        'only-the-pinned-repository-counts',
        () => `${cluster.name}: partition ${partitionId} trims to ${trimPoint}, while a node has another repository`,
      );
    for (const node of cluster.nodes) {
      const { intercept } = node.disk;
      node.disk.intercept = (operation) => {
        this.#diskOperation(node, operation);
        return intercept?.(operation);
      };
    }
  }

  /**
   * Watches what lies in the place of the repository. A process under which the mount has changed may go on with its uploads, but it
   * must find that out before it confirms them.
   */
  watchStranger(stranger: SharedObjects, isFromStart: boolean): void {
    const { verdict, name: who } = this.#cluster;
    const forbidden = new Set<string>();
    stranger.onChange = (name, change) => {
      if (name.includes('/manifests/')) forbidden.add(confirmationOf(name));
      verdict.require(
        name === identityObject || !(isFromStart || forbidden.has(name)),
        'only-the-pinned-repository-counts',
        () => `${who}: a ${change} of ${name} in a repository that is not its own`,
      );
    };
  }

  #changed(name: string, change: 'put' | 'delete'): void {
    const cluster = this.#cluster;
    const [prefix, partition, folder] = name.split('/');
    const what = `${cluster.name}: a ${change} of ${name}`;
    cluster.verdict.require(
      this.isPinned || name === identityObject,
      'only-the-pinned-repository-counts',
      () => `${what} in a repository that it has not adopted`,
    );
    const [place, partitionId] = [`${prefix}/${partition}`, Number(partition)];
    if (folder === undefined || folder === 'objections' || Number.isNaN(partitionId)) return;
    const foreign = this.#foreignIn(place, partitionId);
    // A cluster that is overtaken while it runs may have requests under way, but they must not harm the other's snapshot.
    const harmed =
      change === 'delete'
        ? foreign.findLast((each) => [each.manifest, ...each.chunks, ...each.segments].includes(name))
        : undefined;
    const other = this.#fromBefore(foreign) ?? harmed;
    cluster.verdict.require(
      other === undefined,
      'one-history-a-prefix',
      () => `${what}, beside ${other?.manifest} of ${other?.writer.name}`,
    );
    if (change === 'delete' && folder === 'segments')
      this.#bucketBook.deletedAtMs.set(hashOf(name), cluster.world.nowMs);
    if (folder === 'manifests')
      return change === 'put' ? this.#written(place, name) : this.#dropped(place, partitionId, name);
    if (folder === 'confirmations' && change === 'put') this.#confirmed(place, partitionId, name);
  }

  #written(place: string, manifest: string): void {
    const { snapshots } = this.#bucketBook;
    const snapshot = snapshotOf(this.#cluster.objects.objects, manifest);
    if (snapshot !== undefined)
      snapshots.set(place, [...(snapshots.get(place) ?? []), { ...snapshot, writer: this.#cluster }]);
  }

  /** Of any two confirmed snapshots, one must be in the past of the other. */
  #confirmed(place: string, partitionId: number, confirmation: string): void {
    const { verdict, world } = this.#cluster;
    const snapshot = this.#bucketBook.snapshots
      .get(place)
      ?.find(({ manifest }) => confirmationOf(manifest) === confirmation);
    if (snapshot === undefined) return;
    snapshot.confirmedAtMs ??= world.nowMs;
    const other = this.#foreignIn(place, partitionId).find(
      ({ writer }) => !writer.descendsFrom(snapshot.writer, partitionId, snapshot.lsn),
    );
    verdict.require(
      other === undefined,
      'one-history-a-prefix',
      () => `${snapshot.writer.name} confirms ${snapshot.manifest} beside ${other?.manifest} of ${other?.writer.name}`,
    );
  }

  #dropped(place: string, partitionId: number, manifest: string): void {
    const { verdict, objects, plan, name } = this.#cluster;
    if (!objects.objects.has(confirmationOf(manifest)) || this.#book.purged.includes(partitionId)) return;
    this.#cluster.count('snapshots collected by later clusters');
    // The names of newer snapshots sort first.
    const newer = namesIn(objects.objects, `${place}/manifests/`).filter((other) => other < manifest).length;
    verdict.require(
      newer >= (plan.snapshots?.manifestsKept ?? 0),
      'nothing-else-is-destroyed',
      () =>
        `${name}: deletes ${manifest}, which only ${newer} snapshots follow, and no erasure has a match in partition ${partitionId}`,
    );
  }

  #diskOperation(node: SimulatedNode, { kind, path }: DiskOperation): void {
    if (kind !== 'removeFile' && kind !== 'removeTree') return;
    const [, partition, id, isPart] = segmentPaths.exec(path) ?? [];
    const partitionId = Number(partition);
    const live = isPart === undefined ? replicaOn(node, partitionId)?.machine.segments.byId(Number(id)) : undefined;
    if (live === undefined || live.isLost === true) return;
    const cluster = this.#cluster;
    // Until a replica of another history is fenced, it rightly relies on the snapshots of that history.
    if (cluster.forkedReplicas.get(partitionId) === replicaOn(node, partitionId)?.replicaId) return;
    const require = (holds: boolean, but: string): void =>
      cluster.verdict.require(
        holds,
        'files-go-with-the-proof-of-a-trim',
        () => `${cluster.name}, node ${node.id}: evicts ${path}, ${but}`,
      );
    const [prefix = ''] = cluster.prefixes;
    const isJustDeleted =
      cluster.world.nowMs < (this.#bucketBook.deletedAtMs.get(live.sha256) ?? -Infinity) + evictionMsMax;
    require(this.isPinned, 'and has not adopted the repository');
    require(live.sealLsn <= (this.seenUpTo?.get(partitionId) ?? Infinity), 'while a node has another repository');
    require(this.#fromBefore(this.#foreignIn(`${prefix}/${partitionId}`, partitionId)) ===
      undefined, 'and its prefix has another history');
    require(isJustDeleted ||
      hasIntactObject(cluster.objects.objects, cluster.prefixes, {
        ...live,
        partitionId,
      }), 'and the repository lacks it');
    cluster.count('files evicted by later clusters');
  }

  /** Returns the confirmed snapshots that are not in the past of this cluster. */
  #foreignIn(place: string, partitionId: number): Written[] {
    return (this.#bucketBook.snapshots.get(place) ?? []).filter(
      ({ writer, lsn, confirmedAtMs }) =>
        confirmedAtMs !== undefined && !this.#cluster.descendsFrom(writer, partitionId, lsn),
    );
  }

  #fromBefore(snapshots: readonly Written[]): Written | undefined {
    return snapshots.find(({ confirmedAtMs = Infinity }) => confirmedAtMs < this.#cluster.madeAtMs);
  }
}
