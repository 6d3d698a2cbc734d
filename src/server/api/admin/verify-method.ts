/**
 * Routes VerifyPartition to the named node. Without a name it runs on this node, or on the leader if this node has no
 * replica.
 */
import { LogboomError } from '../../../lib/base/errors.js';
import { asPartitionId, type NodeId, type PartitionId } from '../../../lib/base/ids.js';
import type { Leaders, RemoteNode } from '../../cluster/index.js';
import type { RemoteCalls } from '../forwarding/remote-calls.js';
import { callNode, type ClusterNodes } from './cluster-nodes.js';
import type { CallContext, MessageSink, StreamMethod } from '../common/context.js';
import type { Init } from '../../../lib/proto/codec.js';
import type {
  VerifyPartitionRequest as VerifyRequest,
  VerifyPartitionResponse,
} from '../../../lib/proto/generated/logboom/v1/cluster.js';
import { methods } from '../../../lib/proto/methods.js';
import { forwardedCall } from '../forwarding/forwarding.js';

/** A Buffer is a message of another node, passed on as it came. */
type VerifyMessage = Init<VerifyPartitionResponse> | Buffer;

export interface VerifyParts {
  readonly nodeId: () => NodeId;
  readonly leaders: Leaders;
  readonly remote: RemoteCalls;
  readonly nodes: ClusterNodes;
  /** Whether this node has a replica of the partition, which may be the metadata partition. */
  readonly hasReplica: (partitionId: PartitionId) => boolean;
  /** Reads the replica here. @throws LogboomError PARTITION_NOT_FOUND */
  readonly local: StreamMethod<VerifyRequest, VerifyMessage>;
}

export class VerifyMethod {
  readonly #parts: VerifyParts;

  constructor(parts: VerifyParts) {
    this.#parts = parts;
  }

  /**
   * @throws LogboomError NODE_NOT_FOUND, NODE_HAS_NO_REPLICA, REPLICA_NOT_ANSWERING; without a name PARTITION_NOT_FOUND,
   * NOT_LEADER
   */
  async verify(request: VerifyRequest, sink: MessageSink<VerifyMessage>, context: CallContext): Promise<void> {
    const { nodeId, hasReplica, local } = this.#parts;
    const isNamed = request.node !== 0;
    if (isNamed && request.node !== nodeId()) return this.#onNode(request, sink, context);
    if (hasReplica(asPartitionId(request.partition))) return local(request, sink, context);
    if (isNamed) throw noReplica(request);
    return this.#atLeader(request, sink, context);
  }

  async #onNode(request: VerifyRequest, sink: MessageSink<VerifyMessage>, context: CallContext): Promise<void> {
    // Forwarding the call again could loop, because its sender mistook this node for another.
    if (context.isForwarded) throw noReplica(request);
    const { partition, node } = request;
    await callNode(this.#parts.nodes, { partition, node }, (to) => this.#send(to, request, sink, context));
  }

  #atLeader(request: VerifyRequest, sink: MessageSink<VerifyMessage>, context: CallContext): Promise<void> {
    const { leaders, nodes, local } = this.#parts;
    const partitionId = asPartitionId(request.partition);
    const here = async (): Promise<void> => local(request, sink, context);
    // Nobody would ever lead a partition that the cluster does not have.
    if (!nodes.partitions.some(({ id }) => id === partitionId)) return here();
    const remote = (node: RemoteNode): Promise<void> => this.#send(node, request, sink, context);
    return leaders.run(partitionId, context, { local: here, remote });
  }

  #send(
    node: RemoteNode,
    request: VerifyRequest,
    sink: MessageSink<VerifyMessage>,
    context: CallContext,
  ): Promise<void> {
    const { name, request: codec } = methods.VerifyPartition;
    // A named replica is read regardless of changes of leadership.
    const method = { name, isIdempotent: true, outlivesLeadership: request.node !== 0 };
    const call = forwardedCall(method, asPartitionId(request.partition), context);
    return this.#parts.remote.stream(node, call, codec.encode(request), sink);
  }
}

function noReplica({ partition, node }: VerifyRequest): LogboomError {
  return new LogboomError(
    'NODE_HAS_NO_REPLICA',
    `this is not node ${node}, or it has no replica of partition ${partition}`,
    { facts: { partition, node } },
  );
}
