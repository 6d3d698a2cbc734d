/** The node imports this file to open its data directory and become a member. It loads most of the layer. */
export { MajorityClock, type MemberEnvironment } from './clocks/majority-clock.js';
export { ClusterMember, type ClusterMemberParts } from './cluster-member.js';
export { openDataDirectory, type DataDirectory, type DataDirectoryOptions } from './common/data-directory.js';
export type { OwnStreamsReplica } from './common/replicas.js';
export type { PeerChecks, RepositoryProbe } from './fitness/peer-checks.js';
export { requireQuorumWithSpace } from './leadership/quorum-space.js';
export type { LinkSecurity } from './peers/cluster-links.js';
