/** A member's peer connections: admits peers, routes Raft messages to nodes, and checks their senders. */
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import { linkListenAddress, type Configuration, type ListedNode } from '../../config/index.js';
import { decodeFormationState, encodeBody, formationMethod, nodeAddress } from '../formation/formation-call.js';
import { memberOf, recordedNodes, type FormationRecord } from '../common/formation-record.js';
import { PeerAddresses } from './peer-addresses.js';
import { ReplicaDirectory } from '../common/replica-directory.js';
import { firstFeatureLevel } from '../../../lib/base/feature-level.js';
import { asPartitionId, type NodeId, type PartitionId, type ReplicaId } from '../../../lib/base/ids.js';
import type { LinkBacklog } from '../../../lib/base/link-backlog.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import type { ClusterState, NodeDescription, NodeView } from '../../../core/metadata/index.js';
import type { AskOptions, NodeHeartbeatTransport, ReplicaTransport } from '../../../core/partition/index.js';
import type { WireMessage } from '../../../core/raft/types.js';
import type {
  CallMethod,
  LinkHost,
  LinkIdentity,
  LossScope,
  MakeLinks,
  MemberHello,
  NodeAddress,
  NodeLinks,
  PartitionMessage,
} from '../../../core/transport/index.js';
import { readUint32, writeUint32 } from '../../../lib/base/bytes.js';
import type { NodeManager } from '../common/replicas.js';
import type { NodeSecurity } from '../../auth/node-security.js';
import type { FormationState } from '../formation/formation-verdict.js';
import type { Installation } from './installation.js';

const askTimeoutMs = 2000;

/** The part of the node's security (certificates and tokens) that peer connections use. */
export type LinkSecurity = Pick<NodeSecurity, 'linkTls' | 'onLinkRenewal' | 'followNodes'>;

export type PeerCalls = Pick<ClusterLinks, 'handle' | 'call'>;

/** Decides which Raft messages reach this node's replicas. */
export interface MessageGate {
  admits(from: NodeId, partitionId: PartitionId, message: WireMessage): boolean;
  onDisconnected(nodeId: NodeId): void;
}

export interface ClusterLinksParts {
  readonly environment: Environment;
  readonly configuration: Configuration;
  readonly self: Pick<NodeDescription, 'id' | 'incarnation' | 'featureLevel' | 'linkAddress'>;
  readonly installation: Installation;
  readonly security: LinkSecurity;
  readonly makeLinks: MakeLinks;
  /** This node's state while it belongs to no cluster. */
  readonly formationState: () => FormationState;
  readonly onHeartbeat: (from: NodeId, epoch: number) => void;
}

export class ClusterLinks implements LinkHost, ReplicaTransport {
  isStarting = true;
  readonly #parts: ClusterLinksParts;
  readonly #links: NodeLinks;
  readonly #listens: boolean;
  #record: FormationRecord | undefined;
  #state: ClusterState | undefined;
  #directory: ReplicaDirectory | undefined;
  #manager: NodeManager | undefined;
  #gate: MessageGate | undefined;
  #nodes: readonly NodeDescription[] = [];
  readonly #addresses: PeerAddresses;

  constructor(parts: ClusterLinksParts) {
    this.#parts = parts;
    const isUsable = (address: string): boolean => !parts.installation.isLeftBehind(address);
    this.#addresses = new PeerAddresses(parts.self.id, parts.configuration.cluster.nodes, isUsable);
    const tls = parts.security.linkTls;
    const listen = linkListenAddress(parts.configuration);
    this.#listens = listen !== undefined;
    this.#links = parts.makeLinks(parts.environment, {
      listen: listen ?? { host: '127.0.0.1', port: 0 },
      host: this,
      ...(tls === undefined ? {} : { tls }),
    });
    parts.security.onLinkRenewal(() => this.#links.renewTls());
    this.#links.handle(formationMethod, {
      kind: 'unary',
      access: 'open',
      requestBytesMax: 1024,
      // The state must include a record only once that is durable.
      handle: async () =>
        encodeBody({ ...parts.formationState(), record: this.#record, connectedAt: this.#connectedAt }),
    });
    this.#links.handle(
      peerSnapshotMethod,
      peerSnapshotHandler(() => this.#manager),
    );
  }

  /**
   * Listens on the peer port and returns the address. Returns undefined for a single node without a peer port.
   *
   * @throws LogboomError ADDRESS_IN_USE, CONFIGURATION_INVALID
   */
  async run(): Promise<NodeAddress | undefined> {
    return this.#listens ? this.#links.run() : undefined;
  }

  async stop(): Promise<void> {
    await this.#links.stop();
    await this.#parts.installation.settled;
  }

  /** The node is a member from here on: the record is durable. */
  joined(record: FormationRecord): void {
    this.#record = record;
    this.#directory = new ReplicaDirectory(record, this.#state);
    if (this.#state === undefined) this.#setPeers(recordedNodes(record));
  }

  /** Messages are delivered to these replicas from here on. */
  attach(manager: NodeManager, gate: MessageGate): void {
    this.#gate = gate;
    this.#manager = manager;
  }

  /** Updates the peers and the replica directory from a new table. */
  follow(state: ClusterState): void {
    this.#state = state;
    if (this.#record) this.#directory = new ReplicaDirectory(this.#record, state);
    const nodes = [...state.nodes.values()].filter((node) => this.#isPresent(node));
    this.#parts.installation.follow(nodes);
    this.#setPeers(nodes);
  }

  /** A removed node stays a peer until its replicas have left their groups, because it may still lead them. */
  #isPresent({ id, state }: NodeView): boolean {
    const partitions = [...(this.#state?.partitions.values() ?? [])];
    return state !== 'removed' || partitions.some(({ replicas }) => replicas.some(({ nodeId }) => nodeId === id));
  }

  #setPeers(nodes: readonly NodeDescription[]): void {
    this.#parts.security.followNodes(nodes);
    this.#nodes = nodes;
    const others = nodes.filter(({ id, linkAddress }) => id !== this.#parts.self.id && linkAddress !== '');
    const peers = this.#addresses.known(others);
    for (const nodeId of this.peers) if (!peers.some(({ id }) => id === nodeId)) this.#links.removePeer(nodeId);
    for (const { id, address } of peers) this.#links.setPeer(id, nodeAddress(address));
  }

  /** Switches unreachable nodes to their other known address. Call it every few seconds. */
  tryOtherAddresses(): void {
    for (const { nodeId, state } of this.#links.status) {
      const other = state === 'connected' ? undefined : this.#addresses.other(nodeId);
      if (other !== undefined) this.#links.setPeer(nodeId, nodeAddress(other));
    }
    const { installation } = this.#parts;
    if (!this.#nodes.some(({ linkAddress }) => installation.isLeftBehind(linkAddress))) return;
    for (const address of installation.configuredPeers) void this.#askForMembers(address);
  }

  /** A new address in the configuration may lead to the old installation, as a second name of a member does. */
  async #askForMembers(linkAddress: string): Promise<void> {
    const state = await this.askFormation({ linkAddress }).catch(() => undefined);
    if (state === undefined || state.record?.clusterId !== this.#record?.clusterId) return;
    for (const address of [state.self.linkAddress, ...(state.connectedAt ?? [])]) this.#met(address);
  }

  #met(address: string | undefined): void {
    if (address !== undefined && this.#parts.installation.met(address)) this.#setPeers(this.#nodes);
  }

  get #connectedAt(): string[] {
    return [...this.hellos.values()].flatMap(({ linkAddress }) => linkAddress ?? []);
  }

  get peers(): readonly NodeId[] {
    return this.#links.status.map(({ nodeId }) => nodeId);
  }

  /** The number of members with this one, including those that a clone has no address for. */
  get memberCount(): number {
    return 1 + this.#nodes.filter(({ id }) => id !== this.#parts.self.id).length;
  }

  /** The peers to which this node has an open connection. */
  get connected(): readonly NodeId[] {
    return [...this.hellos.keys()];
  }

  /** The hello of each connected peer. Every connection has its own object. */
  get hellos(): ReadonlyMap<NodeId, MemberHello> {
    return new Map(
      this.#links.status.flatMap(({ nodeId, hello }): [NodeId, MemberHello][] =>
        hello === undefined ? [] : [[nodeId, hello]],
      ),
    );
  }

  /** The time of the last ping to each connected peer. */
  get roundTrips(): ReadonlyMap<NodeId, number> {
    return new Map(
      this.#links.status.flatMap(({ nodeId, roundTripMs }) =>
        roundTripMs === undefined ? [] : [[nodeId, roundTripMs]],
      ),
    );
  }

  /** The bytes that this node has sent to its peers and received from them. */
  get trafficBytes(): number {
    return this.#links.status.reduce((sum, { sentBytes = 0, receivedBytes = 0 }) => sum + sentBytes + receivedBytes, 0);
  }

  /** The known addresses of other nodes, which may be outdated. */
  get addresses(): readonly string[] {
    return this.#addresses.all;
  }

  get directory(): ReplicaDirectory | undefined {
    return this.#directory;
  }

  /** The node need not be a member yet. @throws LogboomError see `Links.callAt` */
  async askFormation({ linkAddress }: Pick<ListedNode, 'linkAddress'>): Promise<FormationState> {
    return decodeFormationState(await this.callAt(linkAddress, formationMethod, new Uint8Array(0)));
  }

  /** Registers the handler of a peer call. */
  handle(method: string, implementation: CallMethod): void {
    this.#links.handle(method, implementation);
  }

  /** Calls whichever node listens at a peer address. @throws LogboomError see `Links.callAt` */
  async callAt(address: string, method: string, request: Uint8Array): Promise<Uint8Array> {
    const { installation } = this.#parts;
    if (installation.isLeftBehind(address)) {
      throw new LogboomError('NODE_UNREACHABLE', `${address} belongs to another installation`, {
        facts: { outcome: 'not-sent' },
      });
    }
    try {
      return await this.#links.callAt(nodeAddress(address), method, request, { timeoutMs: askTimeoutMs });
    } catch (error) {
      // Every node asks for the table this way, so a copy soon learns what it is.
      if (isLogboomError(error, 'NODE_RUNS_TWICE') && installation.foundTwin()) this.#setPeers(this.#nodes);
      throw error;
    }
  }

  /** @throws LogboomError see `Links.call` */
  call(nodeId: NodeId, method: string, request: Uint8Array, timeoutMs = askTimeoutMs): Promise<Uint8Array> {
    return this.#links.call(nodeId, method, request, { timeoutMs });
  }

  send(partitionId: PartitionId, messages: readonly WireMessage[]): void {
    // Most messages go to different nodes. Consecutive ones to the same node are sent together, in order.
    for (let from = 0; from < messages.length;) {
      const to = (messages[from] as WireMessage).to;
      let end = from + 1;
      while (messages[end]?.to === to) end += 1;
      const nodeId = this.#directory?.nodeOf(partitionId, to);
      const isAll = from === 0 && end === messages.length;
      if (nodeId !== undefined) this.#links.send(nodeId, partitionId, isAll ? messages : messages.slice(from, end));
      from = end;
    }
  }

  backlog(partitionId: PartitionId, to: ReplicaId): LinkBacklog | undefined {
    const nodeId = this.#directory?.nodeOf(partitionId, to);
    return nodeId === undefined ? undefined : this.#links.backlog(nodeId, partitionId);
  }

  async ask(partitionId: PartitionId, to: ReplicaId, request: Uint8Array, options: AskOptions): Promise<Uint8Array> {
    const nodeId = this.#directory?.nodeOf(partitionId, to);
    if (nodeId === undefined) {
      throw new LogboomError('NODE_UNREACHABLE', `no node is known to have replica ${to} of partition ${partitionId}`, {
        facts: { partition: partitionId, replica: to, outcome: 'not-sent' },
      });
    }
    const { answerBytesMax, ...rest } = options;
    const callOptions = { ...rest, responseBytesMax: answerBytesMax, isBackground: true };
    return this.#links.call(nodeId, peerSnapshotMethod, encodePeerCall(partitionId, request), callOptions);
  }

  /** The transport for node heartbeats, and the replica-to-node lookup needed to evaluate them. */
  get nodeHeartbeats(): NodeHeartbeatTransport {
    return {
      nodeOf: (partitionId, replicaId) => this.#directory?.nodeOf(partitionId, replicaId),
      send: (epoch) => this.#links.sendNodeHeartbeat(epoch),
    };
  }

  identity(): LinkIdentity {
    const { id: nodeId, incarnation, featureLevel, linkAddress } = this.#parts.self;
    return { nodeId, incarnation, clusterId: this.#record?.clusterId, featureLevel, linkAddress };
  }

  admit(hello: MemberHello): LogboomError | undefined {
    const refusal = this.#refusalOf(hello);
    if (refusal === undefined) this.#met(hello.linkAddress);
    return refusal;
  }

  #refusalOf({ nodeId, incarnation, clusterId, featureLevel }: MemberHello): LogboomError | undefined {
    const node = this.#state?.nodes.get(nodeId);
    const isRetired = node?.retiredIncarnations.includes(incarnation) === true;
    // Check this before the feature level: a removed node exits only when it gets NODE_REMOVED, whatever its build.
    if (isRetired || (node?.incarnation === incarnation && !this.#isPresent(node))) return removed(nodeId);
    const level = this.#state?.featureLevel ?? firstFeatureLevel;
    if (featureLevel < level) return tooOld(nodeId, featureLevel, level);
    const known = node ?? (this.#record && memberOf(this.#record, nodeId));
    if (known === undefined) {
      return new LogboomError('CLUSTER_MISMATCH', `node ${nodeId} is not a member of cluster ${clusterId}`, {
        facts: { node: nodeId },
      });
    }
    if (known.incarnation === incarnation) return undefined;
    return new LogboomError(
      'NODE_INCARNATION_MISMATCH',
      `node ${nodeId} is known with another data directory (incarnation ${known.incarnation}, not ${incarnation}): two nodes ` +
        'have this id, or its disk was wiped',
      { facts: { node: nodeId, incarnation, known_incarnation: known.incarnation } },
    );
  }

  /**
   * Delivers a message only if the metadata places its sender on the node that it came from, and its recipient on this
   * node. Any other message is dropped, as if the network had lost it.
   */
  deliver(from: NodeId, deliveries: readonly PartitionMessage[]): void {
    const { self } = this.#parts;
    for (const { partitionId, message } of deliveries) {
      const isKnown =
        this.#directory?.nodeOf(partitionId, message.from) === from &&
        this.#directory.nodeOf(partitionId, message.to) === self.id;
      if (isKnown && this.#gate?.admits(from, partitionId, message)) this.#manager?.deliver(partitionId, message);
    }
  }

  onNodeHeartbeat(from: NodeId, epoch: number): void {
    this.#manager?.hear(from, epoch);
    this.#parts.onHeartbeat(from, epoch);
  }

  onUnreachable(nodeId: NodeId, partitions: LossScope): void {
    if (partitions === 'all') this.#gate?.onDisconnected(nodeId);
    for (const [partitionId, replicaId] of this.#directory?.replicasOn(nodeId) ?? []) {
      if (partitions === 'all' || partitions.includes(partitionId))
        this.#manager?.peerUnreachable(partitionId, replicaId);
    }
  }
}

function tooOld(nodeId: NodeId, supported: number, level: number): LogboomError {
  return new LogboomError(
    'FEATURE_LEVEL_UNSUPPORTED',
    `node ${nodeId} supports feature level ${supported}, and the cluster runs at ${level}: start a newer build`,
    { facts: { node: nodeId, supported, feature_level: level } },
  );
}

function removed(nodeId: NodeId): LogboomError {
  return new LogboomError(
    'NODE_REMOVED',
    `node ${nodeId} was removed from the cluster or replaced, so its data directory can no longer be used. To ` +
      'join again, start it with an empty one',
    { facts: { node: nodeId } },
  );
}

/** The call by which a replica asks another one of its group for a snapshot of its state. See docs/formats/links.md. */
const peerSnapshotMethod = 'peer-snapshot';

const headerBytes = 4;
const requestBytesMax = 4096;

/** The layout is `u32 partition`, big-endian, followed by the request for its replica. */
function encodePeerCall(partitionId: PartitionId, request: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(headerBytes + request.length);
  writeUint32(bytes, 0, partitionId);
  bytes.set(request, headerBytes);
  return bytes;
}

/** @param manager returns this node's partition manager, or undefined while the node is starting */
function peerSnapshotHandler(manager: () => NodeManager | undefined): CallMethod {
  return {
    kind: 'unary',
    access: 'members',
    requestBytesMax,
    handle: async (bytes, { hello, signal }) => {
      if (bytes.length < headerBytes) throw new LogboomError('LINK_CORRUPT', 'the snapshot request is malformed');
      if (hello.nodeId === undefined) throw new LogboomError('INVALID_ARGUMENT', 'only a node can request a snapshot');
      const partitionId = asPartitionId(readUint32(bytes, 0));
      const answered = await manager()?.answer(partitionId, hello.nodeId, bytes.subarray(headerBytes), signal);
      if (answered !== undefined) return answered;
      throw new LogboomError('PARTITION_NOT_FOUND', `partition ${partitionId} is not here yet: the node is starting`, {
        facts: { partition: partitionId },
        retryAfterMs: 1000,
      });
    },
  };
}
