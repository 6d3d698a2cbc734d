import type {
  SourceCheckpoint,
  Loss,
  RecordOutput,
  AgentSource,
  SourceStatus,
  SliceOutcome,
} from '../common/source.js';

const downtimeId = 'containers:docker';

export interface DowntimeOptions {
  readonly pipeline: string;
  readonly labels: SourceStatus['labels'];
  /**
   * Returns the containers that came and went between that time and the start of this run, or undefined if not yet
   * known.
   */
  readonly missedSince: (timeMs: number) => Promise<Loss[] | undefined>;
  /** Whether every container that has been seen so far has a checkpoint, or needs none. */
  readonly isCaughtUp: () => boolean;
}

/**
 * Accounts for the Docker containers that left no trace but their events, because they were started and removed while the agent was
 * down. It has no records. Its checkpoint is the time before which every container has a checkpoint, is read, or is in the ledger.
 */
export class Downtime implements AgentSource {
  readonly id = downtimeId;
  readonly #options: DowntimeOptions;
  #checkpoint: SourceCheckpoint = new Map();
  #unsettledSinceMs: number | undefined;

  constructor(options: DowntimeOptions) {
    this.#options = options;
  }

  async restore(saved: SourceCheckpoint): Promise<void> {
    const time = saved.get('t');
    this.#checkpoint = saved;
    this.#unsettledSinceMs = time && Number(time.toString());
  }

  async read(out: RecordOutput): Promise<SliceOutcome> {
    if (this.#unsettledSinceMs !== undefined) {
      const losses = await this.#options.missedSince(this.#unsettledSinceMs);
      if (!losses) return 'idle';
      for (const loss of losses) out.loss(loss);
      this.#unsettledSinceMs = undefined;
    }
    if (this.#checkpoint.size === 0 || this.#options.isCaughtUp())
      this.#checkpoint = new Map([['t', Buffer.from(String(Date.now()))]]);
    return 'idle';
  }

  checkpoint(): SourceCheckpoint {
    return this.#checkpoint;
  }

  status(): SourceStatus {
    return { pipeline: this.#options.pipeline, labels: this.#options.labels, unreadBytes: 0 };
  }

  async close(): Promise<void> {}
}
