/** The findings about cuts between nodes, and about replicas that are behind. */
import { describe, expect, test } from 'vitest';
import { partitionTable } from '../../../../src/cli/output/partition-view.js';
import { Node, Partition } from '../../../../src/lib/proto/generated/logboom/v1/cluster.js';
import { clusterFindings } from '../../../../src/server/api/diagnosis/diagnose.js';

const idsTo = (count: number) => Array.from({ length: count }, (_, at) => at + 1);
const node = (id: number, more = {}) =>
  Node.fromPartial({ id, name: `n${id}`, state: 'ok', advertisedAddresses: [`h${id}:1`], ...more });
const unreachable = { code: 'UNREACHABLE', message: 'it does not answer', details: {} };

describe('cuts', () => {
  /** Returns the nodes as `asked` sees them. A cut such as `12` concerns the calls from node 1 to node 2. */
  function seenBy(asked: number, count: number, { peer = '', grpc = '' }) {
    const ids = idsTo(count);
    return ids.map((id) => {
      const others = ids.filter((other) => other !== id);
      const disconnected = others.filter((other) => peer.includes(`${id}${other}`));
      const linked = others.filter((other) => !disconnected.includes(other));
      const silent = linked.filter((other) => grpc.includes(`${id}${other}`));
      const reach = { disconnected, silent, answering: linked.filter((other) => !silent.includes(other)) };
      const isAsked = id === asked || (linked.length > 0 && others.some((other) => !peer.includes(`${asked}${other}`)));
      const report = grpc.includes(`${asked}${id}`) ? { problem: unreachable } : { disconnectedPeers: disconnected };
      return node(id, { ...report, reach: isAsked ? reach : undefined });
    });
  }
  const both = (cuts: string) => ({ peer: cuts, grpc: cuts });
  const summary = (nodes: Node[]) => clusterFindings(nodes, []).map(({ code, nodes: ids }) => `${code} ${ids.join()}`);

  test.each([
    ['both ports', 3, both('12 21'), ['1,2']],
    ['one direction', 3, both('21'), ['1,2']],
    ['the peer port', 3, { peer: '12 21' }, ['1,2']],
    ['the gRPC port', 3, { grpc: '12 21' }, ['1,2']],
    ['the gRPC port in one direction', 3, { grpc: '32' }, ['2,3']],
    ['two pairs', 5, both('12 21 34 43'), ['1,2', '3,4']],
    ['a triangle', 5, both('12 21 13 31 23 32'), ['1,2,3', '2,3']],
    ['one node from two', 5, both('41 14 42 24'), ['4,1,2']],
    ['one node from all', 5, { peer: '31 32 34 35 13 23 43 53' }, ['3']],
    ['nothing', 5, {}, []],
  ])('of %s are the same findings at every node', (_name, count, cuts, ends) => {
    for (const asked of idsTo(count))
      expect(summary(seenBy(asked, count, cuts))).toEqual(ends.map((ids) => `PEER_DISCONNECTED ${ids}`));
  });

  test('the finding names the direction, the port, and whose report is missing', () => {
    const [{ what, action }] = clusterFindings(seenBy(1, 3, { grpc: '12' }), []);
    expect(what).toMatch(/between node 1 \(n1\) and node 2 \(n2\) .*: n1 gets no answer from n2 at h2:1$/);
    expect(action).toMatch(/other’s gRPC ports .* Ask another node for the report of node 2 \(n2\)\.$/);
  });

  test('a refused build is suggested only if the peer connection is missing between different versions', () => {
    const suggestsIt = (cuts: object, version: string) => {
      const nodes = seenBy(1, 3, cuts).map((each) => ({ ...each, version: each.id === 2 ? version : '0.6.0' }));
      return clusterFindings(nodes, [])[0]?.action.includes('feature level');
    };
    expect(suggestsIt({ peer: '12 21 32 23' }, '0.5.0')).toBe(true);
    expect(suggestsIt({ peer: '12 21 32 23' }, '0.6.0')).toBe(false);
    expect(suggestsIt({ grpc: '32' }, '0.5.0')).toBe(false);
  });

  test('a port that answers nobody is no cut', () => {
    expect(summary(seenBy(1, 3, { grpc: '13 23' }))).toEqual(['NODE_UNREACHABLE 3']);
  });

  test('a lost machine is no cut while one node has yet to notice the loss', () => {
    const nodes = [
      node(1, { reach: { disconnected: [3], answering: [2] } }),
      node(2, { reach: { answering: [1], silent: [3] } }),
      node(3, { problem: unreachable }),
    ];
    expect(summary(nodes)).toEqual(['NODE_UNREACHABLE 3']);
  });

  test('an end of release 0.5.0 is known to run from the word of a third node', () => {
    const nodes = seenBy(1, 3, both('12 21')).with(1, node(2, { problem: unreachable }));
    expect(summary(nodes)).toEqual(['PEER_DISCONNECTED 1,2']);
  });
});

describe('lag', () => {
  const nodes = [node(1), node(2)];
  const partitionsWith = (...followers: object[]) =>
    followers.map((follower, at) =>
      Partition.fromPartial({
        id: at + 1,
        replicas: [
          { replicaId: 1, nodeId: 1, role: 'leader', commitLsn: 50_000, appliedLsn: 50_000 },
          { replicaId: 2, nodeId: 2, role: 'follower', commitLsn: 49_990, appliedLsn: 49_990, ...follower },
        ],
      }),
    );
  const findingsOf = (...followers: object[]) => clusterFindings(nodes, partitionsWith(...followers));
  const late = (gainBytesPerSecond: number | undefined) => ({
    lag: { ageMs: 65_000, bytes: 1 << 20, gainBytesPerSecond },
  });

  test('a node has one finding, and its replicas catch up at the pace of all of them', () => {
    const done = { lag: { ageMs: 0, bytes: 0, gainBytesPerSecond: 1 << 16 } };
    expect(findingsOf(late(0), late(1 << 16), done)).toMatchObject([
      {
        code: 'REPLICA_LAGGING',
        severity: 'degraded',
        what: 'node 2 (n2), in partitions 1, 2, is 1m 05s and 2.0 MiB behind, and should have caught up in 16 s',
        nodes: [2],
        partitions: [1, 2],
        details: { lag_entries: '10', lag_ms: '65000', lag_bytes: '2097152', catch_up_ms: '16000' },
      },
    ]);
  });

  test.each([
    [-2048, /behind, and falls further behind by 2.0 KiB\/s$/],
    [0, /behind, and is not catching up$/],
    [undefined, /MiB behind$/],
  ])('a gain of %s gives no estimate', (gain, text) => {
    const [{ what, details }] = findingsOf(late(gain));
    expect(what).toMatch(text);
    expect(details).not.toHaveProperty('catch_up_ms');
  });

  test('many entries count however young they are, and if the leader measures nothing', () => {
    const lag = { ageMs: 1000, bytes: 50 << 20 };
    expect(findingsOf({ commitLsn: 1, appliedLsn: 1, lag })).toMatchObject([{ details: { lag_entries: '49999' } }]);
    expect(findingsOf({ commitLsn: 40_000, appliedLsn: 40_000, lag })).toEqual([]);
    expect(findingsOf({ appliedLsn: 1, lag })).toMatchObject([{ details: { lag_entries: '49999' } }]);
    expect(findingsOf({ commitLsn: 1, appliedLsn: 1 })).toMatchObject([{ details: { lag_entries: '49999' } }]);
  });

  test('a new replica is a note, and a snapshot or a cut has one finding of its own', () => {
    expect(findingsOf({ ...late(1), learner: true })).toMatchObject([{ code: 'REPLICA_LAGGING', severity: 'note' }]);
    const bootstrap = { neededLsn: 5, progress: { lsn: 5, bytesDone: 1, bytesTotal: 2 } };
    expect(findingsOf({ ...late(1), bootstrap })).toMatchObject([
      { code: 'REPLICA_BOOTSTRAPPING', details: { lag_ms: '65000', lag_bytes: '1048576' } },
    ]);
    const cut = [node(1, { disconnectedPeers: [2] }), node(2)];
    expect(clusterFindings(cut, partitionsWith(late(0)))).toMatchObject([{ code: 'PEER_DISCONNECTED' }]);
  });

  test('the table has the figures while a replica is behind', () => {
    expect(partitionTable(partitionsWith(late(0)))).toMatch(/LAG +BEHIND +LACKS .* 10 +1m 05s +1.0 MiB /s);
    expect(partitionTable(partitionsWith({ lag: { ageMs: 1000, bytes: 1 } }))).not.toContain('BEHIND');
  });
});
