/**
 * Peer connections ("links"): the Raft messages of all partitions, and RPCs ("calls"), over HTTP/2. See
 * docs/formats/links.md.
 */
export { Links } from './http2/links.js';
export { isCertifiedFor } from './http2/certified-names.js';
export type { PartitionMessage } from './common/frame.js';
export type { LinkIdentity, MemberHello } from './common/identity.js';
export type { LinkOptions } from './common/options.js';
export type {
  PeerCallOptions,
  LinkEnvironment,
  PeerCallContext,
  CallMethod,
  LinkHost,
  LinksConfiguration,
  LinkTls,
  LossScope,
  MakeLinks,
  NodeAddress,
  NodeLinks,
  PeerStatus,
} from './common/types.js';
