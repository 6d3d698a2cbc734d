import { crc32 } from 'node:zlib';
import { expect, test } from 'vitest';
import { readReplicaRows, writeReplicaRows } from '../../../../src/core/partition/manager/replica-file.js';
import { TestHost } from '../../snapshot/support.js';

test('rows that a start has read survive a power loss, also when their writer was killed before it synced', async () => {
  const rows = [{ partition: 1, replica: 2 }];
  const path = '/removed.json';
  // The seed decides what a power loss undoes.
  for (let seed = 1; seed <= 10; seed++) {
    const host = new TestHost(seed);
    const dying = { ...host.disk, syncDirectory: () => Promise.reject(new Error('killed')) };
    await expect(writeReplicaRows({ disk: dying, crc32, path }, 'removed', rows)).rejects.toThrow('killed');
    expect(await readReplicaRows({ disk: host.disk, crc32, path }, 'removed')).toEqual(rows);
    host.restart();
    expect(await readReplicaRows({ disk: host.disk, crc32, path }, 'removed'), `seed ${seed}`).toEqual(rows);
  }
});
