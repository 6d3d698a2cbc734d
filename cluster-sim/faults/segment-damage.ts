/** Files and objects of sealed segments that rot, are cut short or disappear, while sound copies are left. */
import type { KnownSegment } from '../checkers/history-book.js';
import type { SegmentChecker } from '../checkers/segment-checker.js';
import { segmentPath } from '../checkers/segment-places.js';
import type { RandomStream } from '../engine/random.js';
import type { Cluster } from '../nodes/cluster.js';
import type { SimulatedNode } from '../nodes/simulated-node.js';
import type { Harm, SealingPlan, TieringPlan } from '../plan.js';

export const harms: readonly Harm[] = ['damaged', 'cut short', 'gone missing'];

/** Returns what is left of a file or an object; undefined if it is gone. */
export function harmed(random: RandomStream, bytes: Uint8Array, harm: Harm): Uint8Array | undefined {
  const at = random.integer(0, bytes.length - 1);
  if (harm === 'gone missing') return undefined;
  return harm === 'cut short' ? bytes.slice(0, at) : bytes.with(at, (bytes[at] as number) ^ (1 << (at % 8)));
}

export class SegmentDamage {
  readonly #cluster: Cluster;
  readonly #segments: SegmentChecker;
  readonly #random: RandomStream;

  constructor(cluster: Cluster, segments: SegmentChecker) {
    this.#cluster = cluster;
    this.#segments = segments;
    this.#random = cluster.random('segment damage');
  }

  run({ fileDamageEveryMs, objectDamageEveryMs }: SealingPlan, tiering: TieringPlan | undefined): void {
    this.#repeat(fileDamageEveryMs, (segment) => this.#damageFile(segment));
    // Where files may leave the disks at any time, no copy is sure to be left.
    if (tiering === undefined) this.#repeat(objectDamageEveryMs, (segment) => this.#damageObject(segment));
    else {
      const lose = (segment: KnownSegment): void => this.#loseObject(segment);
      this.#repeat(tiering.objectLossEveryMs, lose);
      // Few segments are on no disk, and only their loss reaches readers. So they get faults of their own.
      this.#repeat(tiering.objectLossEveryMs, lose, (segment) => soundHolders(this.#cluster, segment).length === 0);
    }
  }

  #repeat(everyMs: number, damage: (segment: KnownSegment) => void, isEligible = (_: KnownSegment) => true): void {
    if (everyMs === 0) return;
    this.#cluster.world.after(this.#random.exponential(everyMs), () => {
      if (!this.#cluster.faultsOn) return;
      const all = [...this.#segments.history.partitions.values()].flatMap((history) => history.segmentsAt());
      const eligible = all.filter(isEligible);
      if (eligible.length > 0) damage(this.#random.pick(eligible));
      this.#repeat(everyMs, damage, isEligible);
    });
  }

  /**
   * Two other voters keep the file, since one may be moved away before the damage is noticed. A single node has the repository
   * instead, whose objects it is never parted from.
   */
  #damageFile(segment: KnownSegment): void {
    const cluster = this.#cluster;
    const holders = soundHolders(cluster, segment);
    const isArchived = cluster.plan.nodes === 1 && this.#segments.objects.soundObjectOf(segment) !== undefined;
    if (holders.length < (isArchived ? 1 : 3)) return;
    const node = this.#random.pick(holders);
    const path = segmentPath(segment);
    const harm = this.#random.pick(harms);
    const bytes = harmed(this.#random, node.disk.contents(path), harm);
    this.#segments.damaged.push({ node, segment });
    if (bytes === undefined) node.disk.removeNow(path);
    else node.disk.putFile(path, bytes);
    cluster.count(`files of segments ${harm}`);
    if (isArchived) cluster.count('segments of which only the repository had a copy');
    cluster.note(node.id, `${path} is ${harm}`);
  }

  #damageObject(segment: KnownSegment): void {
    const cluster = this.#cluster;
    const name = this.#segments.objects.soundObjectOf(segment);
    const stored = cluster.objects.objects.get(name ?? '')?.bytes;
    if (name === undefined || stored === undefined) return;
    if (soundHolders(cluster, segment).length < Math.min(2, cluster.plan.nodes)) return;
    const harm = this.#random.pick(harms);
    this.#segments.objects.damage(name, harmed(this.#random, stored, harm));
    cluster.count(`objects of segments ${harm}`);
    cluster.note(0, `object store: ${name} is ${harm}`);
  }

  #loseObject(segment: KnownSegment): void {
    const cluster = this.#cluster;
    const { objects, tiers } = this.#segments;
    const name = objects.soundObjectOf(segment);
    const stored = cluster.objects.objects.get(name ?? '')?.bytes;
    if (name === undefined || stored === undefined || objects.wasLost(segment)) return;
    const holders = soundHolders(cluster, segment).length;
    if (!tiers.mayBeRemote(segment) && holders < Math.min(2, cluster.plan.nodes)) return;
    const harm = this.#random.pick(harms);
    const putBack = objects.lose(segment, name, harmed(this.#random, stored, harm));
    if (holders === 0) cluster.count('objects harmed that were the only copy');
    cluster.note(0, `object store: ${name} is ${harm}`);
    cluster.world.after(this.#random.between(2000, 30_000), () => {
      cluster.note(0, `object store: ${name} is put back, unless it was repaired`);
      putBack();
    });
  }
}

/** The voters that have the file, and whose disks are not about to be discarded. */
function soundHolders(cluster: Cluster, segment: KnownSegment): SimulatedNode[] {
  const { partitionId } = segment;
  const voters: readonly number[] = cluster.checker.truth(partitionId)?.newestConfiguration.voters ?? [];
  return cluster.nodes.filter(
    (node) =>
      !node.damaged &&
      node.keptDown === undefined &&
      voters.includes(node.replicaIdIn(partitionId)) &&
      cluster.segments?.hasIntactFile(node, segment) === true,
  );
}

/** Whether a segment that was damaged elsewhere would be left without a sound file, if the node lost its disk. */
export function holdsLastFile(cluster: Cluster, node: SimulatedNode): boolean {
  const { segments } = cluster;
  return (segments?.damaged ?? []).some(
    ({ segment }) =>
      segments?.history.of(segment.partitionId).ended.has(segment.id) === false &&
      !segments.tiers.mayBeRemote(segment) &&
      soundHolders(cluster, segment).every((holder) => holder === node),
  );
}
