/**
 * Derives the status of a LogPipeline from the outcome of applying its spec and from the agents' heartbeats, without
 * I/O.
 */
import type { AgentInfo, PipelineInfo } from '../../client/index.js';
import type { Condition, Resource, Status } from './resources.js';

/** Why the spec is not in force. */
export interface SpecFailure {
  readonly reason: 'Invalid' | 'TopicConflict' | 'LimitReached' | 'ServerError';
  readonly message: string;
}

export interface SpecOutcome {
  readonly failure?: SpecFailure | undefined;
  /** The version that agents are to run; after a failure, that of an earlier spec. */
  readonly pipeline?: PipelineInfo | undefined;
}

type Verdict = Pick<Condition, 'status' | 'reason' | 'message'>;

export const reasons = [
  'Collecting',
  'Starting',
  'NoAgents',
  'AgentsFailing',
  'Invalid',
  'TopicConflict',
  'LimitReached',
  'ServerError',
] as const;

const errorsMax = 10;
const messageLengthMax = 1000;

/** The operator stores nothing but the status, so these words in its message tell a lost conflict from a protected topic. */
export const conflictWords = 'the same topic and another value';

export function hasLostConflict({ metadata, status }: Resource): boolean {
  const condition = status?.conditions?.[0];
  return condition?.observedGeneration === metadata.generation && condition.message.includes(conflictWords);
}

/** The status has no times but that of the last transition, so an unchanged state writes nothing. */
export function resourceStatusOf(
  resource: Resource,
  outcome: SpecOutcome,
  agents: readonly AgentInfo[],
  now: Date,
): Status {
  const { failure, pipeline } = outcome;
  const heard = agents.filter(({ silent }) => !silent);
  const reports = heard.flatMap(({ host, pipelines }) =>
    pipelines.filter(({ name }) => name === pipeline?.name).map((report) => ({ ...report, host })),
  );
  const failed = reports.filter(({ failedVersion }) => failedVersion === pipeline?.version);
  const running = reports.filter(({ version }) => version === pipeline?.version).length;
  const counts = { total: heard.length, running, failed: failed.length, silent: agents.length - heard.length };
  const verdict = (): Verdict => {
    const not = (reason: (typeof reasons)[number], message: string): Verdict => ({ status: 'False', reason, message });
    const ofAll = (count: number): string => `${count} of ${counts.total} agents`;
    if (failure?.reason === 'ServerError') return { status: 'Unknown', ...failure };
    if (failure) return not(failure.reason, `${failure.message}${pipeline ? ' (the last good spec still runs)' : ''}`);
    if (failed[0]) return not('AgentsFailing', `${ofAll(failed.length)} cannot run it: ${failed[0].error}`);
    if (counts.total === 0) return not('NoAgents', "no agent of the group sends heartbeats; check the agents' pods");
    if (running < counts.total) return not('Starting', `${ofAll(running)} run it`);
    return { status: 'True', reason: 'Collecting', message: `${ofAll(running)} run it` };
  };
  return {
    ...withVerdict(resource, verdict(), now),
    ...(pipeline && {
      topic: String(pipeline.definition?.['topic']),
      pipeline: pipeline.name,
      version: pipeline.version,
      group: pipeline.groups.join(','),
      agents: counts,
    }),
    ...(failed.length > 0 && {
      errors: failed.slice(0, errorsMax).map(({ host, error }) => ({ host, message: error })),
    }),
  };
}

/** Returns the status while Logboom is unreachable, which keeps the names and drops the agents' reports. */
export function unknownStatus(resource: Resource, message: string, now: Date): Status {
  if (resource.status && hasLostConflict(resource)) return resource.status;
  const { agents: _agents, errors: _errors, ...names } = resource.status ?? {};
  return { ...names, ...withVerdict(resource, { status: 'Unknown', reason: 'ServerError', message }, now) };
}

function withVerdict({ metadata, status }: Resource, verdict: Verdict, now: Date): Status {
  const before = status?.conditions?.[0];
  const condition: Condition = {
    type: 'Ready',
    ...verdict,
    message: [...verdict.message].slice(0, messageLengthMax).join(''),
    observedGeneration: metadata.generation,
    lastTransitionTime:
      before?.status === verdict.status ? before.lastTransitionTime : now.toISOString().replace(/\.\d+/, ''),
  };
  return { observedGeneration: metadata.generation, conditions: [condition] };
}
