import { setImmediate } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { CopyLock } from '../../../src/services/erasure/common/copy-lock.js';
import type { ErasureTable } from '../../../src/services/erasure/common/table.js';

test('an erasure searches after the append in flight, and admits no other in its topics until it is finished', async () => {
  const entries = new Map<string, object>();
  const lock = new CopyLock({ read: () => Promise.resolve({ entries }) } as unknown as ErasureTable);
  const { signal } = new AbortController();
  const count = (topic = 'web'): Promise<number> => lock.copying([topic], signal, ({ length }) => length);
  const order: string[] = [];
  const append = lock.copying(['web'], signal, () => setImmediate().then(() => order.push('append')));
  const erasure = lock.erasing('', async () => {
    order.push('search');
    await expect(count()).rejects.toMatchObject({ reason: 'ERASURE_PENDING' });
    entries.set('a', { id: 'a', topics: [{ topic: 'web' }], chunks: 1 });
    entries.set('a/0', [{ stream: 'neighbour#1', ranges: [] }]);
  });
  await Promise.all([append, erasure]);
  expect(order).toEqual(['append', 'search']);
  for (const topic of ['web', 'neighbour'])
    await expect(count(topic)).rejects.toMatchObject({ reason: 'ERASURE_PENDING' });
  expect(await count('other')).toBe(1);
  entries.set('a', { id: 'a', finishedUnixMs: 1 });
  expect(await count()).toBe(1);
});
