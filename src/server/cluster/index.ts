/** The API and the services import this file to find replicas and leaders, and to call other nodes. */
export type { ClusterRepository, ClusterView } from './common/cluster-view.js';
export type { NodeIdentity } from './common/data-directory.js';
export type { Partitions, ShownReplica, StreamsReplica } from './common/partitions.js';
export { metadataPartition, type NodeManager } from './common/replicas.js';
export { becomingWaitMs, isSameRoute, lateResponseMs, leaderWaitMs } from './leadership/leaders.js';
export type { LeaderRoute, Leaders, RemoteNode } from './leadership/leaders.js';
export type { PeerCalls } from './peers/cluster-links.js';
export { decodeMessage, encodeMessage, serveJsonCall, type JsonCall, type JsonMethod } from './peers/json-call.js';
export { agreedValue, comparedSettings, type SettingsReport, type SettingValue } from './settings/compared-settings.js';
export type { AgreedSettings } from './settings/settings-comparison.js';
