/** The limits of the table of groups, which a change is checked against before it is stored. */
import { expect, test } from 'vitest';
import { GroupDraft } from '../../../src/services/groups/table/draft.js';
import { GroupEntries, groupKeyOf } from '../../../src/services/groups/table/group-entries.js';
import { groupLimits } from '../../../src/services/groups/table/limits.js';

const checkpoint = { seq: 0, epoch: 1, timeMs: 0 };
const draftOf = (entries: GroupEntries, group: string, bytesMax = 1 << 20): GroupDraft =>
  new GroupDraft({ epoch: 1, revision: 0, entries }, group, 0, bytesMax, 6);

function filled(groups: number, topics: number, metadata = ''): GroupEntries {
  const entries = new GroupEntries();
  for (let group = 0; group < groups; group++) {
    for (let topic = 0; topic < topics; topic++)
      entries.set(groupKeyOf('checkpoint', `t${topic}`, `g${group}`), { ...checkpoint, metadata });
  }
  return entries;
}

test.each([
  { limit: 'groups', entries: () => filled(groupLimits.groups, 1), group: 'new' },
  { limit: 'checkpoints', entries: () => filled(1000, groupLimits.checkpoints / 1000), group: 'g0' },
  { limit: 'topicsOfGroup', entries: () => filled(1, groupLimits.topicsOfGroup), group: 'g0' },
  { limit: 'metadataBytes', entries: () => filled(groupLimits.metadataBytes / 4096, 1, 'm'.repeat(4096)), group: 'g0' },
])('at the limit of $limit, what exists still commits, and a deletion makes room', ({ limit, group, ...rest }) => {
  const entries = rest.entries();
  const commit = (name: string, stream: string) => (): void => {
    const draft = draftOf(entries, name);
    draft.set('checkpoint', stream, { ...checkpoint, seq: 1, metadata: 'm' });
    draft.requireCapacity([stream]);
  };
  const refusal = { reason: 'GROUP_LIMIT_REACHED', facts: expect.objectContaining({ limit }) as object };
  expect(commit(group, 'other')).toThrow(expect.objectContaining(refusal));
  expect(commit('g0', 't0')).not.toThrow();
  entries.delete(groupKeyOf('checkpoint', 't0', 'g0'));
  expect(commit(group, 'other')).not.toThrow();
});

test('a group that is too large for one change is removed in several', () => {
  const entries = filled(2, 100);
  let steps = 0;
  for (let isRemoved = false; !isRemoved; steps++) {
    const draft = draftOf(entries, 'g0', 8000);
    isRemoved = draft.removeGroup();
    for (const key of draft.edits.keys()) entries.delete(key);
  }
  expect(steps).toBeGreaterThan(1);
  expect([entries.groupNames(), entries.size]).toEqual([['g1'], 100]);
});
