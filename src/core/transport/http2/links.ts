import { LogboomError } from '../../../lib/base/errors.js';
import type { NodeId, PartitionId } from '../../../lib/base/ids.js';
import type { LinkBacklog } from '../../../lib/base/link-backlog.js';
import { nextIdentity } from '../../../lib/base/ports/random.js';
import type { WireMessage } from '../../raft/index.js';
import { nodeUnreachable } from '../common/failures.js';
import { linkMetrics } from '../common/metrics.js';
import { resolveLinkOptions } from '../common/options.js';
import type {
  CallMethod,
  PeerCallOptions,
  LinkEnvironment,
  LinkParts,
  LinksConfiguration,
  NodeAddress,
  NodeLinks,
  PeerStatus,
} from '../common/types.js';
import { LinkServer } from './link-server.js';
import { callOnce } from './outgoing-call.js';
import { PeerLink } from './peer-link.js';
import { openSession } from './sessions.js';

/**
 * All peer connections of a node: one server for incoming connections, and a control and a data connection to each
 * peer. Messages may be lost, and Raft may resend them after a reconnect. Those of a partition that take the same
 * connection arrive in order and unchanged.
 */
export class Links implements NodeLinks {
  readonly #parts: LinkParts;
  readonly #server: LinkServer;
  readonly #peers = new Map<NodeId, PeerLink>();
  readonly #methods = new Map<string, CallMethod>();
  #state: 'new' | 'running' | 'stopped' = 'new';

  /** @throws LogboomError CONFIGURATION_INVALID */
  constructor(environment: LinkEnvironment, { listen, host, tls, options }: LinksConfiguration) {
    this.#parts = {
      environment,
      options: resolveLinkOptions(options ?? {}),
      metrics: linkMetrics(environment.metrics),
      host,
      tls,
      processId: nextIdentity(environment.random).toString(16),
    };
    this.#server = new LinkServer(this.#parts, listen, this.#methods, {
      onPeer: ({ nodeId }) => this.#peers.get(nodeId)?.wake(),
      onAnswer: (from, answerId, body) => this.#peers.get(from)?.onAnswer(answerId, body),
      sendAnswer: (to, answer) => this.#peers.get(to)?.sendAnswer(answer) ?? false,
    });
  }

  /** Makes a method callable by other nodes; its name is one path segment: lower case, digits and `-`. */
  handle(method: string, implementation: CallMethod): void {
    if (!/^[a-z0-9-]+$/.test(method) || this.#methods.has(method)) {
      throw new LogboomError(
        'CONFIGURATION_INVALID',
        `the peer method name '${method}' is invalid or already registered`,
      );
    }
    this.#methods.set(method, implementation);
  }

  /**
   * Listens and connects to all peers; returns the bound address.
   *
   * @throws LogboomError ADDRESS_IN_USE, CONFIGURATION_INVALID
   */
  async run(): Promise<NodeAddress> {
    const address = await this.#server.run();
    if (this.#state === 'new') this.#state = 'running';
    if (this.#state === 'running') for (const peer of this.#peers.values()) peer.run();
    return address;
  }

  /**
   * Call when the certificates in `tls` have changed. New connections present and trust the new ones; existing
   * connections stay open.
   */
  renewTls(): void {
    this.#server.renewTls();
  }

  /** Adds a peer, or updates its address. This node itself is not a peer. */
  setPeer(nodeId: NodeId, address: NodeAddress): void {
    const known = this.#peers.get(nodeId);
    if (known !== undefined) return known.changeAddress(address);
    const peer = new PeerLink(this.#parts, nodeId, address);
    this.#peers.set(nodeId, peer);
    if (this.#state === 'running') peer.run();
  }

  /** Closes the connection in both directions. `admit` must reject the node from now on, or it will reconnect. */
  removePeer(nodeId: NodeId): void {
    this.#peers.get(nodeId)?.stop();
    this.#peers.delete(nodeId);
    this.#server.forget(nodeId);
  }

  /**
   * Sends one partition's messages to a peer. Never blocks: messages that cannot be sent are dropped and
   * reported.
   */
  send(nodeId: NodeId, partitionId: PartitionId, messages: readonly WireMessage[]): void {
    this.#peers.get(nodeId)?.send(partitionId, messages);
  }

  /** What waits for the link to a peer; undefined if that is next to nothing. */
  backlog(nodeId: NodeId, partitionId: PartitionId): LinkBacklog | undefined {
    return this.#peers.get(nodeId)?.backlog(partitionId);
  }

  /** Sends a node heartbeat to all connected peers; `epoch` is an integer from 0 to 2^53 - 1. */
  sendNodeHeartbeat(epoch: number): void {
    for (const peer of this.#peers.values()) peer.sendNodeHeartbeat(epoch);
  }

  /**
   * Makes a call to a peer.
   *
   * @throws LogboomError the peer's error; NODE_UNREACHABLE (fact `outcome`), DEADLINE_EXCEEDED, CANCELLED, QUEUE_FULL,
   *   MESSAGE_TOO_LARGE, LINK_CORRUPT, UNIMPLEMENTED, or the reason for a rejection
   */
  call(nodeId: NodeId, method: string, request: Uint8Array, options: PeerCallOptions = {}): Promise<Uint8Array> {
    const peer = this.#peers.get(nodeId);
    return peer === undefined ? Promise.reject(unknownPeer(nodeId)) : peer.call(method, request, options);
  }

  /**
   * Calls the node at an address, whatever its id, over a separate session. Use it for methods with access `open`,
   * before membership.
   *
   * @throws LogboomError as `call`
   */
  async callAt(
    address: NodeAddress,
    method: string,
    request: Uint8Array,
    options: PeerCallOptions = {},
  ): Promise<Uint8Array> {
    const { session, destroy } = openSession(this.#parts, address);
    session.on('error', () => {});
    try {
      return await callOnce(this.#parts, session, { method, request, toNodeId: undefined, options });
    } finally {
      destroy();
    }
  }

  /** The status of every peer, in order of node id. */
  get status(): readonly PeerStatus[] {
    return [...this.#peers.values()]
      .map((peer) => peer.status(this.#server.receivedFrom(peer.nodeId)))
      .toSorted((left, right) => left.nodeId - right.nodeId);
  }

  /** Closes everything; nothing is delivered or reported afterwards. */
  async stop(): Promise<void> {
    if (this.#state === 'stopped') return;
    this.#state = 'stopped';
    for (const peer of this.#peers.values()) peer.stop();
    await this.#server.stop();
  }
}

function unknownPeer(nodeId: NodeId): LogboomError {
  return nodeUnreachable(`node ${nodeId} is not a peer of this node`, 'not-sent');
}
