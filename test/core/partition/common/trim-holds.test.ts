import { expect, test } from 'vitest';
import { asLsn, asReplicaId } from '../../../../src/lib/base/ids.js';
import { holdsText, trimHolds, type TrimHold } from '../../../../src/core/partition/common/trim-holds.js';

const [two, three] = [asReplicaId(2), asReplicaId(3)];
const notProved = "the node has not proved that it sees this leader's snapshot repository";

// The first release's CLI finds its advice by these words, so they are part of the API. Do not update them.
test.each<[TrimHold, string, string, object]>([
  [trimHolds.modeNone, 'MODE_NONE', 'trim.mode is none', {}],
  [
    trimHolds.secondNode,
    'SECOND_NODE',
    'only a node alone trims to what is persisted, and a second node is known: set snapshots.repository on every node',
    {},
  ],
  [
    trimHolds.noRepository,
    'NO_REPOSITORY',
    'no snapshot repository is configured: set snapshots.repository on every node',
    {},
  ],
  [trimHolds.repositoryProblem('it is away'), 'REPOSITORY_PROBLEM', 'it is away', { cause: 'it is away' }],
  [trimHolds.repositoryNotProved([two]), 'REPOSITORY_NOT_PROVED', `replica 2: ${notProved}`, { replicas: '2' }],
  [
    trimHolds.repositoryNotProved([two, three]),
    'REPOSITORY_NOT_PROVED',
    `replicas 2, 3: ${notProved}`,
    { replicas: '2,3' },
  ],
  [trimHolds.noSnapshot, 'NO_SNAPSHOT', 'no complete snapshot exists yet', {}],
  [trimHolds.snapshotUnderWay, 'SNAPSHOT_UNDER_WAY', 'a snapshot is under way', {}],
  [trimHolds.snapshotFailed('quota'), 'SNAPSHOT_FAILED', 'the last snapshot failed: quota', { cause: 'quota' }],
  [
    trimHolds.snapshotNotReadable('gone'),
    'SNAPSHOT_NOT_READABLE',
    'the newest snapshot cannot be read back: gone',
    { cause: 'gone' },
  ],
  [trimHolds.notCommitted('busy'), 'NOT_COMMITTED', 'the trim point cannot be committed: busy', { cause: 'busy' }],
  [trimHolds.bootstrap([two, three]), 'BOOTSTRAP', 'replica 2, 3 is fetching a snapshot', { replicas: '2,3' }],
  [
    trimHolds.margin(10, asLsn(90)),
    'MARGIN',
    'trim.marginEntries keeps 10 entries below the archived LSN 90',
    { margin_entries: '10', archived_lsn: '90' },
  ],
  [
    trimHolds.delay(500, asLsn(90)),
    'DELAY',
    'trim.delayMs: LSN 90 has been archived for less than 500 ms',
    { delay_ms: '500', archived_lsn: '90' },
  ],
  [
    trimHolds.replicaBehind(asLsn(20), asLsn(50)),
    'REPLICA_BEHIND',
    "this replica has persisted LSN 20, below the partition's trim point 50",
    { persisted_lsn: '20', group_trim_point: '50' },
  ],
])('hold %# keeps its released code and message', (hold, code, message, details) => {
  expect(hold).toEqual({ code, message, details });
});

test('several holds are joined as the released CLI splits them', () => {
  expect(holdsText([trimHolds.snapshotFailed('quota'), trimHolds.bootstrap([two])])).toBe(
    'the last snapshot failed: quota; replica 2 is fetching a snapshot',
  );
  expect(holdsText([])).toBe('');
});
