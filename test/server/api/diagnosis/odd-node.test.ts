/** The safety rule "Advice is true and safe": status claims no outage that clients do not have, and names the odd node first. */
import { expect, test } from 'vitest';
import { makePalette } from '../../../../src/cli/common/format.js';
import { findingsText, verdictText } from '../../../../src/cli/output/cluster-status.js';
import { trimHolds } from '../../../../src/core/partition/common/trim-holds.js';
import { Node, Partition, type Replica } from '../../../../src/lib/proto/generated/logboom/v1/cluster.js';
import { clusterFindings } from '../../../../src/server/api/diagnosis/diagnose.js';
import { explainTrim } from '../../../../src/server/api/diagnosis/trim-explanation.js';

interface Condition {
  readonly node?: Partial<Node>;
  readonly replica?: Partial<Replica>;
}

const cause = (code: string, details = {}) => ({ code, message: 'some words', details });
const silent = { role: 'unreachable', appliedLsn: 0, stateHash: '' };
const conditions = {
  sound: {},
  down: { node: { problem: cause('UNREACHABLE', { linked: 'false' }), clockUnixMs: 0 }, replica: silent },
  slow: { node: { problem: cause('UNREACHABLE', { linked: 'true' }), clockUnixMs: 0 }, replica: silent },
  slowToList: { replica: silent },
  full: { node: { problem: cause('DISK_FULL') } },
  stopping: { node: { problem: cause('SHUTTING_DOWN') } },
  faulty: { replica: { role: 'stopped', fault: 'I/O' } },
  corrupt: { replica: { corruption: 'a checksum' } },
  diverged: { replica: { stateHash: 'bb' } },
  unmounted: { node: { repositoryProblem: cause('MISMATCH') }, replica: { fault: 'a consequence' } },
  rolledBack: { node: { rollback: cause('WAITING') } },
  unfit: { node: { unfitCauses: [cause('SLOW_DISK')] } },
  ahead: { node: { clockUnixMs: 1e9 } },
} satisfies Record<string, Condition>;
type Name = keyof typeof conditions;

/** Diagnoses one partition whose nodes are in these conditions. `leaderNode` is 0 if it has no leader. */
function statusOf(names: readonly Name[], leaderNode: number) {
  const each = names.map((name, at): Condition & { id: number } => ({ id: at + 1, ...conditions[name] }));
  const disconnectedPeers = names.flatMap((name, at) => (name === 'down' ? at + 1 : []));
  const nodes = each.map(({ id, node }) =>
    Node.fromPartial({ id, name: `n${id}`, state: 'ok', clockUnixMs: 1, disconnectedPeers, ...node }),
  );
  const replicas = each.map(({ id, replica }) => ({
    nodeId: id,
    role: id === leaderNode ? 'leader' : 'follower',
    appliedLsn: 9,
    stateHash: 'aa',
    ...replica,
  }));
  const partition = Partition.fromPartial({ id: 1, leaderNode, replicas });
  const findings = clusterFindings(nodes, [partition]);
  const palette = makePalette(false);
  return {
    nodes,
    partition,
    findings,
    headline: verdictText(findings, nodes, palette),
    text: findingsText(findings, nodes, palette),
  };
}

test.each(Object.keys(conditions).slice(1) as Name[])(
  'one follower that is %s is named, and blocks nothing',
  (name) => {
    const { findings, headline, text } = statusOf(['sound', name, 'sound'], 3);
    expect(headline).toBe('node 2 (n2) needs attention; the cluster is serving');
    expect(findings[0]).toMatchObject({ severity: 'degraded', nodes: [2] });
    expect(text).not.toMatch(/refused|topic delete|reads wait/);
  },
);

test('a finding is blocked exactly if the leader, or a majority, cannot take appends', () => {
  const working: Name[] = ['sound', 'slow', 'slowToList'];
  const all: Name[] = [...working, 'down', 'full'];
  const clusters = all.flatMap((first) => all.flatMap((second) => all.map((third) => [first, second, third])));
  for (const names of clusters) {
    const works = names.map((name) => working.includes(name));
    const takesAppends = works[0] === true && works.filter(Boolean).length >= 2;
    const { findings } = statusOf(names, names[0] === 'down' ? 0 : 1);
    expect(
      findings.some(({ severity }) => severity === 'blocked'),
      names.join(),
    ).toBe(!takesAppends);
  }
});

test('slow nodes are not lost, and lead only if another node follows them', () => {
  const { text, partition } = statusOf(['sound', 'slow', 'slow'], 2);
  expect(text).not.toMatch(/recovery|Start|quorum/);
  expect(explainTrim(partition).leaderNode).toBe(2);
  expect(statusOf(['sound', 'slow', 'slow'], 0).findings[0]?.code).toBe('NO_LEADER');
});

test('a node that only the asked node has lost is still running', () => {
  const { nodes, partition } = statusOf(['sound', 'sound', 'down'], 3);
  const findings = clusterFindings(nodes.with(1, { ...nodes[1]!, disconnectedPeers: [] }), [partition]);
  expect(findings).toMatchObject([{ nodes: [3], what: expect.stringContaining('is running') as string }]);
});

test('people read the cause first, and programs still get the worst finding first', () => {
  const { findings, headline, text } = statusOf(['sound', 'unmounted', 'sound'], 0);
  expect(findings.map(({ code }) => code)).toEqual(['NO_LEADER', 'REPOSITORY_MISMATCH', 'REPLICA_FAULT']);
  expect(headline).toBe('node 2 (n2) needs attention; something is blocked, see below');
  expect(text).toMatch(/^degraded: n2: some words[^]*a consequence[^]*no leader/);
});

test('a problem of all nodes singles out none', () => {
  expect(statusOf(['full', 'full', 'full'], 1).headline).toBe('something is blocked, see below');
});

test('a leader that differs from both followers is the odd one', () => {
  expect(statusOf(['diverged', 'sound', 'sound'], 1).findings).toMatchObject([{ severity: 'blocked', nodes: [1] }]);
});

test('only a single node is told to take a snapshot of the metadata by itself', () => {
  const adviceOn = (...names: Name[]): string | undefined => {
    const { nodes, partition } = statusOf(names, 1);
    const replicas = partition.replicas.map((replica) => ({ ...replica, trimHolds: [trimHolds.noSnapshot] }));
    return clusterFindings(nodes, [{ ...partition, replicas }])[0]?.action;
  };
  expect(adviceOn('sound')).toContain('snapshot create 0');
  expect(adviceOn('sound', 'sound', 'sound')).not.toMatch(/metadata|single/);
});
