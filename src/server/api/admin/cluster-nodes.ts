/** Asks every other node of the cluster what only it can tell. */
import { metadataPartition } from '../../cluster/common/replicas.js';
import type { NodeId, PartitionId } from '../../../lib/base/ids.js';
import type { ClusterState, NodeView, PartitionView } from '../../../core/metadata/index.js';
import type { RemoteCalls } from '../forwarding/remote-calls.js';
import type { CallContext } from '../common/context.js';
import type { Cause } from '../../../lib/proto/generated/logboom/v1/cluster.js';
import type { Method } from '../../../lib/proto/methods.js';

/** A node that is well answers within milliseconds; who asks wants to see the others meanwhile. */
const answerMs = 1000;

export interface ClusterNodesParts {
  readonly nodeId: NodeId;
  readonly remote: RemoteCalls;
  /** The newest table; undefined before there is one. */
  readonly state: () => ClusterState | undefined;
  /** The term in which a partition without a replica here was last heard to have a leader. */
  readonly termOf: (partitionId: PartitionId) => number;
  /** Whether the peer connection to a node is up. */
  readonly isLinked: (nodeId: NodeId) => boolean;
}

export interface PlacedReplica {
  readonly partitionId: number;
  readonly replicaId: number;
  readonly nodeId: NodeId;
  /** It has no vote: so it is to be, or its group does not have it yet. */
  readonly isLearner: boolean;
}

/** What a node answered, or why it did not. */
export type NodeAnswer<Answer> =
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

  /** Where the metadata wants replicas, whether or not they answer. */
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

  /** All partitions of streams. */
  get partitions(): readonly PartitionView[] {
    return [...(this.#parts.state()?.partitions.values() ?? [])].filter(({ id }) => id !== metadataPartition);
  }

  termOf(partitionId: PartitionId): number {
    return this.#parts.termOf(partitionId);
  }

  /** The nodes of the cluster but this one. */
  get known(): readonly NodeView[] {
    const nodes = [...(this.#parts.state()?.nodes.values() ?? [])];
    return nodes.filter(({ id, state }) => id !== this.#parts.nodeId && state !== 'removed');
  }

  /** The nodes but this one, asked for the same, with the token of the caller; each answers for itself alone. */
  ask<Answer>(method: Method<unknown, Answer>, context: CallContext): Promise<NodeAnswer<Answer>[]> {
    return Promise.all(this.known.map((node) => this.#askOne(node, method, context)));
  }

  async #askOne<Answer>(
    node: NodeView,
    method: Method<unknown, Answer>,
    context: CallContext,
  ): Promise<NodeAnswer<Answer>> {
    const [address] = node.advertisedAddresses;
    if (address === undefined) return { node, failure: 'it has no address' };
    const call = { path: method.path, authorization: context.authorization, timeoutMs: answerMs };
    const probed = await this.#parts.remote.probe({ nodeId: node.id, address }, call);
    if ('failure' in probed) {
      const { failure, isCertificate = false } = probed;
      if (!isCertificate) return { node, failure };
      return { node, failure, details: { failure: 'CERTIFICATE', linked: `${this.#parts.isLinked(node.id)}` } };
    }
    try {
      return { node, answer: method.response.decode(probed.answer) };
    } catch (error) {
      return { node, failure: String(error) };
    }
  }
}
