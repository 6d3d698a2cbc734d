import { expect, test } from 'vitest';
import { Losses } from '../../../../src/collect/agent/files/losses.js';
import type { GenerationRecord } from '../../../../src/collect/tailer/tracking/generation.js';

function generation(id: number, offset: number): GenerationRecord {
  const position = { offset, head: `head ${id}`, tail: `tail ${offset}` };
  return { id, state: 'live', path: '/a.log', inode: '7', born: '1', position, seen: position } as GenerationRecord;
}

test.each([
  ['an earlier generation, as after a restore', 0, 900],
  ['the same generation', 1, 900],
  ['the next generation of the file', 2, 100],
])('a truncation that an old local copy shows is charged to no later generation: the server has %s', (_, id, seen) => {
  const losses = new Losses();
  losses.restore([generation(1, 900)]);
  const loss = { type: 'loss', file: '/a.log', cause: 'truncated', bytes: 0, offset: 900 } as const;
  losses.add(loss, { ...generation(1, 900), state: 'missing' });
  const stored = generation(id, 100);
  losses.restore([stored]);
  expect([stored.seen.offset, losses.take()]).toEqual([seen, []]);
});
