/** Hands each pipeline to the collector of its source. A collector's code is loaded when a pipeline first needs it. */
import type {
  ContainersSource,
  FilesSource,
  JournaldSource,
  ListenerSource,
  PipelineSpec,
} from '../../server/pipelines/pipeline.js';
import type { CollectorParts, PreparedPipeline } from './common/parts.js';
import type { AgentSettings } from './config/settings.js';
import type { ContainerCollector } from './containers/container-collector.js';
import { FileCollector } from './files/file-collector.js';
import { Globs } from './files/globs.js';
import { FileResources } from './files/resources.js';
import type { JournalCollector } from './journal/journal-collector.js';
import type { ListenerCollector } from './listeners/listener-collector.js';

export class Collectors {
  readonly #parts: CollectorParts;
  readonly #settings: AgentSettings;
  readonly #resources: FileResources;
  readonly #files: FileCollector;
  #containers: ContainerCollector | undefined;
  #journals: JournalCollector | undefined;
  #listeners: ListenerCollector | undefined;

  constructor(parts: CollectorParts, settings: AgentSettings) {
    this.#parts = parts;
    this.#settings = settings;
    this.#resources = new FileResources({ openFilesMax: settings.limits.openFiles, logger: parts.logger });
    this.#files = new FileCollector(parts, this.#resources);
  }

  /** @returns the error of each pipeline that cannot run, by name */
  async apply(pipelines: readonly PreparedPipeline[]): Promise<Map<string, Error>> {
    const having = <Source extends PipelineSpec['source']>(...types: Source['type'][]): PreparedPipeline<Source>[] =>
      pipelines.filter((pipeline): pipeline is PreparedPipeline<Source> => types.includes(pipeline.source.type));
    const containers = having<ContainersSource>('containers');
    const journals = having<JournaldSource>('journald');
    const listeners = having<ListenerSource>('syslog', 'lumberjack');
    if (containers.length > 0 && !this.#containers) {
      const { ContainerCollector } = await import('./containers/container-collector.js');
      this.#containers = new ContainerCollector(this.#parts, this.#settings.containers, this.#resources);
    }
    if (journals.length > 0 && !this.#journals) {
      const { JournalCollector } = await import('./journal/journal-collector.js');
      this.#journals = new JournalCollector(this.#parts);
    }
    if (listeners.length > 0 && !this.#listeners) {
      const { ListenerCollector } = await import('./listeners/listener-collector.js');
      this.#listeners = new ListenerCollector(this.#parts, this.#settings.listeners);
    }
    const failures = await Promise.all([
      this.#files.apply(having<FilesSource>('files')),
      this.#containers?.apply(containers),
      this.#journals?.apply(journals),
      this.#listeners?.apply(listeners),
    ]);
    return new Map(failures.flatMap((byName) => [...(byName ?? [])]));
  }

  /** Counts the followed files that each glob of the pipeline matches. */
  matches({ source }: PipelineSpec): Map<string, number> {
    if (source.type !== 'files') return new Map();
    const { paths } = this.#files;
    const count = (globs: Globs): number => paths.filter((file) => globs.matches(file)).length;
    return new Map(source.paths.map((glob) => [glob, count(new Globs([glob], source.exclude))]));
  }

  /** Treats the files as complete, for a dry run. */
  finish(): Promise<void> {
    return this.#files.finish();
  }

  problems(): string[] {
    return [...this.#files.problems(), ...(this.#containers?.problems() ?? [])];
  }

  /** Makes `apply` return early, because a shutdown must not wait until every file is open. */
  interrupt(): void {
    this.#files.interrupt();
    this.#containers?.interrupt();
  }

  /** Must be called before delivery closes, because listeners wait for their received messages to be stored. */
  async closeListeners(): Promise<void> {
    const listeners = this.#listeners;
    this.#listeners = undefined;
    await listeners?.close();
  }

  async close(): Promise<void> {
    await Promise.all([this.closeListeners(), this.#files.close(), this.#containers?.close(), this.#journals?.close()]);
    this.#resources.close();
  }
}
