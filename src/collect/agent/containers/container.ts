/** A container as the agent sees it, whichever runtime runs it. */
import type { Labels } from '../common/source.js';

/**
 * The properties by which pipelines select a container. Only `selection.ts` reads `env` and `labels`, because the
 * environment holds secrets.
 */
export interface ContainerFacts {
  readonly name: string;
  /** The namespace is empty outside Kubernetes. */
  readonly namespace: string;
  /** Undefined if the runtime does not report the environment. */
  readonly env: ReadonlyMap<string, string> | undefined;
  readonly labels: ReadonlyMap<string, string> | undefined;
}

export interface Mount {
  /** The path in the container. */
  readonly destination: string;
  /**
   * The path on the host. Undefined for a mount that is reachable only through the container's process, such as a
   * tmpfs.
   */
  readonly source: string | undefined;
  /** Whether this is a bind mount or `hostPath`, which exposes the host's own files rather than a volume. */
  readonly isOfHost: boolean;
}

/** The location of a container's files, as host paths. */
export interface ContainerLayout {
  /** The overlay's directories, with the writable one first. The list is empty if the runtime does not report them. */
  readonly layers: readonly string[];
  /** Advice for the operator if the engine hides the layers. */
  readonly adviceOnLayers?: string | undefined;
  /** Undefined unless the container is running. Without a pid, the agent searches for the process. */
  readonly process: { readonly containerId: string; readonly pid?: number } | undefined;
  readonly mounts: readonly Mount[];
}

export interface Container extends ContainerFacts {
  /** A key that is stable across restarts of the agent and of the container, and contains no space. */
  readonly key: string;
  readonly recordLabels: Labels;
  /** The host directory that holds the container's output. */
  readonly logDirectory: string;
  /** The single log in that directory. Undefined for the kubelet, which keeps a log per restart. */
  readonly log: { readonly name: string; readonly format: 'docker' | 'cri' } | undefined;
  /** The reason why the output cannot be read. */
  readonly outputProblem: string | undefined;
  /** Whether the container is known to have started, and so has a log. */
  readonly hasRun: boolean;
  /** False only if the container is known to write nothing until it is restarted. */
  readonly mayWrite: boolean;
  readonly layout: ContainerLayout;
}

/** The callbacks through which a runtime reports containers. */
export interface ContainerEvents {
  /** A container is new or has changed. */
  seen(container: Container): void;
  /** The container was removed permanently. */
  removed(key: string): void;
  /** A container ran and was removed before its output could be opened. */
  missed(facts: ContainerFacts, recordLabels: Labels): void;
  /** The output of the pod or container with these labels cannot be found. */
  unreadable(recordLabels: Labels, problem: string): void;
  /** A full listing has completed: a key with this prefix that is not among `keys` is gone. */
  listed(prefix: string, keys: ReadonlySet<string>): void;
}

export interface Runtime {
  /** Resolves after the first attempt to list the containers, whether that worked or not. */
  start(): Promise<void>;
  /** The reason why containers cannot be found or selected now. */
  readonly problem: string | undefined;
  close(): Promise<void>;
}
