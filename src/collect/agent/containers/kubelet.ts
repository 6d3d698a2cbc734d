/** Finds containers by the kubelet's log directories, `NAMESPACE_POD_UID/CONTAINER`, and gives them their pod's metadata. */
import type { Dirent } from 'node:fs';
import { readdir } from 'node:fs/promises';
import path from 'node:path';
import { Semaphore } from '../../../lib/async/semaphore.js';
import { isAbsence } from '../../tailer/common/paths.js';
import type { DirectoryWatcher, WatchHandle } from '../files/watcher.js';
import type { Container, ContainerEvents, Runtime } from './container.js';
import { danglingLinkProblem, followHostLinks, isMissing, withAdviceOnDenial } from './host-links.js';
import { podIdOf, Pods, type ApiServer, type Pod } from './pods.js';

export const podKeyPrefix = 'pod:';

export interface KubeletOptions {
  /** The kubelet's log directory, as a host path. */
  readonly logDirectory: string;
  readonly hostRoot: string;
  readonly apiServer: ApiServer | undefined;
  readonly listEveryMs: number;
  /** The time to wait for an unknown pod to appear in the API server. */
  readonly metadataWaitMs: number;
  readonly watcher: DirectoryWatcher;
  readonly events: ContainerEvents;
  readonly onProblem: (problem: string) => void;
}

interface Found {
  readonly namespace: string;
  readonly podName: string;
  readonly uid: string;
  readonly name: string;
  readonly directory: string;
  readonly foundAtMs: number;
  /** The metadata with which the container was last announced. Undefined while it waits for metadata. */
  announced?: { readonly pod: Pod | undefined };
}

export class Kubelet implements Runtime {
  readonly #options: KubeletOptions;
  readonly #pods: Pods | undefined;
  readonly #found = new Map<string, Found>();
  readonly #watches = new Map<string, WatchHandle>();
  #scanProblem: string | undefined;
  /** The problems of linked directories that cannot be listed, by the name of their pod's directory. */
  #linkProblems = new Map<string, string>();
  readonly #scans = new Semaphore(1);
  #isScanQueued = false;
  #timer: NodeJS.Timeout | undefined;
  #isClosed = false;

  constructor(options: KubeletOptions) {
    this.#options = options;
    this.#pods = options.apiServer && new Pods(options.apiServer, () => this.#announce(), options.onProblem);
  }

  get problem(): string | undefined {
    return this.#scanProblem ?? [...this.#linkProblems.values()][0] ?? this.#pods?.problem;
  }

  async start(): Promise<void> {
    this.#timer = setInterval(() => void this.#scanSoon(), this.#options.listEveryMs).unref();
    await Promise.all([this.#scanSoon(), this.#pods?.start()]);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    clearInterval(this.#timer);
    await Promise.all([this.#pods?.close(), this.#scans.drained()]);
    for (const watch of this.#watches.values()) watch.close();
  }

  #scanSoon(): Promise<void> {
    if (this.#isScanQueued || this.#isClosed) return this.#scans.drained();
    this.#isScanQueued = true;
    return this.#scans.run(async () => {
      this.#isScanQueued = false;
      try {
        await this.#scan();
        this.#scanProblem = undefined;
      } catch (error) {
        const problem = `the pods' logs cannot be listed: ${withAdviceOnDenial(error as Error)}`;
        if (problem !== this.#scanProblem) this.#options.onProblem(problem);
        this.#scanProblem = problem;
      }
      this.#announce();
    });
  }

  async #scan(): Promise<void> {
    const { hostRoot, logDirectory, events } = this.#options;
    const watched = new Set<string>();
    // The watch comes before the list, so that nothing falls between them.
    const directoriesIn = async (directory: string): Promise<Dirent[]> => {
      const at = path.join(hostRoot, directory);
      watched.add(at);
      if (this.#watches.has(at)) this.#watches.get(at)?.renew();
      else
        this.#watches.set(
          at,
          this.#options.watcher.watch(at, undefined, () => void this.#scanSoon()),
        );
      return (await readdir(at, { withFileTypes: true })).filter((entry) => !entry.isFile());
    };
    const placeOf = async (above: string, entry: Dirent): Promise<string> => {
      const at = path.join(above, entry.name);
      return entry.isSymbolicLink() && (await isMissing(path.join(hostRoot, at))) ? followHostLinks(hostRoot, at) : at;
    };
    const linkProblems = new Map<string, string>();
    const keys = new Set<string>();
    let failure: Error | undefined;
    for (const podEntry of await directoriesIn(logDirectory)) {
      const podDirectory = podEntry.name;
      const [namespace, podName, uid, ...rest] = podDirectory.split('_');
      if (!namespace || !podName || !uid || rest.length > 0) continue;
      const given = path.join(logDirectory, podDirectory);
      const podPlace = await placeOf(logDirectory, podEntry);
      const entries = await directoriesIn(podPlace).catch((error: Error) => {
        if (!isAbsence(error)) failure = error;
        else if (podPlace !== given) linkProblems.set(podDirectory, danglingLinkProblem(hostRoot, given, podPlace));
        return [];
      });
      for (const entry of entries) {
        const { name } = entry;
        const key = `${podKeyPrefix}${podDirectory}/${name}`;
        const directory = await placeOf(podPlace, entry);
        if (entry.isSymbolicLink() && (await isMissing(path.join(hostRoot, directory))))
          linkProblems.set(podDirectory, danglingLinkProblem(hostRoot, path.join(given, name), directory));
        keys.add(key);
        if (!this.#found.has(key))
          this.#found.set(key, { namespace, podName, uid, name, directory, foundAtMs: performance.now() });
      }
    }
    this.#reportLinks(linkProblems);
    // A directory that cannot be listed is not gone.
    if (failure) throw failure;

    for (const [at, watch] of this.#watches)
      if (!watched.has(at)) {
        watch.close();
        this.#watches.delete(at);
      }
    for (const [key, found] of this.#found) {
      if (keys.has(key)) continue;
      this.#found.delete(key);
      const container = this.#containerOf(key, found, undefined);
      if (found.announced) events.removed(key);
      else events.missed(container, container.recordLabels);
    }
    this.#pods?.prune(new Set([...this.#found.values()].map(podIdOf)));
    events.listed(podKeyPrefix, keys);
    if ([...this.#found.values()].some((found) => this.#isOverdue(found))) this.#pods?.listAgain();
  }

  #reportLinks(problems: Map<string, string>): void {
    for (const [podDirectory, problem] of problems) {
      if (this.#linkProblems.has(podDirectory)) continue;
      const [namespace = '', pod = ''] = podDirectory.split('_');
      this.#options.events.unreadable({ namespace, pod }, problem);
    }
    this.#linkProblems = problems;
  }

  #isOverdue({ announced, foundAtMs }: Found): boolean {
    return !announced && performance.now() > foundAtMs + this.#options.metadataWaitMs;
  }

  #announce(): void {
    if (this.#isClosed) return;
    for (const [key, found] of this.#found) {
      const known = this.#pods?.get(podIdOf(found));
      const pod = known?.containers.has(found.name) ? known : undefined;
      const mayCome = this.#pods && this.#pods.listedAtMs < found.foundAtMs + this.#options.metadataWaitMs;
      if (found.announced ? found.announced.pod === pod : !pod && mayCome) continue;
      found.announced = { pod };
      this.#options.events.seen(this.#containerOf(key, found, pod));
    }
  }

  #containerOf(key: string, { namespace, podName, name, directory }: Found, pod: Pod | undefined): Container {
    const { image, env, mounts = [], runningId } = pod?.containers.get(name) ?? {};
    return {
      key,
      name,
      namespace,
      env,
      labels: pod?.labels,
      // `container_id` is omitted because it changes with each restart, and a source's labels must stay the same.
      recordLabels: { container: name, pod: podName, namespace, ...(image ? { image } : {}) },
      logDirectory: directory,
      log: undefined,
      outputProblem: undefined,
      hasRun: runningId !== undefined,
      mayWrite: pod?.isOver !== true,
      layout: { layers: [], process: runningId === undefined ? undefined : { containerId: runningId }, mounts },
    };
  }
}
