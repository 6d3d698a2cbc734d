import { describe, expect, test } from 'vitest';
import { clusterFindings as diagnose } from '../../../../src/server/api/diagnosis/diagnose.js';
import { metadataBlock } from '../../../../src/server/api/diagnosis/quorum-findings.js';
import { leaderOf, replicaLag } from '../../../../src/server/api/diagnosis/reports.js';
import { asReplicaId } from '../../../../src/lib/base/ids.js';
import { Sealing } from '../../../../src/lib/proto/generated/logboom/v1/cluster.js';
import { findingsText } from '../../../../src/cli/output/cluster-status.js';
import { makePalette } from '../../../../src/cli/common/format.js';
import type { Cause, NodeInfo, PartitionInfo, ReplicaInfo } from '../../../../src/client/index.js';
import { holdsText, trimHolds, type TrimHold } from '../../../../src/core/partition/common/trim-holds.js';

const heldBy = (...holds: TrimHold[]): Partial<ReplicaInfo> => ({
  trimHolds: holds,
  trimHeldBecause: holdsText(holds),
});

const node = (id: number, problem?: Cause): NodeInfo =>
  ({
    id,
    name: `n${id}`,
    state: problem?.message ?? 'ok',
    problem,
    certificateProblems: [],
    unfitCauses: [],
    disconnectedPeers: [],
    divergedStates: [],
    advertisedAddresses: [`127.0.0.1:${7400 + id}`],
    walBytes: 64 << 20,
    diskFreeBytes: 50 * 2 ** 30,
  }) as unknown as NodeInfo;

const replica = (nodeId: number, role: string, more: Partial<ReplicaInfo> = {}): ReplicaInfo =>
  ({
    replicaId: nodeId,
    nodeId,
    role,
    term: role === 'unreachable' ? 0 : 3,
    commitLsn: role === 'unreachable' ? 0 : 100,
    appliedLsn: role === 'unreachable' ? 0 : 100,
    stateHash: 'aa',
    trimHeldBecause: '',
    trimHolds: [],
    snapshotFailure: '',
    snapshotMaxAgeMs: 0,
    fault: '',
    ...more,
  }) as ReplicaInfo;

const partition = (id: number, ...replicas: ReplicaInfo[]): PartitionInfo => ({
  id,
  replicas,
  slotCount: 1,
  streamCount: 0,
});
const silent = (nodeId: number): ReplicaInfo => replica(nodeId, 'unreachable', { fault: 'node: it does not answer' });
const unreachable = { code: 'UNREACHABLE', message: 'it does not answer', details: {} };

describe('history that only the repository has', () => {
  const nodes = [1, 2].map((id) => node(id));
  const withSealing = (...reports: Partial<Sealing>[]): PartitionInfo =>
    partition(
      1,
      ...reports.map((report, at) =>
        replica(at + 1, at === 0 ? 'leader' : 'follower', { sealing: Sealing.fromPartial(report) }),
      ),
    );
  const segment = (id: number) => ({ id, stream: 'web#1', fromSeq: 10 * id, toSeq: 10 * id + 10, problem: 'gone' });
  const findingsOf = (...parts: Parameters<typeof diagnose>) =>
    diagnose(...parts).filter(({ code }) => /^SEGMENT|^TIERING/.test(code));

  test('a lost segment is named once, and those beyond the first ten are counted', () => {
    const lost = Array.from({ length: 10 }, (_, at) => segment(at + 1));
    const found = findingsOf(nodes, [withSealing({ lostCount: 25, lost }, { lostCount: 1, lost: [segment(2)] })]);
    expect(found.map(({ details }) => details['segment']).join()).toBe('1,2,3,4,5,6,7,8,9,10');
    expect(found.at(-1)).toMatchObject({
      code: 'SEGMENT_LOST',
      severity: 'blocked',
      what: 'seqs 100 to 109 of topic web, shard web#1, and 15 further segments of the partition cannot be read: gone',
    });
  });

  test('a node that is down is the first place to look for a lost segment', () => {
    const partition = withSealing({ lostCount: 1, lost: [segment(1)] }, {});
    expect(findingsOf(nodes, [partition])[0]?.action).toMatch(/^Put the object back/);
    const replicas = partition.replicas.map((each) => (each.nodeId === 2 ? { ...each, role: 'unreachable' } : each));
    expect(findingsOf(nodes, [{ ...partition, replicas }])[0]?.action).toMatch(
      /^First start node 2 \(.*the file\. Put/,
    );
  });

  test('segments on their way back are progress, until it pauses', () => {
    const paused = { returningBytes: 5, returnProblem: 'the disk is nearly full' };
    expect(findingsOf(nodes, [withSealing({ returningBytes: 2048 }, paused)])).toMatchObject([
      { code: 'SEGMENTS_RETURNING', severity: 'degraded', nodes: [2], details: { cause: paused.returnProblem } },
      { code: 'SEGMENTS_RETURNING', severity: 'note', nodes: [1], details: { returning_bytes: '2048' } },
    ]);
  });

  test('a node without a repository is named once a topic needs one', () => {
    const mixed = [node(1), { ...node(2), lacksRepository: true }];
    expect(findingsOf(mixed, [withSealing({}, {})])).toEqual([]);
    expect(findingsOf(nodes, [withSealing({ tieredStreams: 1 }, {})])).toEqual([]);
    expect(findingsOf(mixed, [withSealing({ tieredStreams: 1 }, {})])).toMatchObject([
      { code: 'TIERING_WITHOUT_REPOSITORY', nodes: [2] },
    ]);
  });
});

describe('what a cluster lacks', () => {
  const whole = partition(1, replica(1, 'leader'), replica(2, 'follower'), replica(3, 'follower'));

  test('a repository, on one node or on all', () => {
    const trimHeldBecause = 'no snapshot repository is configured: set snapshots.repository on every node';
    const ofFourth = partition(2, replica(4, 'leader', heldBy(trimHolds.noRepository)), replica(2, 'follower'));
    expect(
      diagnose(
        [1, 2, 3, 4].map((id) => node(id)),
        [whole, ofFourth],
      ),
    ).toEqual([
      {
        code: 'TRIM_HELD',
        nodes: [4],
        partitions: [2],
        details: { hold: 'NO_REPOSITORY' },
        severity: 'note',
        what: 'partition 2: the Raft log is not trimmed: no snapshot repository is configured on node 4 (n4), which leads',
        action:
          'Set snapshots.repository on node 4 (n4) to the location that the other nodes use, and restart it; see docs/operate/snapshots.md.',
      },
    ]);
    const all = [1, 2].map((id) => partition(id, replica(id, 'leader', heldBy(trimHolds.noRepository))));
    expect(diagnose([node(1), node(2)], all)).toMatchObject([
      { what: `all partitions: the Raft log is not trimmed: ${trimHeldBecause}` },
    ]);
  });

  test('a usable repository, said once for each cause', () => {
    const nodes = ['denied', 'no such bucket', 'denied'].map((message, index) => ({
      ...node(index + 1),
      repositoryProblem: { code: 'UNUSABLE', message, details: {} },
    }));
    expect(diagnose(nodes, [whole])).toMatchObject([
      { code: 'REPOSITORY_UNUSABLE', nodes: [1, 3], what: 'n1, n3 cannot use the snapshot repository: denied' },
      { code: 'REPOSITORY_UNUSABLE', nodes: [2], details: { cause: 'no such bucket' } },
    ]);
  });

  test('a key usage in the certificate of one node of several', () => {
    const certificateProblems = [{ code: 'USAGE_MISSING', message: 'it lacks it', details: { missing: 'clientAuth' } }];
    expect(diagnose([node(1), node(2), { ...node(3), certificateProblems }], [whole])).toMatchObject([
      { code: 'CERTIFICATE_USAGE_MISSING', severity: 'degraded', nodes: [3], what: 'node 3 (n3): it lacks it' },
    ]);
  });

  test('peer connections between nodes that answer', () => {
    const lost = (...peers: number[][]) =>
      peers.map((disconnectedPeers, at) => ({ ...node(at + 1), disconnectedPeers }));
    const about = (nodes: number[], peers: string) => ({ code: 'PEER_DISCONNECTED', nodes, details: { peers } });
    const noReserve = { code: 'NO_RESERVE', nodes: [3] };
    expect(diagnose(lost([3], [3], [1, 2]), [whole])).toMatchObject([
      {
        ...about([3], '1,2'),
        severity: 'degraded',
        what: 'the path between node 3 (n3) and node 1 (n1), node 2 (n2) is cut, although they are running: n3 has no peer connection with n1, n2',
      },
      noReserve,
    ]);
    // One direction is enough, and a node of the first release reports nothing itself.
    expect(diagnose(lost([3], [3], []), [whole])).toMatchObject([about([3], '1,2'), noReserve]);
    expect(diagnose(lost([], [1], []), [whole])).toMatchObject([about([1, 2], '2')]);
    expect(diagnose(lost([2, 3], [1, 3], [1, 2]), [whole])).toMatchObject([about([1], '2,3'), about([2, 3], '3')]);
    expect(diagnose([...lost([3], [3]), node(3, unreachable)], [whole])).toMatchObject([{ code: 'NODE_UNREACHABLE' }]);
  });

  test('a sole voter keeps its majority without peer connections', () => {
    const nodes = [[3], [3], [1, 2]].map((disconnectedPeers, at) => ({ ...node(at + 1), disconnectedPeers }));
    const codes = diagnose(nodes, [partition(1, replica(3, 'leader'))]).map(({ code }) => code);
    expect(codes).toEqual(['PEER_DISCONNECTED']);
  });

  test('nothing', () => expect(diagnose([node(1), node(2), node(3)], [whole])).toEqual([]));

  test('trust in the certificate of a node that runs', () => {
    const message = 'it does not answer at n3:7400: unable to verify the first certificate';
    const details = { failure: 'CERTIFICATE' };
    const [found] = diagnose([node(1), node(2), node(3, { ...unreachable, message, details })], [whole]);
    expect(found).toMatchObject({ code: 'NODE_UNREACHABLE', nodes: [3] });
    expect(found?.action).toMatch(/^Check that its certificate .* tls\.nodeCaFile /);
    expect(found?.action).toContain('serverAuth');
  });

  test('the text of a failure chooses the advice only if the first release sent it', () => {
    const adviceOn = (one: NodeInfo): string | undefined => diagnose([one], [])[0]?.action;
    const released = (state: string): NodeInfo => ({ ...node(3), state, startedUnixMs: 0 });
    expect(adviceOn(node(3, { ...unreachable, message: 'certificate has expired' }))).toMatch(/^Start the node/);
    expect(adviceOn(released('unreachable: certificate has expired'))).toMatch(/^Check that its certificate/);
    expect(adviceOn(released('unreachable: ENOTFOUND certificate-logs'))).toMatch(/^Start the node/);
  });

  test.each([
    [['true', 'true'], []],
    [['true', 'false'], [{ code: 'NO_RESERVE', nodes: [3] }]],
    [['false', 'false'], [{ code: 'NO_MAJORITY', nodes: [2, 3] }]],
  ])('a node with a rejected certificate counts as a voter while it is linked: %j', (links, expected) => {
    const others = links.map((linked, index) =>
      node(index + 2, { ...unreachable, details: { failure: 'CERTIFICATE', linked } }),
    );
    const findings = diagnose([node(1), ...others], [partition(1, replica(1, 'follower'), silent(2), silent(3))]);
    expect(findings.filter(({ code }) => code !== 'NODE_UNREACHABLE')).toMatchObject(expected);
  });

  test('a node, with nothing left in reserve', () => {
    const nodes = [node(1), node(2), node(3, unreachable)];
    const some = partition(2, replica(1, 'leader'), replica(2, 'follower'), silent(3));
    const findings = diagnose(nodes, [whole, some]);
    expect(findings.map(({ severity }) => severity)).toEqual(['degraded', 'degraded']);
    expect(findings[0]).toMatchObject({
      code: 'NODE_UNREACHABLE',
      nodes: [3],
      what: 'node 3 (n3): it does not answer',
    });
    expect(findings[1]).toMatchObject({
      code: 'NO_RESERVE',
      nodes: [3],
      partitions: [2],
      what: 'partition 2: one more node failure would lose the quorum',
      action: 'Bring n3 back.',
    });
  });

  test('a majority, as it stands below a table, also where names of nodes are not known', () => {
    const lost = partition(2, replica(1, 'pre-candidate'), silent(2), silent(3));
    expect(findingsText(diagnose([], [whole, lost]), [], makePalette(false))).toBe(
      'blocked: partition 2: a majority of the replicas does not answer, so appends and reads wait\n' +
        '  Start enough of node 2, node 3 for a majority of each partition. If their data is permanently lost, `logboom snapshot restore --survivor DIR` makes a new cluster from the other nodes: see docs/operate/restore.md.\n',
    );
  });

  test('a majority of the metadata, which streams do not notice', () => {
    const metadata = partition(0, replica(1, 'follower'), silent(2), silent(3), { ...silent(4), learner: true });
    const nodes = [node(1), ...[2, 3, 4].map((id) => node(id, unreachable))];
    const block = metadataBlock(nodes, [metadata, whole]);
    expect(block).toEqual({
      code: 'NO_MAJORITY',
      nodes: [2, 3],
      partitions: [0],
      details: {},
      severity: 'blocked',
      what: 'partition 0 (metadata): a majority of the replicas does not answer, so nodes cannot join or leave, and replicas cannot move',
      action: expect.stringMatching(/^Start enough of n2, n3 for a majority.*docs\/operate\/restore\.md/) as string,
    });
    expect(diagnose(nodes, [metadata, whole])[0]).toEqual(block);
    expect(metadataBlock(nodes, [partition(0, replica(1, 'leader')), whole])).toBeUndefined();
  });

  test('one that has no vote, which is missed by no majority', () => {
    const learner = { ...silent(4), learner: true };
    const held = partition(1, replica(1, 'leader'), replica(2, 'follower'), replica(3, 'follower'), learner);
    expect(diagnose([node(1), node(2), node(3)], [held])).toEqual([]);
  });

  test('a node of five, with one more in reserve', () => {
    const nodes = [1, 2, 3, 4].map((id) => node(id)).concat(node(5, unreachable));
    const replicas = [replica(1, 'leader'), ...[2, 3, 4].map((id) => replica(id, 'follower')), silent(5)];
    expect(diagnose(nodes, [partition(1, ...replicas)])).toHaveLength(1);
  });

  test('a majority', () => {
    const nodes = [node(1), node(2, unreachable), node(3, unreachable)];
    const lost = [1, 2].map((id) => partition(id, replica(1, 'pre-candidate'), silent(2), silent(3)));
    const [worst] = diagnose(nodes, lost);
    expect(worst).toMatchObject({ severity: 'blocked', action: expect.stringContaining('n2, n3') as string });
    expect(worst?.what).toMatch(/^all partitions: a majority/);
  });

  test('a leader', () => {
    const waiting = partition(7, replica(1, 'candidate'), replica(2, 'follower'), replica(3, 'follower'));
    expect(diagnose([node(1), node(2), node(3)], [whole, waiting])).toEqual([
      expect.objectContaining({
        code: 'NO_LEADER',
        partitions: [7],
        severity: 'blocked',
        what: expect.stringMatching(/^partition 7: no leader/) as string,
      }),
    ]);
  });

  test('room on a disk, a replica that is well, content that agrees, speed, trimming', () => {
    const nodes = [node(1, { code: 'DISK_FULL', message: 'disk full: 1 MiB free', details: {} }), node(2), node(3)];
    const findings = diagnose(nodes, [
      partition(
        1,
        replica(1, 'leader', heldBy(trimHolds.repositoryProblem('no repository'))),
        replica(2, 'stopped', { fault: 'I/O' }),
      ),
      partition(2, replica(1, 'leader'), replica(2, 'follower', { stateHash: 'bb' }), replica(3, 'follower')),
      partition(3, replica(1, 'leader', { commitLsn: 60_000, appliedLsn: 60_000 }), replica(2, 'follower')),
    ]);
    expect(findings.map(({ severity, what }) => `${severity}: ${what}`)).toEqual([
      'blocked: node 1 (n1): disk full: 1 MiB free; appends to all partitions are refused',
      "degraded: partition 2 on n2: at LSN 100 its content differs from the majority's",
      'degraded: partition 1 on n2: I/O',
      'degraded: node 2 (n2), in partition 3, is 59,900 entries behind',
      'degraded: node 1 (n1): its write-ahead log takes 64.0 MiB and will grow until the disk is full: no repository',
      'note: partition 1: the Raft log is not trimmed: no repository',
    ]);
    expect(findings.map(({ code, nodes, partitions, details }) => [code, nodes, partitions, details])).toEqual([
      ['NODE_REFUSES_APPENDS', [1], [], { problem: 'DISK_FULL', cause: 'disk full: 1 MiB free' }],
      ['REPLICA_DIVERGED', [2], [2], { applied_lsn: '100' }],
      ['REPLICA_FAULT', [2], [1], { cause: 'I/O' }],
      ['REPLICA_LAGGING', [2], [3], { lag_entries: '59900' }],
      ['LOG_GROWS_UNBOUNDED', [1], [1], { hold: 'REPOSITORY_PROBLEM', wal_bytes: '67108864' }],
      ['TRIM_HELD', [1], [1], { hold: 'REPOSITORY_PROBLEM', cause: 'no repository' }],
    ]);
  });
});

describe('snapshots and trimming', () => {
  const plain = { fromReplica: 0, preparing: false, waiting: false, problemCode: '' };
  const nodes = [node(1), node(2), node(3)];
  const led = (id: number, more: Partial<ReplicaInfo>): PartitionInfo =>
    partition(id, replica(1, 'leader', more), replica(2, 'follower'), replica(3, 'follower'));
  const fetching = (bootstrap: ReplicaInfo['bootstrap'], learner = false): PartitionInfo => {
    const behind = replica(3, 'follower', { appliedLsn: 3, bootstrap, learner });
    return partition(4, replica(1, 'leader'), replica(2, 'follower'), behind);
  };

  test('a replica that fetches a snapshot, and what to do when it cannot', () => {
    const progress = { lsn: 90, bytesDone: 1 << 20, bytesTotal: 4 << 20 };
    expect(diagnose(nodes, [fetching({ ...plain, neededLsn: 80, progress, problem: '' })])).toEqual([
      {
        code: 'REPLICA_BOOTSTRAPPING',
        nodes: [3],
        partitions: [4],
        details: { needed_lsn: '80' },
        severity: 'degraded',
        what: 'partition 4 on n3 is fetching a snapshot of LSN 90, 1.0 MiB of 4.0 MiB (25 %)',
        action: expect.stringMatching(/^Nothing to do/) as string,
      },
    ]);
    // One that is new is missed by nobody.
    const beginning = fetching({ ...plain, neededLsn: 80, progress, problem: '' }, true);
    expect(diagnose(nodes, [beginning])).toMatchObject([{ severity: 'note' }]);
    const stuck = fetching({ ...plain, neededLsn: 80, progress, problem: 'ENOSPC' }, true);
    expect(diagnose(nodes, [stuck])).toMatchObject([{ severity: 'degraded' }]);
    const actionFor = (problemCode: string): string =>
      diagnose(nodes, [
        fetching({ ...plain, neededLsn: 80, progress: undefined, problem: 'any words', problemCode }),
      ])[0]!.action;
    expect(actionFor('NO_REPOSITORY')).toMatch(/^Set snapshots\.repository on that node/);
    expect(actionFor('NO_SNAPSHOT')).toMatch(/create 4/);
    expect(actionFor('DISK_FULL')).toMatch(/^Free space/);
    expect(actionFor('NO_MAJORITY')).toMatch(/^Bring back nodes/);
    expect(actionFor('LEADER_DAMAGED')).toMatch(/^The leader’s data is corrupt/);
    for (const code of ['OTHER', '', 'OF_A_LATER_RELEASE'])
      expect(actionFor(code)).toMatch(/docs\/operate\/recovery\.md/);
    expect(diagnose(nodes, [fetching({ ...plain, neededLsn: 80, progress: undefined, problem: 'x' })])[0]!.what).toBe(
      'partition 4 on n3 needs a snapshot of LSN 80 or a later one; the last attempt failed: x',
    );
  });

  test('a replica that waits for its turn, or for the state of another one', () => {
    const progress = { lsn: 120, bytesDone: 512, bytesTotal: 1024 };
    const what = (more: Partial<NonNullable<ReplicaInfo['bootstrap']>>): string =>
      diagnose(nodes, [fetching({ ...plain, neededLsn: 80, progress, problem: '', ...more })])[0]!.what;
    expect(what({ fromReplica: 1 })).toMatch(
      / is fetching the state of replica 1 of LSN 120, 512 B of 1\.0 KiB \(50 %\)$/,
    );
    expect(what({ fromReplica: 1, preparing: true, problem: 'gone' })).toMatch(
      / is waiting for replica 1 to read its state of LSN 120, .*; the last attempt failed: gone$/,
    );
    expect(what({ progress: undefined, waiting: true })).toMatch(
      /, and is queued behind other snapshot installs on that node$/,
    );
  });

  test('a snapshot that is taken, and how far it is', () => {
    const snapshot = { lsn: 120, bytesDone: 512, bytesTotal: 1024 };
    expect(diagnose(nodes, [led(1, { snapshot }), led(2, {})])).toEqual([
      {
        code: 'SNAPSHOT_UNDER_WAY',
        nodes: [1],
        partitions: [1],
        details: { lsn: '120', bytes_done: '512', bytes_total: '1024' },
        severity: 'note',
        what: 'partition 1: taking a snapshot of LSN 120, 512 B of 1.0 KiB (50 %)',
        action: '',
      },
    ]);
  });

  test('a snapshot that failed is told once, not as a reason of trimming again', () => {
    const failure = { snapshotFailure: 'disk quota', ...heldBy(trimHolds.snapshotFailed('disk quota')) };
    const findings = diagnose(nodes, [led(1, failure), led(2, failure), led(3, {})]);
    expect(findings.map(({ severity, what }) => `${severity}: ${what}`)).toEqual([
      'degraded: partitions 1, 2: the last snapshot failed: disk quota',
    ]);
  });

  test('a record that waits far longer than the recovery point is told, unless snapshots are not automatic', () => {
    const aged = (minutes: number, snapshotMaxAgeMs = 300_000) => ({
      unarchivedAgeMs: minutes * 60_000,
      snapshotMaxAgeMs,
    });
    const partitions = [
      led(1, aged(14)),
      led(2, aged(16)),
      led(3, aged(40)),
      led(4, aged(50, 3_600_000)),
      led(5, aged(90, 0)),
    ];
    expect(diagnose(nodes, partitions)).toMatchObject([
      {
        code: 'SNAPSHOT_OVERDUE',
        severity: 'degraded',
        what: 'partitions 2, 3: a record from 40 minutes ago is in no snapshot yet',
        details: { unarchived_age_ms: '2400000' },
      },
    ]);
  });

  test('what holds trimming is a note with what to do, one for each reason', () => {
    const reason = "the node has not proved that it sees this leader's snapshot repository";
    const held = heldBy(trimHolds.snapshotFailed('a; b'), trimHolds.repositoryNotProved([asReplicaId(2)]));
    const findings = diagnose(nodes, [led(1, held), led(2, held)]);
    expect(findings).toEqual([
      {
        code: 'TRIM_HELD',
        nodes: [1],
        partitions: [1, 2],
        details: { hold: 'REPOSITORY_NOT_PROVED', replicas: '2' },
        severity: 'note',
        what: `all partitions: the Raft log is not trimmed: replica 2: ${reason}`,
        action: expect.stringMatching(/same storage/) as string,
      },
    ]);
  });

  test('followers are not blamed for a repository that their leader cannot use', () => {
    const held = heldBy(trimHolds.repositoryProblem('it is away'), trimHolds.repositoryNotProved([asReplicaId(2)]));
    expect(diagnose(nodes, [led(1, held)])).toMatchObject([{ details: { hold: 'REPOSITORY_PROBLEM' } }]);
  });

  test('a log that nothing will trim needs attention once it is large, or its disk is full', () => {
    const growing = (second: NodeInfo, hold: TrimHold): unknown[] =>
      diagnose([node(1), second, node(3)], [led(1, heldBy(hold))]).filter(({ code }) => code === 'LOG_GROWS_UNBOUNDED');
    const large = { ...node(2), walBytes: 2 ** 30 };
    expect(growing(large, trimHolds.noRepository)).toMatchObject([
      {
        severity: 'degraded',
        nodes: [2],
        partitions: [1],
        details: { hold: 'NO_REPOSITORY', wal_bytes: '1073741824' },
      },
    ]);
    const full = node(2, { code: 'DISK_FULL', message: 'disk full', details: {} });
    expect(growing(full, trimHolds.secondNode)).toHaveLength(1);
    expect(growing(node(2), trimHolds.noRepository)).toEqual([]);
    expect(growing(large, trimHolds.noSnapshot)).toEqual([]);
  });

  test('a log that is larger than what is free on its disk', () => {
    const full = { ...node(2), walBytes: 30 * 2 ** 30, diskFreeBytes: 20 * 2 ** 30 };
    const held = led(1, heldBy(trimHolds.modeNone));
    expect(diagnose([node(1), full, node(3)], [held]).map(({ severity, what }) => `${severity}: ${what}`)).toEqual([
      'degraded: node 2 (n2): its write-ahead log takes 30.0 GiB, and only 20.0 GiB of its disk is free',
      'note: partition 1: the Raft log is not trimmed: trim.mode is none',
    ]);
    expect(diagnose([full], [led(1, {})])[0]!.action).toMatch(/partition list/);
    // Of a node that does not answer nothing is known.
    expect(diagnose([{ ...node(1), walBytes: 0, diskFreeBytes: 0 }], [led(1, {})])).toEqual([]);
  });
});

test('reports of the first release have no codes, and are findings all the same', () => {
  const nodes = [
    node(1),
    { ...node(2), state: 'disk full: 1 MiB free', startedUnixMs: 5 },
    { ...node(3), state: 'unreachable: it does not answer', startedUnixMs: 0 },
  ];
  const held = partition(1, replica(1, 'leader', { trimHeldBecause: 'trim.mode is none' }));
  expect(diagnose(nodes, [held])).toMatchObject([
    { code: 'NODE_REFUSES_APPENDS', severity: 'blocked', what: 'node 2 (n2): disk full: 1 MiB free' },
    { code: 'NODE_UNREACHABLE', severity: 'degraded', nodes: [3] },
    {
      code: 'TRIM_HELD',
      what: 'partition 1: the Raft log is not trimmed: trim.mode is none',
      details: { hold: 'OTHER' },
    },
  ]);
});

test('during an upgrade, the one node that sends codes is not blamed for a repository that all lack', () => {
  const held = heldBy(trimHolds.noRepository);
  const partitions = [
    partition(1, replica(1, 'leader', held)),
    partition(2, replica(2, 'leader', { ...held, trimHolds: [] })),
  ];
  expect(diagnose([node(1), node(2)], partitions)).toMatchObject([
    { what: `all partitions: the Raft log is not trimmed: ${trimHolds.noRepository.message}` },
  ]);
});

test('of two that believe to lead, the one elected last does; lag counts from its commit LSN', () => {
  const old = replica(1, 'leader', { term: 2, commitLsn: 50 });
  const current = replica(2, 'leader', { term: 3, commitLsn: 90, appliedLsn: 90 });
  const follower = replica(3, 'follower', { appliedLsn: 70 });
  expect(leaderOf(partition(1, old, current, follower))).toBe(current);
  expect(replicaLag(follower, current)).toBe(20);
  expect(replicaLag(silent(1), current)).toBeUndefined();
  expect(replicaLag(follower, undefined)).toBeUndefined();
});
