/** Erasure on three nodes with tokens, in this process. */
import { expect, test } from 'vitest';
import { freePorts } from '../../integration/support/free-ports.js';
import { temporaryDirectory } from '../../integration/support/temporary-directory.js';
import { eventually } from '../../support/patience.js';
import { startSecuredNode } from '../../support/secured-node.js';
import { startTestNode } from '../../support/test-node.js';
import { append, search } from '../alerts/support.js';
import { callsOf } from '../groups/support.js';
import { filesWith, untilDone } from './support.js';

/** Erases a secret while node 3, which has it on its disk, is stopped. */
async function eraseWithoutThirdNode() {
  const first = await freePorts(9);
  const listed = [0, 1, 2].map((index) => `${index + 1}@127.0.0.1:${first + 3 * index + 2}`);
  // A cluster trims its log only to a snapshot.
  const repository = temporaryDirectory();
  const flagsOf = (index: number): string[] => [
    ...[`--cluster-nodes=${listed.join(',')}`, '--partitions=3', `--snapshots-repository=${repository}`],
    ...[`--node-id=${index + 1}`, `--port=${first + 3 * index}`],
  ];
  const tokens = {
    owner: { token: 'owner', grants: [{ streams: '*', rights: ['read', 'append', 'admin'] }], cluster: ['admin'] },
    eraser: { token: 'eraser', grants: [{ streams: 'web', rights: ['erase'] }] },
  } as const;
  const nodes = await Promise.all([0, 1, 2].map((index) => startSecuredNode(tokens, flagsOf(index))));
  const restart = async (index: number): Promise<void> => {
    const { directory, tokensFile } = nodes[index]!;
    const flags = [...flagsOf(index), `--security-tokens-file=${tokensFile}`];
    nodes[index] = { ...nodes[index]!, ...(await startTestNode({ directory, flags })) };
  };
  const context = { authorization: 'Bearer owner' };
  const call = callsOf(() => nodes[0]!.node.api, context);
  await eventually(() => call('CreateTopic', { name: 'web', shards: 3, ifNotExists: true }));
  for (const shard of ['web', 'web#1', 'web#2']) await eventually(() => append(call, shard, ['hunter2', 'kept']));
  await eventually(async () => expect(await filesWith(nodes[2]!.directory, 'hunter2')).not.toEqual([]));
  await nodes[2]!.stop();

  const request = { query: '{topic="web"} |= "hunter2"' };
  const { erasure } = await eventually(() =>
    nodes[0]!.node.api.call('Erase', request, { authorization: 'Bearer eraser' }),
  );
  const startEmpty = (index: number) => startSecuredNode(tokens, flagsOf(index));
  return { nodes, repository, restart, startEmpty, context, call, erasure };
}

test('a node that is away holds an erasure open by name, and a new coordinator finishes it', async () => {
  const { nodes, repository, restart, context, call, erasure } = await eraseWithoutThirdNode();
  expect(erasure?.remains).toEqual([
    expect.stringMatching(/^Node (\d, )*3 did not confirm that the records are hidden/),
  ]);
  for (const { node } of nodes.slice(0, 2)) {
    for (const name of ['web', 'web#1', 'web#2']) {
      const { stream } = await node.api.call('GetStream', { name, bound: { stale: true } }, context);
      expect(stream?.erasedLsn, 'a follower has applied the erasure').toBeGreaterThan(0);
    }
  }
  expect(new Set(await eventually(() => search(nodes[1]!.node.api, '{topic="web"}', context)))).toEqual(
    new Set(['kept']),
  );
  await eventually(async () => {
    const waitsFor = expect.stringMatching(/^Node 3 .* is away/) as string;
    expect((await call('ListErasures', { id: erasure?.id })).erasures).toMatchObject([{ state: 'removing', waitsFor }]);
    expect((await call('Diagnose', {})).findings).toContainEqual(
      expect.objectContaining({ code: 'ERASURE_STUCK', nodes: [3] }),
    );
  });

  const coordinator = await eventually(async () => {
    const texts = await Promise.all(nodes.slice(0, 2).map(({ metrics }) => metrics()));
    const index = texts.findIndex((text) => /^logboom_erasure_open(\{.*\})? [1-9]/m.test(text));
    expect(index).not.toBe(-1);
    return index;
  });
  await nodes[coordinator]!.stop();
  await Promise.all([restart(coordinator), restart(2)]);
  expect((await untilDone(call, erasure?.id)).remains).toEqual([]);
  for (const directory of [repository, ...nodes.map((node) => node.directory)])
    expect(await filesWith(directory, 'hunter2')).toEqual([]);
});

test('an erasure that waits for a lost node says to replace it, and is then finished', async () => {
  const { nodes, repository, startEmpty, call, erasure } = await eraseWithoutThirdNode();
  await eventually(async () => {
    const { erasures } = await call('ListErasures', { id: erasure?.id });
    expect(erasures[0]?.waitsFor).toMatch(/start it with an empty one and run `logboom cluster replace 3`/);
  });

  [nodes[2]] = await Promise.all([startEmpty(2), eventually(() => call('ReplaceNode', { node: 3 }))]);
  await untilDone(call, erasure?.id);
  expect(await filesWith(nodes[0]!.directory, 'kept')).not.toEqual([]);
  for (const directory of [repository, ...nodes.map((node) => node.directory)])
    expect(await filesWith(directory, 'hunter2')).toEqual([]);
});
