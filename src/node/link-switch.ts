/** Disconnects and reconnects a node, for clusters on one machine, where the network cannot be partitioned. */
import { LogboomError } from '../lib/base/errors.js';
import { Semaphore } from '../lib/async/semaphore.js';
import { Links } from '../core/transport/index.js';
import type { NodeId, PartitionId } from '../lib/base/ids.js';
import type { LinkBacklog } from '../lib/base/link-backlog.js';
import type { WireMessage } from '../core/raft/types.js';
import type {
  CallMethod,
  PeerCallOptions,
  LinkEnvironment,
  LinksConfiguration,
  NodeAddress,
  NodeLinks,
} from '../core/transport/index.js';

/**
 * Peer connections that can be switched off. While they are cut, nothing listens for other nodes, every connection to
 * and from them is closed, and sent messages are lost and reported, as when the other machines cannot be reached. Whole
 * links are stopped and re-created, so that those of every other node need to know nothing of it.
 */
export class SwitchedLinks implements NodeLinks {
  readonly #environment: LinkEnvironment;
  readonly #configuration: LinksConfiguration;
  readonly #methods = new Map<string, CallMethod>();
  readonly #peers = new Map<NodeId, NodeAddress>();
  /** The links are undefined while they are cut. */
  #links: Links | undefined;
  #isRunning = false;
  /** Serializes cutting and healing. */
  readonly #switching = new Semaphore(1);

  constructor(environment: LinkEnvironment, configuration: LinksConfiguration) {
    this.#environment = environment;
    this.#configuration = configuration;
    this.#links = new Links(environment, configuration);
  }

  /**
   * Resolves when the switch has taken effect. @throws LogboomError ADDRESS_IN_USE when another process took the port
   * meanwhile
   */
  setCut(isCut: boolean): Promise<void> {
    return this.#switching.run(() => (isCut ? this.#cut() : this.#heal()));
  }

  async #cut(): Promise<void> {
    const links = this.#links;
    if (links === undefined || !this.#isRunning) return;
    this.#links = undefined;
    await links.stop();
    for (const nodeId of this.#peers.keys()) this.#configuration.host.onUnreachable(nodeId, 'all');
  }

  async #heal(): Promise<void> {
    if (this.#links !== undefined || !this.#isRunning) return;
    const links = new Links(this.#environment, this.#configuration);
    for (const [method, implementation] of this.#methods) links.handle(method, implementation);
    await links.run();
    for (const [nodeId, address] of this.#peers) links.setPeer(nodeId, address);
    this.#links = links;
  }

  handle(method: string, implementation: CallMethod): void {
    this.#methods.set(method, implementation);
    this.#links?.handle(method, implementation);
  }

  async run(): Promise<NodeAddress> {
    this.#isRunning = true;
    return this.#links?.run() ?? this.#configuration.listen;
  }

  renewTls(): void {
    this.#links?.renewTls();
  }

  setPeer(nodeId: NodeId, address: NodeAddress): void {
    this.#peers.set(nodeId, address);
    this.#links?.setPeer(nodeId, address);
  }

  removePeer(nodeId: NodeId): void {
    this.#peers.delete(nodeId);
    this.#links?.removePeer(nodeId);
  }

  send(nodeId: NodeId, partitionId: PartitionId, messages: readonly WireMessage[]): void {
    if (this.#links !== undefined) this.#links.send(nodeId, partitionId, messages);
  }

  backlog(nodeId: NodeId, partitionId: PartitionId): LinkBacklog | undefined {
    return this.#links?.backlog(nodeId, partitionId);
  }

  sendNodeHeartbeat(epoch: number): void {
    this.#links?.sendNodeHeartbeat(epoch);
  }

  async call(nodeId: NodeId, method: string, request: Uint8Array, options?: PeerCallOptions): Promise<Uint8Array> {
    return this.#open.call(nodeId, method, request, options);
  }

  async callAt(
    address: NodeAddress,
    method: string,
    request: Uint8Array,
    options?: PeerCallOptions,
  ): Promise<Uint8Array> {
    return this.#open.callAt(address, method, request, options);
  }

  get status(): NodeLinks['status'] {
    if (this.#links !== undefined) return this.#links.status;
    return [...this.#peers.keys()].map((nodeId) => ({
      nodeId,
      state: 'waiting' as const,
      hello: undefined,
      roundTripMs: undefined,
    }));
  }

  async stop(): Promise<void> {
    await this.#switching.drained();
    this.#isRunning = false;
    await this.#links?.stop();
  }

  get #open(): Links {
    if (this.#links !== undefined) return this.#links;
    throw new LogboomError('NODE_UNREACHABLE', 'this node is cut off from the others', {
      facts: { outcome: 'not-sent' },
    });
  }
}
