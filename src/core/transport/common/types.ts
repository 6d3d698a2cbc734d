/** The interface between a node and its peer connections. */
import type { LogboomError } from '../../../lib/base/errors.js';
import type { NodeId, PartitionId } from '../../../lib/base/ids.js';
import type { LinkBacklog } from '../../../lib/base/link-backlog.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import type { WireMessage } from '../../raft/index.js';
import type { PartitionMessage } from './frame.js';
import type { Hello, LinkIdentity, MemberHello } from './identity.js';
import type { LinkMetrics } from './metrics.js';
import type { LinkOptions } from './options.js';

/** A host name or IP address (IPv6 without brackets) and a TCP port. */
export interface NodeAddress {
  readonly host: string;
  readonly port: number;
}

/**
 * Mutual TLS: each side presents its certificate and verifies the other's. All values are PEM. Outgoing connections
 * read them each time they connect; the listener picks up changes at `Links.renewTls`.
 */
export interface LinkTls {
  readonly certificate: Uint8Array;
  readonly key: Uint8Array;
  /** The CA that must have signed other nodes' certificates. */
  readonly certificateAuthority: Uint8Array;
  /** The name that certificates of other nodes must carry; by default the host that is connected to. */
  readonly serverName?: string | undefined;
  /**
   * Returns the names that identify a node. A client is accepted as that node only if its certificate has one of them.
   * `nodeId` is undefined for a client that states no node id.
   */
  readonly namesOf: (nodeId: NodeId | undefined) => readonly string[];
}

/** Partitions that may have lost messages to a peer. */
export type LossScope = readonly PartitionId[] | 'all';

/** The node as its links see it. */
export interface LinkHost {
  /** Whether methods may still be registered. Raft needs the connections before the node's services can start. */
  readonly isStarting?: boolean;
  /** This is called for every stream, because a node's identity changes when it joins a cluster. */
  identity(): LinkIdentity;
  /**
   * Decides whether to admit a member of this node's cluster. It is called on both sides of every connection, and for
   * every call to a `members` method. Undefined admits the peer. An error is sent to the peer, which shows it to its
   * operator.
   */
  admit(hello: MemberHello): LogboomError | undefined;
  /**
   * Receives messages. A partition's appends come in order, but its other messages may overtake them. The entries' data are views of the received bytes. If this returns a promise, nothing
   * more is read from that connection until it resolves. It must not reject.
   */
  deliver(from: NodeId, deliveries: readonly PartitionMessage[]): void | Promise<void>;
  /** A node heartbeat arrived from a peer. */
  onNodeHeartbeat(from: NodeId, epoch: number): void;
  /**
   * Messages of these partitions to `nodeId` were, or may have been, lost: their Raft cores should probe. This is
   * called once per episode of losses.
   */
  onUnreachable(nodeId: NodeId, partitions: LossScope): void;
}

export interface PeerCallContext {
  readonly hello: Hello;
  /**
   * The signal aborts when the caller is gone, its deadline has passed or this node stops; `reason` is the
   * LogboomError.
   */
  readonly signal: AbortSignal;
  /** The time left until the caller's deadline when the call arrived; undefined without a deadline. */
  readonly timeoutMs: number | undefined;
  /** Whether the caller's certificate is valid for a host; undefined without TLS. */
  readonly isCertifiedFor: ((host: string) => boolean) | undefined;
}

/** A handler throws a LogboomError for every expected failure; it must stop when `context.signal` aborts. */
export interface CallMethod {
  readonly kind: 'unary';
  /**
   * An `open` method is also callable by nodes that are not members yet, and `admit` is not called. A `certified`
   * method is callable with any certificate that the CA signed, even one of no known node, so it must check the
   * certificate's names itself.
   */
  readonly access: 'members' | 'open' | 'certified';
  readonly requestBytesMax: number;
  handle(request: Uint8Array, context: PeerCallContext): Promise<Uint8Array>;
}

export interface PeerCallOptions {
  /** The time allowed until the end of the response. The default is `callDeadlineMs`. */
  readonly timeoutMs?: number;
  readonly signal?: AbortSignal;
  /** The size limit for the response. */
  readonly responseBytesMax?: number;
  /**
   * A large response takes the data connection, where it gets what appends leave. The timeout then ends
   * when the response is ready, because a slow link is no failure.
   */
  readonly isBackground?: boolean;
}

export interface PeerStatus {
  readonly nodeId: NodeId;
  readonly address: NodeAddress;
  /** The state of the connection from this node to the peer. `waiting` means backing off before the next attempt. */
  readonly state: 'connecting' | 'connected' | 'waiting' | 'stopped';
  /** The peer's handshake; undefined unless connected. */
  readonly hello: MemberHello | undefined;
  /** Why the last connection, or the last attempt at one, ended. */
  readonly lastFailure: LogboomError | undefined;
  /** The last rejection of this node by the peer, or of the peer by this node. */
  readonly lastRefusal: LogboomError | undefined;
  readonly queueMessages: number;
  readonly queueBytes: number;
  readonly callsInFlight: number;
  readonly sentMessages: number;
  readonly sentBytes: number;
  readonly receivedMessages: number;
  readonly receivedBytes: number;
  readonly droppedMessages: number;
  /** The round-trip time of the last ping; undefined unless connected. */
  readonly roundTripMs: number | undefined;
}

/** A node's peer connections: `Links` over HTTP/2, or the simulator's implementation over a simulated network. */
export interface NodeLinks {
  /** These methods are documented on `Links`. */
  handle(method: string, implementation: CallMethod): void;
  run(): Promise<NodeAddress>;
  renewTls(): void;
  setPeer(nodeId: NodeId, address: NodeAddress): void;
  removePeer(nodeId: NodeId): void;
  send(nodeId: NodeId, partitionId: PartitionId, messages: readonly WireMessage[]): void;
  backlog(nodeId: NodeId, partitionId: PartitionId): LinkBacklog | undefined;
  sendNodeHeartbeat(epoch: number): void;
  call(nodeId: NodeId, method: string, request: Uint8Array, options?: PeerCallOptions): Promise<Uint8Array>;
  callAt(address: NodeAddress, method: string, request: Uint8Array, options?: PeerCallOptions): Promise<Uint8Array>;
  readonly status: readonly (Pick<PeerStatus, 'nodeId' | 'state' | 'hello' | 'roundTripMs'> & Partial<PeerStatus>)[];
  stop(): Promise<void>;
}

/** Creates one node's peer connections. The implementation decides how to connect and listen. */
export type MakeLinks = (environment: LinkEnvironment, configuration: LinksConfiguration) => NodeLinks;

export type LinkEnvironment = Pick<Environment, 'clock' | 'random' | 'crc32' | 'logger' | 'metrics'>;

export interface LinksConfiguration {
  /** Port 0 takes any free one. */
  readonly listen: NodeAddress;
  readonly host: LinkHost;
  /** Without this, connections are plain text. All nodes of a cluster must agree. */
  readonly tls?: LinkTls;
  readonly options?: Partial<LinkOptions>;
}

/** Dependencies shared by the transport's components. */
export interface LinkParts {
  readonly environment: Pick<Environment, 'clock' | 'random' | 'crc32' | 'logger'>;
  readonly options: LinkOptions;
  readonly metrics: LinkMetrics;
  readonly host: LinkHost;
  readonly tls: LinkTls | undefined;
  /** Identifies this `Links` instance, and so this process; see `Hello`. */
  readonly processId: string;
}
