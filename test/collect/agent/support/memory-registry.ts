import type {
  SourceCheckpoint,
  Labels,
  Loss,
  SourceRecordLimits,
  RecordOutput,
  AgentSource,
  SourceHandle,
  SourceRegistry,
} from '../../../../src/collect/agent/common/source.js';

export interface KeptRecord {
  readonly source: string;
  readonly topic: string;
  readonly labels: Labels;
  readonly text: string;
  readonly attributes: Readonly<Record<string, string>>;
  readonly timeNanos: bigint | undefined;
}

export interface MemoryRegistryOptions {
  readonly limits?: Partial<SourceRecordLimits>;
  /** A turn is over after so many records. */
  readonly turnRecords?: number;
}

interface Added {
  readonly source: AgentSource;
  readonly topic: string;
  needsRestore: boolean;
  isAwake: boolean;
}

type Checkpoints = Map<string, { readonly topic: string; readonly checkpoint: SourceCheckpoint }>;

const retryMs = 20;

/** Delivery without a server. It gives turns to the sources that are awake, and stores a turn with the checkpoint behind it. */
export class MemoryRegistry implements SourceRegistry {
  readonly records: KeptRecord[] = [];
  readonly losses: Loss[] = [];
  /** What sources threw. They are restored and tried again. */
  readonly errors: unknown[] = [];
  readonly limits: SourceRecordLimits;
  topicTime: RecordOutput['topicTime'];
  checkpoints: Checkpoints = new Map();
  readonly #turnRecords: number;
  readonly #added = new Map<string, Added>();
  #acknowledged: { readonly records: number; readonly checkpoints: Checkpoints } | undefined;
  #isPaused = false;
  #work: Promise<unknown> = Promise.resolve();
  #isScheduled = false;

  constructor({ limits, turnRecords = 1000 }: MemoryRegistryOptions = {}) {
    this.limits = { recordBytes: 1024 * 1024, attributes: 1024, attributeBytes: 1024 * 1024, ...limits };
    this.#turnRecords = turnRecords;
  }

  get sources(): AgentSource[] {
    return [...this.#added.values()].map(({ source }) => source);
  }

  /** The values of all records, or of one source's. */
  texts(id?: string): string[] {
    return this.records.filter(({ source }) => id === undefined || source === id).map(({ text }) => text);
  }

  add(source: AgentSource, topic: string): SourceHandle {
    if (this.#added.has(source.id)) throw new Error(`the source ${source.id} is added twice`);
    const added: Added = { source, topic, needsRestore: true, isAwake: false };
    this.#added.set(source.id, added);
    this.#wake(added);
    return { wake: () => this.#wake(added), remove: () => this.#remove(added) };
  }

  saved(topic: string): Promise<ReadonlyMap<string, SourceCheckpoint>> {
    const ofTopic = [...this.checkpoints].filter(([, saved]) => saved.topic === topic);
    return Promise.resolve(new Map(ofTopic.map(([id, { checkpoint }]) => [id, checkpoint])));
  }

  forget(id: string): void {
    this.checkpoints.delete(id);
  }

  loss(loss: Loss): void {
    this.losses.push(loss);
  }

  /** Resolves when no source wants a turn. */
  async idle(): Promise<void> {
    for (let work; work !== this.#work;) await (work = this.#work);
  }

  /** No source is read until `resume`, as while the server is away. */
  async pause(): Promise<void> {
    this.#isPaused = true;
    await this.idle();
  }

  resume(): void {
    this.#isPaused = false;
    this.#schedule();
  }

  /** What is read from now on is lost by the next `rewind` or `crash`. */
  stopAcknowledging(): void {
    this.#acknowledged ??= { records: this.records.length, checkpoints: new Map(this.checkpoints) };
  }

  /** Drops what is not acknowledged, and restores the sources, which stay open. */
  rewind(): Promise<void> {
    return this.#inOrder(() => {
      this.#dropUnacknowledged();
      for (const added of this.#added.values()) {
        added.needsRestore = true;
        this.#wake(added);
      }
    });
  }

  /** Closes the sources, and drops what is not acknowledged. The registry is then that of the next run. */
  async crash(): Promise<void> {
    await this.close();
    this.#dropUnacknowledged();
  }

  async close(): Promise<void> {
    await Promise.all([...this.#added.values()].map((added) => this.#remove(added)));
    await this.idle();
  }

  #dropUnacknowledged(): void {
    if (this.#acknowledged === undefined) return;
    this.records.length = this.#acknowledged.records;
    this.checkpoints = this.#acknowledged.checkpoints;
    this.#acknowledged = undefined;
  }

  #has(added: Added): boolean {
    return this.#added.get(added.source.id) === added;
  }

  #remove(added: Added): Promise<void> {
    if (!this.#has(added)) return Promise.resolve();
    this.#added.delete(added.source.id);
    return this.#inOrder(() => added.source.close());
  }

  #inOrder(work: () => Promise<void> | void): Promise<void> {
    const done = this.#work.then(work);
    this.#work = done.catch(() => {});
    return done;
  }

  #wake(added: Added): void {
    added.isAwake = true;
    this.#schedule();
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    void this.#inOrder(async () => {
      await new Promise(setImmediate);
      this.#isScheduled = false;
      for (const added of [...this.#added.values()]) {
        if (!added.isAwake || !this.#has(added)) continue;
        await this.#turn(added).catch((error: unknown) => {
          this.errors.push(error);
          added.needsRestore = true;
          setTimeout(() => this.#wake(added), retryMs).unref();
        });
      }
    });
  }

  async #turn(added: Added): Promise<void> {
    const { source, topic } = added;
    if (added.needsRestore) {
      added.needsRestore = false;
      await source.restore(this.checkpoints.get(source.id)?.checkpoint ?? new Map(), this.limits);
    }
    if (this.#isPaused) return;
    added.isAwake = false;
    const records: KeptRecord[] = [];
    const losses: Loss[] = [];
    const turnRecords = this.#turnRecords;
    let attributes: Record<string, string> = {};
    const out: RecordOutput = {
      topicTime: this.topicTime,
      get isFull() {
        return records.length >= turnRecords;
      },
      write: (labels, value, start, end, timeNanos) => {
        const text = value.toString('utf8', start, end);
        records.push({ source: source.id, topic, labels, text, attributes, timeNanos });
        attributes = {};
      },
      attribute: (key, value, start, end) => void (attributes[key] = value.toString('utf8', start, end)),
      loss: (loss) => void losses.push(loss),
    };
    const outcome = await source.read(out);
    for (const record of records) this.records.push(record);
    for (const loss of losses) this.losses.push(loss);
    if (outcome === 'ended') {
      this.checkpoints.delete(source.id);
      source.stored?.(source.checkpoint());
      void this.#remove(added);
      return;
    }
    const checkpoint = new Map(source.checkpoint());
    if (checkpoint.size > 0) this.checkpoints.set(source.id, { topic, checkpoint });
    else this.checkpoints.delete(source.id);
    if (this.#acknowledged === undefined) source.stored?.(checkpoint);
    if (outcome === 'more') this.#wake(added);
  }
}
