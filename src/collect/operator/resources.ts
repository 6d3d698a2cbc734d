/** The LogPipeline resources of all namespaces, from the Kubernetes API server: a list, then a watch. */
import { kubernetesApi, type ApiAccess } from '../../lib/kubernetes/api-server.js';
import { HttpStatusError, keepConnected, type JsonApi } from '../../lib/kubernetes/json-api.js';
import { Problem } from '../../lib/base/problem.js';
import { sleep } from '../../lib/base/ports/clock.js';
import type { Logger } from '../../lib/base/ports/logger.js';
import { nodeClock } from '../../lib/platform/node-clock.js';

export interface Resource {
  readonly metadata: {
    readonly namespace: string;
    readonly name: string;
    readonly generation: number;
    readonly resourceVersion: string;
    readonly creationTimestamp: string;
    readonly deletionTimestamp?: string | undefined;
  };
  /** The spec is null if it has more than `specBytesMax`. */
  readonly spec?: unknown;
  readonly status?: Status | undefined;
}

export interface Condition {
  readonly type: 'Ready';
  readonly status: 'True' | 'False' | 'Unknown';
  readonly reason: string;
  readonly message: string;
  readonly observedGeneration: number;
  readonly lastTransitionTime: string;
}

export interface Status {
  readonly observedGeneration: number;
  readonly conditions: readonly Condition[];
  readonly topic?: string | undefined;
  readonly pipeline?: string | undefined;
  readonly version?: number | undefined;
  readonly group?: string | undefined;
  readonly agents?: Readonly<Record<'total' | 'running' | 'failed' | 'silent', number>> | undefined;
  readonly errors?: readonly { readonly host: string; readonly message: string }[] | undefined;
}

interface ResourceList {
  readonly metadata: { readonly resourceVersion: string; readonly continue?: string };
  readonly items: readonly Resource[];
}

type WatchEvent =
  | { readonly type: 'ADDED' | 'MODIFIED' | 'DELETED'; readonly object: Resource }
  | { readonly type: 'ERROR'; readonly object: { readonly code: number } };

export const specBytesMax = 15 * 1024;
const resourcesMax = 5000;
/** Even a page of the largest objects that etcd accepts fits into one response. */
const pageSize = 16;
/** A watch that has silently died is replaced after this time. */
const watchMs = 5 * 60_000;
const base = '/apis/logboom.io/v1alpha1';
const collection = `${base}/logpipelines`;
const statuses = { notFound: 404, conflict: 409, gone: 410 };
const statusKeys = ['topic', 'pipeline', 'version', 'group', 'agents', 'errors'] as const;

export const resourceKeyOf = ({ metadata }: Resource): string => `${metadata.namespace}/${metadata.name}`;

export class Resources {
  readonly problem: Problem;
  readonly #url: string;
  readonly #api: JsonApi;
  readonly #onChange: () => void;
  /** The map is undefined until a list is complete, and after a failure. */
  #known: Map<string, Resource> | undefined;

  /** @param onChange not called for a change of the status alone */
  constructor(access: ApiAccess, logger: Logger, onChange: () => void) {
    this.#url = access.url;
    this.#api = kubernetesApi(access);
    this.#onChange = onChange;
    this.problem = new Problem(logger, { begins: 'the API server cannot be queried', ends: 'the API server answers' });
  }

  /**
   * All resources, oldest first, or undefined while they are not known. Callers must never treat undefined as an empty
   * list.
   */
  get all(): Resource[] | undefined {
    if (this.#known === undefined) return undefined;
    const order = (resource: Resource): string => `${resource.metadata.creationTimestamp} ${resourceKeyOf(resource)}`;
    return [...this.#known.values()]
      .filter(({ metadata }) => metadata.deletionTimestamp === undefined)
      .sort((one, other) => (order(one) < order(other) ? -1 : 1));
  }

  follow(signal: AbortSignal): Promise<void> {
    const session = async (over: AbortSignal): Promise<void> => {
      const known = new Map<string, Resource>();
      const version = await this.#list(known, over);
      const query = `watch=1&resourceVersion=${encodeURIComponent(version)}`;
      const events = await this.#api.stream<WatchEvent>(`${collection}?${query}`, over);
      this.#known = known;
      this.problem.clear();
      this.#onChange();
      await Promise.race([this.#watch(known, events), sleep(nodeClock, watchMs, over)]);
    };
    return keepConnected(signal, session, (error) => this.#fail(error));
  }

  /** Does nothing if the resource has changed or gone since it was seen: the watch then brings that. */
  async writeStatus({ metadata }: Resource, status: Status, signal: AbortSignal): Promise<void> {
    const { namespace, name, resourceVersion } = metadata;
    // In a merge patch, null removes a field.
    const optional = Object.fromEntries(statusKeys.map((key) => [key, status[key] ?? null]));
    const patch = { metadata: { resourceVersion }, status: { ...status, ...optional } };
    try {
      await this.#api.patch(`${base}/namespaces/${namespace}/logpipelines/${name}/status`, patch, signal);
    } catch (error) {
      const code = error instanceof HttpStatusError ? error.status : undefined;
      if (code !== statuses.notFound && code !== statuses.conflict) throw error;
    }
  }

  async #list(known: Map<string, Resource>, signal: AbortSignal): Promise<string> {
    let page: ResourceList | undefined;
    do {
      const next = page ? `&continue=${encodeURIComponent(page.metadata.continue ?? '')}` : '';
      page = await this.#api.get<ResourceList>(`${collection}?limit=${pageSize}${next}`, signal);
      for (const object of page.items) put(known, object);
    } while (page.metadata.continue);
    return page.metadata.resourceVersion;
  }

  async #watch(known: Map<string, Resource>, events: AsyncIterable<WatchEvent>): Promise<void> {
    for await (const { type, object } of events) {
      if (type === 'ERROR') throw new HttpStatusError(object.code, collection);
      const before = known.get(resourceKeyOf(object));
      if (type === 'DELETED') known.delete(resourceKeyOf(object));
      else put(known, object);
      if (type !== 'MODIFIED' || before?.metadata.generation !== object.metadata.generation) this.#onChange();
    }
  }

  #fail(error: Error): void {
    this.#known = undefined;
    const status = error instanceof HttpStatusError ? error.status : undefined;
    if (status === statuses.gone) return;
    const advice =
      status === statuses.notFound
        ? '; install the custom resource definition: kubectl apply -f deploy/helm/logboom/crds'
        : status === 401 || status === 403
          ? "; the operator's service account must list and watch logpipelines"
          : '';
    this.problem.set(`${this.#url}: ${error.message}${advice}`, String(status));
  }
}

/** Keeps only the fields in use, because annotations and managed fields can be large. */
function put(known: Map<string, Resource>, object: Resource): void {
  const { namespace, name, generation, resourceVersion, creationTimestamp, deletionTimestamp } = object.metadata;
  const { spec = {}, status } = object;
  known.set(resourceKeyOf(object), {
    metadata: { namespace, name, generation, resourceVersion, creationTimestamp, deletionTimestamp },
    spec: Buffer.byteLength(JSON.stringify(spec)) > specBytesMax ? null : spec,
    status,
  });
  if (known.size > resourcesMax)
    throw new Error(`it has more than ${resourcesMax} LogPipelines; set a ResourceQuota, and merge or delete some`);
}
