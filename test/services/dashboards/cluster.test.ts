/** Views on three nodes with tokens, in this process. */
import { expect, test } from 'vitest';
import { freePorts } from '../../integration/support/free-ports.js';
import { eventually } from '../../support/patience.js';
import { startSecuredNode } from '../../support/secured-node.js';
import { callsOf, type Call } from '../groups/support.js';

test('editors on several nodes lose no panel, also when the leader goes', async () => {
  const first = await freePorts(9);
  const listed = [0, 1, 2].map((index) => `${index + 1}@127.0.0.1:${first + 3 * index + 2}`);
  const tokens = {
    reader: { token: 'reader', grants: [{ streams: 'web', rights: ['read'] }], cluster: ['read'] },
    sender: { token: 'sender', grants: [{ streams: '*', rights: ['append'] }] },
  } as const;
  const flags = [`--cluster-nodes=${listed.join(',')}`, '--partitions=1'];
  const nodes = await Promise.all(
    [0, 1, 2].map((index) =>
      startSecuredNode(tokens, [...flags, `--node-id=${index + 1}`, `--port=${first + 3 * index}`]),
    ),
  );
  const at = (index: number, token = 'reader'): Call =>
    callsOf(() => nodes[index % nodes.length]!.node.api, { authorization: `Bearer ${token}` });
  const name = { kind: 'dashboard', name: 'Team' };
  const created = { views: [{ ...name, panels: [{ title: '0' }] }] };
  await eventually(() => at(0)('ApplyViews', created));
  const add = (index: number): Promise<void> =>
    eventually(async () => {
      const view = (await at(index)('GetView', name)).status!.view!;
      if (view.panels.some(({ title }) => title === String(index))) return;
      await at(index)('ApplyViews', { views: [{ ...view, panels: [...view.panels, { title: String(index) }] }] });
    });
  await Promise.all([1, 2, 3, 4].map(add));

  const leader = await eventually(async () => {
    const { leaders } = await at(0)('DescribeCluster', {});
    const id = leaders.find(({ partition }) => partition === 1)!.node;
    expect(id).toBeGreaterThan(0);
    return id;
  });
  await Promise.all([nodes.splice(leader - 1, 1)[0]!.stop(), ...[5, 6, 7, 8].map(add)]);
  for (const index of [0, 1]) {
    const { status } = await eventually(() => at(index)('GetView', name));
    expect(status?.owner).toBe('reader');
    expect(
      status?.view?.panels
        .map(({ title }) => title)
        .toSorted()
        .join(''),
    ).toBe('012345678');
    expect(await eventually(() => at(index, 'sender')('ListViews', {}))).toEqual({ views: [] });
    await eventually(() =>
      expect(at(index, 'sender')('ApplyViews', created)).rejects.toMatchObject({ reason: 'PERMISSION_DENIED' }),
    );
  }
});
