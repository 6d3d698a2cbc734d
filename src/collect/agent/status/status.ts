/** The status of a running agent, as plain data. */
import type { DeliveryStatus } from '../delivery/status.js';

export interface PipelineStatus {
  readonly name: string;
  readonly topic: string;
  readonly type: string;
  readonly origin: 'local' | 'central';
  /** The reason why the pipeline does not run. */
  readonly problem: string | undefined;
  /** These two count since the agent's start, and are missing for a pipeline that has never had `drop` or `mask`. */
  readonly droppedRecords?: number;
  readonly maskedMatches?: number;
}

export interface AgentStatus extends DeliveryStatus {
  readonly name: string;
  readonly identity: string;
  readonly group: string | undefined;
  readonly pid: number;
  /** The Unix time at which the agent started. */
  readonly startedMs: number;
  readonly configFile: string | undefined;
  readonly pipelines: readonly PipelineStatus[];
  /** The problems that belong to no single pipeline, topic or source. */
  readonly problems: readonly string[];
}

export interface ServerStatus {
  readonly address: string;
  /** The error of the probe that was sent for this report. */
  readonly problem: string | undefined;
}

/** The response to `logboom agent status`. */
export interface StatusReport extends AgentStatus {
  readonly server: ServerStatus;
}

/** Returns one line for each problem. */
export function problemsOf({ problems, pipelines, lanes, ledger, sources }: AgentStatus): string[] {
  const about = (subject: string, problem: string | undefined): string[] => (problem ? [`${subject}: ${problem}`] : []);
  return [
    ...problems,
    ...pipelines.flatMap(({ name, problem }) => about(`pipeline ${name}`, problem)),
    ...lanes.flatMap(({ topic, problem }) => about(`topic ${topic}`, problem)),
    ...about('loss ledger', lanes.some(({ problem }) => problem === ledger.problem) ? undefined : ledger.problem),
    ...sources.flatMap(({ id, problem }) => about(id, problem)),
  ];
}

/** Summarizes the status for a heartbeat. */
export function progressOf(status: AgentStatus): { sourceCount: number; lagBytes: number; problem: string } {
  const lagBytes = status.sources.reduce((sum, source) => sum + source.lagBytes, 0);
  return { sourceCount: status.sources.length, lagBytes, problem: problemsOf(status)[0] ?? '' };
}
