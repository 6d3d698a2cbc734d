/** A stand-in for the search of an erasure: a simulated query is the list of its matches. */
import type { ErasureSearch, ShardPositions } from '../../src/services/erasure/common/ports.js';

export const simulatedSearch: ErasureSearch = {
  topicsNamed: ({ topics }) => Promise.resolve(topics),
  find: ({ query }) =>
    Promise.resolve({ shards: JSON.parse(query || '[]') as ShardPositions[], samples: [], scopeToken: '' }),
};
