import { Semaphore } from '../../../lib/async/semaphore.js';
import { encodingNamed } from '../../../lib/content/encoding.js';
import type { CollectorParts } from '../common/parts.js';
import type { SourceCollector, Labels, Loss, SourceHandle } from '../common/source.js';
import type { FileResources } from '../files/resources.js';
import { ContainerOutput, missedDetail, outputIdOf, reportUnreadable } from './container-output.js';
import type { ContainerParts } from './container-output.js';
import type { Container, ContainerEvents, ContainerFacts, Runtime } from './container.js';
import { describeActor, Docker, dockerKeyPrefix } from './docker.js';
import { Downtime } from './downtime.js';
import { InnerFiles, type ContainersPipeline } from './inner-files.js';
import { Kubelet } from './kubelet.js';
import { Leftovers } from './leftovers.js';
import { findRuntimes, type ContainerOptions } from './runtimes.js';
import { selects } from './selection.js';

const defaultTimings = {
  listEveryMs: 10_000,
  metadataWaitMs: 30_000,
  /** Leftovers are checked repeatedly, because the first checkpoints may come from an outdated local copy. */
  settleEveryMs: 60_000,
};

const droppedEventsDetail =
  'the engine no longer has all events since the agent last noted its containers; any that came and went while it was down are lost';

interface Tracked {
  container: Container;
  output?: ContainerOutput | undefined;
  files?: InnerFiles | undefined;
  /** A container keeps its pipelines until the configuration changes, whatever becomes of its labels. */
  filePipelines: readonly ContainersPipeline[];
  /** The reason why the container's output is not read, although a pipeline may select it. */
  problem?: string | undefined;
  /** The choice of pipeline awaits a response from the server, so the container's log is not open yet. */
  isUndecided?: boolean;
  readonly work: Semaphore;
}

/** Runs the pipelines whose source is containers: their output, or files inside them. */
export class ContainerCollector implements SourceCollector<ContainersPipeline> {
  readonly #parts: ContainerParts;
  readonly #options: ContainerOptions;
  readonly #timings: typeof defaultTimings;
  readonly #leftovers: Leftovers;
  readonly #tracked = new Map<string, Tracked>();
  /** Removed containers whose open files are still being read. */
  readonly #draining = new Map<string, Tracked>();
  /** The last full list of each runtime, by the prefix of its keys. */
  readonly #lists = new Map<string, ReadonlySet<string>>();
  #pipelines: readonly ContainersPipeline[] = [];
  #runtimes: Runtime[] = [];
  #downtime:
    { readonly pipeline: ContainersPipeline; readonly source: Downtime; readonly handle: SourceHandle } | undefined;
  #settledAtMs = -Infinity;
  readonly #applying = new Semaphore(1);

  constructor(parts: CollectorParts, options: ContainerOptions, resources: FileResources, timings = defaultTimings) {
    this.#parts = { ...parts, resources, hostRoot: options.hostRoot ?? '/', claims: new Set() };
    this.#options = options;
    this.#timings = timings;
    this.#leftovers = new Leftovers(this.#parts);
  }

  /**
   * Resolves after one attempt to query the runtimes. A runtime that does not respond is retried, and appears in
   * `problems`.
   */
  apply(pipelines: readonly ContainersPipeline[]): Promise<ReadonlyMap<string, Error>> {
    return this.#applying.run(() => this.#apply(pipelines));
  }

  /** Returns the problems that belong to no source. */
  problems(): string[] {
    const ofContainers = [...this.#tracked.values()].flatMap(({ container, problem, files }) =>
      [...(problem ? [problem] : []), ...(files?.problems() ?? [])].map((text) => `${nameOf(container)}: ${text}`),
    );
    return [...this.#runtimes.flatMap(({ problem }) => problem ?? []), ...ofContainers];
  }

  /** Notes the time of a stop, so that the next run needs only the engine's events from then on. */
  interrupt(): void {
    this.#downtime?.handle.wake();
  }

  async close(): Promise<void> {
    await this.apply([]);
    await this.#leftovers.close();
  }

  async #apply(given: readonly ContainersPipeline[]): Promise<Map<string, Error>> {
    const failures = new Map<string, Error>();
    for (const pipeline of given) {
      const refusal = refusalOf(pipeline);
      if (refusal !== undefined) failures.set(pipeline.name, new Error(refusal));
    }
    const pipelines = given.filter(({ name }) => !failures.has(name));
    if (pipelines.length === this.#pipelines.length && pipelines.every((each, at) => each === this.#pipelines[at]))
      return failures;
    const isFirst = this.#runtimes.length === 0;
    try {
      if (isFirst) this.#runtimes = this.#makeRuntimes();
    } catch (error) {
      return new Map(given.map(({ name }) => [name, error as Error]));
    }
    this.#pipelines = pipelines;
    this.#settledAtMs = -Infinity;
    if (pipelines.length === 0) await this.#stop();
    else if (isFirst) await Promise.all(this.#runtimes.map((runtime) => runtime.start()));
    else for (const tracked of this.#tracked.values()) this.#route(tracked, true);
    await Promise.all([...this.#tracked.values()].map(({ work }) => work.drained()));
    await this.#placeDowntime();
    return failures;
  }

  async #stop(): Promise<void> {
    await Promise.all(this.#runtimes.splice(0).map((runtime) => runtime.close()));
    const all = [...this.#tracked.values(), ...this.#draining.values()];
    for (const known of [this.#tracked, this.#draining, this.#lists]) known.clear();
    await Promise.all(all.map((tracked) => tracked.work.drained()));
    await Promise.all(all.flatMap(({ output, files }) => [output?.remove(), files?.close()]).filter((each) => !!each));
  }

  #makeRuntimes(): Runtime[] {
    const { dockerSocket: socket, podLogDirectory: logDirectory, apiServer } = findRuntimes(this.#options);
    const { logger, hostRoot, resources } = this.#parts;
    // Pods that run in Docker are read through the kubelet's directory, where that is collected.
    const isDuplicate = (key: string, { namespace }: ContainerFacts): boolean =>
      logDirectory !== undefined && key.startsWith(dockerKeyPrefix) && namespace !== '';
    const events: ContainerEvents = {
      seen: (container) => void (isDuplicate(container.key, container) || this.#onSeen(container)),
      removed: (key) => this.#onRemoved(key),
      missed: (facts, labels) => this.#onMissed(facts, labels),
      unreadable: (labels, problem) => reportUnreadable(this.#parts, labels, problem),
      listed: (prefix, keys) => this.#onListed(prefix, keys),
    };
    const onProblem = (cause: string): void => logger.warn('container discovery failed', { cause });
    const common = { ...this.#timings, events, onProblem };
    return [
      ...(socket === undefined ? [] : [new Docker({ ...common, socket })]),
      ...(logDirectory === undefined
        ? []
        : [new Kubelet({ ...common, logDirectory, hostRoot, apiServer, watcher: resources.watcher })]),
    ];
  }

  #onSeen(container: Container): void {
    const tracked = this.#tracked.get(container.key) ?? { container, filePipelines: [], work: new Semaphore(1) };
    this.#tracked.set(container.key, tracked);
    tracked.container = container;
    this.#route(tracked, false);
    if (container.key.startsWith(dockerKeyPrefix))
      void tracked.work.drained().then(() => this.#downtime?.handle.wake());
  }

  #onRemoved(key: string): void {
    const tracked = this.#tracked.get(key);
    if (!tracked) return;
    this.#tracked.delete(key);
    if (this.#draining.has(key)) return this.#onMissed(tracked.container, tracked.container.recordLabels);
    this.#draining.set(key, tracked);
    this.#inOrder(tracked, async () => {
      if (tracked.isUndecided) this.#onMissed(tracked.container, tracked.container.recordLabels);
      tracked.output?.finish();
      void tracked.files?.finish().then(() => {
        tracked.files = undefined;
        for (const { files } of this.#tracked.values()) files?.retry();
        this.#onSourceChange(tracked);
      });
      this.#onSourceChange(tracked);
    });
  }

  #onMissed(facts: ContainerFacts, labels: Labels): void {
    for (const loss of this.#lossesOfMissed(facts, labels)) this.#parts.registry.loss(loss);
    this.#downtime?.handle.wake();
  }

  #onSourceChange(tracked: Tracked): void {
    const { container, output, files } = tracked;
    const isDrained = this.#draining.get(container.key) === tracked && output?.isClosed !== false && !files;
    if (isDrained) {
      this.#draining.delete(container.key);
      const successor = this.#tracked.get(container.key);
      if (successor) this.#route(successor, false);
    }
    if (!container.key.startsWith(dockerKeyPrefix)) return;
    if (isDrained || output?.isStored) this.#downtime?.source.account(container.key);
    this.#downtime?.handle.wake();
  }

  #onListed(prefix: string, keys: ReadonlySet<string>): void {
    const isFirst = !this.#lists.has(prefix);
    this.#lists.set(prefix, keys);
    if (isFirst) this.#downtime?.handle.wake();
    for (const [key, { output, files }] of this.#tracked) {
      if (!key.startsWith(prefix)) continue;
      void output?.search();
      files?.retry();
    }
    if (!isFirst && performance.now() - this.#settledAtMs < this.#timings.settleEveryMs) return;
    this.#settledAtMs = performance.now();
    for (const pipeline of this.#pipelines) void this.#leftovers.settle(pipeline, (key) => this.#isGone(key));
  }

  #isGone(key: string): boolean {
    const isUnlisted = [...this.#lists].some(([prefix, keys]) => key.startsWith(prefix) && !keys.has(key));
    return isUnlisted && !this.#tracked.has(key) && !this.#draining.has(key);
  }

  #inOrder(tracked: Tracked, work: () => Promise<void>): void {
    tracked.work.run(work).catch((error: Error) => {
      const fields = { ...tracked.container.recordLabels, cause: error.message };
      this.#parts.logger.error('container collection failed to start', fields);
    });
  }

  #route(tracked: Tracked, isNewConfiguration: boolean): void {
    // A static pod comes back under its former key, and must wait for the sources that still have its ids.
    if (this.#draining.has(tracked.container.key)) return;
    this.#inOrder(tracked, async () => {
      const { container } = tracked;
      if (isNewConfiguration || !tracked.output) await this.#routeOutput(tracked);
      tracked.output?.update(container);
      if (isNewConfiguration || tracked.filePipelines.length === 0)
        tracked.filePipelines = this.#pipelines.filter(
          ({ source }) => source.paths.length > 0 && selects(source, container),
        );
      if (tracked.filePipelines.length > 0) tracked.files ??= new InnerFiles(container, this.#parts);
      await tracked.files?.update(container, tracked.filePipelines);
    });
  }

  /** Returns the pipelines that may select the container's output, up to the first that certainly does. */
  #candidatesFor(facts: ContainerFacts): ContainersPipeline[] {
    const possible = this.#pipelines.filter(
      ({ source }) => source.paths.length === 0 && selects(source, facts) !== false,
    );
    const certain = possible.findIndex(({ source }) => selects(source, facts));
    return certain < 0 ? possible : possible.slice(0, certain + 1);
  }

  async #routeOutput(tracked: Tracked): Promise<void> {
    const { container } = tracked;
    const candidates = this.#candidatesFor(container);
    const [first] = candidates;
    if (!first || selects(first.source, container)) return this.#setOutput(tracked, first);
    // Without metadata, a pod stays in the topic that an earlier run sent it to. That requires the server, which may be
    // down for a long time.
    await this.#setOutput(tracked, undefined, tracked.problem);
    tracked.isUndecided = tracked.problem === undefined;
    const pipelines = this.#pipelines;
    void this.#savedIn(candidates, container.key).then((continued) => {
      this.#inOrder(tracked, async () => {
        if (tracked.output || pipelines !== this.#pipelines || this.#tracked.get(container.key) !== tracked) return;
        const pipeline = continued ?? candidates.find(({ source }) => selects(source, container));
        const problem = `pipeline ${first.name} selects by environment or labels, and no API server has provided them`;
        await this.#setOutput(tracked, pipeline, pipeline ? undefined : problem);
      });
    });
  }

  async #savedIn(pipelines: readonly ContainersPipeline[], key: string): Promise<ContainersPipeline | undefined> {
    for (const pipeline of pipelines) {
      const saved = await this.#parts.registry.saved(pipeline.topic).catch(() => undefined);
      if (saved?.has(outputIdOf(key))) return pipeline;
    }
    return undefined;
  }

  async #setOutput(
    tracked: Tracked,
    pipeline: ContainersPipeline | undefined,
    problem = pipeline && tracked.container.outputProblem,
  ): Promise<void> {
    const { container, output: former } = tracked;
    if (problem !== undefined && problem !== tracked.problem)
      reportUnreadable(this.#parts, container.recordLabels, problem);
    tracked.problem = problem;
    tracked.isUndecided = false;
    if (former && former.pipeline === pipeline) return;
    const options = pipeline && { parts: this.#parts, pipeline, onChange: () => this.#onSourceChange(tracked) };
    tracked.output = options && problem === undefined ? new ContainerOutput(container, options, former) : undefined;
    await former?.remove();
    tracked.output?.add();
  }

  #lossesOfMissed(facts: ContainerFacts, labels: Labels): Loss[] {
    if (this.#pipelines.every(({ source }) => selects(source, facts) === false)) return [];
    return [{ labels: { ...this.#parts.labels, ...labels }, cause: 'deleted', bytes: 0, detail: missedDetail }];
  }

  /** Registers the `Downtime` source, whose checkpoint is kept in the topic of the first pipeline. */
  async #placeDowntime(): Promise<void> {
    const docker = this.#runtimes.find((runtime) => runtime instanceof Docker);
    const pipeline = docker && this.#pipelines[0];
    if (pipeline === this.#downtime?.pipeline) return;
    await this.#downtime?.handle.remove();
    this.#downtime = undefined;
    if (!docker || !pipeline) return;
    const source = new Downtime({
      pipeline: pipeline.name,
      labels: this.#parts.labels,
      missedSince: (timeMs, isAccounted) => this.#missedSince(docker, timeMs, isAccounted),
      isCaughtUp: () =>
        this.#lists.has(dockerKeyPrefix) &&
        [...this.#tracked, ...this.#draining].every(
          ([key, { output }]) => !key.startsWith(dockerKeyPrefix) || !output || output.isStored || output.isClosed,
        ),
    });
    this.#downtime = { pipeline, source, handle: this.#parts.registry.add(source, pipeline.topic) };
  }

  async #missedSince(
    docker: Docker,
    timeMs: number,
    isAccounted: (key: string) => boolean,
  ): Promise<Loss[] | undefined> {
    const untilMs = docker.followedSinceMs;
    if (untilMs === undefined || !this.#lists.has(dockerKeyPrefix)) return undefined;
    const events = timeMs < untilMs ? await docker.eventsBetween(timeMs, untilMs) : [];
    const started = new Map(
      events
        .filter(({ Action: action }) => action === 'start')
        .map(({ Actor: actor }) => [dockerKeyPrefix + actor.ID, actor]),
    );
    const losses = [...started]
      .filter(([key]) => this.#isGone(key) && !isAccounted(key))
      .flatMap(([, actor]) => this.#lossesOfMissed(...describeActor(actor)));
    if (timeMs < untilMs && (await docker.hasDroppedEvents(timeMs)))
      losses.push({ labels: this.#parts.labels, cause: 'deleted', bytes: 0, detail: droppedEventsDetail });
    return losses;
  }
}

function refusalOf({ source, mayRead }: ContainersPipeline): string | undefined {
  if (source.paths.length === 0 && !mayRead('container:stdout'))
    return "this agent does not allow it to read containers' output; add container:stdout to the agent's allowedPaths";
  if (source.encoding !== undefined && encodingNamed(source.encoding) === undefined)
    return `the encoding ${JSON.stringify(source.encoding)} is unknown; try utf-8, utf-16le, gbk or latin1`;
  return undefined;
}

const nameOf = ({ recordLabels: { namespace, pod, container } }: Container): string =>
  `container ${[namespace, pod, container].filter(Boolean).join('/')}`;
