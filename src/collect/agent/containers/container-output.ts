import { readdir, readlink } from 'node:fs/promises';
import path from 'node:path';
import { assert } from '../../../lib/base/assert.js';
import { Semaphore } from '../../../lib/async/semaphore.js';
import type { CollectorParts, PreparedPipeline } from '../common/parts.js';
import type {
  SourceCheckpoint,
  Labels,
  SourceRecordLimits,
  RecordOutput,
  AgentSource,
  SourceHandle,
  SourceStatus,
  SliceOutcome,
} from '../common/source.js';
import { filesOf } from '../files/checkpoint.js';
import { FileSource, type FileSourceOptions } from '../files/file-source.js';
import type { FileResources } from '../files/resources.js';
import type { WatchHandle } from '../files/watcher.js';
import type { Container } from './container.js';
import { danglingLinkProblem, followHostLinks, isMissing } from './host-links.js';
import { checkpointOriginOf, encodeOrigin, noFiles, withOrigin, type Origin } from './origin.js';

export interface ContainerParts extends CollectorParts {
  readonly resources: FileResources;
  readonly hostRoot: string;
  /** The ids of the running sources of files inside containers. */
  readonly claims: Set<string>;
}

export interface OutputOptions {
  readonly parts: ContainerParts;
  readonly pipeline: PreparedPipeline;
  /** Runs when the server first stores a checkpoint of this source, and when the source closes. */
  readonly onChange: () => void;
}

interface Log {
  readonly path: string;
  readonly format: Origin['format'];
  readonly source: FileSource;
  readonly isGone: boolean;
}

export const outputIdOf = (containerKey: string): string => `container:${containerKey}`;
export const missedDetail = 'the container was removed before its log could be opened';
const replacedDetail = 'the pod was re-created and its earlier logs were deleted, perhaps with unread lines';
const unreachedDetail = 'the log was behind a link that the agent could not follow, and was passed over';

/** The reported size is 0, because nothing is lost while the log exists. */
export function reportUnreadable({ logger, registry, labels }: ContainerParts, own: Labels, problem: string): void {
  logger.warn("A container's output is not read", { ...own, cause: problem });
  registry.loss({ labels: { ...labels, ...own }, cause: 'unreadable', bytes: 0, detail: problem });
}

/** The stdout and stderr of a container, as one source: the kubelet's logs of its restarts are read one after the other. */
export class ContainerOutput implements AgentSource {
  readonly id: string;
  isStored = false;
  isClosed = false;
  readonly #options: OutputOptions;
  readonly #directory: string;
  /** The logs by restart number. Each keeps its files open from the moment it is found. */
  readonly #logs = new Map<number, Log>();
  /** The problem of each restart whose log is a link to a target that was never found. */
  readonly #dangling = new Map<number, string>();
  #container: Container;
  #hasRun: boolean;
  /** The labels are frozen when the first record is sent, because `context` finds neighbouring records by equal labels. */
  #ownLabels: Labels;
  #handle: SourceHandle | undefined;
  #watch: WatchHandle | undefined;
  readonly #searches = new Semaphore(1);
  #limits: SourceRecordLimits | undefined;
  #current: { readonly restart: number; readonly log: Log; readonly origin: Buffer } | undefined;
  /** The first restart whose log is not fully stored. */
  #firstNeeded = 0;
  /** The checkpoint is of an earlier pod with the same directory, as static pods have. */
  #isReplaced = false;
  #isFinished = false;

  /** @param former the container's source under another pipeline, whose open files this one takes over */
  constructor(container: Container, options: OutputOptions, former?: ContainerOutput) {
    this.id = outputIdOf(container.key);
    this.#options = options;
    this.#container = container;
    this.#hasRun = container.hasRun;
    this.#ownLabels = container.recordLabels;
    this.#directory = path.join(options.parts.hostRoot, container.logDirectory);
    for (const [restart, log] of former ? former.#logs : [])
      this.#open(restart, log.path, log.format, log.source, log.isGone);
    for (const [restart, problem] of former ? former.#dangling : []) this.#dangling.set(restart, problem);
    if (container.log) this.#open(0, path.join(this.#directory, container.log.name), container.log.format);
    else {
      const onEvent = (_name: string | undefined, isWrite: boolean): void => void (isWrite || this.search());
      this.#watch = options.parts.resources.watcher.watch(this.#directory, undefined, onEvent);
      void this.search();
    }
  }

  get pipeline(): PreparedPipeline {
    return this.#options.pipeline;
  }

  add(): void {
    this.#handle = this.#options.parts.registry.add(this, this.pipeline.topic);
  }

  async remove(): Promise<void> {
    await (this.#handle ? this.#handle.remove() : this.close());
  }

  update(container: Container): void {
    this.#container = container;
    this.#hasRun ||= container.hasRun;
    for (const { source } of this.#logs.values()) {
      source.notice();
      if (!container.mayWrite) source.flush();
    }
  }

  /** Looks for the logs of new restarts. */
  search(): Promise<void> {
    if (!this.#watch || this.#isFinished) return this.#searches.drained();
    if (!this.#watch.isActive) this.#watch.renew();
    return this.#searches.run(async () => {
      for (const name of await readdir(this.#directory).catch(() => [])) {
        const restart = Number(/^(\d+)\.log(\.|$)/.exec(name)?.[1] ?? -1);
        if (restart < this.#firstNeeded || this.#logs.has(restart)) continue;
        const at = await this.#locate(restart);
        this.#open(restart, at, at.endsWith('-json.log') ? 'docker' : 'cri');
        this.#handle?.wake();
      }
      for (const restart of this.#dangling.keys())
        if (this.#logs.get(restart)?.source.livePath !== undefined) this.#dangling.delete(restart);
    });
  }

  finish(): void {
    this.#isFinished = true;
    for (const { source } of this.#logs.values()) source.finish();
    this.#handle?.wake();
  }

  async restore(saved: SourceCheckpoint, limits: SourceRecordLimits): Promise<void> {
    const origin = checkpointOriginOf(saved);
    this.#limits = limits;
    this.#current = undefined;
    this.#ownLabels = origin?.labels ?? this.#ownLabels;
    this.#firstNeeded = 0;
    await this.search();
    const restart = Number(origin?.restart ?? 0);
    // The kubelet deletes the oldest logs first, so having only lower numbers means that the restart count was reset.
    this.#isReplaced = this.#logs.size > 0 && Math.max(...this.#logs.keys()) < restart;
    if (!origin || this.#isReplaced) return;
    this.#firstNeeded = restart;
    // If the log was deleted meanwhile, its source reports the loss and flushes the buffered records.
    this.#open(restart, origin.path, origin.format, undefined, origin.path !== this.#ownPath(restart));
    await this.#begin(restart, saved);
    this.stored(saved);
  }

  async read(out: RecordOutput): Promise<SliceOutcome> {
    const current = this.#current;
    const isFinished = this.#isFinished;
    const outcome = current ? await current.log.source.read(out) : 'ended';
    if (outcome !== 'ended') return outcome;
    const labels = this.#labels();
    const hasNoFile = !current || filesOf(this.checkpoint(), current.log.path).generations.length === 0;
    const isUnreached = current !== undefined && hasNoFile && this.#dangling.has(current.restart);
    const next = Math.min(...[...this.#logs.keys()].filter((restart) => restart > (current?.restart ?? -1)));
    if (isUnreached && (next < Infinity || isFinished))
      out.loss({ labels, cause: 'deleted', bytes: 0, file: current.log.path, detail: unreachedDetail });
    if (next < Infinity) {
      const detail = `the kubelet deleted the logs of the restarts before number ${next} unread`;
      if (current && next > current.restart + 1) out.loss({ labels, cause: 'deleted', bytes: 0, detail });
      if (!current && this.#isReplaced) out.loss({ labels, cause: 'deleted', bytes: 0, detail: replacedDetail });
      await this.#begin(next, new Map());
      return 'more';
    }
    // A log that is absent for long ends by itself, but its container may still be started.
    if (!isFinished) return 'idle';
    if (this.#hasRun && hasNoFile && !isUnreached)
      out.loss({ labels, cause: 'deleted', bytes: 0, file: current?.log.path, detail: missedDetail });
    return 'ended';
  }

  checkpoint(): SourceCheckpoint {
    return this.#current ? withOrigin(this.#current.log.source.checkpoint(), this.#current.origin) : new Map();
  }

  stored(checkpoint: SourceCheckpoint): void {
    const restart = checkpointOriginOf(checkpoint)?.restart;
    if (restart === undefined) return;
    this.#firstNeeded = restart;
    this.#logs.get(restart)?.source.stored(checkpoint);
    for (const [earlier, { source }] of this.#logs) {
      if (earlier >= restart) continue;
      this.#logs.delete(earlier);
      this.#dangling.delete(earlier);
      source.stored(source.checkpoint());
      void source.close().catch(() => {});
    }
    if (this.isStored) return;
    this.isStored = true;
    this.#options.onChange();
  }

  status(): SourceStatus {
    const unread = [...this.#logs].filter(([restart]) => restart >= (this.#current?.restart ?? 0));
    const statuses = unread.map(([, { source }]) => source.status());
    const isUnseen = !this.#isFinished && unread.every(([, { source }]) => source.livePath === undefined);
    return {
      pipeline: this.pipeline.name,
      labels: this.#labels(),
      unreadBytes: statuses.reduce((sum, { unreadBytes }) => sum + unreadBytes, 0),
      problem: statuses.find(({ problem }) => problem)?.problem ?? (isUnseen ? this.#whyUnseen() : undefined),
    };
  }

  async close(): Promise<void> {
    if (this.isClosed) return;
    this.isClosed = true;
    this.#watch?.close();
    await Promise.all([...this.#logs.values()].map(({ source }) => source.close()));
    this.#options.onChange();
  }

  #whyUnseen(): string | undefined {
    const dangling = this.#dangling.get(Math.max(...this.#logs.keys()));
    if (dangling !== undefined || !this.#hasRun) return dangling;
    const advice = this.#container.log
      ? 'an agent in a container needs that directory mounted'
      : 'a node that runs its pods in Docker needs the log driver json-file';
    return `there is no log in ${this.#directory}; ${advice}`;
  }

  /** Returns the agent's path to the log of a restart. With cri-dockerd, the kubelet has only a link to Docker's log. */
  async #locate(restart: number): Promise<string> {
    const { parts } = this.#options;
    const own = this.#ownPath(restart);
    const target = await readlink(own).catch(() => undefined);
    if (target === undefined) return own;
    const linked = path.join(path.isAbsolute(target) ? parts.hostRoot : this.#directory, target);
    if (!(await isMissing(linked))) return linked;
    const link = path.join(this.#container.logDirectory, path.basename(own));
    const real = await followHostLinks(parts.hostRoot, link);
    const at = path.join(parts.hostRoot, real);
    if (await isMissing(at)) {
      const problem = danglingLinkProblem(parts.hostRoot, link, real);
      this.#dangling.set(restart, problem);
      reportUnreadable(parts, this.#ownLabels, problem);
    }
    return at;
  }

  #ownPath(restart: number): string {
    return path.join(this.#directory, `${restart}.log`);
  }

  #labels(): Labels {
    return { ...this.#options.parts.labels, ...this.pipeline.labels, ...this.#ownLabels };
  }

  async #begin(restart: number, saved: SourceCheckpoint): Promise<void> {
    const log = this.#logs.get(restart);
    assert(log !== undefined && this.#limits !== undefined, () => `${this.id} has no log ${restart}`);
    await log.source.restore(saved, this.#limits);
    if (!this.#container.mayWrite) log.source.flush();
    const origin = encodeOrigin({ labels: this.#ownLabels, path: log.path, format: log.format, restart });
    this.#current = { restart, log, origin };
  }

  /**
   * @param isGone whether only a checkpoint names the log. Such a log is never opened, because anyone who may append to
   *   the topic can write a checkpoint.
   */
  #open(restart: number, at: string, format: Origin['format'], former?: FileSource, isGone = false): void {
    if (this.isClosed || this.#logs.has(restart)) return;
    const { registry, resources, logger } = this.#options.parts;
    const labels = (): Labels => this.#labels();
    const options: FileSourceOptions = {
      id: this.id,
      path: at,
      pipeline: this.pipeline,
      // The labels are known only once the source is restored.
      get labels() {
        return labels();
      },
      format,
      resources,
      logger,
      files: isGone ? noFiles : undefined,
      // Only the log and its rotated files may be read, whatever other files a checkpoint names.
      mayRead: (real) => path.basename(real).startsWith(path.basename(at)),
    };
    const source = former?.successor(options) ?? new FileSource(options);
    const handle = { wake: () => this.#handle?.wake(), remove: () => source.close() };
    source.addTo({ add: () => handle, loss: (loss) => registry.loss(loss) }, '');
    this.#logs.set(restart, { path: at, format, source, isGone });
    // The kubelet starts a container again only when it has stopped.
    const last = Math.max(...this.#logs.keys());
    for (const [each, log] of this.#logs) if (each < last || this.#isFinished) log.source.finish();
  }
}
