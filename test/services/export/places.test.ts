/** A directory whose file server hangs. */
import { setImmediate } from 'node:timers/promises';
import { expect, test, vi } from 'vitest';
import { loadConfiguration } from '../../../src/server/config/index.js';
import { Places } from '../../../src/services/export/places/places.js';
import { MemoryObjectStore } from '../../support/memory-object-store.js';

test('callers that give up leave at most two threads waiting for it', async () => {
  const { configuration } = loadConfiguration({ flags: ['--export-allowed-locations=/exports'] });
  const isLink = vi.fn(() => Promise.resolve(false));
  const openStore = (): Promise<MemoryObjectStore> => Promise.resolve(new MemoryObjectStore());
  const { signal } = new AbortController();
  const places = new Places({ configuration, dataDirectory: '/data', isLink, openStore }, signal);
  const place = { location: '/exports/e', markerId: 1 };
  await expect(places.open(place, 'read', signal)).rejects.toThrow(/has no _logboom/);

  isLink.mockClear().mockImplementation(() => new Promise(() => {}));
  for (let attempt = 0; attempt < 5; attempt++) {
    const caller = new AbortController();
    const opening = places.open(place, 'read', caller.signal);
    await setImmediate();
    caller.abort(new Error('given up'));
    await expect(opening).rejects.toThrow('given up');
  }
  expect(isLink).toHaveBeenCalledTimes(2);
});
