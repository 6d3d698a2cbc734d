import { setImmediate } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { CopyLock } from '../../../src/services/erasure/common/copy-lock.js';
import type { ErasureTable } from '../../../src/services/erasure/common/table.js';

test('an erasure searches after the append in flight, and admits no other until it is finished', async () => {
  const entries = new Map<string, object>();
  const lock = new CopyLock({ read: () => Promise.resolve({ entries }) } as unknown as ErasureTable);
  const { signal } = new AbortController();
  const count = (): Promise<number> => lock.copying(signal, ({ length }) => length);
  const order: string[] = [];
  const append = lock.copying(signal, () => setImmediate().then(() => order.push('append')));
  const erasure = lock.erasing('', async () => {
    order.push('search');
    await expect(count()).rejects.toMatchObject({ reason: 'ERASURE_PENDING' });
    entries.set('a', { id: 'a' });
  });
  await Promise.all([append, erasure]);
  expect(order).toEqual(['append', 'search']);
  await expect(count()).rejects.toMatchObject({ reason: 'ERASURE_PENDING' });
  entries.set('a', { id: 'a', finishedUnixMs: 1 });
  expect(await count()).toBe(1);
});
