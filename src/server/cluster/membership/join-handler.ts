/**
 * Admits nodes to the cluster. Any member accepts a join request, and the metadata leader decides it.
 *
 * A node with a new id is registered at once if it has a credential that only nodes have. Otherwise it waits for an
 * operator's approval. A node with a known id and an empty data directory waits until an operator declares the old data
 * permanently lost, because the new disk lacks the votes and entries that the old one acknowledged.
 */
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import { seatIn } from '../common/formation-record.js';
import {
  decodeJoinResponse,
  decodeJoinRequest,
  encodeJoinResponse,
  encodeJoinRequest,
  joinForwardedMethod,
  joinRequestBytesMax,
} from './join-call.js';
import { notMetadataLeader, type MetadataProposals } from '../common/metadata-proposals.js';
import { metadataPartition } from '../common/replicas.js';
import { metadataLimits, presentNodes, sizeLimitsOf } from '../../../core/metadata/index.js';
import type { NodeId } from '../../../lib/base/ids.js';
import { sleep, type Clock } from '../../../lib/base/ports/clock.js';
import type { ClusterState, NodeDescription, NodeView, ReplicaView } from '../../../core/metadata/index.js';
import type { CallMethod } from '../../../core/transport/index.js';
import type { JoinResponse, JoinRequest, JoinTrust } from './join-call.js';
import type { ClusterView } from '../common/cluster-view.js';
import type { ClusterLinks } from '../peers/cluster-links.js';
import type { Enrollment } from './enrollment.js';
import type { ScaleOut } from './scale-out.js';

/** A pending request expires after this long. A waiting node repeats its request every second. */
const pendingMs = 10_000;
const pendingMax = 64;
/** A registered node counts as alive for this long after its last join request. */
const arrivingMs = 5000;
/**
 * How long an operator's command waits for the node's request. The operator may be faster than the node, and a new
 * metadata leader knows of no pending nodes yet.
 */
const awaitRequestMs = 3000;
const checkEveryMs = 100;

/** A node that has recently asked to join and has not been admitted. */
export interface PendingJoin {
  readonly node: NodeDescription;
  /** The operator command that would admit the node. */
  readonly kind: 'add' | 'replace' | 'none';
  readonly because: string;
}

export interface JoinHandlerParts {
  readonly clock: Clock;
  readonly nodeId: NodeId;
  readonly proposals: MetadataProposals;
  readonly view: Pick<ClusterView, 'leaderState' | 'metadataLeader'>;
  readonly enrollment: Pick<Enrollment, 'record'>;
  readonly links: Pick<ClusterLinks, 'connected' | 'call'>;
  /**
   * The name in every node's peer certificate, and in no other certificate. If it is empty, each certificate names its
   * host.
   */
  readonly sharedName: string;
  readonly scaleOut: Pick<ScaleOut, 'prepare'>;
}

export class JoinHandler {
  readonly #parts: JoinHandlerParts;
  /** The map is keyed by incarnation, to distinguish two nodes that ask for the same id. */
  readonly #pending = new Map<string, PendingJoin & { readonly seenMs: number }>();

  /** The time of each arriving node's last request. */
  readonly #arriving = new Map<NodeId, number>();

  constructor(parts: JoinHandlerParts) {
    this.#parts = parts;
  }

  /** Only the metadata leader knows the pending nodes. */
  get pending(): readonly PendingJoin[] {
    const nowMs = this.#parts.clock.monotonicMs();
    for (const [key, { seenMs }] of this.#pending) if (nowMs - seenMs > pendingMs) this.#pending.delete(key);
    return [...this.#pending.values()].map(({ node, kind, because }) => ({ node, kind, because }));
  }

  /**
   * Registered nodes that are waiting for their metadata replica. They count as alive, although they have no peer
   * connections until they have that replica.
   */
  get arriving(): readonly NodeId[] {
    const nowMs = this.#parts.clock.monotonicMs();
    for (const [nodeId, seenMs] of this.#arriving) if (nowMs - seenMs > arrivingMs) this.#arriving.delete(nodeId);
    return [...this.#arriving.keys()];
  }

  /** Handles join requests from nodes that are not members yet. */
  get handler(): CallMethod {
    return {
      kind: 'unary',
      access: 'certified',
      requestBytesMax: joinRequestBytesMax,
      handle: async (request, { hello, isCertifiedFor }) => {
        const { node } = decodeJoinRequest(request);
        if (node.id !== hello.nodeId || node.incarnation !== hello.incarnation) {
          throw new LogboomError('INVALID_ARGUMENT', 'the request describes a node other than its sender');
        }
        return encodeJoinResponse(await this.#passOn(node, this.#trustOf(node, isCertifiedFor)));
      },
    };
  }

  /** Handles join requests that other members forward. */
  get forwarded(): CallMethod {
    return {
      kind: 'unary',
      access: 'members',
      requestBytesMax: joinRequestBytesMax,
      handle: async (request) => encodeJoinResponse(await this.#decide(decodeJoinRequest(request))),
    };
  }

  /** An operator admits a waiting node. @throws LogboomError NODE_NOT_FOUND, or the reason for a rejection */
  async approve(nodeId: NodeId): Promise<void> {
    const clusterId = this.#parts.enrollment.record?.clusterId ?? '';
    const node = await this.#asked(nodeId, 'add');
    if (this.#isFull) throw new LogboomError('NODE_LIMIT_REACHED', this.#fullText, { facts: { node: nodeId } });
    const because = this.#parts.scaleOut.prepare();
    if (because !== undefined) {
      throw new LogboomError('SNAPSHOT_PENDING', `node ${nodeId} cannot join yet: ${because}`, {
        retryAfterMs: 1000,
      });
    }
    await this.#parts.proposals.propose({ type: 'register-node', clusterId, node });
  }

  /**
   * An operator declares a node's data lost and admits its waiting replacement.
   *
   * @throws LogboomError NODE_NOT_FOUND, or the reason for a rejection
   */
  async replace(nodeId: NodeId): Promise<void> {
    const node = await this.#asked(nodeId, 'replace');
    const oldIncarnation = this.#known().nodes.get(nodeId)?.incarnation ?? '';
    await this.#parts.proposals.propose({ type: 'replace-node', oldIncarnation, node });
  }

  /** Drops expired requests, and then the oldest if the list is still full. A node that is still waiting asks again. */
  #evictPending(): void {
    const [first] = this.pending.length < pendingMax ? [] : this.#pending.keys();
    if (first !== undefined) this.#pending.delete(first);
  }

  #await(node: NodeDescription, kind: PendingJoin['kind'], because: string): JoinResponse {
    this.#evictPending();
    this.#pending.set(node.incarnation, { node, kind, because, seenMs: this.#parts.clock.monotonicMs() });
    return { type: 'wait', because };
  }

  /** Returns the waiting node's description. Waits briefly if its request has not arrived yet. */
  async #asked(nodeId: NodeId, kind: PendingJoin['kind']): Promise<NodeDescription> {
    const { clock, proposals } = this.#parts;
    const untilMs = clock.monotonicMs() + awaitRequestMs;
    while (!this.pending.some((one) => one.node.id === nodeId && one.kind === kind) && clock.monotonicMs() < untilMs) {
      await sleep(clock, checkEveryMs);
      // The node's requests now go to the new leader.
      if (!proposals.isLeader) throw notMetadataLeader();
    }
    return this.#waiting(nodeId, kind);
  }

  /** Fails on a new leader that has not applied the entries of earlier terms yet. @throws LogboomError NOT_LEADER */
  #known(): ClusterState {
    const state = this.#parts.view.leaderState;
    if (state === undefined) throw notMetadataLeader();
    return state;
  }

  #waiting(nodeId: NodeId, kind: PendingJoin['kind']): NodeDescription {
    const isRemoved = this.#known().nodes.get(nodeId)?.state === 'removed';
    if (isRemoved && this.#holdsMetadata(nodeId)) {
      throw new LogboomError('PLACEMENT_IN_PROGRESS', `node ${nodeId} cannot join yet: ${formerText}`, {
        retryAfterMs: 1000,
      });
    }
    const [found, other] = this.pending.filter((one) => one.node.id === nodeId && one.kind === kind);
    if (found !== undefined && other !== undefined) throw twoOfOneId(found.node, other.node);
    if (found !== undefined) return found.node;
    const what =
      kind === 'add'
        ? `no node ${nodeId} is waiting to join: check the id, and start the new node with an empty data directory and cluster.join`
        : `no replacement for node ${nodeId} is waiting: check the id, and start one with an empty data directory, the same node id ` +
          'and cluster.nodes or cluster.join. If the node is running with its old data directory, there is nothing to replace';
    throw new LogboomError('NODE_NOT_FOUND', what, { facts: { node: nodeId } });
  }

  /** @throws LogboomError NODE_CERTIFICATE_MISMATCH */
  #trustOf({ id, linkAddress }: NodeDescription, isCertifiedFor: ((host: string) => boolean) | undefined): JoinTrust {
    if (isCertifiedFor === undefined) return 'shared';
    const { sharedName } = this.#parts;
    const host = sharedName === '' ? linkAddress.slice(0, linkAddress.lastIndexOf(':')) : sharedName;
    if (isCertifiedFor(host)) return sharedName === '' ? 'certificate' : 'shared';
    throw new LogboomError(
      'NODE_CERTIFICATE_MISMATCH',
      `node ${id} advertises the peer address ${linkAddress}, but its certificate is not valid for ${host}`,
      { facts: { node: id, names: host } },
    );
  }

  async #passOn(node: NodeDescription, trust: JoinTrust): Promise<JoinResponse> {
    const { enrollment, proposals, view, nodeId, links } = this.#parts;
    if (enrollment.record === undefined) {
      throw new LogboomError('CLUSTER_NOT_FORMED', 'this node does not belong to a cluster yet', {
        retryAfterMs: 1000,
      });
    }
    if (proposals.isLeader) return this.#decide({ node, trust });
    const to = view.metadataLeader;
    if (to === undefined || to === nodeId) throw notMetadataLeader();
    try {
      return decodeJoinResponse(await links.call(to, joinForwardedMethod, encodeJoinRequest(node, trust)));
    } catch (error) {
      // The leader may reject this node itself, for example because it was removed. That error says nothing about the
      // joining node, which would exit if it received it.
      const isOwn = isLogboomError(error) && error.facts['node'] === nodeId && node.id !== nodeId;
      throw isOwn ? notMetadataLeader() : error;
    }
  }

  /** @throws LogboomError the reason why the node is not admitted */
  async #decide(request: JoinRequest): Promise<JoinResponse> {
    try {
      return await this.#judge(request);
    } catch (error) {
      if (isLogboomError(error) && !error.retryable) this.#await(request.node, 'none', error.message);
      throw error;
    }
  }

  async #judge({ node, trust }: JoinRequest): Promise<JoinResponse> {
    const { proposals, view, enrollment } = this.#parts;
    const state = view.leaderState;
    const formed = enrollment.record;
    if (!proposals.isLeader || state === undefined || formed === undefined) throw notMetadataLeader();
    const known = state.nodes.get(node.id);
    const isNew = known === undefined || (known.state === 'removed' && known.incarnation !== node.incarnation);
    if (isNew) return this.#newNode(node, trust, formed.clusterId);
    if (known.state === 'removed' || known.retiredIncarnations.includes(node.incarnation)) throw retired(node.id);
    if (known.incarnation !== node.incarnation) return this.#otherIncarnation(known, node);
    this.#pending.delete(node.incarnation);
    const isToStay = this.#holdsMetadata(node.id, (one) => one.state === 'joining' || one.state === 'settled');
    const seat = isToStay ? seatIn(state, node.id) : undefined;
    if (seat === undefined) {
      this.#arriving.set(node.id, this.#parts.clock.monotonicMs());
      return { type: 'wait', because: 'the node is registered, and is waiting for its metadata replica' };
    }
    return { type: 'welcome', record: { ...formed, seat } };
  }

  /** A node that was registered in a full cluster would wait forever for its metadata replica. */
  get #isFull(): boolean {
    const state = this.#parts.view.leaderState;
    return state !== undefined && presentNodes(state).length >= sizeLimitsOf(state).nodesMax;
  }

  get #fullText(): string {
    const { nodesMax } = sizeLimitsOf(this.#parts.view.leaderState);
    const text = `a cluster has at most ${nodesMax} nodes: remove one before adding another`;
    if (nodesMax === metadataLimits.nodesMax) return text;
    return `${text}, or upgrade all nodes: feature level 4 allows ${metadataLimits.nodesMax}`;
  }

  /**
   * While the metadata group has a replica on this node id, a new node with that id would be mistaken for it, despite
   * an empty log and no record of its vote.
   */
  #holdsMetadata(nodeId: NodeId, isMeant: (replica: ReplicaView) => boolean = () => true): boolean {
    const replicas = this.#parts.view.leaderState?.partitions.get(metadataPartition)?.replicas ?? [];
    return replicas.some((replica) => replica.nodeId === nodeId && isMeant(replica));
  }

  async #newNode(node: NodeDescription, trust: JoinTrust, clusterId: string): Promise<JoinResponse> {
    const before = this.#otherNodeOf(node);
    if (before !== undefined) throw renumbered(node, before);
    if (this.#isFull) return this.#await(node, 'none', this.#fullText);
    if (this.#holdsMetadata(node.id)) return this.#await(node, 'none', formerText);
    if (trust === 'certificate') {
      return this.#await(node, 'add', `an operator has to approve the node: run "logboom cluster add ${node.id}"`);
    }
    const because = this.#parts.scaleOut.prepare();
    if (because !== undefined) return this.#await(node, 'none', because);
    try {
      await this.#parts.proposals.propose({ type: 'register-node', clusterId, node });
    } catch (error) {
      // Another node took the last place meanwhile.
      if (isLogboomError(error, 'NODE_LIMIT_REACHED') && this.#isFull) return this.#await(node, 'none', this.#fullText);
      throw error;
    }
    return { type: 'wait', because: 'the node is registered, and is waiting for its metadata replica' };
  }

  /** Returns the member that is already registered with this data directory, if any. */
  #otherNodeOf({ incarnation }: NodeDescription): NodeView | undefined {
    const state = this.#parts.view.leaderState;
    return state && presentNodes(state).find((known) => known.incarnation === incarnation);
  }

  #otherIncarnation(known: NodeView, node: NodeDescription): JoinResponse {
    if (this.#parts.nodeId === node.id || this.#parts.links.connected.includes(node.id)) {
      throw new LogboomError(
        'NODE_INCARNATION_MISMATCH',
        `node ${node.id} is already running in the cluster, at ${known.linkAddress}, with another data ` +
          'directory: two nodes cannot have the same id. Give this one another node id',
        { facts: { node: node.id, incarnation: node.incarnation, registered_incarnation: known.incarnation } },
      );
    }
    return this.#await(
      node,
      'replace',
      `the cluster knows node ${node.id} with another data directory (incarnation ${known.incarnation}), which ` +
        'holds its Raft votes and entries. Put that directory back. If it is permanently lost, run "logboom ' +
        `cluster replace ${node.id}"`,
    );
  }
}

function renumbered({ id, incarnation }: NodeDescription, before: NodeView): LogboomError {
  return new LogboomError(
    'NODE_INCARNATION_MISMATCH',
    `the data directory of node ${id} is registered to node ${before.id}: start it with that id. Or first remove ` +
      `node ${before.id} ("logboom cluster remove"), and start this node with an empty directory`,
    { facts: { node: id, incarnation, registered_node: before.id } },
  );
}

const formerText = 'the removed node with the same id has not left the metadata group yet';

/** Neither node is admitted, because the operator may have meant the other. */
function twoOfOneId(one: NodeDescription, other: NodeDescription): LogboomError {
  const addresses = [one, other].map(({ linkAddress, incarnation }) => `${linkAddress} (incarnation ${incarnation})`);
  return new LogboomError(
    'NODE_INCARNATION_MISMATCH',
    `two nodes with different data directories are asking to join as node ${one.id}: ${addresses.join(' and ')}. ` +
      `Stop the wrong one, or give it another node id, and try again in ${pendingMs / 1000} s`,
    { facts: { node: one.id, incarnations: `${one.incarnation}, ${other.incarnation}` } },
  );
}

function retired(nodeId: NodeId): LogboomError {
  return new LogboomError(
    'NODE_REMOVED',
    `node ${nodeId} was removed from the cluster with this data directory: it can join again only with an empty one`,
    { facts: { node: nodeId } },
  );
}
