import { expect, test } from 'vitest';
import { requireQuorumWithSpace } from '../../../../src/server/cluster/leadership/quorum-space.js';

/** Each letter is a replica: `v` a voter, `d` one that is down, `j` one that joins, `x` a lost one and `l` a learner. A capital is short of space. */
function refusal(letters: string) {
  const replicas = [...letters.toLowerCase()].map((letter, index) => ({
    nodeId: index + 1,
    role: letter === 'l' ? 'learner' : 'voter',
    state: { x: 'lost', j: 'joining' }[letter] ?? 'settled',
  }));
  try {
    requireQuorumWithSpace({ id: 7, replicas } as never, {
      isShortOfSpace: (nodeId) => /[A-Z]/.test(letters[nodeId - 1]!),
      isLinked: (nodeId) => !/d/i.test(letters[nodeId - 1]!),
    });
    return undefined;
  } catch (error) {
    return error;
  }
}

test.for(['v', 'vvv', 'vvV', 'vvvVV', 'vvVL', 'vL', 'vvVX', 'vvVJ', 'vJ', 'vvD', 'vdd'])(
  'appends go on with the replicas %s',
  (letters) => {
    expect(refusal(letters)).toBeUndefined();
  },
);

test.for(['vV', 'vVV', 'vvVV', 'vvVVV', 'vVVl', 'vVx', 'vdV', 'vVVj'])(
  'appends are refused with the replicas %s',
  (letters) => {
    expect(refusal(letters)).toMatchObject({ reason: 'DISK_FULL', facts: { partition: 7 } });
  },
);

test('the refusal names the nodes and the remedy', () => {
  expect((refusal('vVV') as Error).message).toMatch(/nodes 2, 3, .*Enlarge the disk/);
});
