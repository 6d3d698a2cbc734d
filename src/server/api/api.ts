/**
 * The API of a node for code that runs inside it. Methods and messages are those of proto/logboom/v1, and mean the same as over
 * gRPC: a call is authenticated, needs its right, counts against the node's limits, and is forwarded to the leader. Records stay
 * encoded: a batch has a RecordSet as bytes, which the caller encodes and decodes off this thread.
 */
import type { RequestInit, ResponseOf, ServerStreamMethodName, UnaryMethodName } from '../../lib/proto/methods.js';
import type { OwnBatch } from './common/context.js';

/** Who calls, and for how long. */
export interface RequestContext {
  /** `Bearer TOKEN`. It goes along when the call is forwarded, and is checked there again. */
  readonly authorization?: string | undefined;
  /** Ends the call with CANCELLED. What it asked for may be done all the same. */
  readonly signal?: AbortSignal | undefined;
  /** Milliseconds since the Unix epoch. Ends the call with DEADLINE_EXCEEDED; what it asked for may be done all the same. */
  readonly deadlineUnixMs?: number | undefined;
  /** Only for an Append. A leader on another node checks the batch all the same. */
  readonly ownBatch?: OwnBatch | undefined;
}

/** Every failure is a LogboomError that the caller may be shown. Facts of an error from another node are strings. */
export interface Api {
  call<Name extends UnaryMethodName>(
    name: Name,
    request: RequestInit<Name>,
    context: RequestContext,
  ): Promise<ResponseOf<Name>>;
  /** The same with the answer still encoded, for a worker thread to decode. */
  callEncoded<Name extends UnaryMethodName>(
    name: Name,
    request: RequestInit<Name>,
    context: RequestContext,
  ): Promise<Buffer>;
  /** Begins with the first `next`. A message is made when the one before was taken; leaving the loop ends the call. */
  stream<Name extends ServerStreamMethodName>(
    name: Name,
    request: RequestInit<Name>,
    context: RequestContext,
  ): AsyncGenerator<ResponseOf<Name>, void, void>;
  /** The same with the messages still encoded: those with hits or series are for a worker thread to decode. */
  streamEncoded<Name extends ServerStreamMethodName>(
    name: Name,
    request: RequestInit<Name>,
    context: RequestContext,
  ): AsyncGenerator<Buffer, void, void>;
  /** To be closed, or ended by the context. */
  openAppendSession(context: RequestContext): AppendSession;
}

/** Pipelined appends, to any streams. Those to one stream are stored in the order of the calls. */
export interface AppendSession {
  /**
   * Resolves when the batch is durable on a quorum. A refused append does not end the session, and later ones may be stored:
   * use a producer where no gap may arise.
   *
   * @throws LogboomError as Append; QUEUE_FULL while the session is at its limits
   */
  append(request: RequestInit<'Append'>): Promise<ResponseOf<'Append'>>;
  /** Resolves when the session takes another append, or has ended. */
  ready(): Promise<void>;
  /** Resolves when every append is answered. */
  close(): Promise<void>;
}
