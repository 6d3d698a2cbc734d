/** How sources and delivery meet. Delivery pulls: a source is read only while there is room for its records. */

export type Labels = Readonly<Record<string, string>>;

/** Where a source stands. The server stores it with the records, atomically. Only entries that changed are sent. */
export type SourceCheckpoint = ReadonlyMap<string, Buffer>;

/** What a record may hold. Whoever writes one keeps within these. */
export interface RecordLimits {
  /** This limits the value and the attributes together. */
  readonly recordBytes: number;
  readonly attributes: number;
  /** This limits keys and values together. */
  readonly attributeBytes: number;
}

/** A topic's setting for event times. It is the same object for as long as it does not change. */
export interface TopicTime {
  readonly time?: string | undefined;
  readonly timeZone?: string | undefined;
}

/** Takes records. It copies the bytes at once. */
export interface RecordOutput {
  /** The turn is over. The few records that the current line completes are still taken. */
  readonly isFull: boolean;
  readonly topicTime?: TopicTime | undefined;
  /** Labels are told apart by identity first: keep the object for as long as they stay the same. */
  write(labels: Labels, value: Buffer, start: number, end: number, timeNanos?: bigint): void;
  /** Adds an attribute to the record that `write` is called for next. The value is UTF-8. */
  attribute(key: string, value: Buffer, start: number, end: number): void;
  /** It reaches the ledger before a checkpoint passes it. */
  loss(loss: Loss): void;
}

/** An entry of the loss ledger. */
export interface Loss {
  readonly labels: Labels;
  readonly cause: 'truncated' | 'deleted' | 'damaged' | 'unreadable' | 'cut' | 'unparsed' | 'dropped' | 'repeated';
  /** What is known to be missing; of `unparsed` and `repeated`, the size of the record. */
  readonly bytes: number;
  readonly file?: string | undefined;
  readonly offset?: number | undefined;
  readonly detail?: string | undefined;
}

/**
 * `more`: the source wants another turn. `idle`: no turn until it wakes. `ended`: it is permanently gone, so delivery
 * closes it and its checkpoint can be deleted.
 */
export type TurnOutcome = 'more' | 'idle' | 'ended';

/** One ordered origin of lines. Delivery never calls one source concurrently. */
export interface AgentSource {
  /** The same in every run, whatever the pipeline and the topic: `file:/var/log/app.log`. */
  readonly id: string;
  /**
   * Comes before the first `read`; `saved` is empty for a new source. It comes again when records that were read turn out not
   * to be stored: the source then goes back, and keeps its files open.
   */
  restore(saved: SourceCheckpoint, limits: RecordLimits): Promise<void>;
  /** A source that fails is tried again later, after another `restore`. */
  read(out: RecordOutput): Promise<TurnOutcome>;
  /** Behind all that `read` has written. An entry that has not changed should be the same Buffer as before. */
  checkpoint(): SourceCheckpoint;
  /** The server has stored all before this result of `checkpoint`, also of the last turn. For a source that may not be able to read it again. */
  stored?(checkpoint: SourceCheckpoint): void;
  status(): SourceStatus;
  /** Nothing more will be written: the turns that follow also give what is held back. A dry run calls it after `restore`. */
  finish?(): void;
  close(): Promise<void>;
}

export interface SourceStatus {
  readonly pipeline: string;
  readonly labels: Labels;
  /** Seen and not yet read. */
  readonly unreadBytes: number;
  /** Why it cannot be read now. */
  readonly problem?: string | undefined;
}

export interface SourceHandle {
  /** The source may have something to read. It gets a first turn without this. */
  wake(): void;
  /** Closes the source, and keeps its checkpoint. A source of the same id that is added later goes on behind all that was read. */
  remove(): Promise<void>;
}

/** Delivery, as those who find sources see it. */
export interface SourceRegistry {
  /** Never waits for the server. An id is free again as soon as `remove` was called, or a turn has answered `ended`. */
  add(source: AgentSource, topic: string): SourceHandle;
  /** The checkpoints of the sources that this agent has sent to the topic, by id. Waits until they are known. */
  saved(topic: string): Promise<ReadonlyMap<string, SourceCheckpoint>>;
  /** Drops the checkpoint of a source that is not added and will not come back. */
  forget(id: string): void;
  /** For a loss that belongs to no source's turn. */
  loss(loss: Loss): void;
}

/** Finds and runs the sources of one type of pipeline. */
export interface Collector<Given> {
  /**
   * Runs these pipelines from now on; those that have not changed go on undisturbed. The first that matches a source gets it.
   *
   * @returns why a pipeline cannot run, by its name
   */
  apply(pipelines: readonly Given[]): Promise<ReadonlyMap<string, Error>>;
  close(): Promise<void>;
}
