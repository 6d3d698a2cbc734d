/** Finds containers through the Docker Engine API, which Podman has too: by its events, and by a periodic full listing. */
import path from 'node:path';
import { sleep } from '../../../lib/base/ports/clock.js';
import { Semaphore } from '../../../lib/async/semaphore.js';
import { nodeClock } from '../../../lib/platform/node-clock.js';
import type { Labels } from '../common/source.js';
import type { Container, ContainerEvents, ContainerFacts, Runtime } from './container.js';
import { withAdviceOnDenial } from './host-links.js';
import { HttpStatusError, JsonApi, keepConnected } from '../../../lib/kubernetes/json-api.js';

export const dockerKeyPrefix = 'docker:';

export interface DockerEvent {
  readonly Action: string;
  /** The container's labels, with `name` and `image`. */
  readonly Actor: { readonly ID: string; readonly Attributes?: Readonly<Record<string, string>> };
  readonly timeNano: number;
}

interface Inspected {
  readonly Id: string;
  readonly Name: string;
  readonly LogPath?: string;
  readonly State: { readonly Status: string; readonly Pid?: number };
  readonly Config: {
    readonly Image: string;
    readonly Env?: readonly string[] | null;
    readonly Labels?: Readonly<Record<string, string>> | null;
  };
  readonly HostConfig: { readonly LogConfig: { readonly Type: string }; readonly Tmpfs?: object | null };
  readonly GraphDriver?: { readonly Data?: { readonly UpperDir?: string; readonly LowerDir?: string } | null } | null;
  readonly Mounts?: readonly { readonly Type: string; readonly Source?: string; readonly Destination: string }[] | null;
}

export interface DockerOptions {
  readonly socket: string;
  readonly listEveryMs: number;
  readonly events: ContainerEvents;
  readonly onProblem: (problem: string) => void;
}

/** `died` and `remove` are Podman's names for `die` and `destroy`. */
const filters = encodeURIComponent(
  JSON.stringify({ type: ['container'], event: ['create', 'start', 'die', 'destroy', 'died', 'remove'] }),
);
const keptEventsMax = 256;
/** Each list has Podman's own names after Docker's. */
const statesBeforeStart = ['created', 'configured', 'initialized'];
const statesAfterEnd = ['exited', 'dead', 'stopped'];

const adviceOnLayers =
  "this engine hides its containers' layers, as Docker's containerd image store does: write the files to a volume, " +
  "or give the agent the host's /proc and CAP_SYS_PTRACE to read running containers";

export class Docker implements Runtime {
  problem: string | undefined;
  /** The time since which the engine's events have been followed. */
  followedSinceMs: number | undefined;
  readonly #options: DockerOptions;
  readonly #api: JsonApi;
  readonly #closing = new AbortController();
  /** The containers by id, each with the state that a listing would show. */
  readonly #known = new Map<string, { readonly container: Container; readonly state: string }>();
  /** The containers that were started and have not been inspected since. */
  readonly #started = new Map<string, DockerEvent['Actor']>();
  /** One container's tasks run in order, so a late response cannot restore a container that was removed. */
  readonly #tasks = new Map<string, Semaphore>();
  #dataDirectory = '';
  #lastEventMs: number | undefined;
  #running: Promise<void> | undefined;

  constructor(options: DockerOptions) {
    this.#options = options;
    this.#api = new JsonApi(() => ({ url: new URL('http://localhost'), socketPath: options.socket }));
  }

  start(): Promise<void> {
    return new Promise((resolve) => {
      this.#running = keepConnected(
        this.#closing.signal,
        (signal) => this.#session(signal, resolve),
        (error) => {
          this.#report(error);
          resolve();
        },
      ).then(resolve);
    });
  }

  /** Returns the events of that period that the engine still has. An engine keeps its last 256 events until it restarts. */
  eventsBetween(sinceMs: number, untilMs: number): Promise<DockerEvent[]> {
    return this.#pastEvents(sinceMs, untilMs, `&filters=${filters}`);
  }

  /** Whether later events, such as those of health checks, have displaced all that the engine had at that time. */
  async hasDroppedEvents(sinceMs: number): Promise<boolean> {
    return (await this.#pastEvents(sinceMs, Date.now(), '')).length === keptEventsMax;
  }

  async #pastEvents(sinceMs: number, untilMs: number, filter: string): Promise<DockerEvent[]> {
    // Without `stream`, Podman may keep the response open. Docker ignores it.
    const query = `since=${secondsOf(sinceMs)}&until=${secondsOf(untilMs)}&stream=false${filter}`;
    const events: DockerEvent[] = [];
    for await (const event of await this.#api.stream<DockerEvent>(`/events?${query}`, this.#closing.signal))
      events.push(event);
    return events;
  }

  async close(): Promise<void> {
    this.#closing.abort();
    await this.#running;
    await Promise.all([...this.#tasks.values()].map((mutex) => mutex.drained()));
  }

  #report(error: Error | undefined): void {
    const problem =
      error && `the Docker engine at ${this.#options.socket} cannot be queried: ${withAdviceOnDenial(error)}`;
    if (problem !== undefined && problem !== this.problem) this.#options.onProblem(problem);
    this.problem = problem;
  }

  async #session(signal: AbortSignal, onListed: () => void): Promise<void> {
    this.#dataDirectory = (await this.#api.get<{ DockerRootDir: string }>('/info', signal)).DockerRootDir;
    // Subscribe before listing, so that no change falls between the two. After a reconnect, the engine replays the
    // events that it still has.
    this.#lastEventMs ??= this.followedSinceMs = Date.now();
    const query = `since=${secondsOf(this.#lastEventMs)}&filters=${filters}`;
    const events = await this.#api.stream<DockerEvent>(`/events?${query}`, signal);
    const follow = async (): Promise<void> => {
      for await (const event of events) this.#onEvent(event);
    };
    const list = async (): Promise<void> => {
      while (!signal.aborted) {
        this.#report(await this.#list(signal));
        onListed();
        await sleep(nodeClock, this.#options.listEveryMs, signal);
      }
    };
    await Promise.race([follow(), list()]);
  }

  #onEvent({ Action: action, Actor: actor, timeNano }: DockerEvent): void {
    // Add a microsecond, because `since` is inclusive.
    this.#lastEventMs = timeNano / 1e6 + 0.001;
    const id = actor.ID;
    void this.#inOrder(id, async () => {
      if (action === 'destroy' || action === 'remove') return this.#remove(id);
      if (action === 'start') this.#started.set(id, actor);
      if (!(await this.#inspect(id)) && action === 'start') this.#remove(id);
    }).catch(() => {
      // The next listing inspects the container again, or reports the engine's error.
      const known = this.#known.get(id);
      if (known) this.#known.set(id, { ...known, state: '' });
    });
  }

  /** @returns the first error from inspecting a container. Such an error may persist, so it must not end the session. */
  async #list(signal: AbortSignal): Promise<Error | undefined> {
    const unlisted = new Set([...this.#known.keys(), ...this.#started.keys()]);
    const listed = await this.#api.get<{ Id: string; State: string }[]>('/containers/json?all=1', signal);
    const failures: Error[] = [];
    for (const { Id: id, State: state } of listed) {
      unlisted.delete(id);
      if (this.#known.get(id)?.state === state) continue;
      // One container that hangs must not hide the others.
      await this.#inOrder(id, async () => void (await this.#inspect(id))).catch((error: Error) => failures.push(error));
      signal.throwIfAborted();
    }
    for (const id of unlisted) await this.#inOrder(id, async () => this.#remove(id));
    const ids = [...listed.map(({ Id: id }) => id), ...this.#known.keys()];
    this.#options.events.listed(dockerKeyPrefix, new Set(ids.map((id) => dockerKeyPrefix + id)));
    return failures[0];
  }

  /** Returns false if the container is gone. */
  async #inspect(id: string): Promise<boolean> {
    try {
      const inspected = await this.#api.get<Inspected>(`/containers/${id}/json`, this.#closing.signal);
      const container = containerOf(inspected, this.#dataDirectory);
      this.#known.set(id, { container, state: inspected.State.Status });
      this.#started.delete(id);
      this.#options.events.seen(container);
      return true;
    } catch (error) {
      if (error instanceof HttpStatusError && error.status === 404) return false;
      throw error;
    }
  }

  #remove(id: string): void {
    const { events } = this.#options;
    const known = this.#known.get(id);
    const started = this.#started.get(id);
    this.#started.delete(id);
    if (started && known) events.seen({ ...known.container, hasRun: true });
    else if (started) events.missed(...describeActor(started));
    if (this.#known.delete(id)) events.removed(dockerKeyPrefix + id);
  }

  #inOrder(id: string, task: () => Promise<void>): Promise<void> {
    const mutex = this.#tasks.get(id) ?? new Semaphore(1);
    this.#tasks.set(id, mutex);
    const done = mutex.run(task);
    const forget = (): void => void (this.#tasks.get(id)?.used === 0 && this.#tasks.delete(id));
    done.then(forget, forget);
    return done;
  }
}

const secondsOf = (timeMs: number): string => (timeMs / 1000).toFixed(6);

/** Describes a container from an event, which does not include the environment. */
export function describeActor({ ID: id, Attributes: attributes = {} }: DockerEvent['Actor']): [ContainerFacts, Labels] {
  const { name = '', image = '', ...labels } = attributes;
  return describe(id, name, image, labels);
}

function describe(id: string, ownName: string, image: string, labels: Labels): [ContainerFacts, Labels] {
  // A kubelet that runs its pods in Docker names them in labels.
  const { 'io.kubernetes.pod.name': pod, 'io.kubernetes.pod.namespace': namespace = '' } = labels;
  const name = labels['io.kubernetes.container.name'] ?? ownName;
  return [
    { name, namespace, env: undefined, labels: new Map(Object.entries(labels)) },
    { container: name, container_id: id.slice(0, 12), image, ...(pod ? { pod, namespace } : {}) },
  ];
}

function containerOf(inspected: Inspected, dataDirectory: string): Container {
  const { Id: id, State: state, Config: config, HostConfig: host } = inspected;
  const [facts, recordLabels] = describe(id, inspected.Name.replace(/^\//, ''), config.Image, config.Labels ?? {});
  const driver = host.LogConfig.Type;
  const { UpperDir: upper, LowerDir: lower } = inspected.GraphDriver?.Data ?? {};
  const dockerLogName = `${id}-json.log`;
  // LogPath is empty before Docker's first start, and the directory must be watched by then.
  const logPath = inspected.LogPath || path.join(dataDirectory, 'containers', id, dockerLogName);
  const logName = path.basename(logPath);
  const layout = {
    layers: upper ? [upper, ...(lower?.split(':') ?? [])] : [],
    adviceOnLayers: upper ? undefined : adviceOnLayers,
    process: state.Pid ? { containerId: id, pid: state.Pid } : undefined,
    mounts: [
      ...(inspected.Mounts ?? []).map(({ Type: type, Source: source, Destination: destination }) => ({
        destination,
        source: source || undefined,
        isOfHost: type === 'bind',
      })),
      ...Object.keys(host.Tmpfs ?? {}).map((destination) => ({ destination, source: undefined, isOfHost: false })),
    ],
  };
  return {
    ...facts,
    env: new Map(
      (config.Env ?? []).map((pair) => {
        const [name = '', ...value] = pair.split('=');
        return [name, value.join('=')];
      }),
    ),
    key: dockerKeyPrefix + id,
    recordLabels,
    logDirectory: path.dirname(logPath),
    // Podman reports json-file for its driver k8s-file, which writes the kubelet's format under another name.
    log: { name: logName, format: logName === dockerLogName ? 'docker' : 'cri' },
    outputProblem:
      driver === 'json-file' || driver === 'k8s-file'
        ? undefined
        : `its log driver is ${driver}, and only json-file can be read: run it with --log-driver json-file, or exclude it`,
    hasRun: !statesBeforeStart.includes(state.Status),
    mayWrite: !statesAfterEnd.includes(state.Status),
    layout,
  };
}
