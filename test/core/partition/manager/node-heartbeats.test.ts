import { expect, test } from 'vitest';
import { asNodeId } from '../../../../src/lib/base/ids.js';
import { NodeHeartbeats } from '../../../../src/core/partition/manager/node-heartbeats.js';

const [one, two] = [asNodeId(1), asNodeId(2)];

function presenceOf(silentAfterTicks = 3, seed = 5) {
  const silences: [number, number][] = [];
  const nodeHeartbeats = new NodeHeartbeats({
    random: { nextUint32: () => seed },
    silentAfterTicks,
    onSilence: (nodeId, ticks) => void silences.push([nodeId, ticks]),
  });
  const tick = (times: number): void => {
    for (let left = times; left > 0; left -= 1) nodeHeartbeats.tick();
  };
  return { nodeHeartbeats, silences, tick };
}

test('a node is present for as long as it is heard, and silent once for each time that it is not', () => {
  const { nodeHeartbeats, silences, tick } = presenceOf();
  expect(nodeHeartbeats.epochOf(one)).toBeUndefined();
  nodeHeartbeats.hear(one, 7);
  nodeHeartbeats.hear(two, 8);
  for (let beat = 0; beat < 5; beat += 1) {
    tick(2);
    nodeHeartbeats.hear(two, 8);
  }
  expect(nodeHeartbeats.epochOf(two)).toBe(8);
  expect(nodeHeartbeats.epochOf(one)).toBeUndefined();
  expect(silences).toEqual([[1, 4]]);
  nodeHeartbeats.hear(one, 7);
  expect(nodeHeartbeats.epochOf(one)).toBe(7);
  expect(silences).toHaveLength(1);
});

test('another epoch of a node is a silence between the two', () => {
  const { nodeHeartbeats, silences } = presenceOf();
  nodeHeartbeats.hear(one, 7);
  nodeHeartbeats.hear(one, 7);
  expect(silences).toEqual([]);
  nodeHeartbeats.hear(one, 6);
  expect(silences).toEqual([[1, 0]]);
  expect(nodeHeartbeats.epochOf(one)).toBe(6);
});

test('what a node cannot keep any more gives it another epoch, and no two processes share one', () => {
  const { nodeHeartbeats } = presenceOf();
  const first = nodeHeartbeats.epoch;
  nodeHeartbeats.withdraw();
  expect(nodeHeartbeats.epoch).not.toBe(first);
  const [next] = [presenceOf(3, 6).nodeHeartbeats];
  for (let count = 0; count < 1000; count += 1) nodeHeartbeats.withdraw();
  expect(nodeHeartbeats.epoch).toBeLessThan(next.epoch);
  expect(presenceOf(3, 2 ** 32 - 1).nodeHeartbeats.epoch).toBeLessThan(Number.MAX_SAFE_INTEGER);
});
