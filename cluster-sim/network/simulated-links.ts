/**
 * Links between the nodes of a run, as `src/core/transport/http2` makes them: who connects to whom, who is turned away, which
 * messages and calls arrive. What travels goes through the simulated network, so it may come late, twice or never; but never to
 * another process than the one that the connection was made with, for a connection ends with either of its processes.
 * The data connection is the exception: it runs the server's own code, and so repeats what is lost (data-connection.ts).
 * A call ends with its connection, and does not wait for its deadline when the network has lost a part of it.
 */
import { jitteredBackoffMs } from '../../src/lib/async/backoff.js';
import { isLogboomError, LogboomError } from '../../src/lib/base/errors.js';
import type { NodeId, PartitionId } from '../../src/lib/base/ids.js';
import type { LinkBacklog } from '../../src/lib/base/link-backlog.js';
import { isDiskError } from '../../src/lib/base/ports/disk.js';
import type { Timer } from '../../src/lib/base/ports/clock.js';
import { decodeMessage, encodeMessage, raftMessageBytes } from '../../src/core/raft/index.js';
import type { WireMessage } from '../../src/core/raft/types.js';
import { isData } from '../../src/core/transport/common/data-queue.js';
import { decodeError, encodeError } from '../../src/core/transport/common/error-codec.js';
import { linkFailure, missingMethod, nodeUnreachable } from '../../src/core/transport/common/failures.js';
import type { PartitionMessage } from '../../src/core/transport/common/frame.js';
import {
  hellosDisagree,
  isMember,
  linkVersion,
  type Hello,
  type LinkIdentity,
  type MemberHello,
} from '../../src/core/transport/common/identity.js';
import type {
  CallMethod,
  PeerCallOptions,
  LinkHost,
  NodeAddress,
  NodeLinks,
  PeerStatus,
} from '../../src/core/transport/common/types.js';
import type { World } from '../engine/world.js';
import { DataConnection } from './data-connection.js';
import type { LinkEnd, LinkEndParts } from './link-end.js';
import type { Channel, Network } from './network.js';
import { SimulatedCall, type CallRequest } from './simulated-call.js';

/** Of a frame that has nothing in it but headers. */
const headerBytes = 100;
const queuedMax = 1024;

const bytesOf = (frames: readonly Uint8Array[]): number => frames.reduce((sum, frame) => sum + frame.length, 0);
const machineAt = ({ host }: NodeAddress): number => Number(host.slice('node-'.length));

/** Where links listen: a machine has those of the process that runs on it. */
export class LinkFabric {
  readonly world: World;
  readonly network: Network;
  readonly #running = new Map<number, SimulatedLinks>();
  /** Whether a machine without a process answers that there is none: it does not when it has no power. */
  readonly #hasPower: (machine: number) => boolean;

  constructor(world: World, network: Network, hasPower: (machine: number) => boolean) {
    this.world = world;
    this.network = network;
    this.#hasPower = hasPower;
  }

  at(machine: number): SimulatedLinks | undefined {
    return this.#running.get(machine);
  }

  run(links: SimulatedLinks): void {
    this.#running.set(links.machine, links);
  }

  /** The process on a machine has ended. */
  end(machine: number): void {
    this.#running.get(machine)?.cut();
    this.#running.delete(machine);
  }

  hasPower(machine: number): boolean {
    return this.#hasPower(machine);
  }
}

export interface SimulatedLinksParts extends LinkEndParts {
  readonly fabric: LinkFabric;
  readonly machine: number;
  /** Without this, peers send it everything over one connection, as they do to release 0.5.0. */
  readonly takesData: boolean;
  readonly host: LinkHost;
  /** This is told each address that the node is about to connect to. */
  readonly onAddress?: (address: NodeAddress) => void;
  readonly onSent: (partitionId: PartitionId, message: WireMessage) => void;
  /** Whether what the replica of a partition sends gets lost. */
  readonly isUnheard: (partitionId: PartitionId) => boolean;
  readonly onDelivered: (partitionId: PartitionId, message: WireMessage) => void;
  /** Carries out what messages of a partition have to do. */
  readonly watch: (partitionId: PartitionId, deliver: () => void) => void;
  /** A connection that was in use has ended, and this node has not asked for that. */
  readonly onBroken: (nodeId: NodeId, why: string) => void;
  /** A handler, or who takes messages, has thrown what is no answer. */
  readonly onBug: (error: unknown) => void;
}

/** Of a frame with a sign of life. */
const presenceBytes = 8;

/** One stream of messages from a node to another. */
class Session {
  /** For the process that was connected to. What was sent before the other one ended still arrives. */
  isOpen = true;
  /** The process that has connected wants nothing more of it. */
  isAbandoned = false;
  /** Undefined until the other process has taken it. */
  server: SimulatedLinks | undefined;
  readonly client: SimulatedLinks;
  readonly from: NodeId;

  constructor(client: SimulatedLinks, from: NodeId) {
    this.client = client;
    this.from = from;
  }
}

export class SimulatedLinks implements NodeLinks, LinkEnd {
  readonly machine: number;
  readonly parts: SimulatedLinksParts;
  /** The calls that wait for a response on a data connection, by the id of the response. */
  readonly expectedAnswers = new Map<number, (body: Uint8Array) => void>();
  readonly #methods = new Map<string, CallMethod>();
  readonly #peers = new Map<NodeId, Peer>();
  /** The newest session of each node that has connected to this one. */
  readonly #incoming = new Map<NodeId, Session>();
  /** The two directions of the control connections that this node has opened. */
  readonly #channels = new Map<number, Channel>();
  #lastAnswerId = 0;
  #state: 'new' | 'running' | 'stopped' = 'new';

  constructor(parts: SimulatedLinksParts) {
    this.parts = parts;
    this.machine = parts.machine;
  }

  get isRunning(): boolean {
    return this.#state === 'running';
  }

  handle(method: string, implementation: CallMethod): void {
    this.#methods.set(method, implementation);
  }

  async run(): Promise<NodeAddress> {
    this.#state = 'running';
    this.parts.fabric.run(this);
    for (const peer of this.#peers.values()) peer.connect();
    return { host: `node-${this.machine}`, port: 7402 };
  }

  renewTls(): void {}

  setPeer(nodeId: NodeId, address: NodeAddress): void {
    this.parts.onAddress?.(address);
    const known = this.#peers.get(nodeId);
    if (known !== undefined) return known.changeAddress(machineAt(address));
    const peer = new Peer(this, nodeId, machineAt(address));
    this.#peers.set(nodeId, peer);
    if (this.isRunning) peer.connect();
  }

  removePeer(nodeId: NodeId): void {
    this.#peers.get(nodeId)?.stop();
    this.#peers.delete(nodeId);
    const incoming = this.#incoming.get(nodeId);
    if (incoming !== undefined) incoming.isOpen = false;
    this.#incoming.delete(nodeId);
  }

  send(nodeId: NodeId, partitionId: PartitionId, messages: readonly WireMessage[]): void {
    if (!this.isRunning) return;
    for (const message of messages) this.parts.onSent(partitionId, message);
    if (this.parts.isUnheard(partitionId)) return;
    this.#peers.get(nodeId)?.send(partitionId, messages);
  }

  backlog(nodeId: NodeId, partitionId: PartitionId): LinkBacklog | undefined {
    return this.dataTo(nodeId)?.sender.backlog(partitionId);
  }

  dataTo(nodeId: NodeId | undefined): DataConnection | undefined {
    return nodeId === undefined ? undefined : this.#peers.get(nodeId)?.data;
  }

  sendNodeHeartbeat(epoch: number): void {
    if (this.isRunning) for (const peer of this.#peers.values()) peer.sendNodeHeartbeat(epoch);
  }

  async call(nodeId: NodeId, method: string, request: Uint8Array, options?: PeerCallOptions): Promise<Uint8Array> {
    const peer = this.#peers.get(nodeId);
    if (peer === undefined) throw nodeUnreachable(`node ${nodeId} is not a peer of this node`, 'not-sent');
    await peer.ready();
    const onHeard = (): void => peer.hear();
    return peer.whileConnected(
      this.#callOn({ machine: peer.machine, toNodeId: nodeId, method, request, onHeard, ...options }),
    );
  }

  async callAt(
    address: NodeAddress,
    method: string,
    request: Uint8Array,
    options?: PeerCallOptions,
  ): Promise<Uint8Array> {
    this.parts.onAddress?.(address);
    return this.#callOn({ machine: machineAt(address), toNodeId: undefined, method, request, ...options }).response;
  }

  nextAnswerId(): number {
    this.#lastAnswerId += 1;
    return this.#lastAnswerId;
  }

  get status(): NodeLinks['status'] {
    return [...this.#peers.values()]
      .map(({ nodeId, state, hello, roundTripMs, sentBytes, receivedBytes }) => ({
        nodeId,
        state,
        sentBytes,
        receivedBytes,
        hello: state === 'connected' ? hello : undefined,
        roundTripMs: state === 'connected' ? roundTripMs : undefined,
      }))
      .toSorted((left, right) => left.nodeId - right.nodeId);
  }

  /** What waits for a connection, of the node for which most does. */
  get queuedBytes(): number {
    let most = 0;
    for (const peer of this.#peers.values()) most = Math.max(most, peer.queuedBytes);
    return most;
  }

  async stop(): Promise<void> {
    this.cut();
    if (this.parts.fabric.at(this.machine) === this) this.parts.fabric.end(this.machine);
  }

  /** The process is gone: nothing is delivered or answered afterwards. */
  cut(): void {
    this.#state = 'stopped';
    for (const session of this.#incoming.values()) session.isOpen = false;
    for (const peer of this.#peers.values()) peer.stop();
  }

  helloTo(toNodeId: NodeId | undefined): Hello {
    const { host, takesData } = this.parts;
    return { ...host.identity(), linkVersion, takesPresence: true, takesData, toNodeId, processId: undefined };
  }

  /** Runs `arrive` in the process that runs on the machine when the frame gets there; with undefined when there is none. */
  transmit(
    machine: number,
    bytes: number,
    arrive: (target: SimulatedLinks | undefined) => void,
    onLost?: () => void,
  ): void {
    const { fabric } = this.parts;
    const deliver = (): void => {
      const target = fabric.at(machine);
      if (target !== undefined) target.parts.clock.inProcess(() => target.isRunning && arrive(target));
      else if (fabric.hasPower(machine)) arrive(undefined);
    };
    this.#channel(this.machine, machine).send(bytes + headerBytes, deliver, onLost);
  }

  /** What a machine answers; to the process that asked, or to nobody. */
  answer(from: number, bytes: number, arrive: () => void, onLost?: () => void): void {
    const { fabric } = this.parts;
    const deliver = (): void =>
      this.parts.clock.inProcess(() => {
        if (this.isRunning && fabric.at(this.machine) === this) arrive();
      });
    this.#channel(from, this.machine).send(bytes + headerBytes, deliver, onLost);
  }

  /** Drops what still waits in the control connection to a machine. */
  closeChannels(machine: number): void {
    this.#channel(this.machine, machine).close();
    this.#channel(machine, this.machine).close();
  }

  #channel(from: number, to: number): Channel {
    const key = from * 256 + to;
    const channel = this.#channels.get(key) ?? this.parts.fabric.network.open(from, to);
    this.#channels.set(key, channel);
    return channel;
  }

  /** The other side of `Peer.connect`. @throws LogboomError why it is turned away */
  accept(session: Session, hello: Hello): Hello {
    this.#admit(hello, 'members');
    // A connection is made once: a request that comes late, or a second time, makes none.
    if (session.isAbandoned || !session.isOpen) throw nodeUnreachable('the connection is closed', 'not-sent');
    const before = this.#incoming.get(session.from);
    if (before !== undefined && before !== session) before.isOpen = false;
    this.#incoming.set(session.from, session);
    session.server = this;
    this.#peers.get(session.from)?.wake();
    return this.helloTo(undefined);
  }

  take(from: NodeId, deliveries: readonly PartitionMessage[]): void {
    const peer = this.#peers.get(from);
    if (peer !== undefined) for (const { message } of deliveries) peer.receivedBytes += raftMessageBytes(message);
    for (const partitionId of new Set(deliveries.map((delivery) => delivery.partitionId))) {
      if (!this.isRunning) return;
      const own = deliveries.filter((delivery) => delivery.partitionId === partitionId);
      for (const { message } of own) this.parts.onDelivered(partitionId, message);
      try {
        this.parts.watch(partitionId, () => void this.parts.host.deliver(from, own));
      } catch (error) {
        this.parts.onBug(error);
      }
    }
  }

  #callOn(request: CallRequest): SimulatedCall {
    if (!this.isRunning) throw nodeUnreachable('the links are closed', 'not-sent');
    return new SimulatedCall(this, request);
  }

  async serve(name: string, request: Uint8Array, hello: Hello, timeoutMs: number): Promise<Uint8Array> {
    const method = this.#methods.get(name);
    this.#admit(hello, method?.access ?? 'members');
    if (method === undefined || method.kind !== 'unary') throw missingMethod(name, this.parts.host.isStarting);
    const ending = new AbortController();
    const timer = this.parts.clock.setTimer(timeoutMs, () =>
      ending.abort(new LogboomError('DEADLINE_EXCEEDED', `${name} did not finish within ${timeoutMs} ms`)),
    );
    try {
      return await method.handle(request, { hello, signal: ending.signal, timeoutMs, isCertifiedFor: undefined });
    } finally {
      timer.cancel();
    }
  }

  errorOf(error: unknown): LogboomError {
    if (!isLogboomError(error) && !isDiskError(error)) this.parts.onBug(error);
    return linkFailure(error, 'unknown');
  }

  /** As the server of links does. @throws LogboomError why the other node is refused */
  #admit(hello: Hello, access: CallMethod['access']): void {
    const { host } = this.parts;
    const isForMembers = access === 'members';
    const refusal =
      hellosDisagree(host.identity(), hello, isForMembers ? 'members' : 'open') ??
      (isForMembers && isMember(hello) ? host.admit(hello) : undefined);
    if (refusal !== undefined) throw refusal;
  }

  /** As the side that connects does, of the one that has answered. */
  refusalOf(hello: Hello, expected: NodeId): LogboomError | undefined {
    const { host } = this.parts;
    const own: LinkIdentity = host.identity();
    const disagreement = hellosDisagree(own, { ...hello, toNodeId: undefined }, 'members');
    if (disagreement !== undefined) return disagreement;
    if (!isMember(hello) || hello.nodeId !== expected) {
      return new LogboomError('NODE_MISMATCH', `node ${hello.nodeId} answers where node ${expected} is expected`);
    }
    return host.admit(hello satisfies MemberHello);
  }
}

/** The way to one other node; see `PeerLink` of `src/core/transport/http2`. */
class Peer {
  readonly nodeId: NodeId;
  machine: number;
  state: PeerStatus['state'] = 'waiting';
  /** Of the last connection. */
  hello: MemberHello | undefined;
  roundTripMs: number | undefined;
  data: DataConnection | undefined;
  /** These count Raft messages only, as the server does. */
  sentBytes = 0;
  receivedBytes = 0;
  readonly #links: SimulatedLinks;
  #session: Session | undefined;
  #queue: { readonly partitionId: PartitionId; readonly messages: readonly WireMessage[] }[] = [];
  #lost = new Set<PartitionId>();
  #failedAttempts = 0;
  #heardMs = 0;
  /** For how many pings the data connection has had bytes in flight, and no answer. */
  #stall = { writesDone: 0, pings: 0 };
  #timer: Timer | undefined;
  #waiting: ((failure: LogboomError | undefined) => void)[] = [];
  readonly #calls = new Set<SimulatedCall>();

  constructor(links: SimulatedLinks, nodeId: NodeId, machine: number) {
    this.#links = links;
    this.nodeId = nodeId;
    this.machine = machine;
  }

  get queuedBytes(): number {
    const waiting = this.#queue.flatMap(({ messages }) => messages);
    return waiting.reduce((sum, message) => sum + raftMessageBytes(message), this.data?.sender.queuedBytes ?? 0);
  }

  /** Resolves when there is a connection. @throws LogboomError NODE_UNREACHABLE when there is none to wait for */
  ready(): Promise<void> {
    if (this.state === 'connected') return Promise.resolve();
    if (this.state !== 'connecting') {
      return Promise.reject(nodeUnreachable(`node ${this.nodeId} cannot be reached`, 'not-sent'));
    }
    return new Promise((resolve, reject) => {
      this.#waiting.push((failure) => (failure === undefined ? resolve() : reject(failure)));
    });
  }

  /** The outcome of a call, unless the connection ends first. */
  whileConnected(call: SimulatedCall): Promise<Uint8Array> {
    this.#calls.add(call);
    return call.response.finally(() => this.#calls.delete(call));
  }

  /** Whatever arrives on the control connection shows that the other node is alive. */
  hear(): void {
    this.#heardMs = this.#links.parts.clock.monotonicMs();
  }

  connect(): void {
    const links = this.#links;
    const { clock, host, options } = links.parts;
    const { nodeId } = host.identity();
    if (this.state === 'stopped' || nodeId === undefined) return;
    this.state = 'connecting';
    const session = new Session(links, nodeId);
    this.#session = session;
    this.#wait(options.connectTimeoutMs, () =>
      this.#end(nodeUnreachable(`node ${this.nodeId} does not answer`, 'not-sent')),
    );
    const hello = links.helloTo(this.nodeId);
    links.transmit(this.machine, 0, (target) => {
      const { machine } = this;
      if (target === undefined) {
        links.answer(machine, 0, () => this.#failed(session, nodeUnreachable('no process there', 'not-sent')));
        return;
      }
      try {
        const answered = target.accept(session, hello);
        links.answer(machine, 0, () => this.#opened(session, answered, clock.monotonicMs()));
      } catch (error) {
        if (!isLogboomError(error)) throw error;
        const told = encodeError(error);
        links.answer(machine, told.length, () => this.#failed(session, decodeError(told)));
      }
    });
  }

  /** The other node has just connected to this one. */
  wake(): void {
    if (this.state !== 'waiting') return;
    this.#timer?.cancel();
    this.connect();
  }

  changeAddress(machine: number): void {
    if (machine === this.machine) return;
    this.machine = machine;
    if (this.state === 'stopped' || !this.#links.isRunning) return;
    this.#end(nodeUnreachable(`node ${this.nodeId} has moved`, 'unknown'));
    this.wake();
  }

  send(partitionId: PartitionId, messages: readonly WireMessage[]): void {
    if (this.state === 'connected') return this.#sendMessages(partitionId, messages);
    if (this.state === 'connecting' && this.#queue.length < queuedMax) {
      this.#queue.push({ partitionId, messages });
      return;
    }
    if (this.state === 'stopped' || this.#lost.has(partitionId)) return;
    this.#lost.add(partitionId);
    this.#links.parts.host.onUnreachable(this.nodeId, [partitionId]);
  }

  sendNodeHeartbeat(epoch: number): void {
    if (this.state !== 'connected') return;
    this.#transmit(presenceBytes, (target, { from }) => target.parts.host.onNodeHeartbeat(from, epoch));
  }

  stop(): void {
    this.state = 'stopped';
    this.#timer?.cancel();
    if (this.#session !== undefined) this.#session.isAbandoned = true;
    this.#queue = [];
    this.#closeData();
    this.#tellWaiting(new LogboomError('SHUTTING_DOWN', `the connection to node ${this.nodeId} is closed`));
    // A process that is gone learns nothing any more.
    if (this.#links.isRunning) this.#failCalls();
  }

  #opened(session: Session, hello: Hello, nowMs: number): void {
    if (session !== this.#session || this.state !== 'connecting') return;
    const refusal = this.#links.refusalOf(hello, this.nodeId);
    if (refusal !== undefined) return this.#end(refusal);
    this.hello = hello as MemberHello;
    this.state = 'connected';
    this.#failedAttempts = 0;
    this.#heardMs = nowMs;
    this.#lost = new Set();
    const queue = this.#queue;
    this.#queue = [];
    this.#openData(session);
    for (const { partitionId, messages } of queue) this.#sendMessages(partitionId, messages);
    this.#tellWaiting(undefined);
    this.#ping(session);
  }

  #openData(session: Session): void {
    const { server, from } = session;
    if (server === undefined || this.hello?.takesData !== true) return;
    this.data = new DataConnection({
      client: this.#links,
      server,
      from,
      isAccepted: () => session.isOpen,
      onSent: (bytes) => (this.sentBytes += bytes),
      onRefused: () => this.#reset(session),
    });
    this.#stall = { writesDone: 0, pings: 0 };
  }

  #closeData(): void {
    const error = nodeUnreachable(`the data connection to node ${this.nodeId} has ended`, 'unknown');
    this.data?.close(this.#links.isRunning ? error : undefined);
    this.data = undefined;
  }

  #sendMessages(partitionId: PartitionId, messages: readonly WireMessage[]): void {
    const { data } = this;
    const frames: Uint8Array[] = [];
    let isDropped = false;
    for (const message of messages) {
      if (data === undefined || !isData(message)) frames.push(encodeMessage(message));
      else if (data.sender.offer(partitionId, message)) data.writeSoon();
      else isDropped = true;
    }
    if (frames.length > 0) {
      this.sentBytes += bytesOf(frames);
      const decode = (bytes: Uint8Array): PartitionMessage => ({ partitionId, message: decodeMessage(bytes) });
      this.#transmit(bytesOf(frames), (target, { from }) => target.take(from, frames.map(decode)));
    }
    if (isDropped) this.#links.parts.host.onUnreachable(this.nodeId, [partitionId]);
  }

  #transmit(bytes: number, take: (target: SimulatedLinks, session: Session) => void): void {
    const session = this.#session;
    if (session === undefined) return;
    this.#links.transmit(this.machine, bytes, (target) => {
      if (session.isOpen && target !== undefined && target === session.server) take(target, session);
      else this.#reset(session);
    });
  }

  /** The other end knows nothing of the connection. */
  #reset(session: Session): void {
    this.#links.answer(this.machine, 0, () =>
      this.#failed(session, nodeUnreachable(`node ${this.nodeId}: the connection was reset`, 'unknown')),
    );
  }

  #ping(session: Session): void {
    const { clock, options } = this.#links.parts;
    if (clock.monotonicMs() - this.#heardMs > options.pingTimeoutMs) {
      return this.#end(nodeUnreachable(`node ${this.nodeId} does not answer pings`, 'unknown'));
    }
    const { pendingBytes = 0, writesDone = 0 } = this.data?.sender ?? {};
    const isStalled = pendingBytes > 0 && writesDone === this.#stall.writesDone;
    this.#stall = { writesDone, pings: isStalled ? this.#stall.pings + 1 : 0 };
    if (this.#stall.pings * options.pingIntervalMs >= options.stallTimeoutMs)
      return this.#end(nodeUnreachable(`node ${this.nodeId} confirms no data`, 'unknown'));
    const sentMs = clock.monotonicMs();
    this.#links.transmit(this.machine, 0, (target) => {
      if (!session.isOpen || target === undefined || target !== session.server) return this.#reset(session);
      this.#links.answer(this.machine, 0, () => {
        if (session !== this.#session) return;
        this.#heardMs = clock.monotonicMs();
        this.roundTripMs = this.#heardMs - sentMs;
      });
    });
    this.#wait(options.pingIntervalMs, () => this.#ping(session));
  }

  #failed(session: Session, error: LogboomError): void {
    if (session === this.#session && (this.state === 'connecting' || this.state === 'connected')) this.#end(error);
  }

  #end(error: LogboomError): void {
    const { environment, host, options } = this.#links.parts;
    if (this.state === 'connected') this.#links.parts.onBroken(this.nodeId, error.message);
    const hadWork = this.state === 'connected' || this.#queue.length > 0;
    if (this.#session !== undefined) this.#session.isAbandoned = true;
    this.#session = undefined;
    this.#closeData();
    this.#links.closeChannels(this.machine);
    this.#queue = [];
    this.state = 'waiting';
    this.#failedAttempts += 1;
    const limits = { minMs: options.backoffMinMs, maxMs: options.backoffMaxMs };
    this.#wait(jitteredBackoffMs(limits, this.#failedAttempts, environment.random), () => this.connect());
    this.#tellWaiting(nodeUnreachable(error.message, 'not-sent', error));
    this.#failCalls();
    if (hadWork) host.onUnreachable(this.nodeId, 'all');
  }

  #failCalls(): void {
    for (const call of this.#calls)
      call.fail(nodeUnreachable(`the connection to node ${this.nodeId} has ended`, 'unknown'));
    this.#calls.clear();
  }

  #wait(delayMs: number, then: () => void): void {
    this.#timer?.cancel();
    this.#timer = this.#links.parts.clock.setTimer(delayMs, then);
  }

  #tellWaiting(failure: LogboomError | undefined): void {
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const tell of waiting) tell(failure);
  }
}
