import { expect, test } from 'vitest';
import type { LinkBacklog } from '../../../src/lib/base/link-backlog.js';
import { linkRoom } from '../../../src/core/partition/consensus/replica-group.js';
import { bytes, ledGroup, settleAll } from '../raft/harness.js';

const link = (roomBytes: number, more = {}): LinkBacklog => ({
  roomBytes,
  passingBytes: 1000,
  takesEntries: true,
  takesCommitted: true,
  isCatchingUp: false,
  ...more,
});

/** Replica 1 leads. The third is behind in this partition if `isThirdBehind`. */
function roomOf(second: LinkBacklog | undefined, third: LinkBacklog | undefined, size = 5000, isThirdBehind = false) {
  let takes = true;
  const hosts = ledGroup({ linkTakes: (replica) => takes || replica === 2 });
  takes = !isThirdBehind;
  hosts[0].core.propose([bytes(1)]);
  settleAll(hosts);
  return linkRoom(hosts[0].core.status(), (replica) => [undefined, undefined, second, third][replica], size);
}

test('the faster of two followers sets the pace', () => {
  expect(roomOf(link(-5), link(70))).toBe(70);
  expect(roomOf(link(-5), undefined)).toBe(Infinity);
  expect(roomOf(link(-5), link(-9))).toBe(-5);
});

test('a small append passes full links', () => {
  expect(roomOf(link(-5), link(-9), 1000)).toBe(Infinity);
});

test('proposals that wait for the next output do not make the followers look behind', () => {
  let takes = true;
  const [leader] = ledGroup({ linkTakes: () => takes });
  const room = (): number => linkRoom(leader.core.status(), () => link(70), 5000);
  leader.core.propose([bytes(1), bytes(1)]);
  leader.core.propose([bytes(1)]);
  expect(room()).toBe(70);
  takes = false;
  leader.takeAll();
  expect(room()).toBe(0);
});

test('a follower that cannot help to commit does not count, however idle its link is', () => {
  expect(roomOf(link(-5), undefined, 5000, true)).toBe(0);
  expect(roomOf(link(30), undefined, 5000, true)).toBe(30);
});

test('a follower that is behind in other partitions counts only if it is needed', () => {
  const behind = link(70, { isCatchingUp: true });
  expect(roomOf(link(-5), behind)).toBe(0);
  expect(roomOf(behind, undefined, 5000, true)).toBe(70);
});

test('a follower lets appends go on to be refused', () => {
  expect(linkRoom(ledGroup()[1].core.status(), () => link(-5), 5000)).toBe(Infinity);
});
