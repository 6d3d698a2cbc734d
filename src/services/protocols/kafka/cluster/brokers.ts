/** The nodes of the cluster as Kafka's brokers. A broker's id is its node's. */
import type { AgreedSettings } from '../../../../server/api/for-protocols.js';
import { listenerAddress, type Configuration } from '../../../../server/config/index.js';
import { formatAddress, reachableAddress } from '../../../../lib/platform/listen.js';
import type { Broker, Brokers } from '../wire/handler.js';

/** This node's view of its cluster, any part of which may be stale. */
export interface KafkaCluster {
  id(): string;
  readonly settings: AgreedSettings;
  /** The addresses of the Kafka listeners, as `HOST:PORT`. */
  readonly addresses: { own: string; others(): Promise<ReadonlyMap<number, string>> };
  /** Returns the nodes that this one is not connected to. */
  silentNodes(): readonly number[];
  /** Returns the nodes that hold a stream, whether it exists or not. */
  placementOf(stream: string): { readonly leader: number | undefined; readonly replicas: readonly number[] };
}

export class BrokerDirectory implements Brokers {
  readonly #cluster: KafkaCluster;
  readonly #configuration: Configuration;
  #self: Broker;

  constructor(cluster: KafkaCluster, configuration: Configuration) {
    this.#cluster = cluster;
    this.#configuration = configuration;
    this.#self = { id: configuration.nodeId, host: '', port: -1 };
  }

  /** @param port where the listener listens */
  announce(port: number): void {
    const address = advertisedAddress(this.#configuration, port);
    this.#cluster.addresses.own = address;
    this.#self = brokerAt(this.#self.id, address);
  }

  /** Makes other nodes stop sending clients here. */
  withdraw(): void {
    this.#cluster.addresses.own = '';
  }

  self(): Promise<Broker> {
    return Promise.resolve(this.#self);
  }

  async ofNode(nodeId: string | number): Promise<Broker | undefined> {
    return (await this.live()).find(({ id }) => id === Number(nodeId));
  }

  /** Returns the live brokers, sorted by id. This node is always one of them. */
  async live(): Promise<Broker[]> {
    const others = [...(await this.#cluster.addresses.others())].map(([id, address]) => brokerAt(id, address));
    return [this.#self, ...others].sort((one, other) => one.id - other.id);
  }
}

function advertisedAddress(configuration: Configuration, port: number): string {
  const { kafka, advertisedAddresses } = configuration;
  if (kafka.advertisedAddress !== '') return kafka.advertisedAddress;
  const { host } = listenerAddress(configuration, 'kafka');
  const [ofGrpc] = advertisedAddresses;
  if (ofGrpc === undefined || host !== configuration.host) return reachableAddress(host, port);
  return formatAddress(brokerAt(0, ofGrpc).host, port);
}

function brokerAt(id: number, address: string): Broker {
  const colon = address.lastIndexOf(':');
  return { id, host: address.slice(0, colon).replace(/^\[(.*)\]$/, '$1'), port: Number(address.slice(colon + 1)) };
}
