import { expect, test } from 'vitest';
import {
  decodeAssignment,
  decodeSubscription,
  encodeAssignment,
  encodeSubscription,
} from '../../../../../src/services/protocols/kafka/groups/consumer-protocol.js';

const hex = (text: string): Buffer => Buffer.from(text.replaceAll(' ', ''), 'hex');

test.each([
  ['version 0', hex('0000 00000001 0003 776562 ffffffff'), ['web']],
  ['a later version', hex('0003 00000001 0003 776562 00000000 00000000 00000007 ffff'), ['web']],
  ['names that are no topics', encodeSubscription(['@groups', 'web#1', 'db']), ['db']],
  ['no bytes', hex(''), undefined],
  ['a name that is cut short', hex('0000 00000001 0003 7765'), undefined],
  ['a false count', hex('0000 7fffffff 0003 776562'), undefined],
])('a subscription with %s', (_, metadata, topics) => {
  expect(decodeSubscription(metadata)).toEqual(topics);
});

test("an assignment shows only possible shards of the member's topics", () => {
  const web = (shard: number): { topic: string; shard: number } => ({ topic: 'web', shard });
  expect(encodeAssignment([web(2)])).toEqual(hex('0000 00000001 0003 776562 00000001 00000002 00000000'));
  const assignment = encodeAssignment([web(-1), web(2), web(256), { topic: 'db', shard: 0 }]);
  expect(decodeAssignment(assignment, ['web'])).toEqual([web(2)]);
  expect(decodeAssignment(assignment.subarray(0, 20), ['web'])).toEqual([]);
});
