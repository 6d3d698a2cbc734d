/** Nodes on loopback that reach each other through proxies in this process. It needs no root, and loses no packets. */
import { once } from 'node:events';
import { connect, createServer, type AddressInfo, type Server, type Socket } from 'node:net';
import { freePorts } from '../../integration/support/free-ports.js';
import { idsUpTo, type Limit, type LimitedNetwork, type Place } from './limited-network.js';
import { Wire } from './wire.js';

export interface ProxyOptions {
  readonly nodes: number;
  /** The scope of all limits, since a connection keeps its wires. */
  readonly scope: Limit['scope'];
  /** Half of the round trip between two nodes. */
  readonly delayMs?: number | undefined;
  /** Half of the round trip between a client and a node. */
  readonly clientDelayMs?: number | undefined;
}

const host = '127.0.0.1';
const portsOfNode = 3;

export class ProxyNetwork implements LimitedNetwork {
  readonly places: Place[] = [];
  readonly payloadShare = 1;
  readonly #options: ProxyOptions;
  readonly #wires = new Map<string, Wire>();
  readonly #servers: Server[] = [];
  /** Each socket has the node that it writes to, or 0 if it belongs to a client's connection. */
  readonly #sockets = new Map<Socket, number>();

  private constructor(options: ProxyOptions) {
    this.#options = options;
  }

  static async make(options: ProxyOptions): Promise<ProxyNetwork> {
    const made = new ProxyNetwork(options);
    const ids = idsUpTo(options.nodes);
    const first = await freePorts(portsOfNode * ids.length);
    const portOf = (id: number): number => first + portsOfNode * (id - 1);
    for (const id of ids) {
      const detours = new URLSearchParams();
      for (const peer of ids.filter((other) => other !== id)) {
        const wires = [made.#wire(id, peer), made.#wire(peer, id)] as const;
        detours.set(`${portOf(peer) + 2}`, `${await made.#listen(portOf(peer) + 2, wires, id, peer)}`);
      }
      const preload = new URL(`../../integration/bad-node/detours.mjs?${detours.toString()}`, import.meta.url);
      const { clientDelayMs } = options;
      const clientPort = clientDelayMs
        ? await made.#listen(portOf(id), [new Wire(clientDelayMs), new Wire(clientDelayMs)], 0, 0)
        : portOf(id);
      const [address, nodeFlags] = [`${host}:${clientPort}`, [`--import=${preload.href}`]];
      made.places.push({ host, port: portOf(id), namespace: undefined, address, nodeFlags });
    }
    return made;
  }

  limit(limit: Limit | undefined): void {
    for (const wire of this.#wires.values()) wire.limit = limit;
  }

  bytesTo(id: number): number {
    return [...this.#sockets].reduce((sum, [socket, node]) => sum + (node === id ? socket.bytesWritten : 0), 0);
  }

  remove(): void {
    for (const server of this.#servers) server.close();
    for (const socket of this.#sockets.keys()) socket.destroy();
  }

  #wire(from: number, to: number): Wire {
    const name = this.#options.scope === 'pair' ? `${from} ${to}` : `${from}`;
    const wire = this.#wires.get(name) ?? new Wire(this.#options.delayMs ?? 0);
    this.#wires.set(name, wire);
    return wire;
  }

  /** Returns the port of a new proxy. */
  async #listen(port: number, [there, back]: readonly [Wire, Wire], from: number, to: number): Promise<number> {
    const server = createServer({ noDelay: true }, (caller) => {
      const called = connect({ host, port, noDelay: true });
      this.#sockets.set(caller, from).set(called, to);
      // An error closes the socket, and the wire passes that on.
      for (const socket of [caller, called]) socket.on('error', () => {});
      there.carry(caller, called);
      back.carry(called, caller);
    });
    this.#servers.push(server);
    await once(server.listen(0, host), 'listening');
    return (server.address() as AddressInfo).port;
  }
}
