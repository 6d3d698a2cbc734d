/** The node and its gRPC listener import this file for the calls that nodes forward to one another. It loads gRPC. */
export { makeNodeChannels, makeStreamChannels } from './node-channels.js';
export { pingPath } from './receiver-check.js';
export { auditProofHeader, forwardedHeader, ownAppendHeader, RemoteCalls } from './remote-calls.js';
export type { RemoteCallsParts } from './remote-calls.js';
