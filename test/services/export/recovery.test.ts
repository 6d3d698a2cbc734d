/** Where an export goes on after a restore, for each way in which the store's index can end. */
import { expect, test } from 'vitest';
import { MemoryObjectStore } from '../../../cluster-sim/memory-object-store.js';
import { asSeq } from '../../../src/lib/base/ids.js';
import { encodeIndexEntry, type FilePiece } from '../../../src/services/export/files/index-entry.js';
import { indexName, objectName } from '../../../src/services/export/files/names.js';
import type { FileSpec } from '../../../src/services/export/files/types.js';
import { historiesOf } from '../../../src/services/export/shard/histories.js';
import { recoverPosition } from '../../../src/services/export/shard/recovery.js';

const spec: FileSpec = {
  format: 'csv',
  compression: 'none',
  filter: '',
  fields: [],
  allowsFormulas: false,
  partitionBy: 'day',
};
/** Epoch 1 ended at seq 20, and epoch 2 is the present one. */
const histories = historiesOf({ name: 't', epoch: 2, forks: [{ epoch: 1, seq: asSeq(20) }] });

/** `objects` are `EPOCH:FROM-TO`, with a `?` where only the index entry is stored, and a `!` where a filter or an erasure has left no row. */
test.each([
  { what: 'nothing is stored', objects: '', seq: 5 },
  { what: 'objects lie beyond the position', objects: '1:0-5 1:5-9 1:9-12', seq: 12 },
  { what: 'objects lie beyond the fork', objects: '1:5-25 1:25-30?', seq: 20 },
  { what: 'the last object was begun', objects: '1:5-9 1:9-12?', seq: 9, intentTo: 12 },
  { what: 'the fork cuts a begun object', objects: '1:5-9 1:9-30?', seq: 9 },
  { what: 'that one was written again in parts', objects: '1:5-9 1:9-30? 1:9-15', seq: 15 },
  { what: 'the new epoch has objects', objects: '1:5-20! 2:20-23', seq: 23 },
  { what: 'the last range has no rows', objects: '1:5-9 1:9-12!', seq: 12 },
  { what: 'a begun object was erased', objects: '1:5-9 1:9-12? 1:9-12!', seq: 12 },
  { what: 'a begun object was abandoned', objects: '1:5-9? 1:9-12', seq: 12, holes: [{ fromSeq: 5, toSeq: 9 }] },
  { what: 'a deleted export has left an entry', objects: '1:5-9? 1:5-12', seq: 12 },
  { what: 'an unknown epoch has objects', objects: '3:5-40', seq: 5 },
  { what: 'a range was skipped', objects: '1:5-9 1:11-12', seq: 12, holes: [{ fromSeq: 9, toSeq: 11 }] },
])('$what', async ({ objects, seq, intentTo, holes = [] }) => {
  const store = new MemoryObjectStore();
  for (const [, epoch, from, to, mark] of objects.matchAll(/(\d+):(\d+)-(\d+)([?!]?)/g)) {
    const shard = { shard: 0, epoch: Number(epoch) };
    const range = { fromSeq: Number(from), toSeq: Number(to) };
    const piece = { ...range, rows: Number(mark !== '!') } as FilePiece;
    const { bytes, checksum } = encodeIndexEntry({ version: 1, object: '', forks: [], pieces: [piece] });
    store.put(indexName(shard, { ...range, lastAppendMs: 0, checksum }), [bytes]);
    if (mark === '') store.put(objectName(spec, shard, range, 0), []);
  }
  const found = await recoverPosition(store, spec, histories, 5, new AbortController().signal);
  expect({ seq: found.seq, intentTo: found.intent?.toSeq, holes: found.holes }).toEqual({ seq, intentTo, holes });
});
