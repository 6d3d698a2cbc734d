/** Puts search together. */
import type { QueryMethods } from '../api/common/query-methods.js';
import type { QueryParts } from './common/parts.js';
import { Indexer } from './index/indexer.js';

export interface SearchService {
  readonly methods: Partial<QueryMethods>;
  stop(): Promise<void>;
}

export function startSearch(parts: QueryParts): SearchService {
  const index = new Indexer({ ...parts, router: parts.services.router });
  index.run();
  return {
    methods: {},
    stop: () => index.stop(),
  };
}
