/** The node imports this file to assemble the API and its background jobs. It loads every method. */
export { ClusterNodes } from './admin/cluster-nodes.js';
export type { DiskForecast, NodeFacts } from './admin/cluster-service.js';
export { serveAgentFindings } from './agent-findings.js';
export { noArchives } from './common/archive-methods.js';
export { PassSharing } from './common/pass-sharing.js';
export { EncodedApi } from './encoded-api.js';
export { IngestApi } from './ingest-api.js';
export { LocalApi } from './local-api.js';
export { makeServices, makeSharedServices, type ClusterAccess, type Services, type ServicesParts } from './services.js';
export { editsOf } from './streams/system-stream.js';
export { EmptyTopics } from './topics/empty-topics.js';
export { ShareRetention } from './topics/share-retention.js';
export { TopicFinisher } from './topics/topic-finisher.js';
export { TopicGrowth } from './topics/topic-growth.js';
export { settingsFindings } from './diagnosis/settings-findings.js';
