import { expect, test } from 'vitest';
import { clockFindings } from '../../../../src/server/api/diagnosis/clock-findings.js';
import { Node, Partition } from '../../../../src/lib/proto/generated/logboom/v1/cluster.js';

const nowMs = Date.UTC(2026, 0, 1);
const nodesAt = (...times: number[]): Node[] =>
  times.map((clockUnixMs, index) => Node.fromPartial({ id: index + 1, name: `n${index + 1}`, clockUnixMs }));

test('a clock that differs from the majority is named; a node that tells no time is left out', () => {
  expect(clockFindings(nodesAt(nowMs, nowMs + 2000, 0), [])).toEqual([]);
  expect(clockFindings(nodesAt(0), [])).toEqual([]);
  expect(clockFindings(nodesAt(nowMs, nowMs + 90_000, nowMs + 500), [])).toMatchObject([
    { code: 'CLOCKS_DIFFER', nodes: [2], details: { difference_ms: '90000' } },
  ]);
  expect(clockFindings(nodesAt(nowMs, nowMs + 90_000), [])).toMatchObject([{ nodes: [1, 2] }]);
});

test('of two nodes, only the one that knows its clock to be wrong is named', () => {
  const odd = Node.fromPartial({ id: 2, name: 'n2', clockUnixMs: nowMs + 90_000, clockCorrectionMs: -90_000 });
  const [found] = clockFindings([...nodesAt(nowMs), odd], []);
  expect(found?.nodes).toEqual([2]);
  expect(found?.what).toContain('node 2 (n2): its clock is 90 s ahead');
});

test('a clock that is years off is shown in days', () => {
  expect(clockFindings(nodesAt(nowMs, nowMs + 800 * 86_400_000), [])[0]?.what).toContain('differ by 800d 0h');
});

test('streams are ahead when every replica that answers says so', () => {
  const partitions = [
    Partition.fromPartial({ id: 1, replicas: [{ streamsAhead: 2 }, { streamsAhead: 2 }, { role: 'unreachable' }] }),
    Partition.fromPartial({ id: 2, replicas: [{ streamsAhead: 7 }, { streamsAhead: 0 }] }),
  ];
  expect(clockFindings([], partitions)).toMatchObject([
    { code: 'APPEND_TIME_AHEAD', partitions: [1], details: { streams: '2' } },
  ]);
});
