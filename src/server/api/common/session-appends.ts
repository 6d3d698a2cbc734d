/** The interface between an append session and the code that executes its appends. */

/** The position of an append in its session's queue, which keeps the appends in the order in which they were sent. */
export interface AppendQueuePosition {
  /** Settles when all appends before it were proposed or refused. */
  readonly previous: Promise<void>;
  /** Call this once the append was proposed or refused. */
  readonly done: () => void;
}

/** One message of a session. */
export interface SessionAppendRequest {
  /** The message as it was received. */
  readonly message: Buffer;
  /** The id as the varint bytes of the message. */
  readonly requestId: Uint8Array;
  /** An encoded AppendRequest. */
  readonly append: Uint8Array;
}

/** Executes the appends of one session. */
export interface SessionAppends {
  /**
   * Returns the encoded response, and never rejects. It proposes once `previous` has settled, and calls `done` when it
   * has proposed or never will.
   */
  answer(request: SessionAppendRequest, signal: AbortSignal, queuePosition: AppendQueuePosition): Promise<Buffer>;
  /** The session has ended. */
  close(): void;
}
