/** Central configuration of agents: `client.pipelines` and `client.agents`. */
import { systemStreams } from '../../lib/base/shards.js';
import type { Init } from '../../lib/proto/codec.js';
import type * as messages from '../../lib/proto/generated/logboom/v1/agents.js';
import { methods } from '../../lib/proto/methods.js';
import { ClientError } from '../common/errors.js';
import type { CallOptions, Connection } from '../routing/connection.js';
import { tableCall, type TableCall } from './table-calls.js';

/** A pipeline as it is written in a file (docs/send/agent.md), with the groups whose agents are to run it. */
export interface PipelineDefinition {
  readonly name: string;
  readonly groups: readonly string[];
  readonly [field: string]: unknown;
}

export interface PipelineInfo {
  readonly name: string;
  readonly version: number;
  readonly groups: readonly string[];
  /** The definition in the form that `apply` takes, or undefined if this version is a deletion. */
  readonly definition: PipelineDefinition | undefined;
  readonly deleted: boolean;
  readonly timeMs: number;
  /** The name of the token that made this version; empty without tokens. */
  readonly author: string;
  /** The version that a rollback repeats. */
  readonly copyOf: number | undefined;
}

/** The newest version after a call, and whether the call made it. */
export type PipelineChange = PipelineInfo & { readonly changed: boolean };

export type AgentInfo = messages.Agent;
export type Heartbeat = Init<messages.HeartbeatRequest>;
export type HeartbeatAnswer = messages.HeartbeatResponse;

export class Pipelines {
  readonly #call: TableCall;

  constructor(connection: Connection) {
    this.#call = pipelinesCall(connection);
  }

  /**
   * Stores all of the pipelines or none. A pipeline that equals its newest version gets no new version.
   *
   * @throws LogboomError CONFIGURATION_INVALID, which names the field; PIPELINE_LIMIT_REACHED
   */
  async apply(
    definitions: readonly PipelineDefinition[],
    options: CallOptions & { readonly dryRun?: boolean | undefined } = {},
  ): Promise<PipelineChange[]> {
    const pipelines = definitions.map(({ groups, ...rest }) => ({ groups, definition: JSON.stringify(rest) }));
    const request = { pipelines, dryRun: options.dryRun };
    return (await this.#call(methods.ApplyPipelines, request, options)).changes.map(changeOf);
  }

  /** Returns the newest version of each pipeline that is not deleted, sorted by name. */
  async list(options: CallOptions & { readonly group?: string | undefined } = {}): Promise<PipelineInfo[]> {
    const { pipelines } = await this.#call(methods.ListPipelines, { group: options.group }, options);
    return pipelines.map(infoOf);
  }

  /**
   * Returns the retained versions, newest first, even if the pipeline is deleted. @throws LogboomError
   * PIPELINE_NOT_FOUND
   */
  async history(name: string, options: CallOptions = {}): Promise<PipelineInfo[]> {
    return (await this.#call(methods.GetPipeline, { name }, options)).versions.map(infoOf);
  }

  /** Returns the deletion, which is a version and can be rolled back. @throws LogboomError PIPELINE_NOT_FOUND */
  async delete(name: string, options: CallOptions = {}): Promise<PipelineInfo> {
    return infoOf((await this.#call(methods.DeletePipeline, { name }, options, false)).deletion);
  }

  /** Stores an earlier version again; by default the one before the newest. @throws LogboomError PIPELINE_NOT_FOUND */
  async rollback(
    name: string,
    options: CallOptions & { readonly version?: number | undefined } = {},
  ): Promise<PipelineChange> {
    const { version } = options;
    const isIdempotent = version !== undefined;
    const { change } = await this.#call(methods.RollbackPipeline, { name, version }, options, isIdempotent);
    return changeOf(change);
  }
}

export class Agents {
  readonly #connection: Connection;
  readonly #call: TableCall;

  constructor(connection: Connection) {
    this.#connection = connection;
    this.#call = pipelinesCall(connection);
  }

  /**
   * Yields all agents, sorted by group and id. Their text fields are as the agents sent them, so escape them for
   * display.
   */
  async *list(options: CallOptions & { readonly group?: string | undefined } = {}): AsyncIterableIterator<AgentInfo> {
    let pageToken = '';
    do {
      const page = await this.#call(methods.ListAgents, { group: options.group, pageToken }, options);
      yield* page.agents;
      pageToken = page.nextPageToken;
    } while (pageToken !== '');
  }

  /**
   * Sends an agent's heartbeat, and waits up to `waitMs` for a change of the group's pipelines; the deadline begins
   * after that.
   */
  heartbeat(heartbeat: Heartbeat, options: CallOptions = {}): Promise<HeartbeatAnswer> {
    const deadlineMs = (heartbeat.waitMs ?? 0) + (options.deadlineMs ?? this.#connection.options.deadlineMs);
    // The call is not marked idempotent, because the connection would mistake the wait for a fault and probe the
    // cluster every few seconds.
    return this.#call(methods.Heartbeat, heartbeat, { ...options, deadlineMs }, false);
  }
}

const pipelinesCall = (connection: Connection): TableCall =>
  tableCall(connection, systemStreams.pipelines, 'central configuration');

function infoOf(pipeline: messages.PipelineVersion | undefined): PipelineInfo {
  if (!pipeline) throw new ClientError('PROTOCOL', 'an answer without the pipeline');
  const { name, version, groups, deleted, timeUnixMs: timeMs, author, copyOf } = pipeline;
  const definition = deleted ? undefined : { name, groups, ...(JSON.parse(pipeline.definition) as object) };
  return { name, version, groups, definition, deleted, timeMs, author, copyOf: copyOf || undefined };
}

function changeOf(change: messages.PipelineChange | undefined): PipelineChange {
  return { ...infoOf(change?.pipeline), changed: change?.changed ?? false };
}
