/** The reader of rule files imports this file to check queries. The command line loads it too, so keep it small. */
export { queryOf } from './pipeline/query-cache.js';
export { leafPipelinesOf, pipelineOf } from './scan/compiled.js';
