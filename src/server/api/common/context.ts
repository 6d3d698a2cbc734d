/** The context of a call, and the shapes of methods. */
import type { Caller } from '../../auth/authenticator.js';

/**
 * Says that this node has itself made the batch of an append, and has checked its records before it compressed them. It is in no
 * message and in no header, so that no client can claim it.
 */
export interface OwnBatch {
  /** Of the uncompressed records. */
  readonly contentCrc: number;
}

export interface CallContext {
  /** Aborts when the caller is gone or its deadline passed, with a LogboomError as reason. Also after the call ended. */
  readonly signal: AbortSignal;
  /**
   * Calls back once when nothing of the call is left in the node: the answer was sent, or the caller is gone. To be called with the
   * answer at hand: from then on the caller has a limited time to take it while others wait for the memory.
   */
  readonly onFinished: (callback: () => void) => void;
  /** The same limited time for one message of a stream; the answered function is called when the message has left. */
  readonly limitSending: () => () => void;
  /** Milliseconds since the Unix epoch; Infinity when the caller gave none. */
  readonly deadlineUnixMs: number;
  /** `Bearer TOKEN`, as the caller sent it; it is shown to the node that the call is forwarded to. */
  readonly authorization: string | undefined;
  /** Another node sent the call: it is not forwarded again. */
  readonly isForwarded: boolean;
  /** Code in this node made the call, so the answer crosses no network. */
  readonly isLocal?: boolean | undefined;
  readonly ownBatch?: OwnBatch | undefined;
  /** Who calls. That they may call the method, and on its stream, was checked; what a session's messages name was not. */
  readonly caller: Caller;
}

/** Messages of a server stream. */
export interface MessageSink<Message> {
  /** Resolves when the message left for the network, so that at most one is held; rejects when the caller is gone. */
  write(message: Message): Promise<void>;
}

/** The way of encoded messages to the caller, as an adapter provides it. */
export interface MessageWriter {
  /** Calls `onSent` when the message has left the node; never, if the call ends before. */
  write(message: Buffer, onSent: () => void): void;
}

export type UnaryMethod<Request, Response> = (request: Request, context: CallContext) => Promise<Response>;
export type StreamMethod<Request, Message> = (
  request: Request,
  sink: MessageSink<Message>,
  context: CallContext,
) => Promise<void>;
