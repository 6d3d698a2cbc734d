/** A directory whose file server hangs. */
import { setImmediate } from 'node:timers/promises';
import { expect, test, vi } from 'vitest';
import { loadConfiguration } from '../../../src/server/config/index.js';
import { ExportStores } from '../../../src/services/export/locations/stores.js';
import { MemoryObjectStore } from '../../support/memory-object-store.js';

test('callers that give up leave at most two threads waiting for it', async () => {
  const { configuration } = loadConfiguration({ flags: ['--export-allowed-locations=/exports'] });
  const isLink = vi.fn(() => Promise.resolve(false));
  const openStore = (): Promise<MemoryObjectStore> => Promise.resolve(new MemoryObjectStore());
  const { signal } = new AbortController();
  const stores = new ExportStores({ configuration, dataDirectory: '/data', isLink, openStore }, signal);
  const place = { location: '/exports/e', markerId: 1 };
  await expect(stores.open(place, 'read', signal)).rejects.toThrow(/has no _logboom/);

  isLink.mockClear().mockImplementation(() => new Promise(() => {}));
  for (let attempt = 0; attempt < 5; attempt++) {
    const caller = new AbortController();
    const opening = stores.open(place, 'read', caller.signal);
    await setImmediate();
    caller.abort(new Error('given up'));
    await expect(opening).rejects.toThrow('given up');
  }
  expect(isLink).toHaveBeenCalledTimes(2);
});
