/**
 * The last heartbeat of each agent. This is soft state: a new leader begins without any, and agents report to it within
 * seconds.
 */
import { invalidField } from '../../../lib/base/errors.js';
import { plural } from '../../../lib/base/format.js';
import type { Clock } from '../../../lib/base/ports/clock.js';
import type * as messages from '../../../lib/proto/generated/logboom/v1/agents.js';
import { redactionOf } from '../../pipelines/redaction.js';
import { finding, type Finding } from '../diagnosis/finding.js';
import { historyLimits, type PipelineHistory } from './pipeline-history.js';

const silentMs = 60_000;
const forgottenMs = 24 * 60 * 60_000;
const cannotRedact = 'this agent knows neither drop nor mask, so it is not given the pipeline; upgrade it';
const textLengthMax = 255;
const errorLengthMax = 500;
/** A page ends once its agents and their pipelines add up to this number. */
const pageItemsMax = 5000;

interface Heard {
  readonly request: messages.HeartbeatRequest;
  readonly wallMs: number;
  readonly monotonicMs: number;
  readonly bytes: number;
}

export class AgentRegistry {
  readonly #clock: Clock;
  readonly #bytesMax: number;
  /** The agent that has been silent for longest comes first. */
  readonly #agents = new Map<string, Heard>();
  #bytes = 0;

  constructor(clock: Clock, bytesMax = 32 * 2 ** 20) {
    this.#clock = clock;
    this.#bytesMax = bytesMax;
  }

  /** @throws LogboomError INVALID_ARGUMENT */
  record(request: messages.HeartbeatRequest): void {
    const bytes = checkedBytes(request);
    // The key includes the host, so that machines cloned with their state directory are each seen.
    const key = [request.group, request.id, request.host].join('\0');
    this.#forget(key);
    this.#agents.set(key, { request, bytes, wallMs: this.#clock.wallMs(), monotonicMs: this.#clock.monotonicMs() });
    this.#bytes += bytes;
    this.#expire();
  }

  list({ group, pageToken }: messages.ListAgentsRequest, history: PipelineHistory): messages.ListAgentsResponse {
    this.#expire();
    const after = Buffer.from(pageToken, 'base64url').toString();
    const found = [...this.#agents]
      .filter(([key, { request }]) => key > after && (group === '' || request.group === group))
      .sort(([one], [other]) => (one < other ? -1 : 1));
    const agents: messages.Agent[] = [];
    let items = 0;
    for (const [key, heard] of found) {
      const agent = this.#describe(heard, history);
      agents.push(agent);
      items += 1 + agent.pipelines.length;
      if (items >= pageItemsMax) return { agents, nextPageToken: Buffer.from(key).toString('base64url') };
    }
    return { agents, nextPageToken: '' };
  }

  /** The finding quotes nothing, because any agent can choose its texts. A silent agent's machine may be gone for good. */
  findings(history?: PipelineHistory): Finding[] {
    const lacksPipeline = ({ redacts, group }: messages.HeartbeatRequest): boolean =>
      !redacts &&
      (history?.ofGroup(group).pipelines ?? []).some(({ definition }) => redactionOf(definition) !== undefined);
    const oldestMs = this.#clock.monotonicMs() - silentMs;
    const { length: count } = [...this.#agents.values()].filter(
      ({ request, monotonicMs }) => monotonicMs > oldestMs && (hasProblem(request) || lacksPipeline(request)),
    );
    if (count === 0) return [];
    return [
      finding({
        code: 'AGENT_FAILING',
        // A rolling restart waits until nothing is degraded, which one machine of a fleet must not prevent.
        severity: 'note',
        what: `logs may be missing from ${plural(count, 'agent')} with a problem`,
        action: '`logboom agent list` shows the cause.',
        details: { agents: String(count) },
      }),
    ];
  }

  #describe({ request, wallMs, monotonicMs }: Heard, history: PipelineHistory): messages.Agent {
    const { group, id, host, programVersion, progress } = request;
    const pipelines = new Map(request.pipelines.map((report) => [report.name, { ...report, wantedVersion: 0 }]));
    for (const { name, version: wantedVersion, definition } of history.ofGroup(group).pipelines) {
      const isWithheld = !request.redacts && redactionOf(definition) !== undefined;
      const withheld = isWithheld && { failedVersion: wantedVersion, error: cannotRedact };
      pipelines.set(name, {
        name,
        version: 0,
        failedVersion: 0,
        error: '',
        ...pipelines.get(name),
        ...withheld,
        wantedVersion,
      });
    }
    return {
      group,
      id,
      host,
      programVersion,
      progress,
      lastHeartbeatUnixMs: Math.floor(wallMs),
      silent: this.#clock.monotonicMs() - monotonicMs >= silentMs,
      pipelines: [...pipelines.values()].sort((one, other) => (one.name < other.name ? -1 : 1)),
    };
  }

  #expire(): void {
    const oldestMs = this.#clock.monotonicMs() - forgottenMs;
    for (const [key, { monotonicMs }] of this.#agents) {
      if (this.#bytes <= this.#bytesMax && monotonicMs > oldestMs) return;
      this.#forget(key);
    }
  }

  #forget(key: string): void {
    this.#bytes -= this.#agents.get(key)?.bytes ?? 0;
    this.#agents.delete(key);
  }
}

const hasProblem = ({ progress, pipelines }: messages.HeartbeatRequest): boolean =>
  Boolean(progress?.problem) || pipelines.some(({ failedVersion }) => failedVersion > 0);

/** Validates the heartbeat, and returns an estimate of its size in memory. */
function checkedBytes(request: messages.HeartbeatRequest): number {
  const { group, id, host, programVersion, tag, pipelines, progress } = request;
  if (pipelines.length > historyLimits.pipelines) refuse('pipelines', `has more than ${historyLimits.pipelines} items`);
  let bytes = 500;
  const add = (field: string, text: string, lengthMax = textLengthMax): void => {
    if (text.length > lengthMax) refuse(field, `is longer than ${lengthMax} characters`);
    bytes += 40 + 2 * text.length;
  };
  for (const [field, text] of Object.entries({ group, id })) if (text === '') refuse(field, 'is empty');
  for (const [field, text] of Object.entries({ group, id, host, program_version: programVersion, tag }))
    add(field, text);
  for (const { name, error } of pipelines) {
    add('pipelines.name', name);
    add('pipelines.error', error, errorLengthMax);
  }
  if (progress !== undefined) add('progress.problem', progress.problem, errorLengthMax);
  return bytes;
}

function refuse(field: string, problem: string): never {
  throw invalidField(field, `${field} ${problem}`);
}
