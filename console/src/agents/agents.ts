/** Agents and pipelines as the API describes them; proto/logboom/v1/agents.proto explains their fields. */

export interface AgentPipeline {
  readonly name: string;
  readonly version: number;
  readonly failed_version: number;
  readonly wanted_version: number;
  readonly error: string;
}

export interface Agent {
  readonly group: string;
  readonly id: string;
  readonly host: string;
  readonly program_version: string;
  readonly last_heartbeat_unix_ms: number;
  readonly silent: boolean;
  readonly pipelines: readonly AgentPipeline[];
  readonly progress?: { readonly source_count: number; readonly lag_bytes: number; readonly problem: string };
}

export interface Pipeline {
  readonly name: string;
  readonly version: number;
  readonly groups: readonly string[];
  /** As it was written. Missing in a deletion. */
  readonly definition?: Readonly<Record<string, unknown>>;
  readonly time_unix_ms: number;
  readonly author: string;
  readonly copy_of: number;
}

/** A group is only a name, which an agent or a pipeline has. */
export function groupsOf(agents: readonly Agent[], pipelines: readonly Pipeline[]): string[] {
  return [...new Set([...agents.map(({ group }) => group), ...pipelines.flatMap(({ groups }) => groups)])].toSorted();
}

export function problemsOf({ pipelines, progress }: Agent): string[] {
  const failed = pipelines.filter((pipeline) => pipeline.failed_version > 0);
  const problems = failed.map(({ name, failed_version: version, error }) => `${name} v${version} failed: ${error}`);
  return progress?.problem ? [...problems, progress.problem] : problems;
}

export const isTroubled = (agent: Agent): boolean => agent.silent || problemsOf(agent).length > 0;

/** What a silent agent last said may be long out of date. */
export const lagOf = ({ silent, progress }: Agent): number => (silent ? 0 : (progress?.lag_bytes ?? 0));
