/** The node imports this file to start the search service, and to give the core its codec of segments. */
export { withOwnSegmentCodec } from './sealed/own-codec.js';
export { workerSegmentCodec } from './sealed/worker-codec.js';
export { startSearch, type SearchService } from './search-service.js';
