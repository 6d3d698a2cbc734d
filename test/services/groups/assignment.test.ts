import fc from 'fast-check';
import { expect, test } from 'vitest';
import { assign, type AssignableShard, type AssignedMember } from '../../../src/services/groups/members/assignment.js';
import { rounds } from '../../support/rounds.js';

const topics = ['a', 'b', 'c'];
const options = { numRuns: rounds(300, 3000) };

const membersOf = (subscriptions: readonly string[][]): AssignedMember[] =>
  subscriptions.map((own, index) => ({ id: `m${index}`, topics: own }));
const anyMembers = fc.array(fc.subarray(topics, { minLength: 1 }), { maxLength: 7 }).map(membersOf);
const equalMembers = fc.integer({ min: 1, max: 7 }).map((count) => membersOf(Array<string[]>(count).fill(topics)));
/** Some owners have left. */
const anyShards = fc
  .array(fc.tuple(fc.constantFrom(...topics), fc.option(fc.nat(8), { nil: undefined })), { maxLength: 40, size: 'max' })
  .map((shards) =>
    shards.map(([topic, owner], index): AssignableShard => {
      return { topic, stream: `${topic}#${index}`, owner: owner === undefined ? undefined : `m${owner}` };
    }),
  );

const countOf = (owners: Iterable<string | undefined>, id: string | undefined): number =>
  [...owners].filter((owner) => owner === id).length;

test('each shard goes to a subscriber, and none that could take it has two fewer', () => {
  const property = fc.property(anyMembers, anyShards, (members, shards) => {
    const owners = assign(members, shards);
    for (const { stream, topic } of shards) {
      const subscribers = members.filter((member) => member.topics.includes(topic)).map(({ id }) => id);
      expect(subscribers.length === 0 ? [undefined] : subscribers).toContain(owners.get(stream));
      for (const id of subscribers)
        expect(countOf(owners.values(), owners.get(stream))).toBeLessThanOrEqual(countOf(owners.values(), id) + 1);
    }
  });
  fc.assert(property, options);
});

test('an assignment stays as it is while nothing changes', () => {
  const property = fc.property(anyMembers, anyShards, (members, shards) => {
    const owners = assign(members, shards);
    const assigned = shards.map((shard) => ({ ...shard, owner: owners.get(shard.stream) }));
    expect(assign(members.toReversed(), assigned)).toEqual(owners);
  });
  fc.assert(property, options);
});

test('among members with the same topics, no balanced assignment moves fewer shards', () => {
  const property = fc.property(equalMembers, anyShards, (members, shards) => {
    const before = shards.map(({ owner }) => owner);
    // The best that can be done gives the larger shares to those who had most.
    const share = (rank: number): number =>
      Math.floor(shards.length / members.length) + Number(rank < shards.length % members.length);
    const keptMax = members
      .map(({ id }) => countOf(before, id))
      .sort((one, other) => other - one)
      .reduce((sum, had, rank) => sum + Math.min(had, share(rank)), 0);
    const owners = assign(members, shards);
    expect(shards.filter(({ stream, owner }) => owners.get(stream) === owner)).toHaveLength(keptMax);
  });
  fc.assert(property, options);
});

test('a member that joins takes shards of each topic', () => {
  const shards = ['a', 'b'].flatMap((topic) => [0, 1].map((at) => ({ topic, stream: `${topic}${at}`, owner: 'm0' })));
  const owners = assign(membersOf([topics, topics]), shards);
  expect(shards.filter(({ stream }) => owners.get(stream) === 'm1').map(({ topic }) => topic)).toEqual(['a', 'b']);
});

test('at the limits, a member that joins takes half, past all the idle members of other topics', () => {
  const named = (prefix: string): string[] => Array.from({ length: 100 }, (_, index) => `${prefix}${index}`);
  const members = membersOf(Array.from({ length: 1000 }, (_, index) => named(index < 998 ? 'missing' : 't')));
  const shards = named('t').flatMap((topic) =>
    Array.from({ length: 256 }, (_, index) => ({ topic, stream: `${topic}#${index}`, owner: 'm998' })),
  );
  expect(countOf(assign(members, shards).values(), 'm999')).toBe(12_800);
});
