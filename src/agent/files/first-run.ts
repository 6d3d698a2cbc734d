import type { GenerationRecord } from '../../tailer/generation.js';
import type { Checkpoint, Source, SourceHandle, SourceRegistry, SourceStatus, TurnOutcome } from '../common/source.js';

/**
 * Remembers when a pipeline that starts at the end of its files first ran, so that a file that is created while the agent is down is
 * read from its beginning. It is a source without records; the one entry of its checkpoint is that time, in decimal milliseconds.
 */
export class FirstRun implements Source {
  readonly id: string;
  readonly topic: string;
  readonly ready: Promise<void>;
  readonly handle: SourceHandle;
  readonly #pipeline: string;
  #checkpoint: Checkpoint = new Map([['since', Buffer.from(String(Date.now()))]]);
  /** No earlier run is known. */
  isNow = true;

  constructor(registry: SourceRegistry, pipeline: string, topic: string) {
    this.id = `files:${pipeline}`;
    this.topic = topic;
    this.#pipeline = pipeline;
    this.ready = registry.saved(topic).then(
      (saved) => this.restore(saved.get(this.id) ?? new Map()),
      () => {},
    );
    this.handle = registry.add(this, topic);
  }

  /** Whether a file that has no checkpoint was there when the pipeline first ran. */
  wasThere({ born, modified = born }: GenerationRecord): boolean {
    // The clock of a file system lags by up to a tick, and in doubt a file is read.
    const sinceNs = (BigInt(String(this.#checkpoint.get('since'))) - 10n) * 1_000_000n;
    return BigInt(modified) < sinceNs || (BigInt(born) > 0n && BigInt(born) < sinceNs);
  }

  restore(saved: Checkpoint): Promise<void> {
    const since = saved.get('since');
    if (since && !this.#checkpoint.get('since')?.equals(since)) {
      this.#checkpoint = saved;
      this.isNow = false;
    }
    return Promise.resolve();
  }

  read(): Promise<TurnOutcome> {
    return Promise.resolve('idle');
  }

  checkpoint(): Checkpoint {
    return this.#checkpoint;
  }

  status(): SourceStatus {
    return { pipeline: this.#pipeline, labels: {}, unreadBytes: 0 };
  }

  close(): Promise<void> {
    return Promise.resolve();
  }
}
