import type {
  SourceCheckpoint,
  Loss,
  RecordOutput,
  AgentSource,
  SourceStatus,
  SliceOutcome,
} from '../common/source.js';

const downtimeId = 'containers:docker';
/** Docker keeps the events of fewer containers than this. */
const accountedMax = 256;
/** The end of a container's key tells it from the others, and keeps the checkpoint small. */
const markOf = (key: string): string => key.slice(-12);

export interface DowntimeOptions {
  readonly pipeline: string;
  readonly labels: SourceStatus['labels'];
  /**
   * Returns the containers that came and went between that time and the start of this run, or undefined if not yet
   * known.
   */
  readonly missedSince: (timeMs: number, isAccounted: (key: string) => boolean) => Promise<Loss[] | undefined>;
  /** Whether every container that has been seen so far has a checkpoint, or needs none. */
  readonly isCaughtUp: () => boolean;
}

/**
 * Accounts for the Docker containers that left no trace but their events, because they were started and removed while the agent was
 * down. It has no records. Its checkpoint is the time before which every container has a checkpoint, is read, or is in the ledger.
 * It also lists the later containers of which that holds, because the checkpoint of one that was read to its end is deleted.
 */
export class Downtime implements AgentSource {
  readonly id = downtimeId;
  readonly isUrgent = true;
  readonly #options: DowntimeOptions;
  #checkpoint: SourceCheckpoint = new Map();
  #unsettledSinceMs: number | undefined;
  readonly #accounted = new Set<string>();

  constructor(options: DowntimeOptions) {
    this.#options = options;
  }

  /** Notes that a container has a checkpoint, or needs none. */
  account(key: string): void {
    this.#accounted.add(markOf(key));
    for (const oldest of this.#accounted) if (this.#accounted.size > accountedMax) this.#accounted.delete(oldest);
  }

  async restore(saved: SourceCheckpoint): Promise<void> {
    const time = saved.get('t');
    this.#checkpoint = saved;
    this.#unsettledSinceMs = time && Number(time.toString());
    for (const mark of saved.get('a')?.toString().split(' ') ?? []) this.account(mark);
  }

  async read(out: RecordOutput): Promise<SliceOutcome> {
    if (this.#unsettledSinceMs !== undefined) {
      const losses = await this.#options.missedSince(this.#unsettledSinceMs, (key) => this.#accounted.has(markOf(key)));
      if (!losses) return 'idle';
      for (const loss of losses) out.loss(loss);
      this.#unsettledSinceMs = undefined;
    }
    if (this.#checkpoint.size === 0 || this.#options.isCaughtUp()) {
      this.#checkpoint = new Map([['t', Buffer.from(String(Date.now()))]]);
      this.#accounted.clear();
    } else if (this.#accounted.size > 0)
      this.#checkpoint = new Map(this.#checkpoint).set('a', Buffer.from([...this.#accounted].join(' ')));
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
