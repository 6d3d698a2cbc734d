import { expect, test } from 'vitest';
import { listAll } from '../../../../src/core/snapshot/common/listing.js';
import { MeasuringStore } from '../../../../src/core/snapshot/write/pinned-snapshot.js';

test('the chunks of a large state were sorted once for every thousand of them, and nothing else had a turn', async () => {
  const store = new MeasuringStore();
  for (let at = 0; at < 2500; at += 1) await store.putIfAbsent(`chunks/${at}`, [new Uint8Array(1)]);
  let lists = 0;
  const list = store.list.bind(store);
  store.list = (prefix, options) => {
    lists += 1;
    return list(prefix, options);
  };
  const found: unknown[] = [];
  for await (const entry of listAll(store, 'chunks/', {})) found.push(entry);
  expect([found.length, lists]).toEqual([2500, 1]);
});
