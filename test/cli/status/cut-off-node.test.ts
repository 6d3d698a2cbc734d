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
