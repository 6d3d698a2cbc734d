import { expect, test } from 'vitest';
import type { ListMachine } from '../support/list-machine.js';
import { singleNode } from '../support/nodes.js';

test('small entries that look up thousands of keys are not applied in one turn, which would hold up consensus', () =>
  singleNode(1, {}, async (node, group) => {
    await group.propose(node, 'first');
    const machine: ListMachine = node.replica.machine;
    // A group is published as a whole, so its entries see one length.
    const groupsOf = async (lookups: number): Promise<number> => {
      const published = new Set<number>();
      machine.lookups = lookups;
      machine.onApply = () => published.add(machine.length);
      await Promise.all(Array.from({ length: 8 }, () => group.propose(node, 'x')));
      return published.size;
    };
    expect(await groupsOf(2)).toBeLessThan(4);
    expect(await groupsOf(4096)).toBe(8);
  }));
