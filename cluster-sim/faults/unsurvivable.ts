/**
 * Last of all in a run, since nothing can go on from there: a partition loses what it cannot do without. The cluster must say so: it
 * refuses the data, elects nobody, or answers that a record is damaged. Never may it answer as if nothing were missing.
 */
import { isLogboomError } from '../../src/lib/base/errors.js';
import { isSystemStream } from '../../src/lib/base/shards.js';
import { contentDigest } from '../checkers/content-digest.js';
import { isQuorum } from '../checkers/quorums.js';
import { replicaOn } from '../checkers/segment-checker.js';
import { segmentPath } from '../checkers/segment-places.js';
import type { StreamBooks } from '../checkers/stream-books.js';
import type { History } from '../clients/history.js';
import { Witness, type ReadBack } from '../clients/witness.js';
import type { Cluster } from '../nodes/cluster.js';
import type { SimulatedNode } from '../nodes/simulated-node.js';
import { canRotBeforeLastGroup, rotBeforeLastGroup, rotRecord } from './rot.js';

/** For leaders to find out that nobody follows them, and for wiped nodes to come back and try what they can. */
const witnessMs = 30_000;
const answerMsMax = 120_000;

export interface LossParts {
  readonly cluster: Cluster;
  readonly history: History;
  readonly books: StreamBooks;
  /** Nodes that serve a partition. */
  readonly membersOf: (partitionId: number) => readonly SimulatedNode[];
  /** Lets time pass until something is so; answers what is missing after so long. */
  readonly until: (limitMs: number, what: string, isSo: () => boolean) => string | undefined;
}

/** Answers what is missing; `impossible` when there is no such thing to lose. */
type Loss = (parts: LossParts, partitionId: number) => string | undefined;

const impossible = 'impossible';

export function loseForGood(parts: LossParts): string | undefined {
  const { cluster } = parts;
  const random = cluster.random('losses');
  const partitionId = random.integer(1, cluster.plan.partitions);
  const losses = [loseRecord, loseLogs, loseMajority, ...(cluster.segments === undefined ? [] : [loseSegment])];
  // Most lost segments are rebuilt, so this loss must be frequent for a range of seeds to meet one that is not.
  const first = cluster.plan.profile === 'sealing' && random.chance(0.5) ? [loseSegment] : [];
  for (const loss of [...first, ...random.shuffled(losses)]) {
    const missing = loss(parts, partitionId);
    if (missing !== impossible) return missing;
  }
  return undefined;
}

/** A record that somebody can read is damaged on every replica. */
const loseRecord: Loss = (parts, partitionId) => {
  const { cluster, until, membersOf } = parts;
  const members = membersOf(partitionId);
  let lsns: readonly number[] | undefined;
  const [first] = members;
  if (first === undefined) return impossible;
  readLsns(first, partitionId).then(
    (found) => (lsns = found),
    () => (lsns = []),
  );
  const missing = until(answerMsMax, 'the content of a replica', () => lsns !== undefined);
  if (missing !== undefined) return missing;
  if (lsns === undefined || lsns.length === 0) return impossible;
  const lsn = cluster.random('losses').pick(lsns);
  for (const node of members) {
    node.damaged = true;
    cluster.note(node.id, `END: bit rot in ${rotRecord(node, partitionId, lsn) ?? 'nothing: the record is gone'}`);
  }
  let left = members.length;
  for (const node of members) {
    void mustTell(parts, node, { partitionId, lsn }).finally(() => (left -= 1));
  }
  return until(answerMsMax, 'an answer of all damaged replicas', () => left === 0);
};

/** Whoever reads the record is told, be it a client or another part of the server. */
async function mustTell(
  { cluster, history, books }: LossParts,
  node: SimulatedNode,
  { partitionId, lsn }: { readonly partitionId: number; readonly lsn: number },
): Promise<void> {
  const parts = { cluster, history, books, id: 100 + node.id, kind: 'witness', isRunning: () => true };
  const replica = node.manager?.replicas.find((candidate) => candidate.partitionId === partitionId);
  const names = replica?.machine.sortedStreamNames().filter((name) => !isSystemStream(name)) ?? [];
  const readBack = await new Witness(parts, partitionId).readAll(node.id, names);
  const found = await readLsns(node, partitionId).catch((error: unknown) => error);
  // Retention may take the record meanwhile; what is still there was there when the client read.
  const isGone = Array.isArray(found) && !found.includes(lsn);
  const isTold = isLogboomError(found, 'DATA_CORRUPT');
  if (isTold && readBack !== 'whole') cluster.count('damage of all replicas told');
  cluster.verdict.require(
    isGone || (isTold && readBack !== 'whole'),
    'damage-is-told',
    () =>
      `node ${node.id}, partition ${partitionId}: LSN ${lsn} is damaged; a client is answered "${readBack}", and the store is read ` +
      (found instanceof Error ? `with ${String(found)}` : 'as if it were sound'),
  );
}

/** LSNs of all records that can be read; none where nobody serves them. @throws LogboomError DATA_CORRUPT */
async function readLsns(node: SimulatedNode, partitionId: number): Promise<readonly number[]> {
  const replica = node.manager?.replicas.find((candidate) => candidate.partitionId === partitionId);
  return replica === undefined || replica.stopped !== undefined ? [] : (await contentDigest(replica)).recordLsns;
}

/** The last copies of a segment go while the nodes are down, so that no cache has its records. */
const loseSegment: Loss = ({ cluster, history, books, membersOf, until }, partitionId) => {
  const { segments } = cluster;
  const members = membersOf(partitionId);
  const kept = [...(segments?.history.of(partitionId).streams.values() ?? [])]
    .filter(({ retention }) => retention?.retentionBytes === 0 && retention.retentionAgeMs === 0)
    .flatMap((stream) => stream.segments);
  if (segments === undefined || kept.length === 0) return impossible;
  // A segment that a log still has is rebuilt, so only the others put the telling of a loss to the test.
  const trimPointOf = (node: SimulatedNode): number =>
    cluster.checker.record(partitionId, node.replicaIdIn(partitionId))?.trimPoint ?? 0;
  const beyondLogs = kept.filter(({ sealLsn }) => members.every((node) => trimPointOf(node) >= sealLsn));
  const segment = cluster.random('losses').pick(beyondLogs.length > 0 ? beyondLogs : kept);
  const name = replicaOn(members[0] as SimulatedNode, partitionId)?.machine.streamById(segment.streamId)?.name;
  if (name === undefined || !members.every((node) => segments.hasIntactFile(node, segment))) return impossible;
  cluster.note(0, `END: all copies of ${segmentPath(segment)} are gone`);
  // A crash would undo a release that is not flushed yet, and the store would have the batches again.
  let flushing = members.length;
  for (const node of members)
    void replicaOn(node, partitionId)
      ?.flush()
      .finally(() => (flushing -= 1));
  const missing = until(answerMsMax, 'flushes', () => flushing === 0);
  for (const node of members) {
    node.crash('process', 100);
    node.damaged = true;
    node.disk.removeNow(segmentPath(segment));
  }
  // A node that still ran would store a missing object again from its file.
  for (const object of segments.objects.objectsOf(segment)) segments.objects.damage(object, undefined);
  const isServed = (): boolean => members.every(({ isUp }) => isUp) && cluster.leaderOf(partitionId) !== undefined;
  let readBack: ReadBack | undefined;
  const read = (): string | undefined => {
    const witness = new Witness(
      { cluster, history, books, id: 100, kind: 'witness', isRunning: () => true },
      partitionId,
    );
    void witness.readAll(cluster.random('losses').pick(members).id, [name]).then((answer) => (readBack = answer));
    return until(answerMsMax, 'an answer about a lost segment', () => readBack !== undefined);
  };
  const left = missing ?? until(answerMsMax, 'nodes that start without a segment', isServed) ?? read();
  const what = (): string => `partition ${partitionId}: segment ${segment.id} is lost, and ${name} is read as a whole`;
  // A replica whose log still has the records makes the very same file again.
  const isRebuilt = members.some((node) => segments.hasIntactFile(node, segment));
  // A merge may have replaced the segment while the nodes flushed. Its files were then no longer needed.
  const present = segments.history.of(partitionId).streams.get(segment.streamId)?.segments ?? [];
  const isMerged = present.some(
    ({ id, fromSeq, toSeq }) => id !== segment.id && fromSeq <= segment.fromSeq && toSeq >= segment.toSeq,
  );
  if (isMerged) return left;
  cluster.verdict.require(isRebuilt || readBack !== 'whole', 'damage-is-told', what);
  if (left === undefined)
    cluster.count(isRebuilt ? 'segments rebuilt after the loss of all copies' : 'loss of all copies of a segment told');
  return left;
};

/** Every copy of the log is damaged where it cannot be a torn tail: no node may start with what is left. */
const loseLogs: Loss = ({ cluster, membersOf, until }, partitionId) => {
  const random = cluster.random('losses');
  const members = membersOf(partitionId);
  if (members.length === 0 || !members.every((node) => node.isUp && canRotBeforeLastGroup(node))) return impossible;
  for (const node of members) {
    node.crash('process', undefined);
    node.damaged = true;
    cluster.note(node.id, `END: damage in ${rotBeforeLastGroup(node, random.nextUint32())}`);
    node.start();
  }
  const isDecided = ({ isUp, keptDown }: SimulatedNode): boolean => isUp || keptDown !== undefined;
  const missing = until(answerMsMax, 'starts with damaged logs', () => members.every(isDecided));
  const started = members.filter(({ isUp }) => isUp);
  cluster.verdict.require(
    started.length === 0,
    'loss-is-told',
    () =>
      `the logs of all replicas of partition ${partitionId} are damaged, and nodes ${idsOf(started)} start with them`,
  );
  if (started.length === 0) cluster.count('damage of all logs told');
  return missing;
};

/** Most disks are lost at once. Those that come back empty know nothing, and those that are left are too few. */
const loseMajority: Loss = (parts, partitionId) => {
  const { cluster, membersOf } = parts;
  const lost = majorityOf(cluster, partitionId, membersOf(partitionId));
  if (lost === undefined) return impossible;
  cluster.note(0, `END: nodes ${idsOf(lost)} lose their disks`);
  for (const node of lost) {
    findMembers(cluster, lost, node);
    node.wipe(cluster.random('losses').integer(100, 2000), cluster.mutant === 'wiped-disk-keeps-its-identity');
  }
  const { world, verdict } = cluster;
  const endMs = world.nowMs + witnessMs;
  const witness = new Witness(
    { ...parts, id: 100, kind: 'witness', isRunning: () => world.nowMs < endMs },
    partitionId,
  );
  let isOver = false;
  void witness.run().then(() => (isOver = true));
  const missing = parts.until(2 * witnessMs, 'the end of a client of a lost majority', () => isOver);
  const leader = cluster.leaderOf(partitionId);
  verdict.require(
    leader === undefined,
    'loss-is-told',
    () => `partition ${partitionId} has lost its majority, and node ${leader?.id} leads it`,
  );
  if (verdict.violation === undefined) cluster.count('lost majorities told');
  return missing;
};

/** Nodes without which no configuration that is in force anywhere has a quorum; undefined where one node is the whole group. */
function majorityOf(
  cluster: Cluster,
  partitionId: number,
  members: readonly SimulatedNode[],
): readonly SimulatedNode[] | undefined {
  const configurations = cluster.configurations(partitionId);
  const alive = cluster.nodes.filter(({ keptDown }) => keptDown === undefined);
  const rest = new Set(alive.map((node) => node.replicaIdIn(partitionId)));
  const lost: SimulatedNode[] = [];
  for (const node of cluster.random('losses').shuffled(members)) {
    if (!configurations.some((confState) => isQuorum(confState, (replica) => rest.has(replica)))) break;
    rest.delete(node.replicaIdIn(partitionId));
    lost.push(node);
  }
  const isLost = !configurations.some((confState) => isQuorum(confState, (replica) => rest.has(replica)));
  return isLost && lost.length < members.length ? lost : undefined;
}

/** A list of founders whose disks are all gone would have them found another cluster: operators name members instead. */
function findMembers({ plan, nodes }: Cluster, lost: readonly SimulatedNode[], { memberProgram }: SimulatedNode): void {
  const isFounderLeft = nodes.some((node) => plan.initialVoters.includes(node.id) && !lost.includes(node));
  if (!isFounderLeft) memberProgram?.findsMembers();
}

const idsOf = (nodes: readonly SimulatedNode[]): string => nodes.map(({ id }) => id).join(' ');
