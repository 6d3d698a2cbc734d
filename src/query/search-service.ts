/** Puts search together. */
import type { QueryMethods } from '../api/common/query-methods.js';
import type { QueryParts } from './common/parts.js';

export interface SearchService {
  readonly methods: Partial<QueryMethods>;
  stop(): Promise<void>;
}

export function startSearch(_parts: QueryParts): SearchService {
  return {
    methods: {},
    stop: () => Promise.resolve(),
  };
}
