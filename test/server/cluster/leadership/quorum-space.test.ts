import { expect, test } from 'vitest';
import { requireQuorumWithSpace } from '../../../../src/server/cluster/leadership/quorum-space.js';

/** Each letter is a replica: `v` a voter, `l` a learner and `x` a lost voter. A capital is short of space. */
function refusal(letters: string) {
  const replicas = [...letters.toLowerCase()].map((letter, index) => ({
    nodeId: index + 1,
    role: letter === 'l' ? 'learner' : 'voter',
    state: letter === 'x' ? 'lost' : 'settled',
  }));
  try {
    requireQuorumWithSpace({ id: 7, replicas } as never, (nodeId) => /[A-Z]/.test(letters[nodeId - 1]!));
    return undefined;
  } catch (error) {
    return error;
  }
}

test.for(['v', 'vvv', 'vvV', 'vvvVV', 'vvVL', 'vL', 'vvVX'])('appends go on with the replicas %s', (letters) => {
  expect(refusal(letters)).toBeUndefined();
});

test.for(['vV', 'vVV', 'vvVV', 'vvVVV', 'vVVl', 'vVx'])('appends are refused with the replicas %s', (letters) => {
  expect(refusal(letters)).toMatchObject({ reason: 'DISK_FULL', facts: { partition: 7 } });
});

test('the refusal names the nodes and the remedy', () => {
  expect(refusal('vVV')).toMatchObject({ message: expect.stringMatching(/nodes 2, 3 .*Delete a topic/) });
});
