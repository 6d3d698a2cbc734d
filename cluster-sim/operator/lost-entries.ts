/** One node of three gets an old disk while its only witness is down. The witness then returns with records that the others lack. */
import type { DivergedRange, DivergedStateName } from '../../src/client/index.js';
import { isLogboomError } from '../../src/lib/base/errors.js';
import type { RandomStream } from '../engine/random.js';
import type { SimulatedNode } from '../nodes/simulated-node.js';
import { Backup } from './backup.js';
import { isTiered, lateMsMax } from './draw-operator.js';
import { LostHistory } from './lost-history.js';
import { isSettled, replicaIdsOn, type Three } from './old-disk.js';
import type { Operator } from './operator.js';
import type { RecordBook } from './record-book.js';

/** Copies the disks now. The result starts a later cluster from those copies, without the given node. */
type BackUp = () => (withoutNodeId: number) => Operator;

const keptWithinMs = 60_000;

export async function loseEntries(earlier: Operator, random: RandomStream, backUp: BackUp): Promise<void> {
  const { world } = earlier.cluster;
  const [witness, restored, absent] = random.shuffled(earlier.cluster.nodes) as Three;
  await earlier.until('three settled nodes', () => isSettled(earlier));
  const shared = earlier.book.copy();
  const putBack = backUp();
  earlier.cluster.stop([absent]);
  await writeOn(earlier, random, restored);
  earlier.writer.pause();
  await earlier.until('the answers to all appends', () => earlier.writer.isIdle);
  // The witness needs a moment to learn and to store that the last entries are committed.
  await world.sleep(2000);
  const replicaIds = replicaIdsOn(earlier, witness);
  const lost = new LostHistory(earlier);
  earlier.stop();
  await world.sleep(2 * lateMsMax);

  const operator = putBack(witness.id);
  const { cluster } = operator;
  const returning = cluster.node(witness.id) as SimulatedNode;
  const old = cluster.node(restored.id) as SimulatedNode;
  old.wasPutBack = true;
  operator.hasRival = true;
  await writeOn(operator, random, old);
  new Backup(witness).putOn(returning);
  cluster.forkedReplicas = replicaIds;
  cluster.tables.forkedUpTo = earlier.cluster.tables.newest?.tableVersion ?? 0;
  cluster.start([returning]);
  await world.sleep(random.between(0, 2000));
  cluster.beginFaults();
  await world.sleep(random.between(0, 8000));
  cluster.endFaults();

  const states = await awaitKept(operator, witness.id);
  await operator.insist('the lost records', () => checkRecords(operator, states, shared, earlier.book));
  const endMs = world.nowMs + keptWithinMs;
  await operator.until('new epochs', () => lost.ambiguity(operator) === undefined || world.nowMs > endMs);
  lost.check(operator);
  for (const state of states) await operator.insist('a deletion', () => operator.client.divergedStates.delete(state));
  cluster.count('nodes that returned with lost records');
}

/** Resolves when every stream has new records. Restarts vary the terms of the two histories. */
async function writeOn(operator: Operator, random: RandomStream, restarted: SimulatedNode): Promise<void> {
  const { cluster, book } = operator;
  for (let restarts = random.integer(0, 2); ; restarts -= 1) {
    const before = book.copy();
    await operator.until('new records', async () => {
      if (restarted.wasPutBack) await acceptIfWaiting(operator);
      return [...before.streams].every(
        ([name, { records, unanswered }]) => book.of(name).records.length > records.length + unanswered.length,
      );
    });
    await cluster.world.sleep(random.between(0, 2000));
    if (restarts === 0) return;
    cluster.stop([restarted]);
    cluster.start([restarted]);
  }
}

/** A snapshot that was taken after the backup makes the nodes wait, and this operator has no patience. */
async function acceptIfWaiting({ cluster, client }: Operator): Promise<void> {
  const { nodes } = await client.cluster.describe();
  const waiting = nodes.find(({ rollback }) => rollback?.details['witness'] === 'repository');
  if (waiting === undefined) return;
  await client.cluster.acceptRollback(waiting.id);
  cluster.count('rollbacks that the repository witnessed');
}

/** Resolves when the node is rebuilt, and the status names it. */
async function awaitKept(operator: Operator, node: number): Promise<DivergedStateName[]> {
  const { cluster, client } = operator;
  const endMs = cluster.world.nowMs + keptWithinMs;
  let names: string[] = [];
  await operator.until('the rebuild of the node', async () => {
    const isNamed = (await operator.status()).some(
      ({ code, nodes }) => code === 'DIVERGED_STATE_KEPT' && nodes[0] === node,
    );
    cluster.verdict.require(
      isNamed || cluster.world.nowMs < endMs,
      'committed-entries-are-kept',
      () => `${cluster.name}: the status does not name node ${node}`,
    );
    const { nodes } = await client.cluster.describe();
    names = nodes.flatMap(({ divergedStates }) => divergedStates.map(({ name }) => name));
    return isNamed && names.length > 0 && !names.includes('') && isSettled(operator);
  });
  return names.map((name) => ({ node, name }));
}

/** The kept states must offer exactly the records that were appended after the backup. */
async function checkRecords(
  { cluster, client }: Operator,
  states: readonly DivergedStateName[],
  shared: RecordBook,
  lost: RecordBook,
): Promise<void> {
  const found = new Map<string, DivergedRange & DivergedStateName>();
  for (const state of states)
    for (const range of (await client.divergedStates.compare(state)).ranges)
      found.set(range.stream, { ...range, ...state });
  for (const [stream, { records }] of lost.streams) {
    const range = found.get(stream);
    const require = (holds: boolean, what: string): void =>
      cluster.verdict.require(holds, 'committed-entries-are-kept', () => `${cluster.name}: ${stream} ${what}`);
    if (range === undefined) return require(false, 'has no kept records');
    const { fromSeq, toSeq } = range;
    const sharedMin = shared.of(stream).records.length;
    const sharedMax = sharedMin + shared.of(stream).unanswered.length;
    const offer = `offers seqs ${fromSeq} to ${toSeq}, and has lost ${sharedMin} to ${records.length}`;
    require(fromSeq <= sharedMax && toSeq === records.length, offer);
    // A segment that has left the disk can be compared only as a whole, and cannot be read.
    require(fromSeq >= sharedMin || isTiered(stream), offer);
    try {
      for (const { seq, text } of await client.divergedStates.readPage(range, stream, fromSeq))
        require(text === records[seq]?.value, `keeps "${text}" at seq ${seq}`);
    } catch (error) {
      if (!isTiered(stream) || !isLogboomError(error, 'DATA_CORRUPT')) throw error;
    }
  }
}
