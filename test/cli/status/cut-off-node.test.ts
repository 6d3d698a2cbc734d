import { expect, onTestFinished, test } from 'vitest';
import { FakeServer } from '../../client/fake-server.js';
import { runHere } from '../command-runner.js';

/** Returns the address of a node of three that gets reports only from the `reached` ones. Node 2 leads. */
async function nodeThatReaches(reached: readonly number[], clusterId = 'ours'): Promise<string> {
  const server = await new FakeServer().start();
  onTestFinished(() => server.stop());
  const ids = [1, 2, 3];
  const stateOf = (id: number) => (reached.includes(id) ? { state: 'ok', startedUnixMs: 5 } : { state: 'unreachable' });
  const roleOf = (id: number): string => (!reached.includes(id) ? 'unreachable' : id === 2 ? 'leader' : 'follower');
  server.cluster = () => ({ clusterId, nodes: ids.map((id) => ({ id, name: `n${id}`, ...stateOf(id) })) });
  server.partitions = [{ id: 1, replicas: ids.map((id) => ({ replicaId: id, nodeId: id, role: roleOf(id) })) }];
  return server.address;
}

const statusAt = async (...addresses: string[]): Promise<string> =>
  (await runHere(['cluster', 'status', '--address', addresses.join()])).text;

test('a node that is cut off does not speak for the cluster while another member can be asked', async () => {
  const cutOff = await nodeThatReaches([1]);
  expect(await statusAt(cutOff, await nodeThatReaches([2, 3]))).toContain(
    'node 1 (n1) needs attention; the cluster is serving',
  );
  expect(await statusAt(cutOff, await nodeThatReaches([2, 3], 'another'))).toContain(
    'the node that you asked is cut off',
  );
});

test('status at one end of a cut does not wait for a list of streams that never comes', async () => {
  const server = await new FakeServer().start();
  onTestFinished(() => server.stop());
  const nodes = [[2], [1], []].map((disconnectedPeers, at) => ({
    id: at + 1,
    name: `n${at + 1}`,
    state: 'ok',
    startedUnixMs: 5,
    disconnectedPeers,
  }));
  server.cluster = () => ({ clusterId: 'ours', answeredBy: 1, nodes });
  server.before = (method) => (method === 'ListStreams' ? new Promise(() => {}) : undefined);
  const { text } = await runHere(['status', '--address', server.address]);
  expect(text).toContain('not known: the node that you asked does not reach all other nodes');
  expect(text).toContain('the path between node 1 (n1) and node 2 (n2) is cut');
});
