/**
 * Runs a node in a real process: puts a `NodeServer` on the real clock, disk, network and LevelDB, and adds logs,
 * metrics and HTTP.
 */
import { hostname } from 'node:os';
import path from 'node:path';
import { makeGrpcClient } from '../client/common/channels.js';
import { LevelDbProvider, TableCheck } from '../core/state-store/index.js';
import { Links, type MakeLinks } from '../core/transport/index.js';
import { makeLogger } from '../lib/platform/pino-logger.js';
import { nodeEnvironmentParts } from '../lib/platform/node-environment.js';
import { PromMetrics } from '../lib/platform/prom-metrics.js';
import { ServerZstd } from '../lib/zstd/server-zstd.js';
import { formatAddress } from '../lib/platform/listen.js';
import { loadS3 } from '../core/object-store/index.js';
import { packageVersion, programFile } from '../lib/platform/package-files.js';
import { monitoringServer } from './monitoring-server.js';
import { ReplayReporter } from './replay-reporter.js';
import { GrpcServer } from '../services/protocols/grpc/grpc-server.js';
import { ArchiveService } from '../services/export/archive/archive-service.js';
import { nodeSearch } from '../services/erasure/search/node-search.js';
import type { AlertPorts } from '../services/alerts/alerts.js';
import { alertPortsOf, exportPortsOf, kafkaCluster } from './service-ports.js';
import { BatchVerifier } from '../services/ingest/batch-verifier.js';
import { Listeners, type ListenersParts } from './listeners.js';
import { NodeLogTopic } from './log-topic.js';
import { MajorityClock, type MemberEnvironment } from '../server/cluster/for-node.js';
import { NodeServer } from './node-server.js';
import { connectRepository } from './snapshots.js';
import { NodeSecurity } from '../server/auth/node-security.js';
import { WorkerPool } from '../lib/platform/worker-pool.js';
import { startSearch, workerSegmentCodec } from '../services/query/for-node.js';
import { SqlService } from '../services/sql/sql-service.js';
import { opened } from './opened.js';
import { StopSequence } from './stop-sequence.js';
import type { GrpcHandler } from '../services/protocols/grpc/handlers.js';
import type { OwnLog } from '../lib/own-logs/own-log.js';
import type { Sink } from '../services/ingest/sink.js';
import type { SqlEngine } from '../services/sql/common/sql.js';
import type { Environment } from '../lib/base/ports/environment.js';
import type { Logger } from '../lib/base/ports/logger.js';
import type { Configuration, ListenerName } from '../server/config/index.js';
import type { NodeIdentity } from '../server/cluster/index.js';
import type { Api } from '../server/api/index.js';

export interface StartOptions {
  /** The default logger writes to standard error. */
  readonly logger?: Logger;
  /** The log that `logger` writes to. The node reports its drops, and stores it in its topic. */
  readonly log?: OwnLog;
  /** Handles a fatal error, such as a WAL failure. By default the process exits with code 1. */
  readonly onFatal?: (error: Error) => void;
  /** Tests use this to replace parts of the environment. */
  readonly environment?: Partial<Environment>;
  /** A local cluster uses this to supply peer connections that can be cut. */
  readonly makeLinks?: MakeLinks;
}

export interface RunningNode {
  /** The API for callers in this process. */
  readonly api: Api;
  readonly sink: Sink;
  readonly sql: SqlEngine;
  readonly addresses: Partial<Record<ListenerName, string>> & {
    /** The `HOST:PORT` of the gRPC listener. */
    readonly grpc: string;
    /** The `http://HOST:PORT` of metrics and health checks. */
    readonly http: string;
    /** The `HOST:PORT` at which peers reach the node. It is empty if nothing listens, or if any free port was chosen. */
    readonly links: string;
    /** The addresses that the node advertises to clients. */
    readonly advertised: readonly string[];
  };
  readonly name: string;
  readonly version: string;
  readonly identity: NodeIdentity;
  readonly clusterId: string;
  /** The absolute path of the data directory. */
  readonly dataDirectory: string;
  readonly isNewDirectory: boolean;
  /** The total duration of the start. */
  readonly startMs: number;
  readonly replayedEntries: number;
  /** Reports NOT_SERVING, refuses new calls and ends tails. Resolves when the calls in flight have finished. */
  drain(): Promise<void>;
  /** Drains, flushes, closes, and releases the data directory. */
  stop(): Promise<void>;
}

const version = packageVersion();

export function nodeNameOf({ nodeName, nodeId }: Configuration): string {
  return nodeName === '' ? `node-${nodeId}` : nodeName;
}

/**
 * Starts a node: lock, identity, partitions, listeners, health SERVING. What was started is stopped again when a later
 * step fails.
 *
 * @throws LogboomError CONFIGURATION_INVALID, DATA_DIRECTORY_LOCKED, DATA_DIRECTORY_MISMATCH, WAL_CORRUPT,
 * STATE_STORE_CORRUPT, ADDRESS_IN_USE
 */
export async function startNode(configuration: Configuration, options: StartOptions = {}): Promise<RunningNode> {
  const node = new NodeProcess(configuration, options);
  try {
    await node.start();
    return node;
  } catch (error) {
    await node.abandon();
    throw error;
  }
}

const indexHeapBytesMin = 512 * 2 ** 20;
const indexTimeoutMsMin = 10 * 60_000;

class NodeProcess implements RunningNode {
  readonly version = version;
  readonly name: string;
  readonly dataDirectory: string;
  addresses: RunningNode['addresses'] = { grpc: '', http: '', links: '', advertised: [] };
  startMs = 0;
  readonly #configuration: Configuration;
  readonly #options: StartOptions;
  readonly #environment: MemberEnvironment;
  readonly #metrics: PromMetrics;
  readonly #verifier: BatchVerifier;
  readonly #compressor = new ServerZstd();
  readonly #replay: ReplayReporter;
  readonly #stops: StopSequence;
  readonly #queryWorkers: WorkerPool;
  readonly #indexWorkers: WorkerPool;
  readonly #sealedWorkers: WorkerPool;
  #server: NodeServer | undefined;
  #listeners: Listeners | undefined;
  #draining: Promise<void> | undefined;
  #stopping: Promise<void> | undefined;

  constructor(configuration: Configuration, options: StartOptions) {
    this.#configuration = configuration;
    this.#options = options;
    this.name = nodeNameOf(configuration);
    this.dataDirectory = path.resolve(configuration.dataDir);
    this.#metrics = new PromMetrics();
    const logger = options.logger ?? makeLogger(configuration.log);
    this.#environment = {
      ...nodeEnvironmentParts,
      compressor: this.#compressor,
      metrics: this.#metrics,
      logger: logger.child({ node: this.name }),
      ...options.environment,
      clock: new MajorityClock(options.environment?.clock ?? nodeEnvironmentParts.clock),
    };
    if (options.log) this.#countDrops(options.log);
    this.#stops = new StopSequence(this.#environment.logger);
    this.#verifier = new BatchVerifier(configuration.workers, this.#environment.logger);
    this.#replay = new ReplayReporter(this.#environment);
    const { threads, heapBytes, timeoutMs } = configuration.query;
    this.#queryWorkers = new WorkerPool({
      module: programFile('query-worker'),
      inProcesses: true,
      wording: { section: 'query', advice: 'narrow the query' },
      logger: this.#environment.logger,
      threads,
      heapBytes,
      timeoutMs,
      // A new process takes longer to load and to warm up than most queries take, and a person waits for it.
      idleMs: 30 * 60_000,
    });
    this.#indexWorkers = new WorkerPool({
      module: programFile('index-worker'),
      wording: { section: 'query', advice: 'lower query.blockBytes' },
      logger: this.#environment.logger,
      threads,
      // Builds come with appends, for which the main thread needs a core.
      sparesCore: true,
      // A build is no query: limits that are set low to tame queries must not stop it.
      heapBytes: Math.max(heapBytes, indexHeapBytesMin),
      timeoutMs: Math.max(timeoutMs, indexTimeoutMsMin),
      // Nobody waits for a build, so only a backlog is worth the memory of another.
      burstMs: 5000,
      // A shard of a busy topic fills a segment every few minutes, and a new thread would compile everything again for each.
      idleMs: 5 * 60_000,
    });
    this.#sealedWorkers = new WorkerPool({
      module: programFile('sealed-worker'),
      wording: { section: 'query', advice: 'read less at a time' },
      logger: this.#environment.logger,
      // The single thread caches decoded data for the next read.
      threads: 1,
      heapBytes: indexHeapBytesMin,
      timeoutMs: indexTimeoutMsMin,
    });
  }

  get api(): Api {
    return this.#started.api;
  }

  get sql(): SqlEngine {
    return this.#started.sql;
  }

  get sink(): Sink {
    return opened(this.#listeners).parts.sink;
  }

  get identity(): NodeIdentity {
    return this.#started.storage.directory.identity;
  }

  get clusterId(): string {
    return this.#started.clusterId;
  }

  get isNewDirectory(): boolean {
    return this.#started.storage.directory.isNew;
  }

  get replayedEntries(): number {
    return this.#replay.entries;
  }

  async start(): Promise<void> {
    const { clock, logger } = this.#environment;
    const startedMs = clock.monotonicMs();
    this.#stops.push(
      () => this.#metrics.close(),
      () => this.#compressor.stop(),
      () => this.#verifier.stop(),
      () => this.#queryWorkers.stop(),
      () => this.#indexWorkers.stop(),
      () => this.#sealedWorkers.stop(),
    );
    // Security comes first, so that an unusable certificate is reported before anything is created.
    const security = await NodeSecurity.open(this.#environment, this.#configuration);
    security.run();
    this.#stops.push(() => security.stop());
    // Loading the SDK blocks this thread for long enough to cost an election later, on a busy machine.
    if (this.#configuration.export.allowedLocations.some((location) => /^s3:/i.test(location))) await loadS3();
    const alertPorts = await alertPortsOf(
      this.#configuration,
      this.#queryWorkers,
      () => this.#listeners?.addresses.api,
      () => this.clusterId,
    );
    const server = this.#makeServer(security, alertPorts);
    this.#server = server;
    this.#stops.push(() => server.stop());
    const grpc = await server.start();
    this.#replay.finish();
    await this.#startLogTopic();
    this.addresses = {
      ...this.addresses,
      ...opened(this.#listeners).addresses,
      grpc,
      links: server.linkAddress,
      advertised: server.advertisedAddresses,
    };
    this.startMs = clock.monotonicMs() - startedMs;
    logger.info('the node serves', {
      grpc: this.addresses.grpc,
      http: this.addresses.http,
      ...opened(this.#listeners).addresses,
      dataDirectory: this.dataDirectory,
      version,
      clusterId: this.clusterId,
      startMs: Math.round(this.startMs),
      replayedEntries: this.replayedEntries,
    });
  }

  /** Releases the resources of a failed start. Nothing was acknowledged, so nothing is drained. */
  async abandon(): Promise<void> {
    // Errors here were logged, and must not hide why the start failed.
    await this.#stops.run().catch(() => {});
  }

  drain(): Promise<void> {
    this.#draining ??= this.#runDrain();
    return this.#draining;
  }

  stop(): Promise<void> {
    this.#stopping ??= this.#runStop();
    return this.#stopping;
  }

  get #started(): NodeServer {
    return opened(this.#server);
  }

  #makeServer(security: NodeSecurity, alertPorts: AlertPorts): NodeServer {
    const environment = this.#environment;
    const configuration = this.#configuration;
    return new NodeServer({
      environment,
      configuration,
      security,
      makeLinks: this.#options.makeLinks ?? ((...parts) => new Links(...parts)),
      makeGrpcServer: (parts) => new GrpcServer(parts),
      makeGrpcClient,
      storeProvider: new LevelDbProvider(environment, new TableCheck(environment)),
      segmentCodec: workerSegmentCodec({ builders: this.#indexWorkers, readers: this.#sealedWorkers }),
      connectRepository: (clusterId, pin) => connectRepository(environment, configuration, clusterId, pin),
      dataDirectory: this.dataDirectory,
      holder: { pid: process.pid, hostname: hostname() },
      name: this.name,
      version,
      memoryRssBytes: () => process.memoryUsage.rss(),
      onDirectory: () => this.#startHttp(),
      verifyInWorker: this.#verifier.verify,
      checkPipelines: (given, signal) => this.#queryWorkers.run({ name: 'check-pipelines' }, given, [], signal),
      ruleWorkers: {
        check: (given, signal) => this.#queryWorkers.run({ name: 'check-rule-sets' }, given, [], signal),
        mask: (job) =>
          opened(this.#listeners).parts.workers.run({ name: 'mask' }, job, [job.batch.payload.buffer as ArrayBuffer]),
      },
      startSearch: (parts) => startSearch({ ...parts, workers: this.#queryWorkers }, this.#indexWorkers),
      exportPorts: exportPortsOf(environment, this.#queryWorkers),
      alertPorts,
      nameTopics: (texts, signal) => this.#queryWorkers.run({ name: 'named-topics' }, texts, [], signal),
      erasureSearch: (parts, pass) => nodeSearch({ ...parts, workers: this.#queryWorkers }, pass),
      startArchives: (parts) => new ArchiveService({ ...parts, workers: this.#queryWorkers }),
      startSql: (parts, { index, peers }) => new SqlService({ ...parts, workers: this.#queryWorkers }, index, peers),
      onApi: () => this.#startListeners(security),
      onReplay: (progress) => this.#replay.report(progress),
      onFatal: (error, what) => this.#onFatal(error, what),
    });
  }

  async #startHttp(): Promise<void> {
    const { port, httpHost, httpPort } = this.#configuration;
    const { logger } = this.#environment;
    const http = monitoringServer({
      host: httpHost,
      port: httpPort ?? (port === 0 ? 0 : port + 1),
      health: this.#started.health,
      logger,
      metricsText: () => this.#metrics.text(),
    });
    const address = `http://${formatAddress(httpHost, await http.run())}`;
    this.#stops.push(() => http.stop());
    this.addresses = { ...this.addresses, http: address };
    logger.info('the node starts', { http: address, version });
  }

  async #startListeners(security: NodeSecurity): Promise<GrpcHandler[]> {
    const server = this.#started;
    const tls = security.serverTlsOptions && {
      options: () => opened(security.serverTlsOptions),
      onRenewal: (callback: () => void) => security.onGrpcRenewal(callback),
    };
    const listeners = new Listeners({
      environment: this.#environment,
      configuration: this.#configuration,
      api: server.api,
      ingestApi: server.ingestApi,
      rules: server.ingestRules,
      pass: server.pass,
      groups: server.groups.external,
      sql: server.sql,
      queryWorkers: this.#queryWorkers,
      authenticator: security.authenticator,
      signIn: await this.#signInFlow(),
      tls,
      isReady: () => server.health.readiness.healthy,
      featureLevel: () => opened(server.storage.member).view.featureLevel,
      isSingleNode: () => opened(server.storage.member).view.isSingleNode,
      cluster: kafkaCluster(opened(server.storage.member), this.#environment.crc32),
      version,
    });
    this.#listeners = listeners;
    this.#stops.push(() => listeners.stop());
    await listeners.run();
    return listeners.grpcHandlers();
  }

  async #signInFlow(): Promise<ListenersParts['signIn']> {
    const settings = this.#configuration.oidc;
    if (settings.issuer === '') return undefined;
    const { SignInFlow } = await import('../services/access/sign-in/flow.js');
    const { signIns, audit } = this.#started;
    return new SignInFlow({ environment: this.#environment, settings, signIns, audit });
  }

  #countDrops(log: OwnLog): void {
    const dropped = this.#metrics.counter(
      'logboom_log_dropped_lines_total',
      "Lines of the node's own log that were dropped because the file or the topic did not keep up, by destination.",
    );
    for (const [destination, lines] of log.dropped) dropped.add(lines, { destination });
    log.onDrop = (destination) => dropped.add(1, { destination });
  }

  async #startLogTopic(): Promise<void> {
    const topic = this.#options.log?.topic;
    if (topic === undefined) return;
    const store = new NodeLogTopic(opened(this.#listeners).parts, this.name);
    await store.identity.run();
    this.#stops.push(() => store.identity.stop());
    topic.start(store);
  }

  async #runDrain(): Promise<void> {
    this.#started.health.setPhase('draining');
    if (this.#options.log?.topic) await this.#options.log.topic.stop();
    await this.#listeners?.drain();
    await this.#started.drain();
  }

  async #runStop(): Promise<void> {
    await this.drain();
    await this.#stops.run();
    this.#environment.logger.info('the node has stopped', { dataDirectory: this.dataDirectory });
  }

  #onFatal(error: Error, what: string): void {
    this.#environment.logger.error(what, { error });
    if (this.#options.onFatal) this.#options.onFatal(error);
    else process.exit(1);
  }
}
