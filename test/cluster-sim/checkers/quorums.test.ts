import { expect, test } from 'vitest';
import { quorumsIntersect } from '../../../cluster-sim/checkers/quorums.js';
import { asReplicaId } from '../../../src/lib/base/ids.js';
import { confStateOf } from '../../../src/server/cluster/common/own-replicas.js';

test.each([3, 63, 64])('the quorums of %i voters meet those after one change, or in a joint configuration', (count) => {
  const ids = Array.from({ length: count + 2 }, (_, at) => asReplicaId(at + 1));
  const [before, after] = [confStateOf(ids.slice(0, count)), confStateOf(ids.slice(2))];
  expect(quorumsIntersect(before, confStateOf(ids.slice(0, count + 1)))).toBe(true);
  expect(quorumsIntersect(before, after)).toBe(false);
  expect(quorumsIntersect(before, { ...after, votersOutgoing: before.voters })).toBe(true);
});
