/** The gRPC headers with which a call names its receiver. A node refuses a call that names another. */
import { LogboomError } from '../base/errors.js';

/** A part that is empty or undefined is not known, and so it is not compared. */
export interface Receiver {
  readonly clusterId: string | undefined;
  readonly nodeId?: number | undefined;
  /** The peer address tells a node from its clone, which has the same ids. */
  readonly linkAddress?: string | undefined;
}

/** The headers of a call, as grpc-js holds them. */
interface Metadata {
  get(header: string): (string | Buffer)[];
  set(header: string, value: string | Buffer): void;
}

const clusterHeader = 'logboom-to-cluster-id';
const nodeHeader = 'logboom-to-node-id';
/** The header is binary, because a host name need not be ASCII. */
const linkAddressHeader = 'logboom-to-link-address-bin';

export function nameReceiver(metadata: Metadata, { clusterId, nodeId, linkAddress }: Receiver): void {
  if (clusterId) metadata.set(clusterHeader, clusterId);
  if (nodeId) metadata.set(nodeHeader, String(nodeId));
  if (linkAddress) metadata.set(linkAddressHeader, Buffer.from(linkAddress));
}

/** Returns the error with which `self` refuses a call that names another receiver. */
export function refusalOfMisdirected(metadata: Metadata, self: Receiver): LogboomError | undefined {
  const read = (header: string): string | undefined => metadata.get(header)[0]?.toString();
  const clusterId = read(clusterHeader);
  if (clusterId === undefined) return undefined;
  return receiverMismatch({ clusterId, nodeId: Number(read(nodeHeader)), linkAddress: read(linkAddressHeader) }, self);
}

/** The message says who answers. It has no cluster id or address, because a caller without a token gets it too. */
export function receiverMismatch(named: Receiver, actual: Receiver): LogboomError | undefined {
  const differs = (part: keyof Receiver): boolean =>
    Boolean(named[part] && actual[part]) && named[part] !== actual[part];
  if (differs('clusterId')) return misdirected('CLUSTER_MISMATCH', 'another cluster answers');
  if (differs('nodeId')) return misdirected('NODE_MISMATCH', `node ${actual.nodeId} answers`);
  if (differs('linkAddress'))
    return misdirected('NODE_MISMATCH', 'a node with its id but another peer address answers');
  return undefined;
}

type MismatchReason = 'CLUSTER_MISMATCH' | 'NODE_MISMATCH';

const misdirected = (reason: MismatchReason, message: string): LogboomError =>
  new LogboomError(reason, message, { facts: { outcome: 'not-sent' } });

/** A method that has run may fail for the same reasons, but without the outcome. */
export const isMisdirected = ({ reason, facts }: { reason: string; facts: Record<string, unknown> }): boolean =>
  (reason === 'CLUSTER_MISMATCH' || reason === 'NODE_MISMATCH') && facts['outcome'] === 'not-sent';
