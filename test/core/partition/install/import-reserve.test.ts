/** A reserve that no disk has: who must leave it to others does not begin to import. */
import { expect, test } from 'vitest';
import {
  appendMany,
  archived,
  changeMembers,
  expectEqualReplicas,
  newcomer,
  three,
  trimmedTo,
} from '../support/archived-groups.js';
import { sharedObjects, type TestNode } from '../support/nodes.js';

function reserveEverything(node: TestNode): void {
  const { options } = node;
  node.disk.capacityBytes = 2 ** 40;
  node.options = { ...options, floors: { replica: 2 ** 50 } };
}

test('a new replica leaves the reserve of the disk, and begins when there is room besides', () =>
  newcomer(40, sharedObjects(), async (group, { away }) => {
    const { options } = away;
    reserveEverything(away);
    await away.start();
    await changeMembers(group, [['add-learner', 4]]);
    await group.until(() => away.replica.status.bootstrap?.problem.includes('disk.lowWaterMarkBytes'));
    expect(away.replica.status.appliedLsn).toBe(0);
    await away.stop();
    away.options = options;
    await away.start();
    await expectEqualReplicas(group);
  }));

test('one that was away does not wait for it: until its import is done, it keeps log files that others share', () =>
  three(41, archived(sharedObjects()), async (group, leader) => {
    const away = group.nodes.find((node) => node !== leader)!;
    await appendMany(group, 10);
    await away.stop();
    await appendMany(group, 40);
    const { archivedLsn } = await leader.replica.snapshot();
    await trimmedTo(group, archivedLsn);
    reserveEverything(away);
    await away.start();
    await expectEqualReplicas(group);
    expect(away.replica.status.trimPoint).toBe(archivedLsn);
  }));
