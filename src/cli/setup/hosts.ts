/** Parses the hosts that the user names, and refuses lists that could not work. */
import { isIPv4, isIPv6 } from 'node:net';
import { formatAddress, isEverywhere, isLoopback, withoutBrackets } from '../../lib/base/address.js';
import { listenerPortOffsets, settings } from '../../server/config/index.js';
import { UsageError } from '../common/failure.js';

export interface Endpoint {
  /** The host is in canonical form, and has no brackets. */
  readonly host: string;
  readonly port: number;
}

/** `port` is the node's gRPC port. */
export interface Machine extends Endpoint {
  readonly id: number;
  /** Nodes that share a machine have its name as their zone. Other nodes have no zone here. */
  readonly zone?: string;
}

export const portOffsets = { grpc: 0, metrics: 1, peers: 2, ...listenerPortOffsets } as const;
const portsPerNode = Math.max(...Object.values(portOffsets)) + 1;
/** Only root may listen on lower ports. */
const firstPortMin = 1024;
const firstPortMax = 65_536 - portsPerNode;
/** All nodes that form a cluster vote in the metadata's group, which more than these slow down. */
const foundersMax = 7;

export const addressOf = ({ host, port }: Endpoint, listener: keyof typeof portOffsets = 'grpc'): string =>
  formatAddress(host, port + portOffsets[listener]);

export function parseEndpoint(source: string, given: string, defaultPort = settings.port.default): Endpoint {
  const text = given.trim();
  const [, name = '', digits] = /^(\[.+\]|[^:]+)(?::(\d{1,5}))?$/.exec(isIPv6(text) ? `[${text}]` : text) ?? [];
  const host = canonicalHost(name);
  const port = digits === undefined ? defaultPort : Number(digits);
  if (host === undefined || port < 1 || port > 65_535)
    throw new UsageError(
      `${source}: ${JSON.stringify(text)} is not HOST or HOST:PORT`,
      'Write a name or an address, such as logs-1, 192.0.2.1:7400 or [2001:db8::1]:7400.',
    );
  if (isEverywhere(host)) throw new UsageError(`${source}: ${host} is no address at which others can reach a machine`);
  return { host, port };
}

function canonicalHost(name: string): string | undefined {
  if (/[\s/\\@?#%]/.test(name) || !URL.canParse(`https://${name}`)) return undefined;
  const host = withoutBrackets(new URL(`https://${name}`).hostname).replace(/\.$/, '');
  // A URL also takes "3" and "10.1" for IPv4 addresses, which here are mistakes.
  if (isIPv4(host)) return host === name ? host : undefined;
  return isIPv6(host) || /^(?=.{1,253}$)\w[\w-]{0,62}(\.\w[\w-]{0,62})*$/.test(host) ? host : undefined;
}

export function parseFounders(list: string, isInPlace: boolean): Machine[] {
  const machines = list.split(',').map((text, index) => ({ id: index + 1, ...parseEndpoint('--nodes', text) }));
  for (const [index, machine] of machines.entries()) requireFit(machine, machines.slice(0, index), isInPlace);
  if (machines.length === 2)
    throw new UsageError(
      '--nodes: a cluster of two stops when either node fails',
      'Name three nodes, or begin with one and add the others later with --add-node.',
    );
  if (machines.length > foundersMax)
    throw new UsageError(
      `--nodes: at most ${foundersMax} nodes should form a cluster, not ${machines.length}`,
      'Name five, and add the others with --add-node.',
    );
  return machines;
}

/** @throws UsageError if the machine cannot run beside the others */
export function requireFit(machine: Endpoint, others: readonly Endpoint[], isInPlace: boolean): void {
  const { host, port } = machine;
  const address = addressOf(machine);
  if (port < firstPortMin || port > firstPortMax)
    throw new UsageError(`${address}: a node's first port must be from ${firstPortMin} to ${firstPortMax}`);
  for (const other of others) {
    if (addressOf(other) === address) throw new UsageError(`${address} is named twice`);
    if (isLoopback(other.host) !== isLoopback(host))
      throw new UsageError(
        `${other.host} and ${host} cannot reach each other, because only one is a loopback address`,
        'Name every node as the other machines reach it.',
      );
    if (other.host !== host) continue;
    if (!isInPlace)
      throw new UsageError(
        `two nodes are on ${host}, where they would share their files and fail together`,
        'Name each machine once; --nodes-per-machine puts several nodes on each. For a trial on this one, set up a cluster with --in-place.',
      );
    if (Math.abs(other.port - port) < portsPerNode)
      throw new UsageError(
        `${addressOf(other)} and ${address} overlap: a node takes up to ${portsPerNode} ports in a row`,
      );
  }
}

/** Peers know a node by the name in its certificate, so a name that all certificates have must not be a node's. */
export function requireOwnName(sharedName: string, machines: readonly Endpoint[]): void {
  if (machines.some(({ host }) => host === sharedName))
    throw new UsageError(`${sharedName} names both a node and the load balancer`, 'Give each a name of its own.');
}

export function parseLoadBalancer(text: string | undefined, machines: readonly Endpoint[]): Endpoint | undefined {
  if (text === undefined) return undefined;
  const balancer = parseEndpoint('--load-balancer', text, settings.port.default + portOffsets.api);
  requireOwnName(balancer.host, machines);
  return balancer;
}
