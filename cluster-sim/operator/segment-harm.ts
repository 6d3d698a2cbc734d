/** Destroys copies of segments, and notes in the book which records may be lost by that. */
import { isSegment, segmentPath } from '../checkers/segment-places.js';
import { harmed, harms } from '../faults/segment-damage.js';
import type { Cluster } from '../nodes/cluster.js';
import type { SimulatedNode } from '../nodes/simulated-node.js';
import type { Mistake } from '../plan.js';
import { hasIntactObject, objectsOf } from './bucket.js';
import type { LaterCluster, StreamSegment } from './later-cluster.js';
import type { RecordBook } from './record-book.js';

type Copies = Extract<Mistake, { readonly kind: 'harmed-segments' }>['copies'];

export const holdersOf = ({ nodes }: Cluster, segment: StreamSegment): SimulatedNode[] =>
  nodes.filter(({ disk }) => isSegment(disk.durableContents(segmentPath(segment)), segment));

export function harmObject(cluster: Cluster, name: string): void {
  const random = cluster.random('harm');
  const harm = random.pick(harms);
  const bytes = cluster.objects.objects.get(name)?.bytes;
  if (bytes === undefined || bytes.length === 0) return;
  cluster.objects.damage(name, harmed(random, bytes, harm));
  cluster.note(0, `object store: ${name} is ${harm}`);
}

export function harmSegment(cluster: LaterCluster, book: RecordBook, segment: StreamSegment, copies: Copies): void {
  const random = cluster.random('harm');
  const holders = random.shuffled(holdersOf(cluster, segment));
  const objects = objectsOf(cluster.objects.objects, cluster.prefixes, segment);
  const path = segmentPath(segment);
  book.harmed.set(segment.sha256, segment);
  for (const node of copies === 'objects' ? [] : holders.slice(copies === 'all but one' ? 1 : 0)) {
    const harm = random.pick(harms);
    const bytes = harmed(random, node.disk.contents(path), harm);
    if (bytes === undefined) node.disk.removeNow(path);
    else node.disk.putFile(path, bytes);
    cluster.note(node.id, `${path} is ${harm}`);
  }
  if (copies !== 'files' && (copies !== 'all but one' || holders.length > 0))
    for (const name of objects) harmObject(cluster, name);
  // The log is not trimmed beyond the records of a segment that no snapshot has, so that one must be rebuilt.
  if (objects.length > 0) excuseIfGone(cluster, book, segment);
  else if (holdersOf(cluster, segment).length === 0) cluster.count('segments that only the log had');
}

export function excuseIfGone(cluster: LaterCluster, book: RecordBook, segment: StreamSegment): void {
  if (holdersOf(cluster, segment).length > 0 || hasIntactObject(cluster.objects.objects, cluster.prefixes, segment))
    return;
  book.harmed.set(segment.sha256, segment);
  book.mark(segment, 'mayBeLost');
  cluster.count('segments that lost every copy');
}
