/** The listeners for senders, with the sink and the worker threads that they share. */
import { programFile } from '../lib/platform/package-files.js';
import { streamsLimitsOf } from '../server/cluster/common/partition-options.js';
import { sleep } from '../lib/base/ports/clock.js';
import { LogboomError } from '../lib/base/errors.js';
import { exposureViolations, type ListenerName } from '../server/config/index.js';
import { InlineDecoder } from '../services/ingest/inline-decoder.js';
import { Sink, type SinkParts } from '../services/ingest/sink.js';
import { WorkerPool } from '../lib/platform/worker-pool.js';
import { nodeReceiver } from '../services/protocols/common/node-receiver.js';
import type { Listener, ListenerParts } from '../services/protocols/common/listener.js';
import type { GrpcHandler } from '../services/protocols/grpc/handlers.js';
import type { KafkaNode } from '../services/protocols/kafka/server/kafka-listener.js';

/** Listeners are loaded only if they are enabled, so that a node without them starts as quickly as it can. */
const makers: Record<ListenerName, (parts: ListenerParts & KafkaNode) => Promise<Listener>> = {
  api: async (parts) => {
    const { apiListener } = await import('../services/protocols/http/api-listener.js');
    const { otlpRoutes } = await import('../services/protocols/otlp/routes.js');
    const { lokiRoutes } = await import('../services/protocols/loki/routes.js');
    const { shipperRoutes } = await import('../services/protocols/shippers/routes.js');
    return apiListener(parts, [...otlpRoutes(parts.sink), ...lokiRoutes(parts), ...(await shipperRoutes(parts))]);
  },
  kafka: async (parts) => {
    const { KafkaListener } = await import('../services/protocols/kafka/server/kafka-listener.js');
    return new KafkaListener(parts);
  },
  postgres: async (parts) => {
    const { PostgresListener } = await import('../services/protocols/postgres/postgres-listener.js');
    return new PostgresListener(parts);
  },
  syslog: async (parts) => {
    const { SyslogListener } = await import('../services/protocols/syslog/syslog-listener.js');
    return nodeReceiver(parts, 'syslog', (receiver) => new SyslogListener(receiver, parts.configuration.syslog));
  },
  lumberjack: async (parts) => {
    const { LumberjackListener } = await import('../services/protocols/lumberjack/lumberjack-listener.js');
    return nodeReceiver(parts, 'lumberjack', (receiver) => new LumberjackListener(receiver));
  },
  fluent: async (parts) => {
    const { FluentListener } = await import('../services/protocols/shippers/fluent/fluent-listener.js');
    return nodeReceiver(parts, 'fluent', (receiver, identity) => new FluentListener(receiver, identity, parts));
  },
};

const workerModule = programFile('ingest-worker');

const wording = { section: 'workers', advice: 'send less at a time' };

export interface ListenersParts
  extends
    Omit<ListenerParts, 'sink' | 'workers'>,
    KafkaNode,
    Pick<SinkParts, 'ingestApi' | 'isSingleNode' | 'rules' | 'pass'> {}

export class Listeners {
  /** The addresses of the listeners that run. */
  readonly addresses: Partial<Record<ListenerName, string>> = {};
  readonly parts: ListenerParts & KafkaNode;
  readonly #workers: WorkerPool;
  readonly #running: Listener[] = [];

  constructor(parts: ListenersParts) {
    const { ingest, workers } = parts.configuration;
    this.#workers = new WorkerPool({ module: workerModule, wording, logger: parts.environment.logger, ...workers });
    const limits = {
      bodyBytes: ingest.bodyBytes,
      nesting: ingest.nesting,
      records: streamsLimitsOf(parts.configuration),
    };
    const sink = new Sink({
      ...parts,
      workers: this.#workers,
      workerThreads: workers.threads,
      limits,
      inlineDecoder: new InlineDecoder(parts.environment.clock, limits),
      inFlightBytes: ingest.inFlightBytes,
      waitMs: ingest.waitMs,
    });
    this.parts = { ...parts, sink, workers: this.#workers };
  }

  /** @throws LogboomError ADDRESS_IN_USE, CONFIGURATION_INVALID */
  async run(): Promise<void> {
    for (const name of Object.keys(makers) as ListenerName[]) {
      const { enabled } = this.parts.configuration[name];
      if (enabled === false) continue;
      try {
        await this.#start(name);
      } catch (error) {
        if (enabled !== 'auto') throw error;
        const cause = (error as Error).message;
        this.parts.environment.logger.warn('listener disabled: it could not be started', { listener: name, cause });
      }
    }
  }

  /** Returns the handlers that senders call on the node's own gRPC port. */
  async grpcHandlers(): Promise<GrpcHandler[]> {
    if (!this.parts.configuration.otlp.grpc) return [];
    return [(await import('../services/protocols/otlp/grpc-export.js')).otlpGrpcHandler(this.parts)];
  }

  /** This must run before the API drains, because the records that the listeners have received still need the API. */
  async drain(): Promise<void> {
    const { environment, configuration, sink } = this.parts;
    const done = new AbortController();
    const drained = Promise.allSettled(this.#running.map((listener) => listener.drain()))
      .then(() => sink.drain())
      .then(() => done.abort());
    await sleep(environment.clock, configuration.shutdown.drainMs, done.signal);
    sink.stop();
    // The listeners get a moment to ask their senders to retry.
    if (!done.signal.aborted) await Promise.race([drained, sleep(environment.clock, 200, done.signal)]);
  }

  async stop(): Promise<void> {
    this.parts.sink.stop();
    await Promise.all([...this.#running.splice(0).map(async (listener) => listener.stop()), this.#workers.stop()]);
  }

  async #start(name: ListenerName): Promise<void> {
    const [exposure] = exposureViolations(this.parts.configuration, name);
    if (exposure !== undefined) throw new LogboomError('CONFIGURATION_INVALID', exposure.message);
    const listener = await makers[name](this.parts);
    try {
      this.addresses[name] = await listener.run();
    } catch (error) {
      await listener.stop();
      throw error;
    }
    this.#running.push(listener);
  }
}
