/** Assembles the search service. */
import { thirdFeatureLevel } from '../../lib/base/feature-level.js';
import type { PurgeProgress } from '../../lib/base/ports/purge.js';
import type { Workers } from '../../lib/platform/worker-pool.js';
import type { ServiceMethods } from '../../server/api/index.js';
import type { SearchIndex } from './common/segments.js';
import type { QueryParts } from './common/parts.js';
import { Peers } from './common/peers.js';
import { fanOutMethods } from './fan-out/fan-out.js';
import { filteredTails } from './follow/filtered-tail.js';
import { sourceContexts } from './follow/source-context.js';
import { Indexer } from './index/indexer.js';
import { languageMethods } from './language/methods.js';
import { findPatterns } from './patterns/find-patterns.js';
import { Searcher } from './shard/searcher.js';

export interface SearchService {
  readonly methods: ServiceMethods<'QueryService'>;
  readonly index: SearchIndex;
  readonly peers: Peers;
  /** See `Indexer.purge`. */
  purge(lsns: ReadonlyMap<number, number>): PurgeProgress;
  stop(): Promise<void>;
}

/** @param indexWorkers the pool of src/node/index-worker.ts */
export function startSearch(parts: QueryParts, indexWorkers: Workers): SearchService {
  const { router, featureLevel } = parts.services;
  const isSealing = (): boolean => parts.configuration.sealing.enabled && featureLevel() >= thirdFeatureLevel;
  const index = new Indexer({ ...parts, workers: indexWorkers, router, isSealing });
  index.run();
  const searcher = new Searcher({ ...parts, index, clock: parts.environment.clock });
  const peers = new Peers(parts);
  const { runs, ...fanOut } = fanOutMethods(parts, searcher, peers);
  return {
    methods: {
      ...fanOut,
      ...languageMethods(parts, runs),
      findPatterns: findPatterns(parts, runs),
      tailQuery: filteredTails(parts),
      getSourceContext: sourceContexts(parts),
    },
    index,
    peers,
    purge: (lsns) => index.purge(lsns),
    stop: () => index.stop(),
  };
}
