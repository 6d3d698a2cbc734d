/** Nodes in this process that start at other addresses than before: clones, and nodes that have moved. */
import { cp } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { freePorts } from '../../../integration/support/free-ports.js';
import { patienceMs } from '../../../support/patience.js';
import { isSoak } from '../../../support/rounds.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';
import { startTestNode, type TestNode } from '../../../support/test-node.js';

/** A place is a set of ports. The cluster is formed at the places 1, 2 and 3. */
async function formCluster() {
  const first = await freePorts(27);
  const root = await temporaryDirectory();
  const portOf = (place: number): number => first + 3 * (place - 1);
  const start = (id: number, places: readonly number[], { name = `${id}`, host = '127.0.0.1' } = {}) => {
    const list = places.map((place, index) => `${index + 1}@${host}:${portOf(place) + 2}`);
    const flags = [`--node-id=${id}`, `--port=${portOf(places[id - 1]!)}`, `--cluster-nodes=${list.join(',')}`];
    return startTestNode({ directory: `${root}/${name}`, flags: [...flags, '--partitions=1'] });
  };
  /** Waits until a node has an answer and a peer connection from the node at each place, and knows no other address. */
  const sees = async ({ node }: TestNode, places: readonly (number | undefined)[]): Promise<void> => {
    const missing = places.flatMap((place, index) => (place === undefined ? [index + 1] : []));
    const seen = async () => {
      const { nodes } = await node.api.call('DescribeCluster', {}, {});
      return nodes.map((each) => [each.advertisedAddresses, each.state === 'ok', each.disconnectedPeers]);
    };
    const expected = places.map((place) =>
      place === undefined ? [[], false, []] : [[`127.0.0.1:${portOf(place)}`], true, missing],
    );
    await expect.poll(seen, { timeout: patienceMs, interval: 200 }).toEqual(expected);
  };
  const nodes = await Promise.all([1, 2, 3].map((id) => start(id, [1, 2, 3])));
  await sees(nodes[0]!, [1, 2, 3]);
  return { root, nodes, start, sees };
}

test('clones of two nodes work among themselves, and neither ask nor advertise the third original', async () => {
  const { root, nodes, start, sees } = await formCluster();
  await Promise.all(nodes.slice(0, 2).map((node) => node.stop()));
  const clone = async (id: number): Promise<TestNode> => {
    await cp(`${root}/${id}`, `${root}/clone-${id}`, { recursive: true });
    return start(id, [4, 5, 6], { name: `clone-${id}` });
  };
  const [one] = await Promise.all([clone(1), clone(2)]);
  await sees(one, [4, 5, undefined]);
  await start(1, [1, 2, 3]);
  await start(2, [1, 2, 3]);
  await sees(nodes[2]!, [1, 2, 3]);
});

test.runIf(isSoak)(
  'nodes move one by one with outdated lists, then all at once, and then get other names',
  async () => {
    const { nodes, start, sees } = await formCluster();
    const places = [1, 2, 3];
    for (const index of [0, 1, 2]) {
      await nodes[index]!.stop();
      places[index] = index + 4;
      nodes[index] = await start(index + 1, [1, 2, 3].with(index, index + 4));
      for (const node of nodes) await sees(node, places);
    }
    await Promise.all(nodes.map((node) => node.stop()));
    const moved = await Promise.all([1, 2, 3].map((id) => start(id, [7, 8, 9])));
    await sees(moved[0]!, [7, 8, 9]);
    await moved[0]!.stop();
    await sees(await start(1, [7, 8, 9], { host: 'localhost' }), [7, 8, 9]);
    await sees(moved[1]!, [7, 8, 9]);
  },
);
