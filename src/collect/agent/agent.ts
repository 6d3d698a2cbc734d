/** Runs an agent: assembles its parts, applies configuration changes to them, and stops them in order. */
import { mkdir } from 'node:fs/promises';
import { hostname } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { isLogboomError, LogboomError } from '../../lib/base/errors.js';
import type { Logger } from '../../lib/base/ports/logger.js';
import type { LogboomClient } from '../../client/client.js';
import { agentLogTopic } from '../../lib/base/shards.js';
import { levelAndTimeOf, type TopicStore } from '../../lib/own-logs/log-topic.js';
import type { OwnLog } from '../../lib/own-logs/own-log.js';
import { CentralPipelines } from './central/central-pipelines.js';
import { Collectors } from './collectors.js';
import { needingRestart, type AgentSettings } from './config/settings.js';
import type { AgentConfiguration } from './config/configuration.js';
import { AgentDelivery } from './delivery/delivery.js';
import { serverOf } from './delivery/server.js';
import type { DeliveryStatus } from './delivery/status.js';
import { keepIdentity, loadIdentity } from './identity.js';
import { stateFilesIn } from './common/state-files.js';
import { RunningPipelines } from './running-pipelines.js';
import { StatusSocket } from './status/status-socket.js';
import { progressOf, type AgentStatus, type StatusReport } from './status/status.js';

export interface AgentOptions {
  readonly configuration: AgentConfiguration;
  /** The settings that `configuration` loaded at startup. */
  readonly settings: AgentSettings;
  readonly client: LogboomClient;
  /** The server's address, for messages. */
  readonly address: string;
  readonly logger: Logger;
  /** The log that `logger` writes to. The agent reports its drops, and stores it in its topic. */
  readonly log?: OwnLog;
  /** The version of this program. */
  readonly version: string;
  /** Stops the agent. */
  readonly signal: AbortSignal;
  /** Whether a reload was requested since the last call. */
  readonly takeReloadRequest: () => boolean;
}

const tickMs = 500;
const retryMs = 15_000;
const probeDeadlineMs = 2000;

/**
 * Runs until the signal aborts. The server need not be reachable.
 *
 * @throws LogboomError CONFIGURATION_INVALID or STATE_DIRECTORY_LOCKED, or a fatal error of delivery
 */
export async function runAgent(options: AgentOptions): Promise<void> {
  const agent = new Agent(options);
  try {
    await agent.run();
  } finally {
    await agent.close();
  }
  options.logger.info('agent stopped');
}

class Agent {
  readonly #options: AgentOptions;
  readonly #directory: string;
  readonly #failed = new AbortController();
  /** The closers run in reverse order. */
  readonly #closers: (() => unknown)[] = [];
  #central: CentralPipelines | undefined;
  #socket: StatusSocket | undefined;
  #status: (() => AgentStatus) | undefined;
  #configurationProblem: string | undefined;
  #directoryProblem: string | undefined;

  constructor(options: AgentOptions) {
    this.#options = options;
    this.#directory = options.settings.stateDir;
  }

  async run(): Promise<void> {
    const { configuration, takeReloadRequest } = this.#options;
    const { pipelines, identity } = await this.#start();
    const stop = AbortSignal.any([this.#options.signal, this.#failed.signal]);
    let retriedMs = performance.now();
    while (await sleep(tickMs, true, { signal: stop }).catch(() => false)) {
      if (takeReloadRequest() || (await configuration.hasChanged())) await this.#reload(pipelines);
      if (!this.#socket?.isInPlace) await this.#reclaimDirectory(identity);
      if (performance.now() - retriedMs < retryMs) continue;
      await pipelines.retry();
      retriedMs = performance.now();
    }
    this.#failed.signal.throwIfAborted();
  }

  async close(): Promise<void> {
    for (const close of this.#closers.reverse())
      try {
        await close();
      } catch (error) {
        this.#options.logger.warn('an agent component did not stop cleanly', { error });
      }
    await this.#socket?.close();
  }

  async #start(): Promise<{ pipelines: RunningPipelines; identity: string }> {
    const { settings, configuration, client, address, logger, log, version } = this.#options;
    const { name = hostname(), group, limits } = settings;
    const stateDirectory = this.#directory;
    const identity = await this.#inDirectory(async () => {
      await this.#lock();
      return loadIdentity(stateDirectory, name);
    });
    logger.info('agent starts', { name, identity, group, address, stateDir: stateDirectory });
    log?.topic?.start(agentLogStore(client, name));
    this.#closers.push(() => log?.topic?.stop());

    const labels = { host: name, ...settings.labels };
    const delivery = await AgentDelivery.open({
      server: serverOf(client),
      stateDirectory,
      identity,
      labels,
      logger,
      bandwidthBytesPerSecond: limits.bandwidth,
      cpuShare: limits.cpu,
      onFatal: (error) => this.#failed.abort(error),
    });
    const stateFiles = stateFilesIn(stateDirectory);
    // The other labels reach records through the pipelines, where a reload can change them.
    const collectors = new Collectors({ registry: delivery, logger, labels: { host: name }, stateFiles }, settings);
    const { signal } = this.#options;
    if (signal.aborted) collectors.interrupt();
    signal.addEventListener('abort', () => collectors.interrupt());
    const pipelines = new RunningPipelines(collectors, logger, stateFiles);
    this.#closers.push(
      () => collectors.close(),
      () => delivery.close(),
      () => collectors.closeListeners(),
      () => pipelines.close(),
    );
    const about = { name, identity, group, pid: process.pid, startedMs: Date.now(), configFile: configuration.file };
    const status = (): AgentStatus => ({
      ...about,
      pipelines: pipelines.status(),
      problems: [...this.#problems(), ...collectors.problems()],
      ...withoutBookkeeping(delivery.status()),
    });
    this.#status = status;
    if (settings.metrics !== undefined) {
      const { listenForMetrics } = await import('./status/metrics-listener.js');
      const listener = await listenForMetrics(settings.metrics, status, logger, log?.dropped);
      this.#closers.push(() => listener.close());
      logger.info('serving metrics', { url: `http://${listener.address}/metrics` });
    }

    await pipelines.setLocal(settings);
    const local = pipelines.status();
    if (group === undefined && local.every(({ problem }) => problem !== undefined))
      throw new LogboomError('CONFIGURATION_INVALID', `pipeline ${local[0]?.name}: ${local[0]?.problem}`);
    if (group !== undefined) {
      const central = new CentralPipelines({
        ...{ client, logger, stateDirectory, group },
        agent: { id: identity, host: name, version },
        run: (pipeline) => pipelines.runCentral(pipeline),
        stop: (pipeline) => pipelines.stopCentral(pipeline),
        // The agent's own problems are left out, because a heartbeat that arrives must not say that heartbeats fail.
        progress: () => progressOf({ ...status(), problems: collectors.problems() }),
      });
      this.#central = central;
      this.#closers.push(() => central.close());
      if (settings.allowedPaths.length === 0)
        logger.warn('central pipelines may read nothing until allowedPaths or --allow-path is set');
      await central.start();
    }
    return { pipelines, identity };
  }

  #problems(): string[] {
    const { problem, pipelines = [] } = this.#central?.status() ?? {};
    const failed = pipelines
      .filter(({ failedVersion }) => failedVersion > 0)
      .map(({ name, failedVersion, error }) => `version ${failedVersion} of pipeline ${name} cannot run: ${error}`);
    return [this.#configurationProblem, this.#directoryProblem, problem, ...failed].filter(
      (each) => each !== undefined,
    );
  }

  async #lock(): Promise<void> {
    // Checkpoints hold unfinished records, so the directory is as private as the logs may be.
    await mkdir(this.#directory, { recursive: true, mode: 0o700 });
    this.#socket = await StatusSocket.lock(this.#directory, () => this.#report());
  }

  async #inDirectory<Result>(action: () => Promise<Result>): Promise<Result> {
    try {
      return await action();
    } catch (cause) {
      if (isLogboomError(cause)) throw cause;
      const problem = `the state directory ${this.#directory} cannot be used (${(cause as Error).message})`;
      const advice = 'give --state-dir a directory on a local file system that this user can write';
      throw new LogboomError('CONFIGURATION_INVALID', `${problem}; ${advice}`, { cause });
    }
  }

  /**
   * Re-creates a deleted state directory. The positions are on the server, so only the lock and the identity are
   * needed.
   */
  async #reclaimDirectory(identity: string): Promise<void> {
    await this.#socket?.close();
    this.#socket = undefined;
    try {
      await this.#inDirectory(() => this.#lock().then(() => keepIdentity(this.#directory, identity)));
      this.#directoryProblem = undefined;
      this.#options.logger.warn('the state directory was deleted; re-creating it');
    } catch (error) {
      if (isLogboomError(error, 'STATE_DIRECTORY_LOCKED')) throw error;
      const problem = (error as Error).message;
      if (this.#directoryProblem === undefined) this.#options.logger.error('the state directory is gone', { problem });
      this.#directoryProblem = problem;
    }
  }

  async #reload(pipelines: RunningPipelines): Promise<void> {
    const { configuration, settings: running, logger } = this.#options;
    try {
      const next = await configuration.loadRunnable();
      await pipelines.setLocal({
        ...running,
        pipelines: next.pipelines,
        labels: next.labels,
        allowedPaths: next.allowedPaths,
      });
      await this.#central?.retry();
      logger.info('configuration reloaded');
      const settings = needingRestart(running, next).join(', ');
      if (settings) logger.warn('some changed settings take effect only after a restart', { settings });
      this.#configurationProblem = settings ? `restart the agent to change ${settings}` : undefined;
    } catch (error) {
      const problem = (error as Error).message;
      logger.error('configuration rejected; the last good one stays in effect', { problem });
      this.#configurationProblem = `the last good configuration runs, because this one is refused: ${problem}`;
    }
  }

  /** An idle agent makes no calls, so the report must probe the server. */
  async #report(): Promise<StatusReport> {
    const { client, address } = this.#options;
    const problem = await client.cluster.describe({ deadlineMs: probeDeadlineMs, ownView: true }).then(
      () => undefined,
      (error: Error) => error.message,
    );
    if (!this.#status) throw new Error('the agent is starting');
    return { ...this.#status(), server: { address, problem } };
  }
}

/** A collector keeps state of its own on the server through sources that have no labels and no records. */
function withoutBookkeeping(status: DeliveryStatus): DeliveryStatus {
  return { ...status, sources: status.sources.filter(({ labels }) => Object.keys(labels).length > 0) };
}

/** Writes the agent's own log to its topic. The client has no logger, and this bypasses delivery, so it causes no lines. */
function agentLogStore(client: LogboomClient, host: string): TopicStore {
  return {
    async store(lines, signal) {
      const records = lines.map((line) => {
        const { level, timeNanos } = levelAndTimeOf(line);
        return { value: line.slice(0, -1), timestampNanos: timeNanos, attributes: { level } };
      });
      await client.topics.ensure(agentLogTopic, { signal });
      await client.append(agentLogTopic, records, { labels: { host }, signal });
    },
  };
}
