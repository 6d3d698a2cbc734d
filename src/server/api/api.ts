/**
 * The API of a node for code that runs inside it. Methods and messages are those of proto/logboom/v1, and mean the same as over
 * gRPC: a call is authenticated, needs its right, counts against the node's limits, and is forwarded to the leader. Records stay
 * encoded: a batch has a RecordSet as bytes, which the caller encodes and decodes off this thread.
 */
import type { RequestInit, ResponseOf, ServerStreamMethodName, UnaryMethodName } from '../../lib/proto/methods.js';
import type { OnRead, OwnBatch } from './common/context.js';

/** The credentials and the lifetime of a call. */
export interface RequestContext {
  /** `Bearer TOKEN`. It goes along when the call is forwarded, and is checked there again. */
  readonly authorization?: string | undefined;
  /** Ends the call with CANCELLED. The request may still take effect. */
  readonly signal?: AbortSignal | undefined;
  /** The time at which the call ends with DEADLINE_EXCEEDED. The request may still take effect. */
  readonly deadlineUnixMs?: number | undefined;
  /** This field applies only to Append. A leader on another node still checks the batch. */
  readonly ownBatch?: OwnBatch | undefined;
  /** A call that is a step of another takes this from the other's context, so that the two are audited as one. */
  readonly onRead?: OnRead | undefined;
  /** The call reads a shard that a client has chosen, and not as a step of reading its whole topic. */
  readonly isForShardReader?: boolean | undefined;
}

/** Every failure is a LogboomError that the caller may be shown. Facts of an error from another node are strings. */
export interface Api {
  call<Name extends UnaryMethodName>(
    name: Name,
    request: RequestInit<Name>,
    context: RequestContext,
  ): Promise<ResponseOf<Name>>;
  /** Works like `call`, but leaves the response encoded for a worker thread to decode. */
  callEncoded<Name extends UnaryMethodName>(
    name: Name,
    request: RequestInit<Name>,
    context: RequestContext,
  ): Promise<Buffer>;
  /**
   * The call begins with the first `next`. A message is made when the one before was taken; leaving the loop ends the
   * call.
   */
  stream<Name extends ServerStreamMethodName>(
    name: Name,
    request: RequestInit<Name>,
    context: RequestContext,
  ): AsyncGenerator<ResponseOf<Name>, void, void>;
  /** Works like `stream`, but leaves the messages encoded, so that a worker thread can decode hits and series. */
  streamEncoded<Name extends ServerStreamMethodName>(
    name: Name,
    request: RequestInit<Name>,
    context: RequestContext,
  ): AsyncGenerator<Buffer, void, void>;
  /** The caller must close the session, or end it through the context. */
  openAppendSession(context: RequestContext): AppendSession;
}

/** Pipelined appends, to any streams. Those to one stream are stored in the order of the calls. */
export interface AppendSession {
  /** Whether the session has not ended, and is below its limits. */
  readonly takesAppends: boolean;
  /**
   * Resolves when the batch is durable on a quorum. A refused append does not end the session, and later ones may be stored:
   * use a producer where no gap may arise.
   *
   * @throws LogboomError as Append; QUEUE_FULL while the session is at its limits
   */
  append(request: RequestInit<'Append'>): Promise<ResponseOf<'Append'>>;
  /** Resolves when the session takes another append, or has ended. */
  ready(): Promise<void>;
  /** Resolves when every append has its response. */
  close(): Promise<void>;
}
