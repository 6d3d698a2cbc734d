/** The listener for Kafka clients. */
import { randomUUID } from 'node:crypto';
import { setMaxListeners } from 'node:events';
import { shuttingDown } from '../../../../server/api/for-protocols.js';
import { listenerAddress } from '../../../../server/config/index.js';
import { formatAddress } from '../../../../lib/platform/listen.js';
import { withPeer } from '../../common/node-receiver.js';
import { TcpServer } from '../../common/tcp-server.js';
import { BrokerDirectory, type KafkaCluster } from '../cluster/brokers.js';
import { configHandlers } from '../cluster/config-admin.js';
import { logDirsHandler, metadataHandlers } from '../cluster/metadata.js';
import { topicAdminHandlers } from '../cluster/topic-admin.js';
import { adminHandlers, consumerDescribeHandler } from '../groups/admin.js';
import { consumerHeartbeatHandler } from '../groups/consumer-heartbeat.js';
import { ClassicCoordinator } from '../groups/coordinator.js';
import { findCoordinatorHandler } from '../groups/find-coordinator.js';
import { classicGroupLimits } from '../groups/limits.js';
import { membershipHandlers } from '../groups/membership.js';
import { offsetHandlers } from '../groups/offsets.js';
import { deleteRecordsHandler, epochEndsHandler, listOffsetsHandler } from '../records/list-offsets.js';
import { fetchHandler } from '../records/fetch.js';
import { initProducerIdHandler, produceHandler } from '../records/produce.js';
import { FaultLog } from '../wire/fault-log.js';
import type { Handler } from '../wire/handler.js';
import { withAuthorizedOperations } from './authorized-operations.js';
import { KafkaMetrics } from './kafka-metrics.js';
import { KafkaSession, shareGroupHandler } from './session.js';
import { requestMemory } from './frame-reader.js';
import type { Listener, ListenerParts } from '../../common/listener.js';
import type { KafkaClusterParts } from '../cluster/topics.js';

/** The dependencies that this listener has in addition to `ListenerParts`. */
export interface KafkaNode {
  readonly featureLevel: () => number;
  readonly cluster: KafkaCluster;
}

/** The listener advertises the APIs of these handlers, along with ApiVersions and SASL. */
function allHandlers(parts: KafkaClusterParts): Handler[] {
  return withAuthorizedOperations(parts, [
    ...metadataHandlers(parts),
    ...topicAdminHandlers(parts),
    ...configHandlers(parts),
    logDirsHandler(parts),
    produceHandler(parts),
    initProducerIdHandler(parts),
    fetchHandler(parts),
    listOffsetsHandler(parts),
    epochEndsHandler(parts),
    deleteRecordsHandler(parts),
    shareGroupHandler(parts),
    ...groupHandlers(parts),
  ]);
}

/** These handlers serve Kafka's consumer groups and their offsets. */
function groupHandlers(parts: KafkaClusterParts): Handler[] {
  const coordinator = new ClassicCoordinator({
    clock: parts.environment.clock,
    logger: parts.environment.logger,
    groups: parts.groups,
    limits: classicGroupLimits,
    newMemberId: (prefix) => `${prefix}-${randomUUID()}`,
  });
  parts.groups.attach(coordinator);
  for (const signal of [parts.draining, parts.stopped]) signal.addEventListener('abort', () => coordinator.close());
  return [
    findCoordinatorHandler(parts),
    ...offsetHandlers(parts, coordinator),
    ...membershipHandlers(parts, coordinator),
    ...adminHandlers(parts, coordinator),
    consumerHeartbeatHandler(parts, coordinator),
    consumerDescribeHandler(parts, coordinator),
  ];
}

export class KafkaListener implements Listener {
  readonly #tcp: TcpServer;
  readonly #brokers: BrokerDirectory;
  readonly #draining = new AbortController();
  readonly #stopped = new AbortController();

  constructor(node: ListenerParts & KafkaNode, makeHandlers = allHandlers) {
    const { environment, configuration, sink, tls } = node;
    const draining = this.#draining.signal;
    const stopped = this.#stopped.signal;
    setMaxListeners(0, draining, stopped);
    this.#brokers = new BrokerDirectory(node);
    const parts = { ...node, brokers: this.#brokers, faults: new FaultLog(environment), draining, stopped };
    const metrics = new KafkaMetrics(environment.metrics);
    const clusterId = (): string => node.cluster.id();
    const shared = { parts, handlers: makeHandlers(parts), metrics, memory: requestMemory(parts), clusterId };
    const { connections, receiveTimeoutMs } = configuration.ingest;
    const refused = (error: unknown, peer?: string): void => sink.refused('kafka', withPeer(error, peer));
    const address = listenerAddress(configuration, 'kafka');
    this.#tcp = new TcpServer(
      { ...address, clock: environment.clock, tls, connections, receiveTimeoutMs, sink: { refused } },
      'kafka',
      (connection) => {
        metrics.countConnection(1);
        return new KafkaSession(shared, connection).run().finally(() => metrics.countConnection(-1));
      },
    );
  }

  /** Returns `HOST:PORT`, as in `bootstrap.servers`. */
  async run(): Promise<string> {
    const { address, port } = await this.#tcp.listen();
    this.#brokers.announce(port);
    return formatAddress(address, port);
  }

  /** Requests that have begun are answered. Clients send the others again, to another broker. */
  drain(): Promise<void> {
    this.#brokers.withdraw();
    this.#draining.abort(shuttingDown());
    return this.#tcp.drain((connection) => connection.stopReading(0, 0));
  }

  stop(): void {
    this.#brokers.withdraw();
    this.#draining.abort(shuttingDown());
    this.#stopped.abort(shuttingDown());
    this.#tcp.stop();
  }
}
