/** Puts search together. */
import type { QueryMethods } from '../../server/api/common/query-methods.js';
import type { BlockIndex } from './common/blocks.js';
import type { QueryParts } from './common/parts.js';
import { fanOutMethods } from './fan-out/fan-out.js';
import { filteredTails } from './follow/filtered-tail.js';
import { sourceContexts } from './follow/source-context.js';
import { Indexer } from './index/indexer.js';
import { Searcher } from './shard/searcher.js';

export interface SearchService {
  readonly methods: QueryMethods;
  readonly index: BlockIndex;
  stop(): Promise<void>;
}

export function startSearch(parts: QueryParts): SearchService {
  const index = new Indexer({ ...parts, router: parts.services.router });
  index.run();
  const searcher = new Searcher({ ...parts, index, clock: parts.environment.clock });
  return {
    methods: {
      ...fanOutMethods(parts, searcher),
      tailQuery: filteredTails(parts),
      getSourceContext: sourceContexts(parts),
    },
    index,
    stop: () => index.stop(),
  };
}
