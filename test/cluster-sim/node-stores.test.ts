import { expect, test } from 'vitest';
import { databaseIn, NodeStores } from '../../cluster-sim/nodes/node-stores.js';
import { defaultStateStoreSizes } from '../../src/core/state-store/common/options.js';
import { TestHost } from '../core/snapshot/support.js';

test('a database that was opened survives a power loss, also when its creator was killed before it synced', async () => {
  const options = defaultStateStoreSizes.index;
  // The seed decides what a power loss undoes.
  for (let seed = 1; seed <= 10; seed++) {
    const host = new TestHost(seed);
    const syncDirectory = (path: string) =>
      path === '/index' ? Promise.reject(new Error('killed')) : host.disk.syncDirectory(path);
    const dying = new NodeStores({
      provider: host.databases,
      disk: { ...host.disk, syncDirectory },
      mutant: undefined,
    });
    await expect(dying.open('/index', options)).rejects.toThrow('killed');
    await host.stores.open('/index', options);
    const name = await databaseIn(host.disk, '/index');
    expect(name).toBeDefined();
    host.restart();
    expect(await databaseIn(host.disk, '/index'), `seed ${seed}`).toBe(name);
  }
});
