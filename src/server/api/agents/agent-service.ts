/** Implements AgentService, on the node that leads `@pipelines`. */
import { withAnySignal } from '../../../lib/async/abort.js';
import { invalidField } from '../../../lib/base/errors.js';
import { requireFeatureLevel, secondFeatureLevel, thirdFeatureLevel } from '../../../lib/base/feature-level.js';
import { sleep } from '../../../lib/base/ports/clock.js';
import { Semaphore } from '../../../lib/async/semaphore.js';
import { systemStreams } from '../../../lib/base/shards.js';
import { requireNameLevel } from '../../../lib/base/stream-name.js';
import type { CheckedPipeline, NewPipeline } from '../../pipelines/central.js';
import { redactionOf } from '../../pipelines/redaction.js';
import type * as messages from '../../../lib/proto/generated/logboom/v1/agents.js';
import type { AppendAdmission } from '../common/admission.js';
import type { CallContext } from '../common/context.js';
import type { SystemStreamParts } from '../streams/system-stream.js';
import { SystemTable } from '../streams/system-table.js';
import type { Finding } from '../diagnosis/finding.js';
import { AgentRegistry } from './agent-registry.js';
import { PipelineHistory, type PipelinePlan, type VersionStamp, type StoredVersion } from './pipeline-history.js';

/** Runs `checkPipelines` of pipelines/central.ts, off this thread. */
export type CheckPipelines = (given: readonly NewPipeline[], signal: AbortSignal) => Promise<CheckedPipeline[]>;

export interface AgentServiceParts extends SystemStreamParts {
  readonly admission: AppendAdmission;
  readonly checkPipelines: CheckPipelines;
  /** Aborts when the node drains. */
  readonly drain: AbortSignal;
}

const pipelinesPerApplyMax = 100;
const definitionBytesMax = 16 * 1024;
const waitMsMax = 30_000;
const waitingMax = 20_000;

/** A heartbeat that waits for a change. */
interface Waiter {
  readonly group: string;
  readonly tag: string;
  readonly woken: AbortController;
}

export class AgentMethods {
  readonly #parts: AgentServiceParts;
  readonly #table: SystemTable<StoredVersion>;
  readonly #waiters = new Set<Waiter>();
  readonly #checks = new Semaphore(1, { max: 100, setting: 'a fixed limit', what: 'checks of pipelines' });
  #history: PipelineHistory | undefined;
  #heard: { readonly term: number; readonly agents: AgentRegistry } | undefined;

  constructor(parts: AgentServiceParts) {
    this.#parts = parts;
    this.#table = new SystemTable(systemStreams.pipelines, parts, {
      newEntries: () => new Map<string, StoredVersion>(),
      waitingMax: 100,
    });
  }

  async apply(
    { pipelines, dryRun }: messages.ApplyPipelinesRequest,
    context: CallContext,
  ): Promise<messages.ApplyPipelinesResponse> {
    requireSizes(pipelines);
    const release = await this.#checks.acquire(1, context.signal);
    const checked = await this.#parts.checkPipelines(pipelines, context.signal).finally(release);
    // An older leader would hand the pipeline to agents that cannot mask.
    if (checked.some(({ definition }) => redactionOf(definition) !== undefined))
      requireFeatureLevel('a pipeline with drop or mask', thirdFeatureLevel, this.#parts.featureLevel());
    for (const { definition } of checked)
      requireNameLevel((JSON.parse(definition) as { topic: string }).topic, this.#parts.featureLevel());
    const changes = await this.#change(context, (history, stamp) => {
      const plan = history.apply(checked, stamp);
      return dryRun ? { ...plan, edits: new Map() } : plan;
    });
    return { changes };
  }

  async delete(
    { name }: messages.DeletePipelineRequest,
    context: CallContext,
  ): Promise<messages.DeletePipelineResponse> {
    return { deletion: await this.#change(context, (history, stamp) => history.delete(name, stamp)) };
  }

  async rollback(
    { name, version }: messages.RollbackPipelineRequest,
    context: CallContext,
  ): Promise<messages.RollbackPipelineResponse> {
    return { change: await this.#change(context, (history, stamp) => history.rollback(name, version, stamp)) };
  }

  async list(
    { group }: messages.ListPipelinesRequest,
    { signal }: CallContext,
  ): Promise<messages.ListPipelinesResponse> {
    const history = await this.#read(signal);
    return { pipelines: group === '' ? history.current : history.ofGroup(group).pipelines };
  }

  async get({ name }: messages.GetPipelineRequest, { signal }: CallContext): Promise<messages.GetPipelineResponse> {
    return { versions: (await this.#read(signal)).versionsOf(name) };
  }

  async listAgents(request: messages.ListAgentsRequest, { signal }: CallContext): Promise<messages.ListAgentsResponse> {
    const history = await this.#read(signal);
    return this.#agents().list(request, history);
  }

  findings(): Finding[] {
    return this.#agents().findings(this.#history);
  }

  /** Every response is read linearizably: a deposed leader must not take an agent back to an older version. */
  async heartbeat(request: messages.HeartbeatRequest, { signal }: CallContext): Promise<messages.HeartbeatResponse> {
    const { environment, featureLevel, drain } = this.#parts;
    const { group, tag, waitMs } = request;
    requireFeatureLevel('central configuration', secondFeatureLevel, featureLevel());
    this.#agents().record(request);
    const waiter = { group, tag, woken: new AbortController() };
    // The waiter is registered before the first read, so that no change is missed. Beyond the limit, agents ask again
    // instead of waiting.
    const unwatch = this.#table.replica.watchLeadership(() => waiter.woken.abort());
    if (this.#waiters.size < waitingMax) this.#waiters.add(waiter);
    try {
      if (this.#waiters.has(waiter) && (await this.#read(signal)).ofGroup(group).tag === tag) {
        await withAnySignal([signal, drain, waiter.woken.signal], (over) =>
          sleep(environment.clock, Math.min(waitMs, waitMsMax), over),
        );
      }
    } finally {
      this.#waiters.delete(waiter);
      unwatch();
    }
    signal.throwIfAborted();
    drain.throwIfAborted();
    const history = await this.#read(signal);
    const answer = { ...history.ofGroup(group), epoch: history.state.epoch };
    if (answer.tag === tag) return { ...answer, pipelines: [] };
    if (request.redacts) return answer;
    // An older agent would refuse such a version, but go on with the one before it, which masks nothing.
    return { ...answer, pipelines: answer.pipelines.filter(({ definition }) => redactionOf(definition) === undefined) };
  }

  /** Heartbeats from an earlier term are out of date: the agents have reported to other leaders since. */
  #agents(): AgentRegistry {
    const { term } = this.#table.replica.status;
    if (this.#heard?.term !== term) this.#heard = { term, agents: new AgentRegistry(this.#parts.environment.clock) };
    return this.#heard.agents;
  }

  async #change<Result>(
    { signal, caller }: CallContext,
    plan: (history: PipelineHistory, stamp: VersionStamp) => PipelinePlan<Result>,
  ): Promise<Result> {
    const { environment, featureLevel, admission } = this.#parts;
    requireFeatureLevel('central configuration', secondFeatureLevel, featureLevel());
    const result = await this.#table.change(signal, (state) => {
      const stamp = { timeUnixMs: Math.floor(environment.clock.wallMs()), author: caller.name ?? '' };
      // This bypasses `#historyOf`, because the state may have changes that are not stored yet, and must wake nobody.
      const planned = plan(new PipelineHistory(state), stamp);
      if (planned.edits.size > 0) admission.requireDiskSpace();
      return planned;
    });
    // The change is stored whatever happens here. A read fails when the leadership is lost, which wakes the waiters too.
    this.#read().catch(() => {});
    return result;
  }

  async #read(signal?: AbortSignal): Promise<PipelineHistory> {
    return this.#historyOf(await this.#table.read(signal));
  }

  /** Wakes the agents whose pipelines a new state changes. */
  #historyOf(state: PipelineHistory['state']): PipelineHistory {
    if (this.#history?.state === state) return this.#history;
    const history = new PipelineHistory(state);
    this.#history = history;
    for (const { group, tag, woken } of this.#waiters) if (history.ofGroup(group).tag !== tag) woken.abort();
    return history;
  }
}

function requireSizes(pipelines: readonly NewPipeline[]): void {
  const refuse = (field: string, problem: string): never => {
    throw invalidField(field, `${field}: ${problem}`);
  };
  if (pipelines.length < 1 || pipelines.length > pipelinesPerApplyMax)
    refuse('pipelines', `apply 1 to ${pipelinesPerApplyMax} at a time, not ${pipelines.length}`);
  for (const [index, { definition }] of pipelines.entries()) {
    const bytes = Buffer.byteLength(definition);
    if (bytes > definitionBytesMax)
      refuse(`pipelines[${index}]`, `has ${bytes} bytes as JSON, and the limit is ${definitionBytesMax}; split it`);
  }
}
