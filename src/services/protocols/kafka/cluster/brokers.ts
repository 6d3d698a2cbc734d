/** The nodes of the cluster as Kafka's brokers. A broker's id is its node's. */
import type { AgreedSettings } from '../../../../server/api/for-protocols.js';
import { listenerAddress, type Configuration } from '../../../../server/config/index.js';
import { formatAddress, reachableAddress } from '../../../../lib/platform/listen.js';
import { LogboomError } from '../../../../lib/base/errors.js';
import { AddressCheck } from './address-check.js';
import { probeCluster } from './address-probe.js';
import type { ListenerParts } from '../../common/listener.js';
import type { Broker, Brokers } from '../wire/handler.js';

/** This node's view of its cluster, any part of which may be stale. */
export interface KafkaCluster {
  id(): string;
  readonly settings: AgreedSettings;
  /** The addresses of the Kafka listeners, as `HOST:PORT`. */
  readonly addresses: { own: string; others(): Promise<ReadonlyMap<number, string>> };
  /** Returns the nodes that this one is not connected to. */
  silentNodes(): readonly number[];
  /** Returns the highest feature level that a node supports, or undefined if the node is unknown. */
  featureLevelOf(nodeId: number): number | undefined;
  /** Returns the nodes that hold a stream, whether it exists or not. */
  placementOf(stream: string): { readonly leader: number | undefined; readonly replicas: readonly number[] };
}

type BrokerDirectoryParts = Pick<ListenerParts, 'configuration' | 'environment' | 'tls'> & {
  readonly cluster: KafkaCluster;
};

export class BrokerDirectory implements Brokers {
  readonly #parts: BrokerDirectoryParts;
  #self: Broker;
  #check: AddressCheck | undefined;
  /** This is set while the advertised address leads to another cluster. */
  #refusal: LogboomError | undefined;
  #hasReported = false;

  constructor(parts: BrokerDirectoryParts) {
    this.#parts = parts;
    this.#self = { id: parts.configuration.nodeId, host: '', port: -1 };
  }

  /** @param port where the listener listens */
  announce(port: number): void {
    const { cluster, configuration, environment, tls } = this.#parts;
    const listening = reachableAddress(listenerAddress(configuration, 'kafka').host, port);
    const address = configuredAddress(configuration, port) ?? listening;
    this.#self = brokerAt(this.#self.id, address);
    if (address === listening) {
      cluster.addresses.own = address;
      return;
    }
    this.#check = new AddressCheck({
      clock: environment.clock,
      clusterId: () => cluster.id(),
      probe: (signal) => probeCluster(this.#self, tls?.options(), signal),
      onVerdict: (isForeign) => this.#adopt(address, isForeign),
    });
    this.#check.run();
  }

  /** Makes other nodes stop sending clients here. */
  withdraw(): void {
    this.#check?.stop();
    this.#parts.cluster.addresses.own = '';
  }

  self(): Promise<Broker> {
    return Promise.resolve(this.#self);
  }

  async ofNode(nodeId: string | number): Promise<Broker | undefined> {
    return (await this.live()).find(({ id }) => id === Number(nodeId));
  }

  /**
   * Returns the live brokers, sorted by id. This node is one of them, unless its address leads to another cluster.
   *
   * @throws LogboomError CONFIGURATION_INVALID if none is left
   */
  async live(): Promise<Broker[]> {
    const [addresses] = await Promise.all([this.#parts.cluster.addresses.others(), this.#check?.refresh()]);
    const brokers = [...addresses].map(([id, address]) => brokerAt(id, address));
    if (this.#refusal === undefined) brokers.push(this.#self);
    else if (brokers.length === 0) throw this.#refusal;
    return brokers.sort((one, other) => one.id - other.id);
  }

  #adopt(address: string, isForeign: boolean): void {
    const { cluster, environment } = this.#parts;
    cluster.addresses.own = isForeign ? '' : address;
    this.#refusal = isForeign ? foreignAddress(address) : undefined;
    // A node that has not joined yet may have met its own cluster, so it withholds the address without an alarm.
    if (cluster.id() === '' || isForeign === this.#hasReported) return;
    this.#hasReported = isForeign;
    if (this.#refusal === undefined) environment.logger.info('the Kafka address is advertised again', { address });
    else environment.logger.error('the Kafka address is not advertised', { address, cause: this.#refusal.message });
  }
}

function foreignAddress(address: string): LogboomError {
  return new LogboomError(
    'CONFIGURATION_INVALID',
    `this node's Kafka address ${address} leads to another cluster, where clients would write: ` +
      'set kafka.advertisedAddress to an address that leads to this node, and start it again',
  );
}

function configuredAddress(configuration: Configuration, port: number): string | undefined {
  const { kafka, advertisedAddresses } = configuration;
  if (kafka.advertisedAddress !== '') return kafka.advertisedAddress;
  const [ofGrpc] = advertisedAddresses;
  if (ofGrpc === undefined || listenerAddress(configuration, 'kafka').host !== configuration.host) return undefined;
  return formatAddress(brokerAt(0, ofGrpc).host, port);
}

function brokerAt(id: number, address: string): Broker {
  const colon = address.lastIndexOf(':');
  return { id, host: address.slice(0, colon).replace(/^\[(.*)\]$/, '$1'), port: Number(address.slice(colon + 1)) };
}
