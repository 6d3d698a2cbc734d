/**
 * Real TCP over links that the kernel limits, which needs root.
 *
 *   node -- router -- (wirefilter) -- bridge -- clients
 *
 * The limit is in the router. In the node's own namespace, TCP would see the queue and keep it short, which it cannot do
 * in a real network.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { until } from '../../integration/support/placement.js';
import { run } from '../capabilities.js';
import { bridge, clientsId, FaultNetwork, switchId } from '../network.js';
import { idsUpTo, queueBytesOf, type Limit, type LimitedNetwork, type Place } from './limited-network.js';

export interface KernelOptions {
  readonly nodes: number;
  /** Half of the round trip between two nodes. It needs `vde_switch` and `wirefilter`, since not every kernel has netem. */
  readonly delayMs?: number | undefined;
  /** This share of the packets from other nodes is lost while there is a limit. */
  readonly loss?: number | undefined;
  /** TCP's congestion control, such as `cubic` or `bbr`. The default is the machine's. */
  readonly congestion?: string | undefined;
}

const port = 7400;
const frameBytes = 1514;
const payloadBytes = 1448;
/** These are the headers of IP and of TCP with timestamps. */
const headerBytes = 52;

/** The routers have the places 1, 2, ... of the underlying network, and their nodes these. */
const behind = (id: number): number => 100 + id;

export class KernelNetwork implements LimitedNetwork {
  readonly places: readonly Place[];
  readonly payloadShare = payloadBytes / frameBytes;
  readonly #options: KernelOptions;
  readonly #ids: readonly number[];
  readonly #network: FaultNetwork;
  readonly #sockets = mkdtempSync(path.join(tmpdir(), 'logboom-wires-'));

  private constructor(options: KernelOptions) {
    this.#options = options;
    this.#ids = idsUpTo(options.nodes);
    this.#network = new FaultNetwork(options.nodes, undefined);
    this.places = this.#ids.map((id) => {
      const host = this.#hostOf(id);
      const namespace = this.#network.namespaceOf(behind(id));
      return { host, port, namespace, address: `${host}:${port}`, nodeFlags: [] };
    });
  }

  static async make(options: KernelOptions): Promise<KernelNetwork> {
    const made = new KernelNetwork(options);
    // Namespaces outlive a process that is interrupted.
    process.once('exit', made.remove);
    try {
      made.#network.make();
      for (const id of made.#ids) made.#addNode(id);
      // A packet passes the wires of both nodes.
      if (options.delayMs) for (const id of made.#ids) await made.#delay(id, options.delayMs / 2);
      made.limit(undefined);
      return made;
    } catch (error) {
      made.remove();
      throw error;
    }
  }

  limit(limit: Limit | undefined): void {
    for (const id of this.#ids) {
      // Replacing the root removes the classes and filters of the former limit.
      this.#run(id, 'tc qdisc replace dev eth0 root handle 2: pfifo limit 10000');
      if (limit !== undefined) this.#shape(id, limit);
      this.#run(behind(id), 'iptables -F losses');
      const { loss } = this.#options;
      if (limit !== undefined && loss)
        this.#run(behind(id), `iptables -A losses -m statistic --mode random --probability ${loss} -j DROP`);
    }
  }

  bytesTo(id: number): number {
    const [packets = 0, bytes = 0] = this.#run(behind(id), 'iptables -nvxL INPUT 2').trim().split(/\s+/).map(Number);
    return bytes - headerBytes * packets;
  }

  readonly remove = (): void => {
    process.off('exit', this.remove);
    this.#network.remove();
    rmSync(this.#sockets, { recursive: true, force: true });
  };

  #addNode(id: number): void {
    const [node, host] = [behind(id), this.#hostOf(id)];
    const namespace = this.#network.namespaceOf(node);
    const router = this.#network.addressOf(id);
    run('ip', 'netns', 'add', namespace);
    this.#run(id, `ip link add inner up type veth peer name eth0 netns ${namespace}`);
    this.#run(id, `ip route add ${host} dev inner`);
    // The router answers ARP for its node, so that nobody else needs a route.
    this.#run(id, 'sysctl net.ipv4.ip_forward=1 net.ipv4.conf.eth0.proxy_arp=1 net.ipv4.neigh.eth0.proxy_delay=0');
    this.#run(node, 'ip link set lo up');
    this.#run(node, 'ip link set eth0 up');
    this.#run(node, `ip address add ${host}/32 dev eth0`);
    const { congestion } = this.#options;
    this.#run(node, `ip route add default via ${router} dev eth0 onlink${congestion ? ` congctl ${congestion}` : ''}`);
    const fromNodes = `-i eth0 -p tcp ! -s ${this.#network.addressOf(clientsId)}`;
    this.#run(node, 'iptables -N losses');
    this.#run(node, `iptables -A INPUT ${fromNodes} -j losses`);
    // This rule only counts.
    this.#run(node, `iptables -A INPUT ${fromNodes}`);
  }

  #shape(id: number, limit: Limit): void {
    // The kernel queues and drops a train of packets as one. So a train gets what the link carries in half a millisecond.
    const train = this.#options.loss ? 1 : Math.min(44, Math.ceil(limit.megabits / 25));
    this.#run(behind(id), `ip link set eth0 gso_max_segs ${train}`);
    // With a burst of 2 ms, a late timer costs the link nothing.
    const burst = 2 * frameBytes + queueBytesOf({ ...limit, queueMs: 2 });
    const rate = `rate ${limit.megabits}mbit burst ${burst} cburst ${burst} quantum 65536`;
    const others = this.#ids.filter((other) => other !== id);
    this.#run(id, 'tc qdisc replace dev eth0 root handle 1: htb');
    for (const [index, peers] of (limit.scope === 'pair' ? others.map((other) => [other]) : [others]).entries()) {
      const link = `1:${index + 1}`;
      this.#run(id, `tc class add dev eth0 parent 1: classid ${link} htb ${rate}`);
      this.#run(id, `tc qdisc add dev eth0 parent ${link} bfifo limit ${queueBytesOf(limit) + train * frameBytes}`);
      for (const peer of peers)
        this.#run(
          id,
          `tc filter add dev eth0 parent 1: protocol ip u32 match ip dst ${this.#hostOf(peer)} flowid ${link}`,
        );
    }
  }

  /** The processes run in the bridge's namespace, and end when that is removed. */
  async #delay(id: number, delayMs: number): Promise<void> {
    const [near, far, socket] = [`near${id}`, `far${id}`, path.join(this.#sockets, `${id}`)];
    this.#run(switchId, `ip link add wire${id} up type bridge`);
    this.#run(switchId, `ip link set n${id} master wire${id}`);
    for (const [tap, master] of [
      [near, `wire${id}`],
      [far, bridge],
    ]) {
      this.#run(switchId, `ip tuntap add ${tap} mode tap`);
      this.#run(switchId, `ip link set ${tap} master ${master} up`);
    }
    const start = (command: string): string =>
      this.#network.inside(switchId, 'sh', '-c', `${command} </dev/null >>${socket}.log 2>&1`);
    start(`vde_switch --daemon --hub --tap ${near} --sock ${socket}`);
    // Wirefilter ends when its input does.
    start(`setsid -f sh -c 'sleep infinity | wirefilter -v ${socket}:tap://${far} -d ${delayMs}'`);
    await until(`wirefilter, whose log is ${socket}.log, has opened ${far}`, async () =>
      this.#run(switchId, `ip link show ${far}`).includes('LOWER_UP') ? true : undefined,
    );
  }

  #hostOf(id: number): string {
    return this.#network.addressOf(behind(id));
  }

  #run(place: number, command: string): string {
    return this.#network.inside(place, ...command.split(' '));
  }
}
