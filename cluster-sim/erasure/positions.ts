/** A stand-in for the search of an erasure: a simulated query is the list of its matches. */
import type { ErasureSearch, ShardPositions } from '../../src/services/erasure/common/ports.js';
import type { ErasureBook, KnownRecord } from './erasure-book.js';

/** @param matches ascending within each stream */
export function queryOf(streams: readonly string[], matches: readonly KnownRecord[], book: ErasureBook): string {
  const shards = streams.flatMap((stream): ShardPositions[] => {
    const ranges = matches.filter((record) => record.stream === stream).flatMap(({ seq }) => [seq, seq + 1]);
    const [first] = book.recordsOf(stream);
    return first === undefined ? [] : [{ stream, epoch: first.epoch, ranges }];
  });
  return JSON.stringify(shards);
}

export const simulatedSearch: ErasureSearch = {
  topicsNamed: ({ topics }) => Promise.resolve(topics),
  find: ({ query }) =>
    Promise.resolve({ shards: JSON.parse(query || '[]') as ShardPositions[], samples: [], scopeToken: '' }),
};
