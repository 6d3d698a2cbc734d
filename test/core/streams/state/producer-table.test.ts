import { expect, test } from 'vitest';
import { encodeProducerValue } from '../../../../src/core/streams/format/index-values.js';
import { keyProducerId } from '../../../../src/core/streams/format/keys.js';
import { ProducerTable } from '../../../../src/core/streams/state/producer-table.js';
import type { StateTransaction } from '../../../../src/lib/base/state-machine.js';

test('the cache keeps the most recently used producers up to its limit, and others are read from the store', () => {
  const producer = { lsn: 2, epoch: 1, nextNumber: 3, lastSeq: 2, lastAppendMs: 1000 };
  const reads: string[] = [];
  const write = (): never => expect.unreachable('a lookup writes nothing');
  const transaction: StateTransaction = {
    getIndex: (key) => {
      reads.push(keyProducerId(key));
      return encodeProducerValue(producer);
    },
    putIndex: write,
    deleteIndex: write,
    putRecords: write,
  };
  const table = new ProducerTable(2);
  for (const id of ['a', 'b', 'a', 'c', 'a', 'b']) expect(table.get(1, id, transaction)).toEqual(producer);
  expect(reads).toEqual(['a', 'b', 'c', 'b']);
});
