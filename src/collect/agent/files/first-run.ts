import type { FilesSource } from '../../../server/pipelines/pipeline.js';
import type { GenerationRecord } from '../../tailer/tracking/generation.js';
import type {
  SourceCheckpoint,
  AgentSource,
  SourceHandle,
  SourceRegistry,
  SourceStatus,
  SliceOutcome,
} from '../common/source.js';

/**
 * Remembers when a pipeline first ran, so that later lines are read even if their log has no checkpoint. It is a source
 * without records. The one entry of its checkpoint is that time, in decimal milliseconds, under the pipeline's `start`
 * as its key.
 */
export class FirstRun implements AgentSource {
  readonly id: string;
  readonly topic: string;
  readonly start: FilesSource['start'];
  readonly ready: Promise<void>;
  readonly handle: SourceHandle;
  readonly #pipeline: string;
  #checkpoint: SourceCheckpoint;
  /** No earlier run is known. */
  isNow = true;

  constructor(registry: SourceRegistry, pipeline: string, topic: string, start: FilesSource['start']) {
    this.id = `files:${pipeline}`;
    this.topic = topic;
    this.start = start;
    this.#pipeline = pipeline;
    this.#checkpoint = new Map([[start, Buffer.from(String(Date.now()))]]);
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
