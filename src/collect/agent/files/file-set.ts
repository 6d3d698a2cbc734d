import path from 'node:path';
import type { Logger } from '../../../lib/base/ports/logger.js';
import { inParallel } from '../../../lib/async/in-parallel.js';
import { Semaphore } from '../../../lib/async/semaphore.js';
import { printablePath } from '../../tailer/common/file-names.js';
import { hostFiles, type FileSystem } from '../../tailer/common/file-system.js';
import { isReadHere, type GenerationRecord } from '../../tailer/tracking/generation.js';
import { isAbsence } from '../../tailer/common/paths.js';
import type { PreparedPipeline } from '../common/parts.js';
import type { SourceCheckpoint, Labels, SourceHandle, SourceRegistry } from '../common/source.js';
import { heldBytesOf } from '../processing/state.js';
import { notAllowedMessage } from './access.js';
import { filesOf, processorStateOf } from './checkpoint.js';
import { FileSource, type FileSourceOptions } from './file-source.js';
import { FileFinder } from './finder.js';
import type { Globs } from './globs.js';
import { beside, Naming } from './naming.js';
import { Owners } from './owners.js';
import type { FileResources } from './resources.js';

/** The files of one pipeline. An unchanged rule must stay the same object. */
export interface FileRule {
  readonly pipeline: PreparedPipeline;
  readonly globs: Globs;
  /** The labels of the rule's sources, to which `file` is added. */
  readonly labels: Labels;
  readonly encoding?: string | undefined;
  /** Overrides the pipeline's `mayRead`. */
  readonly mayRead?: (realPath: string) => boolean;
  /**
   * Decides whether to skip the content of a file that `apply` found and that has no checkpoint. `ready` has resolved
   * by then.
   */
  readonly startsAtEnd?: ((live: GenerationRecord) => boolean) | undefined;
  /**
   * Returns when the pipeline first ran, once `ready` has resolved. A rotated file that was written later is never
   * history.
   */
  readonly firstRunMs?: () => number;
  readonly ready?: Promise<void> | undefined;
}

export interface FileSetOptions {
  /** The id of a source is this and its path. All checkpoints with such an id belong to the set. */
  readonly idPrefix: string;
  readonly registry: SourceRegistry;
  readonly resources: FileResources;
  readonly logger: Logger;
  readonly files?: FileSystem | undefined;
}

interface Running {
  readonly rule: FileRule;
  readonly source: FileSource;
  readonly handle: SourceHandle;
  readonly isInitial: boolean;
}

interface Topic {
  /** Resolves when the sources named in the topic's checkpoints are running, and `Owners` knows their files. */
  readonly ready: Promise<void>;
  isAsking: boolean;
  askedAtMs: number;
}

/** The result of resolving a name that matches a glob. */
type Probe =
  { readonly real: string; readonly changedNs: bigint; readonly kind: 'file' | 'directory' | 'special' } | Error;

const probesMax = 256;

/** Checkpoints are fetched repeatedly, because the first result may come from an outdated local copy. */
const askAgainMs = 60_000;

/** Runs one source for each log that some globs match, and for each that has vanished with lines unread. */
export class FileSet {
  readonly #options: FileSetOptions;
  readonly #files: FileSystem;
  readonly #naming = new Naming({
    ruleFor: (at, real) => this.#ruleFor(at, real),
    isRunning: (live) => this.#running.has(live) || this.#finished.has(live),
    realPathOf: (at) => this.#realPaths.get(at),
    start: (live, real) => {
      const rule = this.#ruleFor(live, real);
      if (rule && !this.#isClosed && !this.#isReassigning) this.#start(live, rule, false);
    },
  });
  readonly #owners = new Owners(this.#naming);
  /** The regular files that the globs match, with their real paths. */
  readonly #realPaths = new Map<string, string>();
  /** Maps each name that is treated as a rotated file to the live path of its log. */
  readonly #rotated = new Map<string, string>();
  /** The running sources, by live path. */
  readonly #running = new Map<string, Running>();
  readonly #topics = new Map<string, Topic>();
  /** The reason for each matching name that has no source. */
  #refused = new Map<string, string>();
  /** The paths whose present problems are in the ledger. */
  #reportedProblems = new Set<string>();
  #rules: readonly FileRule[] = [];
  #finder: FileFinder | undefined;
  #appliedAtMs = 0;
  /** The rules whose first search is in progress. */
  #newRules: readonly FileRule[] = [];
  readonly #work = new Semaphore(1);
  #endWait: ((value: unknown) => void) | undefined;
  #isInterrupted = false;
  #isReassigning = false;
  #isFinished = false;
  /** The live paths at `finish`. */
  #finished = new Set<string>();
  #isClosed = false;

  constructor(options: FileSetOptions) {
    this.#options = options;
    this.#files = options.files ?? hostFiles;
  }

  get sources(): FileSource[] {
    return [...this.#running.values()].map(({ source }) => source);
  }

  /** The live names of the sources. */
  get paths(): string[] {
    return [...this.#running.keys()];
  }

  /** Returns the problems that belong to no source. */
  problems(): string[] {
    return [...(this.#finder?.problems().values() ?? []), ...this.#refused.values()].map(printablePath);
  }

  /**
   * Resolves when the existing files are open. A file belongs to the first rule that matches it. Calls must not
   * overlap.
   */
  async apply(rules: readonly FileRule[]): Promise<void> {
    if (rules.length === this.#rules.length && rules.every((rule, index) => rule === this.#rules[index])) return;
    const former = this.#finder;
    const { resources, files } = this.#options;
    const onFound = (paths: readonly string[], isAll: boolean): Promise<void> =>
      this.#inOrder(() => this.#consider(paths, isAll));
    this.#finder = new FileFinder({ globs: rules.map(({ globs }) => globs), files, resources, onFound });
    await this.#inOrder(async () => {
      this.#newRules = rules.filter((rule) => !this.#rules.includes(rule));
      this.#rules = rules;
      this.#appliedAtMs = Date.now();
      const topics = new Set(rules.map(({ pipeline }) => pipeline.topic));
      for (const topic of this.#topics.keys()) if (!topics.has(topic)) this.#topics.delete(topic);
      for (const topic of topics) this.#topic(topic);
      this.#rotated.clear();
      this.#isReassigning = true;
      await Promise.all([...this.#running].map(([live, running]) => this.#reassign(live, running)));
      this.#isReassigning = false;
    });
    await this.#finder.search();
    this.#newRules = [];
    await former?.close();
    await new Promise((resolve, reject) => {
      this.#endWait = resolve;
      if (this.#isInterrupted) resolve(undefined);
      Promise.all(this.sources.map(({ opened }) => opened)).then(resolve, reject);
    });
    this.#reportProblems();
  }

  /** The set is about to be closed, so `apply` no longer waits for files to be open. */
  interrupt(): void {
    this.#isInterrupted = true;
    this.#endWait?.(undefined);
  }

  /** Looks for new files now. */
  async search(): Promise<void> {
    await this.#finder?.search();
  }

  /** Nothing more will be written: after a last search, every source ends when it is read. */
  async finish(): Promise<void> {
    await this.#finder?.search();
    await this.#finder?.close();
    this.#isFinished = this.#owners.keepsEnded = true;
    this.#finished = new Set(this.#running.keys());
    for (const source of this.sources) source.finish();
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#finder?.close();
    await this.#work.drained();
    await Promise.all([...this.#running].map(([live, running]) => this.#stop(live, running)));
  }

  #inOrder(work: () => Promise<void>): Promise<void> {
    return this.#work
      .run(() => (this.#isClosed ? undefined : work()))
      .catch((error: Error) => this.#options.logger.error('file collection failed to start', { cause: error.message }));
  }

  #ruleFor(live: string, real: string | undefined): FileRule | undefined {
    const mayRead = (rule: FileRule): boolean => real === undefined || (rule.mayRead ?? rule.pipeline.mayRead)(real);
    return this.#rules.find((rule) => rule.globs.matches(live) && mayRead(rule));
  }

  async #consider(paths: readonly string[], isAll: boolean): Promise<void> {
    const found = new Set(paths);
    const isSettled = (at: string): boolean =>
      this.#realPaths.has(at) && (this.#running.has(at) || (isAll && this.#running.has(this.#rotated.get(at) ?? '')));
    // A live name is shorter than its rotated names, so its source runs when they are considered.
    const names = [...found].filter((at) => !isSettled(at)).sort((a, b) => a.length - b.length);
    const probes = await this.#probe(names);
    for (const known of isAll ? [this.#realPaths, this.#rotated] : [])
      for (const at of known.keys()) if (!found.has(at)) known.delete(at);
    const reported = this.#refused;
    if (isAll) this.#refused = new Map();
    const refuse = (at: string, cause: string): void => {
      if (!reported.has(at)) this.#options.logger.warn('A file is not read', { file: at, cause });
      this.#refused.set(at, `cannot read ${at}: ${cause}`);
    };
    let livePaths: Set<string | undefined> | undefined;
    for (const at of names) {
      const probe = probes.get(at);
      if (!probe || this.#running.has(at)) continue;
      if (probe instanceof Error) {
        // An event also names a file that has just been rotated away.
        if (!isAbsence(probe)) refuse(at, probe.message);
        else if (isAll && at.includes('\ufffd')) refuse(at, 'its name is not UTF-8; rename it');
        continue;
      }
      const { real, changedNs, kind } = probe;
      if (kind === 'directory') continue;
      const live = (kind === 'file' && this.#naming.rotatedFrom(at)) || at;
      if (live !== at) this.#rotated.set(at, live);
      if (this.#running.has(live)) continue;
      // Most such files are rotations. The parent starts a source for one that is not.
      const [parent] = kind === 'file' ? this.#naming.parentsOf(at, real, changedNs) : [];
      if (parent !== undefined && !this.#ruleFor(at, real)?.globs.names(at)) {
        this.#rotated.set(at, parent);
        this.#owners.notify(parent);
        continue;
      }
      if (real !== at) {
        // A link is skipped if its target is read under its own name, or through another link.
        livePaths ??= new Set(this.sources.map(({ livePath }) => livePath));
        const isOwnRotation = !this.#running.has(real) && this.#naming.rotatedFrom(real, live) === live;
        if (livePaths.has(real) || (this.#ruleFor(real, real) && !isOwnRotation)) continue;
        livePaths.add(real);
      }
      const rule = this.#ruleFor(live, real);
      if (rule) this.#start(live, rule, this.#newRules.includes(rule));
      else if (this.#ruleFor(live, undefined)) refuse(at, notAllowedMessage);
    }
    if (isAll) this.#reportProblems();
    for (const [name, topic] of isAll ? this.#topics : [])
      if (!topic.isAsking && performance.now() - topic.askedAtMs > askAgainMs) void this.#ask(name, topic);
  }

  async #probe(paths: readonly string[]): Promise<Map<string, Probe>> {
    const probes = new Map<string, Probe>();
    await inParallel(paths, { width: probesMax }, async (at) => {
      try {
        const real = await this.#files.realpath(at);
        const stats = await this.#files.stat(real);
        if (stats.isFile()) this.#realPaths.set(at, real);
        probes.set(at, {
          real,
          changedNs: stats.ctimeNs,
          kind: stats.isFile() ? 'file' : stats.isDirectory() ? 'directory' : 'special',
        });
      } catch (error) {
        probes.set(at, error as Error);
      }
    });
    return probes;
  }

  /**
   * Each matching path that is not read gets one ledger entry. Its size is 0, because nothing is lost while the file
   * exists.
   */
  #reportProblems(): void {
    const { registry, logger } = this.#options;
    const directories = this.#finder?.problems() ?? new Map<string, string>();
    const problems = new Map([...directories, ...this.#refused]);
    for (const live of this.#running.keys()) {
      const problem = this.#owners.problemOf(live);
      if (problem !== undefined) problems.set(live, problem);
    }
    for (const [at, problem] of problems) {
      if (this.#reportedProblems.has(at)) continue;
      const file = printablePath(at);
      const detail = printablePath(problem);
      if (directories.has(at)) logger.warn('A directory is not searched', { cause: detail });
      registry.loss({ labels: { file }, cause: 'unreadable', bytes: 0, file, detail });
    }
    this.#reportedProblems = new Set(problems.keys());
  }

  #sourceOptions(live: string, rule: FileRule, isInitial: boolean): FileSourceOptions {
    const { idPrefix, resources, logger, files } = this.#options;
    const { pipeline, encoding, mayRead } = rule;
    // A new log may be rotated before it is found.
    const sinceMs = Math.max(this.#appliedAtMs, Date.now() - resources.timings.lingerMs);
    const isOld = (writtenMs: number): boolean => writtenMs < sinceMs && writtenMs <= (rule.firstRunMs?.() ?? Infinity);
    const isMatched = (real: string): boolean => this.#ruleFor(beside(live, real), undefined) !== undefined;
    const startsAtEnd = isInitial ? rule.startsAtEnd : undefined;
    return {
      id: idPrefix + live,
      path: live,
      pipeline,
      // After a spread, each of these objects would get a hidden class of its own.
      labels: Object.assign({}, rule.labels, { file: printablePath(live) }),
      format: 'plain',
      encoding,
      resources,
      logger,
      files,
      mayRead,
      owners: this.#owners,
      isHistory: (entry) => !isMatched(entry.path) && isOld(Number(entry.modifiedNs / 1_000_000n)),
      mayComeBack: true,
      startsAtEnd,
      // The first scan finds the end of the file.
      ready: Promise.all([this.#topic(pipeline.topic).ready, rule.ready]).then(
        () => startsAtEnd && this.#running.get(live)?.source.opened,
      ),
      onClosed: (hasEnded) => {
        // A reload during the final slice may have replaced the source with a successor.
        if (!hasEnded || this.#running.get(live)?.rule !== rule) return;
        this.#running.delete(live);
        if (this.#isFinished) return;
        // A new file of that name may have been skipped while the source was ending.
        void this.#inOrder(() => this.#consider([live], false));
      },
    };
  }

  #start(live: string, rule: FileRule, isInitial: boolean, successor?: FileSource): void {
    const source = successor ?? new FileSource(this.#sourceOptions(live, rule, isInitial));
    if (this.#isFinished) {
      this.#finished.add(live);
      source.finish();
    }
    this.#running.set(live, {
      rule,
      source,
      handle: source.addTo(this.#options.registry, rule.pipeline.topic),
      isInitial,
    });
  }

  async #stop(live: string, { handle }: Running): Promise<void> {
    this.#running.delete(live);
    await handle.remove();
  }

  async #reassign(live: string, running: Running): Promise<void> {
    const { source, isInitial } = running;
    const rule = this.#ruleFor(live, source.livePath);
    if (rule === running.rule || source.hasEnded) return;
    const successor = rule && source.successor(this.#sourceOptions(live, rule, isInitial));
    await this.#stop(live, running);
    if (rule) this.#start(live, rule, isInitial, successor);
  }

  #topic(name: string): Topic {
    const known = this.#topics.get(name);
    if (known) return known;
    const state = { isAsking: false, askedAtMs: 0 };
    const topic = Object.assign(state, { ready: this.#ask(name, state) });
    this.#topics.set(name, topic);
    return topic;
  }

  async #ask(topic: string, state: Omit<Topic, 'ready'>): Promise<void> {
    state.isAsking = true;
    // `saved` fails only when the agent stops.
    const saved = await this.#options.registry.saved(topic).catch(() => undefined);
    if (saved) await this.#inOrder(() => this.#recover(topic, saved));
    Object.assign(state, { isAsking: false, askedAtMs: performance.now() });
  }

  /** Resumes the logs that are known only from a checkpoint. */
  async #recover(topic: string, saved: ReadonlyMap<string, SourceCheckpoint>): Promise<void> {
    const { idPrefix } = this.#options;
    const owners = new Set<string>();
    const lives = [...saved.keys()].flatMap((id) => (id.startsWith(idPrefix) ? id.slice(idPrefix.length) : []));
    await this.#probe(lives.filter((live) => !this.#running.has(live)));
    for (const [id, checkpoint] of saved) {
      if (!id.startsWith(idPrefix)) continue;
      const live = id.slice(idPrefix.length);
      let records;
      try {
        records = filesOf(checkpoint, live).generations;
      } catch {
        // The source itself reports an unreadable checkpoint.
        continue;
      }
      this.#owners.saved(live, records, false);
      for (const { owner } of records) if (owner) owners.add(owner.source);
      if (this.#running.has(live)) continue;
      const rule = this.#ruleFor(live, this.#realPaths.get(live));
      if (rule) this.#start(live, rule, false);
      else await this.#forgetIfGone(id, live, records, processorStateOf(checkpoint));
    }
    // An owner may belong to another topic. If it did not run yet, its files would be taken over.
    await this.#consider(
      [...owners].filter((live) => this.#ruleFor(live, undefined)),
      false,
    );
    // While its log was not known, a rotated file may have been taken for a log of its own.
    for (const [live, running] of this.#running) {
      const isUnread = running.rule.pipeline.topic === topic && running.source.checkpoint().size === 0;
      if (isUnread && !saved.has(running.source.id) && this.#isRotatedFile(live)) await this.#stop(live, running);
    }
  }

  #isRotatedFile(at: string): boolean {
    const live = this.#naming.rotatedFrom(at);
    const real = this.#realPaths.get(at);
    return live !== undefined && real !== undefined && !this.#naming.isOthers(live, real);
  }

  /** While a file is left, the checkpoint stays: its pipeline may come back. */
  async #forgetIfGone(
    id: string,
    live: string,
    records: readonly GenerationRecord[],
    state: Buffer | undefined,
  ): Promise<void> {
    const directories = this.#options.resources.directoriesOf(this.#files);
    for (const at of new Set([live, ...records.map((record) => record.path)])) {
      if (!(await this.#files.stat(at).then(() => false, isAbsence))) return;
      const listing = await directories.list(path.dirname(at)).catch(() => undefined);
      if (listing?.rotatedNames(path.basename(at)).length) return;
    }
    for (const record of records) {
      const { path: file, position, seen } = record;
      const bytes = isReadHere(record) && record.state !== 'missing' ? seen.offset - position.offset : 0;
      if (bytes > 0 && record.finishedStamp === undefined)
        this.#options.registry.loss({ labels: { file: live }, cause: 'deleted', bytes, file, offset: position.offset });
    }
    const bytes = state ? heldBytesOf(state) : 0;
    const detail = 'a record was unfinished when its pipeline was removed, and its file is gone';
    if (bytes > 0) this.#options.registry.loss({ labels: { file: live }, cause: 'deleted', bytes, file: live, detail });
    this.#owners.leave(live, true);
    this.#options.registry.forget(id);
  }
}
