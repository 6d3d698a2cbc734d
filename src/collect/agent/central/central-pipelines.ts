/** The agent's side of central configuration: sends heartbeats, and runs the last good version of each pipeline of its group. */
import { setTimeout as delay } from 'node:timers/promises';
import { backoffMs, withJitter } from '../../../lib/async/backoff.js';
import { messageOf } from '../../../lib/base/errors.js';
import type { Logger } from '../../../lib/base/ports/logger.js';
import { Semaphore } from '../../../lib/async/semaphore.js';
import type { HeartbeatAnswer, LogboomClient } from '../../../client/index.js';
import type { PipelineSpec } from '../../../server/pipelines/pipeline.js';
import { redactionOf } from '../../../server/pipelines/redaction.js';
import { parsePipeline } from '../../../server/pipelines/schema.js';
import { Problem } from '../../../lib/base/problem.js';
import { SavedPipelines, type Version } from './saved-pipelines.js';

export interface CentralParts {
  readonly client: Pick<LogboomClient, 'agents'>;
  readonly logger: Logger;
  readonly stateDirectory: string;
  readonly group: string;
  readonly agent: { readonly id: string; readonly host: string; readonly version: string };
  /**
   * Starts a pipeline, or replaces the one of that name. If this throws, the previous version keeps running. Calls
   * never overlap.
   */
  run(pipeline: PipelineSpec): Promise<void>;
  stop(name: string): Promise<void>;
  /** Returns the progress to send with the next heartbeat. */
  progress?(): { readonly sourceCount: number; readonly lagBytes: number; readonly problem: string };
  /** The long-poll timeout of a heartbeat. A failed version is retried at the same interval. */
  readonly waitMs?: number;
}

export interface CentralPipelineStatus {
  readonly name: string;
  /** The running version, or 0 if none runs. */
  readonly version: number;
  /** The version that failed to start, or 0 if none did. */
  readonly failedVersion: number;
  readonly error: string;
}

export interface CentralStatus {
  readonly group: string;
  /** The reason why the running pipelines may differ from the cluster's. */
  readonly problem?: string | undefined;
  readonly pipelines: readonly CentralPipelineStatus[];
}

interface Slot {
  wanted: Version;
  /** The newest version that ever started on this agent. This version stays saved even while it cannot run. */
  good?: Version | undefined;
  running?: Version | undefined;
  /** The reason why `wanted` does not run. */
  error?: string | undefined;
}

const retryLimits = { minMs: 250, maxMs: 5000 };
/** The server accepts no longer error texts. */
const errorLengthMax = 500;

export class CentralPipelines {
  readonly #parts: CentralParts;
  readonly #saved: SavedPipelines;
  readonly #slots = new Map<string, Slot>();
  /** The epoch of the cluster that the pipelines are from. */
  #epoch = 0;
  #tag = '';
  readonly #problems: Readonly<Record<'server' | 'cluster' | 'disk', Problem>>;
  /** Aborts the pending heartbeat and the pause after it. */
  #round = new AbortController();
  #isClosed = false;
  #beating: Promise<void> | undefined;
  readonly #changes = new Semaphore(1);

  constructor(parts: CentralParts) {
    this.#parts = parts;
    this.#saved = new SavedPipelines(parts.stateDirectory, parts.group, parts.logger);
    const problem = (begins: string, ends: string): Problem =>
      new Problem(parts.logger, { begins, ends }, { group: parts.group });
    this.#problems = {
      server: problem('heartbeats fail', 'heartbeats succeed again'),
      cluster: problem('the cluster does not know the group', 'the cluster knows the group'),
      disk: problem('the central pipelines cannot be saved', 'the central pipelines are saved again'),
    };
  }

  /** Resolves when the saved pipelines run, without waiting for the server. */
  async start(): Promise<void> {
    await this.#change(async () => {
      const { epoch, pipelines } = await this.#saved.read();
      this.#epoch = epoch;
      for (const saved of pipelines) this.#slots.set(saved.name, { wanted: saved, good: saved });
    });
    this.#beating = this.#beat();
  }

  /** Restarts every pipeline after a reload of the agent's configuration, and stops those that are no longer allowed. */
  async retry(): Promise<void> {
    await this.#change(async () => {
      for (const slot of this.#slots.values()) {
        if (slot.running === undefined || (await this.#tryToRun(slot, slot.running)) === undefined) continue;
        await this.#parts.stop(slot.running.name);
        slot.running = undefined;
      }
    });
    this.#round.abort();
  }

  status(): CentralStatus {
    const { server, cluster, disk } = this.#problems;
    const pipelines = [...this.#slots].map(([name, { wanted, running, error }]) => ({
      name,
      version: running?.version ?? 0,
      failedVersion: error === undefined ? 0 : wanted.version,
      error: error?.slice(0, errorLengthMax) ?? '',
    }));
    return { group: this.#parts.group, problem: server.text ?? cluster.text ?? disk.text, pipelines };
  }

  /** Leaves the pipelines running. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#round.abort();
    await this.#beating;
    await this.#changes.drained();
  }

  async #beat(): Promise<void> {
    const { client, group, agent, waitMs = 20_000 } = this.#parts;
    const sender = { group, id: agent.id, host: agent.host, programVersion: agent.version, redacts: true };
    for (let failures = 0; !this.#isClosed;) {
      this.#round = new AbortController();
      const { signal } = this.#round;
      const tag = this.#tag;
      try {
        // After a failure the heartbeat does not long-poll, so that the problem is cleared as soon as it ends.
        const heartbeat = { ...sender, tag, pipelines: this.status().pipelines, waitMs: failures > 0 ? 0 : waitMs };
        const current = this.#parts.progress?.();
        const progress = current && { ...current, problem: current.problem.slice(0, errorLengthMax) };
        const response = await client.agents.heartbeat({ ...heartbeat, progress }, { signal });
        await this.#change(() => (response.tag === tag ? undefined : this.#accept(response)));
        failures = 0;
        this.#problems.server.clear();
      } catch (error) {
        if (signal.aborted) continue;
        failures += 1;
        this.#problems.server.set(`the heartbeat failed: ${messageOf(error)}`);
      }
      // The result of a change is reported immediately.
      if (this.#tag !== tag) continue;
      await delay(withJitter(backoffMs(retryLimits, failures), Math.random()), undefined, { signal }).catch(() => {});
    }
  }

  async #accept({ tag, epoch, groupKnown, pipelines }: HeartbeatAnswer): Promise<void> {
    // A wrong address, or a restore from before the group's first pipeline, must not stop all collection.
    const isOtherCluster = !groupKnown && epoch !== this.#epoch && this.#slots.size > 0;
    const kept =
      'this cluster has never had a pipeline of the group; pipelines from another cluster, or from before a restore, keep running';
    if (isOtherCluster) this.#problems.cluster.set(kept);
    else {
      this.#problems.cluster.clear();
      this.#epoch = epoch;
      const names = new Set(pipelines.map(({ name }) => name));
      for (const [name, { running }] of this.#slots) {
        if (names.has(name)) continue;
        if (running !== undefined) await this.#parts.stop(name);
        this.#slots.delete(name);
        this.#parts.logger.info('central pipeline removed', { pipeline: name });
      }
      for (const { name, version, definition } of pipelines) {
        const slot = this.#slots.get(name);
        const error = slot?.wanted.version === version ? slot.error : undefined;
        this.#slots.set(name, { ...slot, wanted: { name, version, definition }, error });
      }
    }
    this.#tag = tag;
  }

  /** Runs `edit` when no other change is in progress, then starts the wanted versions and saves the good ones. */
  #change(edit: () => Promise<void> | undefined): Promise<void> {
    return this.#changes.run(async () => {
      if (this.#isClosed) return;
      await edit();
      for (const slot of this.#slots.values()) await this.#reconcile(slot);
      const pipelines = [...this.#slots.values()].flatMap(({ good }) => good ?? []);
      await this.#saved.write({ epoch: this.#epoch, pipelines }).then(
        () => this.#problems.disk.clear(),
        (error: unknown) => this.#problems.disk.set(`the central pipelines cannot be saved: ${messageOf(error)}`),
      );
    });
  }

  async #reconcile(slot: Slot): Promise<void> {
    const { wanted, good } = slot;
    const fields = { pipeline: wanted.name, version: wanted.version };
    const isRunning = slot.running?.definition === wanted.definition;
    const error = isRunning ? undefined : await this.#tryToRun(slot, wanted);
    if (error === undefined) {
      if (!isRunning) this.#parts.logger.info('central pipeline started', fields);
      slot.running = slot.good = wanted;
    } else {
      if (error !== slot.error) this.#parts.logger.warn('a central pipeline cannot run', { ...fields, cause: error });
      const redaction = redactionOf(wanted.definition);
      // An earlier version would send data that this version is meant to redact.
      if (good !== undefined && redaction !== undefined && redaction !== redactionOf(good.definition)) {
        if (slot.running !== undefined) await this.#parts.stop(wanted.name);
        slot.running = slot.good = undefined;
      } else if (slot.running === undefined && good !== undefined && good.definition !== wanted.definition) {
        await this.#tryToRun(slot, good);
      }
    }
    slot.error = error;
  }

  /** Returns the error message if the version cannot run. */
  async #tryToRun(slot: Slot, version: Version): Promise<string | undefined> {
    try {
      // The server is not trusted. Without a local directory as an argument, the parser refuses pipelines that load a
      // module.
      const pipeline = parsePipeline(JSON.parse(version.definition));
      if (pipeline.name !== version.name) return `its definition has another name, ${pipeline.name}`;
      await this.#parts.run(pipeline);
      slot.running = version;
      return undefined;
    } catch (error) {
      return messageOf(error);
    }
  }
}
