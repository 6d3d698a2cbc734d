/** Writes the queries that simulated-search.ts answers. */
import type { ShardPositions } from '../../src/services/erasure/common/ports.js';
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
