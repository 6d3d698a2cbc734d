/** The options of `cluster setup`. */
import type { OutputFormat } from '../common/context.js';

/** These describe a new cluster. They are saved, so that a second run can tell whether it asks for the same one. */
export interface ClusterOptions {
  readonly nodes: string;
  readonly repository: string;
  readonly credentialsFile?: string;
  /** The age in milliseconds, or 0 for no limit. */
  readonly retention: number;
  readonly partitions?: number;
  readonly nodesPerMachine?: number;
  readonly loadBalancer?: string;
  readonly alertmanager?: readonly string[];
  readonly webhook?: readonly string[];
  readonly agentTopics: string;
  readonly oidcIssuer?: string;
  readonly oidcClientId?: string;
  readonly oidcClientSecretFile?: string;
  readonly oidcScopes?: string;
  readonly oidcParameters?: string;
  readonly oidcGroupsClaim?: string;
  readonly inPlace?: boolean;
}

/** How far a cluster can grow. */
export interface Sizing {
  readonly partitions: number;
  /** With 0, no topic grows by itself. */
  readonly maxShards: number;
}

/** The sizing is saved too, because a later release may choose another one for the same options. */
export interface SavedOptions extends ClusterOptions {
  readonly sizing?: Sizing;
}

export interface RunOptions {
  readonly out: string;
  readonly sharedDirectory?: boolean;
  readonly skipChecks?: boolean;
  readonly output: OutputFormat;
}
