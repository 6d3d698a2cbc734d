/**
 * The peer handshake ("hello"): identity headers sent on every stream in both directions, and their validation.
 *
 * ```
 * logboom-link-version   1
 * logboom-node-id        decimal; absent while the node has none
 * logboom-incarnation    of the sender's data directory
 * logboom-feature-level  decimal
 * logboom-cluster-id     absent while the node belongs to no cluster
 * logboom-presence       1: takes frames of kind presence; absent in builds that do not know them
 * logboom-data           1: takes a data connection; absent in builds that have one connection for everything
 * logboom-process        random id of the sending process; in requests only, absent in older builds
 * logboom-link-address   the sender's own peer address, percent-encoded; absent in older builds
 * logboom-to-node-id     the node id that the sender expects of the receiver; absent when it only knows an address
 * ```
 */
import { LogboomError } from '../../../lib/base/errors.js';
import { asNodeId, type NodeId } from '../../../lib/base/ids.js';

/** The identity that a node sends in its handshake. */
export interface LinkIdentity {
  /** The id is undefined until the node has one. */
  readonly nodeId: NodeId | undefined;
  /** The identity of the data directory, in printable ASCII. */
  readonly incarnation: string;
  /** The id is undefined while the node belongs to no cluster. */
  readonly clusterId: string | undefined;
  /** The highest feature level that the node's build supports. */
  readonly featureLevel: number;
  /** The peer address that the node advertises. It is empty or undefined if it is not known. */
  readonly linkAddress?: string | undefined;
}

export interface Hello extends LinkIdentity {
  readonly linkVersion: number;
  readonly takesPresence: boolean;
  readonly takesData: boolean;
  readonly toNodeId: NodeId | undefined;
  /** This id differs after each restart, and between processes that run on copies of one data directory. */
  readonly processId: string | undefined;
}

/** A hello with both a node id and a cluster id. */
export interface MemberHello extends Hello {
  readonly nodeId: NodeId;
  readonly clusterId: string;
}

export const linkVersion = 1;
export const processHeader = 'logboom-process';
const addressHeader = 'logboom-link-address';

type Headers = Readonly<Record<string, string | string[] | number | undefined>>;

const valueBytesMax = 128;

export function helloHeaders(identity: LinkIdentity, toNodeId: NodeId | undefined): Record<string, string> {
  const { nodeId, incarnation, clusterId, featureLevel, linkAddress } = identity;
  return {
    'logboom-link-version': String(linkVersion),
    'logboom-incarnation': incarnation,
    'logboom-feature-level': String(featureLevel),
    'logboom-presence': '1',
    'logboom-data': '1',
    ...(nodeId === undefined ? {} : { 'logboom-node-id': String(nodeId) }),
    ...(clusterId === undefined ? {} : { 'logboom-cluster-id': clusterId }),
    ...(linkAddress ? { [addressHeader]: encodeURI(linkAddress) } : {}),
    ...(toNodeId === undefined ? {} : { 'logboom-to-node-id': String(toNodeId) }),
  };
}

/** @throws LogboomError LINK_VERSION_MISMATCH, LINK_CORRUPT */
export function readHello(headers: Headers): Hello {
  const version = readNumber(headers, 'logboom-link-version') ?? missing('logboom-link-version');
  // In another protocol version, only the version header can be interpreted.
  if (version !== linkVersion) {
    throw new LogboomError(
      'LINK_VERSION_MISMATCH',
      `the other node speaks version ${version} of the peer protocol, this one ${linkVersion}; upgrade the older one`,
      { facts: { theirs: version, ours: linkVersion } },
    );
  }
  const nodeId = readNumber(headers, 'logboom-node-id');
  const toNodeId = readNumber(headers, 'logboom-to-node-id');
  return {
    linkVersion: version,
    takesPresence: readNumber(headers, 'logboom-presence') !== undefined,
    takesData: readNumber(headers, 'logboom-data') !== undefined,
    nodeId: nodeId === undefined ? undefined : asNodeId(nodeId),
    toNodeId: toNodeId === undefined ? undefined : asNodeId(toNodeId),
    incarnation: readText(headers, 'logboom-incarnation') ?? missing('logboom-incarnation'),
    featureLevel: readNumber(headers, 'logboom-feature-level') ?? missing('logboom-feature-level'),
    clusterId: readText(headers, 'logboom-cluster-id'),
    processId: readText(headers, processHeader),
    linkAddress: readAddress(headers),
  };
}

/**
 * Returns the reason for `self` to reject the sender of `hello`, or undefined if there is none. `open` is for methods
 * that are callable before membership: neither side needs a cluster id or node id, but the ids that they have must
 * agree.
 */
export function hellosDisagree(self: LinkIdentity, hello: Hello, access: 'members' | 'open'): LogboomError | undefined {
  if (hello.toNodeId !== undefined && self.nodeId !== undefined && hello.toNodeId !== self.nodeId) {
    return new LogboomError('NODE_MISMATCH', `this is node ${self.nodeId}, not node ${hello.toNodeId}`, {
      facts: { expected: hello.toNodeId, actual: self.nodeId },
    });
  }
  if (access === 'members') {
    if (self.clusterId === undefined) {
      return new LogboomError('CLUSTER_NOT_FORMED', 'this node does not belong to a cluster yet', {
        retryAfterMs: 1000,
      });
    }
    if (hello.clusterId === undefined || hello.nodeId === undefined) return clusterMismatch(self, hello);
  }
  const bothKnown = self.clusterId !== undefined && hello.clusterId !== undefined;
  return bothKnown && self.clusterId !== hello.clusterId ? clusterMismatch(self, hello) : undefined;
}

export function isMember(hello: Hello): hello is MemberHello {
  return hello.nodeId !== undefined && hello.clusterId !== undefined;
}

function clusterMismatch(self: LinkIdentity, hello: Hello): LogboomError {
  const theirs = hello.clusterId === undefined ? 'no cluster' : `cluster ${hello.clusterId}`;
  return new LogboomError(
    'CLUSTER_MISMATCH',
    `the other node belongs to ${theirs}, this one to cluster ${self.clusterId}`,
    { facts: { theirs: hello.clusterId ?? '', ours: self.clusterId ?? '' } },
  );
}

function missing(name: string): never {
  throw new LogboomError('LINK_CORRUPT', `the header ${name} is missing: the peer is not a Logboom node`);
}

function readText(headers: Headers, name: string): string | undefined {
  const value = headers[name];
  if (value === undefined) return undefined;
  if (typeof value !== 'string' || !/^[\x21-\x7e]+$/.test(value) || value.length > valueBytesMax) {
    throw new LogboomError('LINK_CORRUPT', `the header ${name} is malformed`);
  }
  return value;
}

/** A host name may be longer than the other values, and need not be ASCII. */
function readAddress(headers: Headers): string | undefined {
  const value = headers[addressHeader];
  try {
    return value === undefined ? undefined : decodeURI(String(value));
  } catch (error) {
    throw new LogboomError('LINK_CORRUPT', `the header ${addressHeader} is malformed`, { cause: error });
  }
}

/** @throws LogboomError LINK_CORRUPT */
export function readNumber(headers: Headers, name: string): number | undefined {
  const value = readText(headers, name);
  if (value === undefined) return undefined;
  const number = /^(0|[1-9]\d{0,15})$/.test(value) ? Number(value) : Number.NaN;
  if (!Number.isSafeInteger(number)) throw new LogboomError('LINK_CORRUPT', `the header ${name} is not a number`);
  return number;
}
