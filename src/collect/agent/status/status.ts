/** What a running agent tells of itself. Plain data. */
import type { DeliveryStatus } from '../delivery/status.js';

export interface PipelineStatus {
  readonly name: string;
  readonly topic: string;
  readonly type: string;
  readonly origin: 'local' | 'central';
  /** Why it does not run. */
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
  /** Since the Unix epoch. */
  readonly startedMs: number;
  readonly configFile: string | undefined;
  readonly pipelines: readonly PipelineStatus[];
  /** Those that belong to no single pipeline, topic or source. */
  readonly problems: readonly string[];
}

export interface ServerStatus {
  readonly address: string;
  /** Why it did not answer just now. */
  readonly problem: string | undefined;
}

/** The answer to `logboom agent status`. */
export interface StatusReport extends AgentStatus {
  readonly server: ServerStatus;
}

/** Everything that is wrong, a line each. */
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

/** What a heartbeat tells of it. */
export function progressOf(status: AgentStatus): { sourceCount: number; lagBytes: number; problem: string } {
  const lagBytes = status.sources.reduce((sum, source) => sum + source.lagBytes, 0);
  return { sourceCount: status.sources.length, lagBytes, problem: problemsOf(status)[0] ?? '' };
}
