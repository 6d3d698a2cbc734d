/** A container as the agent sees it, whichever runtime runs it. */
import type { Labels } from '../common/source.js';

/** What pipelines select by. Only `selection.ts` reads `env` and `labels`: the environment has secrets. */
export interface ContainerFacts {
  readonly name: string;
  /** Empty outside Kubernetes. */
  readonly namespace: string;
  /** Undefined when the runtime cannot tell. */
  readonly env: ReadonlyMap<string, string> | undefined;
  readonly labels: ReadonlyMap<string, string> | undefined;
}

export interface Mount {
  /** In the container. */
  readonly destination: string;
  /** On the host. Undefined for what is reached only through the container's process, such as a tmpfs. */
  readonly source: string | undefined;
  /** A bind mount or `hostPath`: these are the host's own files, not those of a volume. */
  readonly isOfHost: boolean;
}

/** Where a container's files are. Paths are the host's. */
export interface ContainerLayout {
  /** The directories of its overlay, the writable one first. Empty where the runtime does not tell. */
  readonly layers: readonly string[];
  /** What to do where an engine hides the layers, though its users may count on them. */
  readonly adviceOnLayers?: string | undefined;
  /** While it runs. Where the runtime tells no pid, the process is searched. */
  readonly process: { readonly containerId: string; readonly pid?: number } | undefined;
  readonly mounts: readonly Mount[];
}

export interface Container extends ContainerFacts {
  /** The same in every run of the agent and across restarts of the container. It has no space. */
  readonly key: string;
  readonly recordLabels: Labels;
  /** The host's directory with its output. */
  readonly logDirectory: string;
  /** Its one log there. Undefined for the kubelet's, which has one for each restart. */
  readonly log: { readonly name: string; readonly format: 'docker' | 'cri' } | undefined;
  /** Why its output cannot be read. */
  readonly outputProblem: string | undefined;
  /** It is known to have been started, so it has a log. */
  readonly hasRun: boolean;
  /** False only when it is known that it writes nothing before it is started again. */
  readonly mayWrite: boolean;
  readonly layout: ContainerLayout;
}

/** How a runtime tells what it finds. */
export interface ContainerEvents {
  /** It is new, or has changed. */
  seen(container: Container): void;
  /** The container was removed permanently. */
  removed(key: string): void;
  /** It ran, and was gone before its output could be opened. */
  missed(facts: ContainerFacts, recordLabels: Labels): void;
  /** The output of what these labels name cannot be found. */
  unreadable(recordLabels: Labels, problem: string): void;
  /** A full list is through: a key with this prefix that is not among `keys` is gone. */
  listed(prefix: string, keys: ReadonlySet<string>): void;
}

export interface Runtime {
  /** Resolves after the first attempt to list the containers, whether that worked or not. */
  start(): Promise<void>;
  /** Why containers cannot be found or selected now. */
  readonly problem: string | undefined;
  close(): Promise<void>;
}
