/** The consensus core's public API, for its host. */
export {
  decodeConfChange,
  encodeConfChange,
  isJoint,
  isVoter,
  leaveJoint,
  isOnlyVoter,
  membersOf,
} from './conf-change.js';
export { decodeMessage, encodeMessage, raftMessageBytes, writeMessage } from './message-codec.js';
export { isQuorum, jointReached } from './quorum.js';
export { RaftCore } from './raft.js';
export { RaftDecodeError, type ByteSink } from './wire.js';
export * from './types.js';
