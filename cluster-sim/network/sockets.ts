/**
 * Connections between processes, as the kernels of their machines keep them: what is sent arrives once and in order, or the
 * connection breaks. Beneath them is the simulated network, which loses, repeats and reorders.
 */
import type { World } from '../engine/world.js';
import type { Channel, Network } from './network.js';
import { againMsMin, headerBytes, OrderedFlow, retransmission } from './ordered-flow.js';

/** A process that connects or listens, and the machine that it runs on. */
export interface Endpoint {
  readonly machine: number;
  /** Runs something in the process of this moment; never when that one has ended by then. */
  readonly inProcess: (callback: () => void) => void;
}

/** One side of a connection. */
export class SocketEnd {
  readonly machine: number;
  /** Called with what the other side has sent, in the process. */
  onMessage: (message: unknown) => void = () => {};
  /** Called once, when the other side is known to have gone. */
  onClosed: () => void = () => {};
  /** Nothing arrives here any more, and nothing leaves. */
  isOver = false;
  readonly #endpoint: Endpoint;
  readonly #connection: Connection;
  readonly #channel: Channel;
  readonly #flow: OrderedFlow;

  constructor(connection: Connection, endpoint: Endpoint, to: Endpoint) {
    const { world, network } = connection.sockets;
    this.#connection = connection;
    this.#endpoint = endpoint;
    this.machine = endpoint.machine;
    this.#channel = network.open(endpoint.machine, to.machine);
    this.#flow = new OrderedFlow({
      world,
      channel: this.#channel,
      isOver: () => this.isOver,
      receive: () => connection.receiveAt(this.peer),
    });
  }

  get peer(): SocketEnd {
    return this.#connection.otherOf(this);
  }

  /** This grows while a large message is on its way in either direction, as a real socket would show. */
  get partialBytes(): number {
    return this.#channel.partialBytes() + this.peer.#channel.partialBytes();
  }

  send(bytes: number, message: unknown): void {
    const { peer } = this;
    this.#flow.send(bytes, () => peer.run(() => peer.onMessage(message)));
  }

  /** Tells the other side that this one is over, behind all that it has sent. */
  sendEnd(): void {
    this.#channel.send(headerBytes, () => this.peer.closed());
  }

  /** Closes it for both sides; the other one hears of it. */
  close(): void {
    if (this.isOver) return;
    this.isOver = true;
    this.#connection.tellOver(this);
  }

  /** In the process that has this side, unless that has closed it by then. */
  run(callback: () => void): void {
    this.#endpoint.inProcess(() => {
      if (!this.isOver) callback();
    });
  }

  /** The other side is gone. */
  closed(): void {
    this.run(() => {
      this.isOver = true;
      this.#channel.close();
      this.onClosed();
    });
  }
}

class Connection {
  readonly sockets: Sockets;
  readonly client: SocketEnd;
  readonly server: SocketEnd;
  isEstablished = false;

  constructor(sockets: Sockets, from: Endpoint, to: Endpoint) {
    this.sockets = sockets;
    this.client = new SocketEnd(this, from, to);
    this.server = new SocketEnd(this, to, from);
  }

  otherOf(end: SocketEnd): SocketEnd {
    return end === this.client ? this.server : this.client;
  }

  receiveAt(end: SocketEnd): 'taken' | 'ignored' | 'refused' {
    const { sockets, client, server } = this;
    // Nobody answers for a machine that is off.
    if (!sockets.hasPower(end.machine) || sockets.isBlocked(client.machine, server.machine)) return 'ignored';
    // A packet may overtake the answer to the one who connects, whose kernel does not take it yet.
    if (!end.isOver) return this.isEstablished ? 'taken' : 'ignored';
    this.tellOver(end);
    return 'refused';
  }

  /** The kernel under `end` says that nobody is there any more. Should that get lost, it says so again when it is sent something. */
  tellOver(end: SocketEnd): void {
    if (!this.otherOf(end).isOver) end.sendEnd();
  }
}

interface Listener {
  readonly endpoint: Endpoint;
  readonly accept: (end: SocketEnd) => void;
}

export interface SocketsParts {
  readonly world: World;
  readonly network: Network;
  readonly hasPower: (machine: number) => boolean;
}

export class Sockets {
  readonly world: World;
  readonly network: Network;
  readonly hasPower: (machine: number) => boolean;
  readonly #listeners = new Map<number, Listener>();
  readonly #ends = new Map<number, Set<SocketEnd>>();
  #firewall: ((from: number, to: number) => boolean) | undefined;

  constructor({ world, network, hasPower }: SocketsParts) {
    this.world = world;
    this.network = network;
    this.hasPower = hasPower;
  }

  /** Drops the packets of the connections that the rule matches, open ones too, until the returned function is called. */
  block(rule: (from: number, to: number) => boolean): () => void {
    this.#firewall = rule;
    return () => (this.#firewall = undefined);
  }

  isBlocked(from: number, to: number): boolean {
    return this.#firewall?.(from, to) === true;
  }

  /** One listener a machine. */
  listen(endpoint: Endpoint, accept: (end: SocketEnd) => void): void {
    this.#listeners.set(endpoint.machine, { endpoint, accept });
  }

  stopListening(machine: number): void {
    this.#listeners.delete(machine);
  }

  /**
   * Calls back in the process of `from`, once: with its side of a connection, or with undefined when nobody listens there. Never while
   * the machine does not answer.
   */
  connect(from: Endpoint, to: number, onAnswer: (end: SocketEnd | undefined) => void): void {
    let isAnswered = false;
    let connection: Connection | undefined;
    const answer = (end: SocketEnd | undefined): void => {
      if (isAnswered) return;
      isAnswered = true;
      if (connection !== undefined) connection.isEstablished = true;
      from.inProcess(() => onAnswer(end));
    };
    const attempt = (againMs: number): void => {
      if (isAnswered) return;
      const again = retransmission(this.world, againMs, attempt);
      const arrive = (): void => {
        if (!this.hasPower(to) || this.isBlocked(from.machine, to)) return again();
        const listener = this.#listeners.get(to);
        if (listener !== undefined && connection === undefined && !isAnswered)
          connection = this.#accept(from, listener);
        const client = connection?.client;
        this.network.send(to, from.machine, headerBytes, () => answer(client), again);
      };
      this.network.send(from.machine, to, headerBytes, arrive, again);
    };
    attempt(againMsMin);
  }

  /** Something on the way drops a connection of a machine; both sides are told. Answers whether there was one. */
  breakOne(machine: number, pick: number): boolean {
    const open = [...(this.#ends.get(machine) ?? [])].filter((end) => !end.isOver && !end.peer.isOver);
    const end = open[pick % Math.max(1, open.length)];
    end?.peer.closed();
    end?.closed();
    return end !== undefined;
  }

  /** The process on a machine has ended, and its kernel, if it has power, tells those that it was connected with. */
  endProcess(machine: number): void {
    this.stopListening(machine);
    const ends = [...(this.#ends.get(machine) ?? [])];
    this.#ends.delete(machine);
    const open = ends.filter((end) => !end.isOver);
    for (const end of open) end.isOver = true;
    // By then it is known whether it was the process alone.
    this.world.after(0, () => {
      if (!this.hasPower(machine)) return;
      for (const end of open) end.sendEnd();
    });
  }

  #accept(from: Endpoint, { endpoint, accept }: Listener): Connection {
    const connection = new Connection(this, from, endpoint);
    for (const end of [connection.client, connection.server]) this.#note(end);
    connection.server.run(() => accept(connection.server));
    return connection;
  }

  #note(end: SocketEnd): void {
    const ends = this.#ends.get(end.machine) ?? new Set();
    for (const other of ends) if (other.isOver) ends.delete(other);
    this.#ends.set(end.machine, ends.add(end));
  }
}
