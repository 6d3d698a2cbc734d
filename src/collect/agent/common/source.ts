/**
 * The contracts between sources and delivery. Delivery pulls: it reads a source only while there is capacity for its
 * records. Each call of `AgentSource.read` is one time slice, or "slice" for short.
 */

export type Labels = Readonly<Record<string, string>>;

/** The position of a source. The server stores it with the records, atomically. Only entries that changed are sent. */
export type SourceCheckpoint = ReadonlyMap<string, Buffer>;

/** The limits that every writer of a record must respect. */
export interface SourceRecordLimits {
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

/** Receives records. The bytes are copied immediately, so the caller may reuse its buffers. */
export interface RecordOutput {
  /** Whether the time slice is used up. The few records that the current line completes are still accepted. */
  readonly isFull: boolean;
  readonly topicTime?: TopicTime | undefined;
  /** The server masks the topic's records, so the checkpoint must not show their text. */
  readonly isTopicMasked?: boolean | undefined;
  /** Labels are compared by identity first, so reuse the object while they stay the same. */
  write(labels: Labels, value: Buffer, start: number, end: number, timeNanos?: bigint): void;
  /** Adds an attribute to the record that `write` is called for next. The value is UTF-8. */
  attribute(key: string, value: Buffer, start: number, end: number): void;
  /** Reports a loss, which reaches the ledger before a checkpoint moves past it. */
  loss(loss: Loss): void;
}

/** An entry of the loss ledger. */
export interface Loss {
  readonly labels: Labels;
  readonly cause:
    'truncated' | 'deleted' | 'damaged' | 'unreadable' | 'cut' | 'unparsed' | 'dropped' | 'repeated' | 'withheld';
  /** The number of bytes known to be missing. For `unparsed` and `repeated`, this is the size of the record. */
  readonly bytes: number;
  readonly file?: string | undefined;
  readonly offset?: number | undefined;
  readonly detail?: string | undefined;
}

/**
 * - `more`: the source needs another slice.
 * - `idle`: the source needs no slice until it calls `wake`.
 * - `ended`: the source is permanently gone, so delivery closes it and can delete its checkpoint.
 */
export type SliceOutcome = 'more' | 'idle' | 'ended';

/** One ordered origin of lines. Delivery never calls one source concurrently. */
export interface AgentSource {
  /** An id that is stable across runs, pipelines and topics, such as `file:/var/log/app.log`. */
  readonly id: string;
  /**
   * Whether a checkpoint without records is sent as soon as the ledger has all earlier losses. That of another source may wait
   * for company.
   */
  readonly isUrgent?: boolean;
  /**
   * Runs before the first `read`, with an empty `saved` for a new source. Delivery calls it again if records that were
   * read were not stored. The source then rewinds, and keeps its files open.
   */
  restore(saved: SourceCheckpoint, limits: SourceRecordLimits): Promise<void>;
  /** A source that fails is tried again later, after another `restore`. */
  read(out: RecordOutput): Promise<SliceOutcome>;
  /**
   * Returns the position after everything that `read` has written. An unchanged entry should be the same Buffer as
   * before.
   */
  checkpoint(): SourceCheckpoint;
  /**
   * Notifies the source that the server has stored everything before this result of `checkpoint`, even after the final
   * slice. A source needs this if it may be unable to reread its data.
   */
  stored?(checkpoint: SourceCheckpoint): void;
  status(): SourceStatus;
  /**
   * Declares the input complete, so that later slices also flush buffered records. A dry run calls this after
   * `restore`.
   */
  finish?(): void;
  close(): Promise<void>;
}

export interface SourceStatus {
  readonly pipeline: string;
  readonly labels: Labels;
  /** The number of bytes that were seen but not yet read. */
  readonly unreadBytes: number;
  /** The reason why the source cannot be read now. */
  readonly problem?: string | undefined;
}

export interface SourceHandle {
  /** Signals that the source may have data. The first slice is scheduled without this call. */
  wake(): void;
  /** Closes the source and keeps its checkpoint. A later source with the same id resumes after everything that was read. */
  remove(): Promise<void>;
}

/** The interface that delivery offers to collectors. */
export interface SourceRegistry {
  /**
   * Adds a source without waiting for the server. An id may be reused once `remove` was called or `read` returned
   * `ended`.
   */
  add(source: AgentSource, topic: string): SourceHandle;
  /** Returns the checkpoints of this agent's sources in the topic, by id, once they are known. */
  saved(topic: string): Promise<ReadonlyMap<string, SourceCheckpoint>>;
  /** Drops the checkpoint of a source that is not added and will not come back. */
  forget(id: string): void;
  /** Reports a loss outside of any source's slice. */
  loss(loss: Loss): void;
}

/** Finds and runs the sources of one type of pipeline. */
export interface SourceCollector<Given> {
  /**
   * Replaces the running pipelines, leaving unchanged ones undisturbed. A source belongs to the first pipeline that
   * matches it.
   *
   * @returns the error of each pipeline that cannot run, by name
   */
  apply(pipelines: readonly Given[]): Promise<ReadonlyMap<string, Error>>;
  close(): Promise<void>;
}
