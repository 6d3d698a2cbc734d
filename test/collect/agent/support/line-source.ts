import type {
  SourceCheckpoint,
  Labels,
  RecordOutput,
  AgentSource,
  SourceHandle,
  SourceRegistry,
  SourceStatus,
  SliceOutcome,
} from '../../../../src/collect/agent/common/source.js';

/** Stands for a file: it outlives the sources that read it. A line that begins with `lost` is a gap, and no record. */
export class LineLog {
  readonly id: string;
  readonly lines: string[] = [];
  /** As a deleted file: it ends, and only a checkpoint leads to its lines. */
  isDeleted = false;
  handle: SourceHandle | undefined;

  constructor(id: string) {
    this.id = id;
  }

  /** Numbered lines, such as `web 17`. */
  write(count: number, padding = ''): this {
    for (let made = 0; made < count; made += 1) this.lines.push(`${this.id} ${this.lines.length}${padding}`);
    return this.wake();
  }

  lose(): this {
    this.lines.push('lost');
    return this.wake();
  }

  delete(): this {
    this.isDeleted = true;
    return this.wake();
  }

  wake(): this {
    this.handle?.wake();
    return this;
  }

  addTo(registry: SourceRegistry, topic: string): LineSource {
    const source = new LineSource(this);
    this.handle = registry.add(source, topic);
    return source;
  }
}

/** It notes every breach of the contract in `breaches`, because delivery would swallow what it throws. */
export class LineSource implements AgentSource {
  readonly id: string;
  readonly labels: Labels;
  readonly breaches: string[] = [];
  /** What each `restore` was given. */
  readonly restoredAt: number[] = [];
  position = 0;
  isClosed = false;
  linesPerTurn = Infinity;
  /** Runs when the records of a turn are written. It may wait, or throw. */
  afterRead: (() => Promise<void> | void) | undefined;
  readonly #log: LineLog;
  #isInCall = false;

  constructor(log: LineLog) {
    this.#log = log;
    this.id = log.id;
    this.labels = { file: log.id };
  }

  restore(saved: SourceCheckpoint): Promise<void> {
    return this.#call(() => {
      this.position = Number(saved.get('position')?.toString() ?? (this.#log.isDeleted ? this.#log.lines.length : 0));
      this.restoredAt.push(this.position);
    });
  }

  read(out: RecordOutput): Promise<SliceOutcome> {
    return this.#call(async () => {
      if (this.restoredAt.length === 0) this.breaches.push('read before restore');
      const { lines } = this.#log;
      const end = Math.min(lines.length, this.position + this.linesPerTurn);
      for (; this.position < end && !out.isFull; this.position += 1) {
        const line = Buffer.from(lines[this.position] as string);
        if (line.toString() !== 'lost') out.write(this.labels, line, 0, line.length);
        else out.loss({ labels: this.labels, cause: 'truncated', bytes: 100, file: this.id, offset: this.position });
      }
      const outcome = this.position < lines.length ? 'more' : this.#log.isDeleted ? 'ended' : 'idle';
      await this.afterRead?.();
      return outcome;
    });
  }

  checkpoint(): SourceCheckpoint {
    return new Map([['position', Buffer.from(String(this.position))]]);
  }

  status(): SourceStatus {
    const unreadBytes = this.#log.lines.slice(this.position).reduce((sum, line) => sum + line.length, 0);
    return { pipeline: 'lines', labels: this.labels, unreadBytes };
  }

  close(): Promise<void> {
    return this.#call(() => void (this.isClosed = true));
  }

  async #call<Result>(work: () => Promise<Result> | Result): Promise<Result> {
    if (this.#isInCall) this.breaches.push('two calls at once');
    if (this.isClosed) this.breaches.push('a call after close');
    this.#isInCall = true;
    try {
      return await work();
    } finally {
      this.#isInCall = false;
    }
  }
}
