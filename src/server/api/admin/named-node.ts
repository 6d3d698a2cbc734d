/** Sends a call to the node that its request names. */
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import type { NodeId } from '../../../lib/base/ids.js';
import { metadataPartition, type RemoteNode } from '../../cluster/index.js';
import type { UnaryMethod } from '../common/context.js';
import type { RemoteCalls } from '../forwarding/remote-calls.js';
import type { ClusterNodes } from './cluster-nodes.js';

type Encoded = UnaryMethod<Buffer, Buffer>;

export type RouteToNode = (node: number, path: string, local: Encoded) => Encoded;

/** The routed methods must be idempotent. */
export function routeToNode(nodeId: () => NodeId, nodes: ClusterNodes, remote: RemoteCalls): RouteToNode {
  return (node, path, local) => async (request, context) => {
    if (node === nodeId()) return local(request, context);
    if (context.isForwarded) throw new LogboomError('NODE_NOT_FOUND', `this is not node ${node}`, { facts: { node } });
    const { signal, deadlineUnixMs, authorization } = context;
    const call = { path, partitionId: metadataPartition, isIdempotent: true, outlivesLeadership: true };
    return callNode(nodes, { node }, (to) =>
      remote.unary(to, { ...call, signal, deadlineUnixMs, authorization }, request),
    );
  };
}

/** @throws LogboomError NODE_NOT_FOUND, REPLICA_NOT_ANSWERING */
export async function callNode<Response>(
  nodes: ClusterNodes,
  facts: { readonly node: number; readonly partition?: number },
  send: (to: RemoteNode) => Promise<Response>,
): Promise<Response> {
  const { node } = facts;
  const known = nodes.known.find(({ id }) => id === node);
  const address = known?.advertisedAddresses[0];
  if (known === undefined || address === undefined)
    throw new LogboomError('NODE_NOT_FOUND', `no address of node ${node} is known`, { facts: { node } });
  try {
    return await send({ nodeId: known.id, address });
  } catch (error) {
    // A lost connection is reported as NOT_LEADER, which here would wrongly make the caller look for a leader.
    if (!isLogboomError(error, 'NOT_LEADER')) throw error;
    throw new LogboomError('REPLICA_NOT_ANSWERING', `node ${node} (${address}) does not answer`, {
      facts,
      cause: error,
    });
  }
}
