/** Who is let in by itself, who waits, and who is refused. */
import { expect, test } from 'vitest';
import { LogboomError } from '../../../../src/lib/base/errors.js';
import { asNodeId } from '../../../../src/lib/base/ids.js';
import { expectApplied } from '../../../../src/core/metadata/index.js';
import { decodeJoinResponse, encodeJoinRequest } from '../../../../src/server/cluster/membership/join-call.js';
import { JoinHandler } from '../../../../src/server/cluster/membership/join-handler.js';
import { Cluster, describeNode, initialize } from '../../../core/metadata/support/cluster.js';
import { ManualClock } from '../../../support/manual-clock.js';
import type { MetadataCommand } from '../../../../src/core/metadata/index.js';
import type { JoinHandlerParts } from '../../../../src/server/cluster/membership/join-handler.js';

/**
 * @param leader when it is not the node itself: what that answers
 * @param prepare what the first node to join has to wait for
 */
function deskOf(
  sharedName: string,
  leader?: () => Promise<Uint8Array>,
  nodes = 3,
  prepare: () => string | undefined = () => undefined,
): {
  joins: JoinHandler;
  proposed: string[];
  clock: ManualClock;
  lead: (isLeader: boolean) => void;
  /** Whether the leader has applied what was committed before it was elected. */
  knowAll: (hasApplied: boolean) => void;
  cluster: Cluster;
} {
  const cluster = new Cluster();
  cluster.accept(
    initialize(
      Array.from({ length: nodes }, (_, at) => describeNode(at + 1)),
      2,
      3,
    ),
  );
  const proposed: string[] = [];
  let isLeader = leader === undefined;
  let hasApplied = true;
  const clock = new ManualClock();
  const joins = new JoinHandler({
    clock,
    nodeId: asNodeId(1),
    proposals: {
      get isLeader() {
        return isLeader;
      },
      propose: async (command: MetadataCommand) => {
        proposed.push(command.type);
        await Promise.resolve();
        expectApplied(cluster.apply(command));
      },
    } as unknown as JoinHandlerParts['proposals'],
    view: {
      get leaderState() {
        return hasApplied ? cluster.state : undefined;
      },
      metadataLeader: asNodeId(leader === undefined ? 1 : 2),
    },
    enrollment: { record: { clusterId: cluster.state.clusterId } } as JoinHandlerParts['enrollment'],
    links: { connected: [], call: leader ?? (async () => new Uint8Array(0)) },
    sharedName,
    scaleOut: { prepare },
  });
  return { joins, proposed, clock, lead: (now) => (isLeader = now), knowAll: (now) => (hasApplied = now), cluster };
}

/** @param certifiedFor names of the certificate that the node shows; undefined: links are plain */
async function ask(
  joins: JoinHandler,
  id: number,
  certifiedFor: readonly string[] | undefined,
  incarnation = id.toString(16).padStart(14, '0'),
) {
  const node = { ...describeNode(id), incarnation, linkAddress: `n${id}:7402` };
  const handler = joins.handler as { handle: (request: Uint8Array, caller: object) => Promise<Uint8Array> };
  const caller = {
    hello: { nodeId: node.id, incarnation: node.incarnation },
    isCertifiedFor: certifiedFor && ((host: string) => certifiedFor.includes(host)),
  };
  return decodeJoinResponse(await handler.handle(encodeJoinRequest(node), caller));
}

test('where links are plain, whoever reaches them joins', async () => {
  const { joins, proposed } = deskOf('');
  expect(await ask(joins, 4, undefined)).toMatchObject({ type: 'wait' });
  expect(proposed).toEqual(['register-node']);
});

test('a node that there is no room for is not registered, and told so', async () => {
  const { joins, proposed } = deskOf('', undefined, 16);
  for (const certificate of [undefined, ['n17']]) {
    expect(await ask(joins, 17, certificate)).toMatchObject({
      type: 'wait',
      because:
        'a cluster has at most 16 nodes: remove one before adding another, or upgrade all nodes: feature level 4 allows 64',
    });
  }
  expect(joins.pending).toMatchObject([{ node: { id: 17 }, kind: 'none', because: expect.any(String) as string }]);
  expect(proposed).toEqual([]);
});

test('who waits for what the cluster has to do first, or is refused, is shown with the reason, and not once it is let in', async () => {
  const waits = ['it takes snapshots first'];
  const { joins, clock } = deskOf('', undefined, 3, () => waits.pop());
  await ask(joins, 4, undefined);
  const refused = ask(joins, 1, undefined, 'aa000000000001');
  await expect(refused).rejects.toMatchObject({ reason: 'NODE_INCARNATION_MISMATCH' });
  expect(joins.pending.map(({ node, kind, because }) => [node.id, kind, because])).toEqual([
    [4, 'none', 'it takes snapshots first'],
    [1, 'none', expect.stringContaining('another data directory')],
  ]);
  await ask(joins, 4, undefined);
  await ask(joins, 4, undefined);
  expect(joins.pending.map(({ node }) => node.id)).toEqual([1]);
  await clock.advance(11_000);
  expect(joins.pending).toEqual([]);
});

test('a new node gets the id of a removed one only when the metadata group has let that one go', async () => {
  const { joins, proposed, clock, cluster } = deskOf('');
  const [partitionId, replicaId] = [0, cluster.partition(0).nextReplicaId];
  const removed = describeNode(4);
  cluster.accept({ type: 'register-node', clusterId: cluster.state.clusterId, node: removed });
  const desired = [1, 2, 3, 4].map((nodeId) => ({ nodeId, role: nodeId === 4 ? 'learner' : 'voter' }) as const);
  const expectedVersion = cluster.partition(0).version;
  cluster.accept({ type: 'set-placement', partitionId, requestId: 1, expectedVersion, desired });
  cluster.accept({ type: 'replica-joined', partitionId, replicaId });
  cluster.accept({ type: 'remove-node', nodeId: 4, expectedVersion: undefined });
  const because = 'the removed node with the same id has not left the metadata group yet';
  for (const certificate of [undefined, ['n4']]) {
    expect(await ask(joins, 4, certificate)).toEqual({ type: 'wait', because });
  }
  const refused = expect(joins.approve(asNodeId(4))).rejects.toMatchObject({ reason: 'PLACEMENT_IN_PROGRESS' });
  await clock.advance(3000);
  await refused;
  expect(proposed).toEqual([]);
  cluster.accept({ type: 'replica-removed', partitionId, replicaId });
  await ask(joins, 4, undefined);
  expect(proposed).toEqual(['register-node']);
});

test('of two nodes that ask for the last place, one is let in and the other waits', async () => {
  const { joins, proposed } = deskOf('', undefined, 15);
  const answers = await Promise.all([ask(joins, 16, undefined), ask(joins, 17, undefined)]);
  expect(proposed).toEqual(['register-node', 'register-node']);
  expect(answers).toMatchObject([
    { type: 'wait', because: 'the node is registered, and is waiting for its metadata replica' },
    { type: 'wait', because: expect.stringContaining('at most 16 nodes') as string },
  ]);
});

test('the name that nodes share lets in whose certificate carries it, and nobody else', async () => {
  const { joins, proposed } = deskOf('nodes.example');
  await expect(ask(joins, 4, ['n4', 'client.example'])).rejects.toMatchObject({ reason: 'NODE_CERTIFICATE_MISMATCH' });
  expect(proposed).toEqual([]);
  await ask(joins, 4, ['nodes.example']);
  expect(proposed).toEqual(['register-node']);
});

test('a certificate of its host makes it wait for an operator; that many wait costs no memory without end', async () => {
  const { joins, proposed } = deskOf('');
  await expect(ask(joins, 4, ['n5'])).rejects.toMatchObject({ reason: 'NODE_CERTIFICATE_MISMATCH' });
  expect(await ask(joins, 4, ['n4'])).toMatchObject({
    type: 'wait',
    because: expect.stringContaining('cluster add 4') as string,
  });
  expect(joins.pending.map(({ node }) => node.id)).toEqual([4]);
  for (let id = 5; id < 205; id++) await ask(joins, id, [`n${id}`]);
  expect(joins.pending.length).toBeLessThanOrEqual(64);
  expect(joins.pending.at(-1)?.node.id).toBe(204);
  expect(proposed).toEqual([]);
});

test('of two nodes that ask for one id none is let in, until one has stopped asking', async () => {
  const { joins, proposed, clock } = deskOf('');
  await ask(joins, 4, ['n4'], 'aa000000000001');
  await ask(joins, 4, ['n4'], 'bb000000000002');
  expect(joins.pending.map(({ node }) => node.incarnation)).toEqual(['aa000000000001', 'bb000000000002']);
  await expect(joins.approve(asNodeId(4))).rejects.toMatchObject({
    reason: 'NODE_INCARNATION_MISMATCH',
    message: expect.stringContaining('bb000000000002') as string,
  });
  await ask(joins, 3, ['n3'], 'cc000000000003');
  await ask(joins, 3, ['n3'], 'dd000000000004');
  await expect(joins.replace(asNodeId(3))).rejects.toMatchObject({ reason: 'NODE_INCARNATION_MISMATCH' });
  expect(proposed).toEqual([]);
  await clock.advance(60_000);
  await ask(joins, 4, ['n4'], 'bb000000000002');
  await joins.approve(asNodeId(4));
  expect(proposed).toEqual(['register-node']);
});

test('an operator may be faster than the node, by some seconds', async () => {
  const { joins, proposed, clock } = deskOf('');
  const approved = joins.approve(asNodeId(4));
  const replaced = joins.replace(asNodeId(3));
  await clock.advance(1000);
  await ask(joins, 4, ['n4']);
  await ask(joins, 3, ['n3'], 'cc000000000003');
  await clock.advance(1000);
  await Promise.all([approved, replaced]);
  expect(proposed).toEqual(['register-node', 'replace-node']);

  const refused = expect(joins.approve(asNodeId(5))).rejects.toMatchObject({ reason: 'NODE_NOT_FOUND' });
  await clock.advance(2900);
  await clock.advance(200);
  await refused;
});

test('an operator is sent on when another node has come to lead the metadata meanwhile', async () => {
  const { joins, clock, lead } = deskOf('');
  const refused = expect(joins.approve(asNodeId(4))).rejects.toMatchObject({ reason: 'NOT_LEADER' });
  await clock.advance(100);
  lead(false);
  await clock.advance(100);
  await refused;
});

test('a member that was removed itself does not pass its own removal on to a node that asks it', async () => {
  const removed = (node: number) => async () => {
    throw new LogboomError('NODE_REMOVED', `node ${node} was removed`, { facts: { node } });
  };
  await expect(ask(deskOf('', removed(1)).joins, 4, undefined)).rejects.toMatchObject({ reason: 'NOT_LEADER' });
  await expect(ask(deskOf('', removed(4)).joins, 4, undefined)).rejects.toMatchObject({ reason: 'NODE_REMOVED' });
  // A second node under this node's id hears what the cluster thinks of it.
  await expect(ask(deskOf('', removed(1)).joins, 1, undefined)).rejects.toMatchObject({ reason: 'NODE_REMOVED' });
});

test('a data directory that is registered as one node is not let in as another', async () => {
  const { joins, proposed } = deskOf('');
  await ask(joins, 4, undefined);
  await expect(ask(joins, 5, undefined, (4).toString(16).padStart(14, '0'))).rejects.toMatchObject({
    reason: 'NODE_INCARNATION_MISMATCH',
    message: expect.stringContaining('is registered to node 4: start it with that id') as string,
  });
  expect(proposed).toEqual(['register-node']);
});

test('a leader that was just elected lets nobody in, nor replaces a node, before it knows the cluster', async () => {
  const { joins, proposed, knowAll } = deskOf('');
  expect(await ask(joins, 3, undefined, 'e'.repeat(14))).toMatchObject({ type: 'wait' });
  expect(await ask(joins, 4, ['n4'])).toMatchObject({ type: 'wait' });
  knowAll(false);
  await expect(joins.replace(asNodeId(3))).rejects.toMatchObject({ reason: 'NOT_LEADER' });
  await expect(joins.approve(asNodeId(4))).rejects.toMatchObject({ reason: 'NOT_LEADER' });
  expect(proposed).toEqual([]);
  knowAll(true);
  await joins.replace(asNodeId(3));
  expect(proposed).toEqual(['replace-node']);
});

test('a node that came back with a new disk was taken for dead, and never got its replica of the metadata', async () => {
  const { joins, clock } = deskOf('');
  // Registered by this.
  await ask(joins, 4, undefined);
  expect(joins.arriving).toEqual([]);
  // No link is made to a node that does not belong to the cluster yet: that it asks is the only sign of life.
  expect(await ask(joins, 4, undefined)).toMatchObject({ type: 'wait' });
  expect(joins.arriving).toEqual([4]);
  await clock.advance(6000);
  expect(joins.arriving).toEqual([]);
});
