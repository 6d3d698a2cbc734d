/** The pods of this node, from the Kubernetes API server: a list, then a watch. */
import path from 'node:path';
import { sleep } from '../../../lib/base/ports/clock.js';
import { nodeClock } from '../../../lib/platform/node-clock.js';
import { kubernetesApi, type ApiAccess } from '../../../lib/kubernetes/api-server.js';
import type { Mount } from './container.js';
import { HttpStatusError, keepConnected, type JsonApi } from '../../../lib/kubernetes/json-api.js';

export interface ApiServer extends ApiAccess {
  readonly nodeName: string;
}

export interface PodContainer {
  readonly image: string;
  /** This holds only the variables that have a literal value in the pod's spec. */
  readonly env: ReadonlyMap<string, string>;
  readonly mounts: readonly Mount[];
  /** The runtime's id of the container, while it is running. */
  readonly runningId: string | undefined;
}

export interface Pod {
  readonly labels: ReadonlyMap<string, string>;
  readonly containers: ReadonlyMap<string, PodContainer>;
  /** Whether the pod has succeeded or failed, so that none of its containers runs again. */
  readonly isOver: boolean;
  deletedAtMs?: number;
}

interface ContainerSpec {
  readonly name: string;
  readonly image?: string;
  readonly env?: readonly { readonly name: string; readonly value?: string; readonly valueFrom?: object }[];
  readonly volumeMounts?: readonly {
    readonly name: string;
    readonly mountPath: string;
    readonly subPath?: string;
    readonly subPathExpr?: string;
  }[];
}

type ContainerStatuses = readonly {
  readonly name: string;
  readonly containerID?: string;
  readonly state?: { readonly running?: object };
}[];

interface PodObject {
  readonly metadata: {
    readonly namespace: string;
    readonly uid: string;
    readonly resourceVersion: string;
    readonly labels?: Readonly<Record<string, string>>;
    readonly annotations?: Readonly<Record<string, string>>;
  };
  readonly spec: Partial<Record<'containers' | 'initContainers' | 'ephemeralContainers', readonly ContainerSpec[]>> & {
    readonly volumes?: readonly { name: string; emptyDir?: object; hostPath?: { readonly path: string } }[];
  };
  readonly status?: Partial<
    Record<'containerStatuses' | 'initContainerStatuses' | 'ephemeralContainerStatuses', ContainerStatuses>
  > & { readonly phase?: string };
}

interface PodList {
  readonly metadata: { readonly resourceVersion: string; readonly continue?: string };
  readonly items: readonly PodObject[];
}

type WatchEvent =
  | { readonly type: 'ADDED' | 'MODIFIED' | 'DELETED' | 'BOOKMARK'; readonly object: PodObject }
  | { readonly type: 'ERROR'; readonly object: { readonly code: number } };

/** A watch that has silently died is replaced after this time. */
const watchMs = 5 * 60_000;
const keptAfterDeletionMs = 5 * 60_000;
const gone = 410;

/**
 * A pod's creator can claim any uid through the mirror pod annotation. The id includes the namespace, so that a pod
 * cannot impersonate one in another namespace.
 */
export const podIdOf = ({ namespace, uid }: { namespace: string; uid: string }): string => `${namespace}/${uid}`;

export class Pods {
  problem: string | undefined;
  /** The monotonic time at which the last successful listing was requested. */
  listedAtMs = -Infinity;
  readonly #server: ApiServer;
  readonly #api: JsonApi;
  readonly #path: string;
  readonly #onChange: () => void;
  readonly #onProblem: (problem: string) => void;
  readonly #closing = new AbortController();
  /** The pods by `podIdOf`, with the uid that appears in the name of their log directory. */
  readonly #pods = new Map<string, Pod>();
  /** The resource version from which the watch resumes. Undefined when a listing is due. */
  #version: string | undefined;
  #endWatch: (() => void) | undefined;
  #running: Promise<void> | undefined;

  constructor(server: ApiServer, onChange: () => void, onProblem: (problem: string) => void) {
    this.#server = server;
    this.#onChange = onChange;
    this.#onProblem = onProblem;
    this.#api = kubernetesApi(server);
    this.#path = `/api/v1/pods?fieldSelector=${encodeURIComponent(`spec.nodeName=${server.nodeName}`)}`;
  }

  /** Resolves after the first attempt to list the pods. */
  start(): Promise<void> {
    return new Promise((resolve) => {
      const session = async (signal: AbortSignal): Promise<void> => {
        if (this.#version === undefined) await this.#list(signal);
        resolve();
        const stop = new Promise<void>((end) => (this.#endWatch = end));
        await Promise.race([this.#watch(signal), sleep(nodeClock, watchMs, signal), stop]);
        this.#endWatch = undefined;
      };
      this.#running = keepConnected(this.#closing.signal, session, (error) => {
        this.#endWatch = undefined;
        this.#fail(error);
        resolve();
      }).then(resolve);
    });
  }

  get(id: string): Pod | undefined {
    return this.#pods.get(id);
  }

  /** Asks for a new list, which alone can show that a pod does not exist. */
  listAgain(): void {
    this.#version = undefined;
    this.#endWatch?.();
  }

  /** Forgets deleted pods, but not while they have logs, or might still get some. */
  prune(idsWithLogs: ReadonlySet<string>): void {
    for (const [id, { deletedAtMs = Infinity }] of this.#pods)
      if (!idsWithLogs.has(id) && performance.now() - deletedAtMs > keptAfterDeletionMs) this.#pods.delete(id);
  }

  async close(): Promise<void> {
    this.#closing.abort();
    await this.#running;
  }

  async #list(signal: AbortSignal): Promise<void> {
    const askedAtMs = performance.now();
    const unlisted = new Map(this.#pods);
    let page: PodList | undefined;
    do {
      const next = page ? `&continue=${encodeURIComponent(page.metadata.continue ?? '')}` : '';
      page = await this.#api.get<PodList>(`${this.#path}&limit=100${next}`, signal);
      for (const object of page.items) unlisted.delete(this.#put(object));
    } while (page.metadata.continue);
    for (const pod of unlisted.values()) pod.deletedAtMs ??= askedAtMs;
    this.#version = page.metadata.resourceVersion;
    this.listedAtMs = askedAtMs;
    this.#onChange();
  }

  async #watch(signal: AbortSignal): Promise<void> {
    const query = `watch=1&allowWatchBookmarks=true&resourceVersion=${encodeURIComponent(this.#version ?? '')}`;
    const events = await this.#api.stream<WatchEvent>(`${this.#path}&${query}`, signal);
    this.problem = undefined;
    for await (const { type, object } of events) {
      if (type === 'ERROR') throw new HttpStatusError(object.code, this.#path);
      if (this.#version === undefined) return;
      this.#version = object.metadata.resourceVersion;
      if (type === 'BOOKMARK') continue;
      this.#put(object, type === 'DELETED');
      this.#onChange();
    }
  }

  #put(object: PodObject, isDeleted = false): string {
    // A static pod's directory is named after the hash of its file, not after its mirror in the API server.
    const uid = object.metadata.annotations?.['kubernetes.io/config.mirror'] ?? object.metadata.uid;
    const id = podIdOf({ namespace: object.metadata.namespace, uid });
    this.#pods.set(id, { ...podOf(object, uid), ...(isDeleted ? { deletedAtMs: performance.now() } : {}) });
    return id;
  }

  #fail(error: Error): void {
    const status = error instanceof HttpStatusError ? error.status : undefined;
    if (status !== undefined) this.#version = undefined;
    if (status === gone) return;
    const advice = status === 401 || status === 403 ? "; the agent's service account must list and watch pods" : '';
    const problem = `the API server at ${this.#server.url} cannot be queried, so new pods wait: ${error.message}${advice}`;
    if (problem !== this.problem) this.#onProblem(problem);
    this.problem = problem;
  }
}

function podOf({ metadata, spec, status = {} }: PodObject, uid: string): Pod {
  const specs = [spec.containers, spec.initContainers, spec.ephemeralContainers].flatMap((each) => each ?? []);
  const statuses = [status.containerStatuses, status.initContainerStatuses, status.ephemeralContainerStatuses].flatMap(
    (each) => each ?? [],
  );
  const containerOf = ({ name, image = '', env = [], volumeMounts = [] }: ContainerSpec): PodContainer => ({
    image,
    env: new Map(env.filter(({ valueFrom }) => !valueFrom).map(({ name, value = '' }) => [name, value])),
    mounts: volumeMounts.map(({ name, mountPath, subPath = '', subPathExpr }): Mount => {
      const { emptyDir, hostPath } = spec.volumes?.find((volume) => volume.name === name) ?? {};
      const directory = emptyDir
        ? `/var/lib/kubelet/pods/${uid}/volumes/kubernetes.io~empty-dir/${name}`
        : hostPath?.path;
      const source = directory === undefined || subPathExpr ? undefined : path.join(directory, subPath);
      return { destination: mountPath, source, isOfHost: hostPath !== undefined };
    }),
    runningId: statuses.find((each) => each.name === name && each.state?.running)?.containerID?.split('://')[1],
  });
  return {
    labels: new Map(Object.entries(metadata.labels ?? {})),
    containers: new Map(specs.map((each) => [each.name, containerOf(each)])),
    isOver: status.phase === 'Succeeded' || status.phase === 'Failed',
  };
}
