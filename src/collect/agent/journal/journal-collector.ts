/** Runs the pipelines whose source is journald. Each reads the journal by itself. */
import type { JournaldSource } from '../../../server/pipelines/pipeline.js';
import type { CollectorParts, PreparedPipeline } from '../common/parts.js';
import type { SourceCollector, SourceHandle } from '../common/source.js';
import { JournalSource, type JournalOptions } from './journal-source.js';

type JournalPipeline = PreparedPipeline<JournaldSource>;

export class JournalCollector implements SourceCollector<JournalPipeline> {
  readonly #parts: CollectorParts;
  readonly #options: JournalOptions;
  readonly #running = new Map<JournalPipeline, SourceHandle>();
  readonly #timer: NodeJS.Timeout;

  constructor(parts: CollectorParts, options: JournalOptions = { program: 'journalctl', pollMs: 1000 }) {
    this.#parts = parts;
    this.#options = options;
    this.#timer = setInterval(() => this.#running.forEach((handle) => handle.wake()), options.pollMs).unref();
  }

  /** No pipeline fails here: a journal that cannot be read is a problem of its source, which keeps trying. */
  async apply(pipelines: readonly JournalPipeline[]): Promise<ReadonlyMap<string, Error>> {
    const gone = [...this.#running].filter(([pipeline]) => !pipelines.includes(pipeline));
    for (const [pipeline] of gone) this.#running.delete(pipeline);
    await Promise.all(gone.map(([, handle]) => handle.remove()));
    for (const pipeline of pipelines.filter((each) => !this.#running.has(each))) {
      const source = new JournalSource(pipeline, this.#parts, this.#options);
      this.#running.set(pipeline, this.#parts.registry.add(source, pipeline.topic));
    }
    return new Map();
  }

  async close(): Promise<void> {
    clearInterval(this.#timer);
    await this.apply([]);
  }
}
