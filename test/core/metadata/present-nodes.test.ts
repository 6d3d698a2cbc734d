import { expect, test } from 'vitest';
import { asNodeId } from '../../../src/lib/base/ids.js';
import { presentNodes, type NodeView } from '../../../src/core/metadata/index.js';

test('a node whose only companion was removed is alone again', () => {
  const node = (id: number, state: NodeView['state']): NodeView => ({ id: asNodeId(id), state }) as NodeView;
  const all = [node(1, 'active'), node(2, 'removed'), node(3, 'draining')];
  const nodes = new Map(all.map((each) => [each.id, each]));
  expect(presentNodes({ nodes }).map(({ id }) => id)).toEqual([1, 3]);
  nodes.delete(asNodeId(3));
  expect(presentNodes({ nodes })).toHaveLength(1);
});
