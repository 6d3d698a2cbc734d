import { Semaphore } from '../../../lib/async/semaphore.js';
import type { FilesSource } from '../../../server/pipelines/pipeline.js';
import { encodingNamed } from '../../../lib/content/encoding.js';
import type { GenerationRecord } from '../../tailer/tracking/generation.js';
import type { CollectorParts, PreparedPipeline } from '../common/parts.js';
import type {
  AgentSource,
  SliceOutcome,
  SourceCheckpoint,
  SourceCollector,
  SourceHandle,
  SourceRegistry,
  SourceStatus,
} from '../common/source.js';
import { FileSet, type FileRule } from './file-set.js';
import { FirstRunTimes } from './first-run-times.js';
import { Globs } from './globs.js';
import type { FileResources } from './resources.js';

type FilesPipeline = PreparedPipeline<FilesSource>;

/** Runs the pipelines whose source is files of this machine. */
export class FileCollector implements SourceCollector<FilesPipeline> {
  readonly #parts: CollectorParts;
  readonly #set: FileSet;
  readonly #rules = new WeakMap<FilesPipeline, FileRule>();
  /** The first run of each pipeline, by name. */
  readonly #firstRuns = new Map<string, FirstRun>();
  readonly #firstRunTimes: FirstRunTimes;
  readonly #applying = new Semaphore(1);

  constructor(parts: CollectorParts, resources: FileResources) {
    this.#parts = parts;
    this.#firstRunTimes = new FirstRunTimes(parts.stateFiles);
    this.#set = new FileSet({ idPrefix: 'file:', registry: parts.registry, resources, logger: parts.logger });
  }

  /** Resolves when the existing files are open. */
  apply(pipelines: readonly FilesPipeline[]): Promise<ReadonlyMap<string, Error>> {
    return this.#applying.run(() => this.#apply(pipelines));
  }

  /** Returns the problems of matching directories and files that have no source to report them. */
  problems(): string[] {
    return this.#set.problems();
  }

  /** The live paths of the sources. */
  get paths(): string[] {
    return this.#set.paths;
  }

  /** Treats the files as complete: every source ends when it is read. */
  finish(): Promise<void> {
    return this.#set.finish();
  }

  /** Makes `apply` return without waiting for the files. */
  interrupt(): void {
    this.#set.interrupt();
  }

  async close(): Promise<void> {
    await this.#applying.drained();
    await this.#set.close();
    await Promise.all([...this.#firstRuns.values()].map(({ handle }) => handle.remove()));
    this.#firstRuns.clear();
  }

  async #apply(pipelines: readonly FilesPipeline[]): Promise<Map<string, Error>> {
    for (const [name, firstRun] of this.#firstRuns) {
      const pipeline = pipelines.find((other) => other.name === name);
      if (pipeline?.source.start === firstRun.start && pipeline.topic === firstRun.topic) continue;
      this.#firstRuns.delete(name);
      await firstRun.handle.remove();
      this.#parts.registry.forget(firstRun.id);
      await this.#firstRunTimes.forget(firstRunKeyOf(name, firstRun.topic, firstRun.start));
    }
    const failures = new Map<string, Error>();
    const rules: FileRule[] = [];
    for (const pipeline of pipelines)
      try {
        rules.push(await this.#ruleOf(pipeline));
      } catch (error) {
        failures.set(pipeline.name, error as Error);
      }
    await this.#set.apply(rules);
    return failures;
  }

  async #ruleOf(pipeline: FilesPipeline): Promise<FileRule> {
    const { name, source } = pipeline;
    const known = this.#rules.get(pipeline);
    if (known && known.ready === this.#firstRuns.get(name)?.ready) return known;
    const encoding = source.encoding === undefined ? undefined : encodingNamed(source.encoding);
    if (source.encoding !== undefined && encoding === undefined)
      throw new Error(`the encoding ${JSON.stringify(source.encoding)} is unknown; try utf-8, utf-16le, gbk or latin1`);
    const globs = new Globs(source.paths, source.exclude);
    const isNew = !this.#firstRuns.has(name);
    const firstRun = this.#firstRuns.get(name) ?? (await this.#firstRunOf(pipeline));
    this.#firstRuns.set(name, firstRun);
    const rule: FileRule = {
      pipeline,
      globs,
      labels: { ...this.#parts.labels, ...pipeline.labels },
      encoding,
      startsAtEnd: source.start === 'end' ? (live) => (isNew && firstRun.isNow) || firstRun.wasThere(live) : undefined,
      firstRunMs: () => firstRun.sinceMs,
      ready: firstRun.ready,
    };
    this.#rules.set(pipeline, rule);
    return rule;
  }

  async #firstRunOf({ name, topic, source: { start } }: FilesPipeline): Promise<FirstRun> {
    const nowMs = Date.now();
    const earlierMs = await this.#firstRunTimes.earlier(firstRunKeyOf(name, topic, start), nowMs);
    const firstRun = new FirstRun(this.#parts.registry, name, topic, start, earlierMs ?? nowMs);
    firstRun.isNow = earlierMs === undefined;
    return firstRun;
  }
}

const firstRunKeyOf = (pipeline: string, topic: string, start: string): string => `${pipeline} ${topic} ${start}`;

/**
 * Remembers when a pipeline first ran, so that later lines are read even if their log has no checkpoint. It is a source
 * without records. The one entry of its checkpoint is that time, in decimal milliseconds, under the pipeline's `start`
 * as its key.
 */
class FirstRun implements AgentSource {
  readonly id: string;
  readonly topic: string;
  readonly start: FilesSource['start'];
  readonly ready: Promise<void>;
  readonly handle: SourceHandle;
  readonly #pipeline: string;
  #checkpoint: SourceCheckpoint;
  /** No earlier run is known. */
  isNow = true;

  constructor(registry: SourceRegistry, pipeline: string, topic: string, start: FilesSource['start'], sinceMs: number) {
    this.id = `files:${pipeline}`;
    this.topic = topic;
    this.start = start;
    this.#pipeline = pipeline;
    this.#checkpoint = new Map([[start, Buffer.from(String(sinceMs))]]);
    this.ready = registry.saved(topic).then(
      (saved) => this.restore(saved.get(this.id) ?? new Map()),
      () => {},
    );
    this.handle = registry.add(this, topic);
  }

  get sinceMs(): number {
    return Number(String(this.#checkpoint.get(this.start)));
  }

  /** Whether a file that has no checkpoint was there when the pipeline first ran. */
  wasThere({ born, modified = born }: GenerationRecord): boolean {
    // The clock of a file system lags by up to a tick, and in doubt a file is read.
    const sinceNs = BigInt(this.sinceMs - 10) * 1_000_000n;
    return BigInt(modified) < sinceNs || (BigInt(born) > 0n && BigInt(born) < sinceNs);
  }

  restore(saved: SourceCheckpoint): Promise<void> {
    const since = saved.get(this.start);
    if (since && !this.#checkpoint.get(this.start)?.equals(since)) {
      this.#checkpoint = saved;
      this.isNow = false;
    }
    return Promise.resolve();
  }

  read(): Promise<SliceOutcome> {
    return Promise.resolve('idle');
  }

  checkpoint(): SourceCheckpoint {
    return this.#checkpoint;
  }

  status(): SourceStatus {
    return { pipeline: this.#pipeline, labels: {}, unreadBytes: 0 };
  }

  close(): Promise<void> {
    return Promise.resolve();
  }
}
