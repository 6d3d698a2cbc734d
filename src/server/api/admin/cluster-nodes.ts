/** Lists the other nodes of the cluster, collects their reports about themselves, and calls one of them by its id. */
import { metadataPartition, type RemoteNode } from '../../cluster/index.js';
import type { NodeId, PartitionId } from '../../../lib/base/ids.js';
import type { ClusterState, NodeView, PartitionView } from '../../../core/metadata/index.js';
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import type { RemoteCalls } from '../forwarding/remote-calls.js';
import type { CallContext, UnaryMethod } from '../common/context.js';
import type { Cause } from '../../../lib/proto/generated/logboom/v1/cluster.js';
import type { Method, MethodName } from '../../../lib/proto/methods.js';
import { forwardedCall } from '../forwarding/forwarding.js';

/** A healthy node responds within milliseconds, and a slow one must not delay the reports of the others. */
const timeoutMs = 1000;

export interface ClusterNodesParts {
  readonly nodeId: NodeId;
  readonly remote: RemoteCalls;
  /** Returns the newest table, or undefined before there is one. */
  readonly state: () => ClusterState | undefined;
  readonly addressesOf: (nodeId: NodeId) => readonly string[];
  /** The term in which a partition without a replica here was last heard to have a leader. */
  readonly termOf: (partitionId: PartitionId) => number;
  /** Whether the peer connection to a node is up. */
  readonly isLinked: (nodeId: NodeId) => boolean;
}

export interface PlacedReplica {
  readonly partitionId: number;
  readonly replicaId: number;
  readonly nodeId: NodeId;
  /** Whether the replica has no vote, either by its role or because it is still joining. */
  readonly isLearner: boolean;
}

/** A node's response, or the reason why there is none. */
export type NodeResponse<Answer> =
  | { readonly node: NodeView; readonly answer: Answer }
  | { readonly node: NodeView; readonly failure: string; readonly details?: Cause['details'] };

export class ClusterNodes {
  readonly #parts: ClusterNodesParts;

  constructor(parts: ClusterNodesParts) {
    this.#parts = parts;
  }

  /** The version of the newest table that this node has; 0 before it has one. */
  get tableVersion(): number {
    return this.#parts.state()?.tableVersion ?? 0;
  }

  /** The replicas that the metadata has placed, whether or not they respond. */
  get replicas(): readonly PlacedReplica[] {
    return [...(this.#parts.state()?.partitions.values() ?? [])].flatMap(({ id, replicas }) =>
      replicas.map(({ replicaId, nodeId, role, state }) => ({
        partitionId: id,
        replicaId,
        nodeId,
        isLearner: role === 'learner' || state === 'joining',
      })),
    );
  }

  /** All partitions except the metadata partition. */
  get partitions(): readonly PartitionView[] {
    return [...(this.#parts.state()?.partitions.values() ?? [])].filter(({ id }) => id !== metadataPartition);
  }

  termOf(partitionId: PartitionId): number {
    return this.#parts.termOf(partitionId);
  }

  isLinked(nodeId: NodeId): boolean {
    return this.#parts.isLinked(nodeId);
  }

  /** Whether this node and those that it is connected to have more than half of the partition's voters. */
  reachesMajorityOf(partitionId: PartitionId): boolean {
    const replicas = this.#parts.state()?.partitions.get(partitionId)?.replicas ?? [];
    const voters = replicas.filter(({ role, state }) => role !== 'learner' && state !== 'joining');
    return 2 * voters.filter(({ nodeId }) => this.isLinked(nodeId)).length > voters.length;
  }

  /** The nodes of the cluster except this one, with the addresses that this node may use and give to clients. */
  get known(): readonly NodeView[] {
    const nodes = [...(this.#parts.state()?.nodes.values() ?? [])];
    return nodes
      .filter(({ id, state }) => id !== this.#parts.nodeId && state !== 'removed')
      .map((node) => ({ ...node, advertisedAddresses: this.#parts.addressesOf(node.id) }));
  }

  /** Calls the method on every other node, with the caller's token. Each node reports only on itself. */
  ask<Answer>(method: Method<unknown, Answer>, context: CallContext): Promise<NodeResponse<Answer>[]> {
    return Promise.all(this.known.map((node) => this.#askOne(node, method, context)));
  }

  async #askOne<Answer>(
    node: NodeView,
    method: Method<unknown, Answer>,
    context: CallContext,
  ): Promise<NodeResponse<Answer>> {
    const [address] = node.advertisedAddresses;
    if (address === undefined) return { node, failure: 'it has announced no address in this installation' };
    const call = { path: method.path, authorization: context.authorization, timeoutMs };
    const probed = await this.#parts.remote.probe({ nodeId: node.id, address }, call);
    if ('failure' in probed) {
      const { failure, code } = probed;
      const linked = `${this.isLinked(node.id)}`;
      return { node, failure, details: code === undefined ? { linked } : { failure: code, linked } };
    }
    try {
      return { node, answer: method.response.decode(probed.answer) };
    } catch (error) {
      return { node, failure: String(error) };
    }
  }
}

type Encoded = UnaryMethod<Buffer, Buffer>;

export type RouteToNode = (node: number, name: MethodName, local: Encoded) => Encoded;

/**
 * Sends a call to the node that its request names.
 *
 * The routed methods must be idempotent.
 */
export function routeToNode(nodeId: () => NodeId, nodes: ClusterNodes, remote: RemoteCalls): RouteToNode {
  return (node, name, local) => async (request, context) => {
    if (node === nodeId()) return local(request, context);
    if (context.isForwarded) throw new LogboomError('NODE_NOT_FOUND', `this is not node ${node}`, { facts: { node } });
    const call = forwardedCall({ name, isIdempotent: true, outlivesLeadership: true }, metadataPartition, context);
    return callNode(nodes, { node }, (to) => remote.unary(to, call, request));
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
