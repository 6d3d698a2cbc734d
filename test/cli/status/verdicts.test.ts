import { expect, test } from 'vitest';
import { recoveryPointText } from '../../../src/cli/output/recovery-point.js';
import { Node, Partition, type Replica } from '../../../src/lib/proto/generated/logboom/v1/cluster.js';
import { clusterFindings } from '../../../src/server/api/diagnosis/diagnose.js';
import { findUnreadable } from '../../../src/server/api/diagnosis/unreadable.js';

type NodeFields = Parameters<typeof Node.fromPartial>[0];
type ReplicaFields = Parameters<typeof Replica.fromPartial>[0];

const cold = { sealing: { remoteBytes: 1 } };
const segment = { stream: 'web', toSeq: 1 };
const repository = (code: string, details = {}): NodeFields => ({ repositoryProblem: { code, details } });

test.each<[string, NodeFields, ReplicaFields, string | undefined]>([
  ['a lost object', {}, { sealing: { lost: [segment] } }, 'SEGMENT_LOST'],
  ['records that were declared lost', {}, { sealing: { givenUp: [segment] } }, undefined],
  ['an election', {}, { role: 'candidate' }, undefined],
  ['a stopped partition', {}, { role: 'stopped', fault: 'broken' }, 'NO_LEADER'],
  ['a full disk', { problem: { code: 'DISK_FULL' } }, {}, undefined],
  ['an outage of a mere backup', repository('UNUSABLE'), {}, undefined],
  ['an outage of the only copy', repository('UNUSABLE'), cold, 'REPOSITORY_UNUSABLE'],
  ['an outage on a follower', repository('UNUSABLE'), { ...cold, role: 'follower' }, undefined],
  ['a repository that only refuses writes', repository('UNUSABLE', { readable: 'true' }), cold, undefined],
  ['another repository', repository('MISMATCH'), cold, 'REPOSITORY_MISMATCH'],
  ['no repository', { lacksRepository: true }, cold, 'TIERING_WITHOUT_REPOSITORY'],
  ['another history in a mere backup', repository('OTHER_HISTORY'), {}, undefined],
  ['another history in the only copy', repository('OTHER_HISTORY'), cold, 'HISTORY_DIVERGED'],
])('whether records are unreadable: %s', (_, node, replica, code) => {
  const nodes = [Node.fromPartial({ id: 1, state: 'ok', ...node })];
  const partitions = [Partition.fromPartial({ id: 1, replicas: [{ nodeId: 1, role: 'leader', ...replica }] })];
  expect(findUnreadable(nodes, partitions, clusterFindings(nodes, partitions))?.code).toBe(code);
});

const saved = { archivedLsn: 5, unarchivedAgeMs: 20_000 };
const unsaved = { unarchivedAgeMs: 50_000 };

test.each<[ReplicaFields[], RegExp]>([
  [[saved, saved, saved], /^a restore from snapshots would lose the last 20 s$/],
  [[saved, unsaved, { unarchivedAgeMs: 0 }], /^none yet: /],
  [[saved, saved, unsaved], /^none yet for partition 2; for the others, .* the last 20 s$/],
  [[unsaved, saved, saved], /the last 50 s; the metadata has no snapshot yet, but a restore works without one$/],
  [[saved, saved, {}], /20 s; not known for 1 partition$/],
  [[saved, {}, {}], /^not known$/],
])('the recovery point of %j', (leaders, expected) => {
  const partitions = leaders.map((leader, id) =>
    Partition.fromPartial({ id, replicas: [{ role: 'leader', ...leader }] }),
  );
  expect(recoveryPointText([Node.fromPartial({ state: 'ok' })], partitions)).toMatch(expected);
});

test('a repository that was swapped gives no recovery point, also while a node is down', () => {
  const nodes = [{ state: 'ok', ...repository('MISMATCH') }, { problem: { code: 'UNREACHABLE' } }].map((node) =>
    Node.fromPartial(node),
  );
  const partition = Partition.fromPartial({ id: 1, replicas: [{ role: 'leader', ...saved }] });
  expect(recoveryPointText(nodes, [partition])).toMatch(/^not known: /);
});
