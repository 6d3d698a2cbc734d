import type { ClientHttp2Session, ClientHttp2Stream } from 'node:http2';
import { LogboomError } from '../../../lib/base/errors.js';
import type { NodeId } from '../../../lib/base/ids.js';
import { decodeError } from '../common/error-codec.js';
import { linkFailure, tooLarge, type CallOutcome } from '../common/failures.js';
import { encodeFrame, FrameAssembler, linkFrameHeaderBytes, FrameKind, LinkFormatError } from '../common/frame.js';
import { helloHeaders, processHeader } from '../common/identity.js';
import type { PeerCallOptions, LinkParts } from '../common/types.js';
import { LinkFrameReader, writeFrames } from './frame-stream.js';
import { answerHeader, callPathPrefix, destroySoon, NGHTTP2_REFUSED_STREAM, timeoutHeader } from './sessions.js';

export interface OutgoingCall {
  readonly method: string;
  readonly request: Uint8Array;
  /** Undefined accepts any node at the address. */
  readonly toNodeId: NodeId | undefined;
  readonly options: PeerCallOptions;
  /** Lets a large response take the data connection. The call adds itself to `expected` while it lasts. */
  readonly answer?: { readonly id: number; readonly expected: Map<number, (body: Uint8Array) => void> } | undefined;
}

/** Makes a unary call, and returns its single response message. */
export async function callOnce(parts: LinkParts, session: ClientHttp2Session, call: OutgoingCall): Promise<Uint8Array> {
  const timeoutMs = call.options.timeoutMs ?? parts.options.callDeadlineMs;
  let response: Uint8Array | undefined;
  for await (const message of callMany(parts, session, { ...call, options: { ...call.options, timeoutMs } })) {
    if (response !== undefined) throw new LogboomError('LINK_CORRUPT', `${call.method} returned more than one message`);
    response = message;
  }
  if (response === undefined) throw new LogboomError('LINK_CORRUPT', `${call.method} returned no message`);
  return response;
}

/**
 * Yields a method's response messages as they arrive. If the caller stops reading, backpressure pauses the method.
 * Leaving the loop early cancels it.
 *
 * The caller keeps its half of the stream open while it wants the response, and ends it to cancel. It does not use an
 * HTTP/2 reset, because resets are rate-limited, and a burst of expired deadlines would kill the whole session.
 */
export async function* callMany(
  parts: LinkParts,
  session: ClientHttp2Session,
  call: OutgoingCall,
): AsyncGenerator<Uint8Array, void, void> {
  const { crc32 } = parts.environment;
  const responseBytesMax = call.options.responseBytesMax ?? parts.options.callResponseBytesMax;
  const stream = openCall(parts, session, call);
  const reader = new LinkFrameReader(stream, new FrameAssembler(crc32, responseBytesMax + linkFrameHeaderBytes));
  const limits = watchLimits(parts, call, (failure) => reader.fail(failure));
  call.answer?.expected.set(call.answer.id, (body) => {
    if (body.length > responseBytesMax) return reader.fail(tooLarge(`the answer of ${call.method}`, responseBytesMax));
    reader.add([FrameKind.payload, FrameKind.end].map((kind) => ({ kind, count: 0, body })));
  });
  let status: number | undefined;
  stream.once('response', (headers) => (status = headers[':status']));
  try {
    writeFrames(stream, [encodeFrame(crc32, FrameKind.payload, call.request)]);
    for (;;) {
      const frame = await reader.next();
      if (frame === undefined) throw new Error(isLinkStatus(status) ? endedEarly(call) : notLinks(status));
      const { kind, body } = frame;
      if (kind === FrameKind.end) return;
      if (kind === FrameKind.error) throw decodeError(body);
      if (kind === FrameKind.deferred) limits.liftDeadline();
      else if (kind === FrameKind.payload) yield body;
      else throw new LinkFormatError('kind', `a frame of kind ${kind} in an answer`);
    }
  } catch (error) {
    throw responseFailure(call.method, error, outcomeOf(stream), responseBytesMax);
  } finally {
    limits.stop();
    call.answer?.expected.delete(call.answer.id);
    stream.end();
    reader.discard();
  }
}

/** Whether the status fits a peer port: the call was accepted or rejected, or there is no response yet. */
const isLinkStatus = (status: number | undefined): boolean => status === undefined || status === 200 || status === 403;

const endedEarly = ({ method }: OutgoingCall): string =>
  `the connection closed before the response to ${method} was complete`;

const notLinks = (status: number | undefined): string =>
  `this is not a peer port (HTTP status ${status}); is it the gRPC port? By default the peer port is the gRPC ` +
  'port + 2';

function responseFailure(method: string, error: unknown, outcome: CallOutcome, bytesMax: number): LogboomError {
  const isTooLarge = error instanceof LinkFormatError && error.fault === 'length';
  return isTooLarge ? tooLarge(`the answer of ${method}`, bytesMax) : linkFailure(error, outcome);
}

function openCall(parts: LinkParts, session: ClientHttp2Session, call: OutgoingCall): ClientHttp2Stream {
  const { method, toNodeId, options } = call;
  if (options.signal?.aborted) throw cancelled(method);
  const headers = {
    ':method': 'POST',
    ':path': callPathPrefix + method,
    ...helloHeaders(parts.host.identity(), toNodeId),
    [processHeader]: parts.processId,
    ...(call.answer === undefined ? {} : { [answerHeader]: String(call.answer.id) }),
    ...(options.timeoutMs === undefined ? {} : { [timeoutHeader]: String(Math.max(1, Math.round(options.timeoutMs))) }),
  };
  try {
    return session.request(headers, { endStream: false });
  } catch (error) {
    // A session that has run out of stream ids is useless, so destroy it.
    if (error instanceof Error && 'code' in error && error.code === 'ERR_HTTP2_OUT_OF_STREAMS') destroySoon(session);
    throw linkFailure(error, 'not-sent');
  }
}

/** Calls back when the deadline passes or the caller cancels. */
function watchLimits(
  { environment }: LinkParts,
  { method, options: { timeoutMs, signal } }: OutgoingCall,
  fail: (failure: LogboomError) => void,
): { liftDeadline(): void; stop(): void } {
  const onAbort = (): void => fail(cancelled(method));
  signal?.addEventListener('abort', onAbort, { once: true });
  const timer =
    timeoutMs === undefined
      ? undefined
      : environment.clock.setTimer(timeoutMs, () => fail(deadlineExceeded(method, timeoutMs)));
  return {
    liftDeadline: () => timer?.cancel(),
    stop: () => {
      timer?.cancel();
      signal?.removeEventListener('abort', onAbort);
    },
  };
}

function outcomeOf(stream: ClientHttp2Stream): CallOutcome {
  return stream.pending || stream.rstCode === NGHTTP2_REFUSED_STREAM ? 'not-sent' : 'unknown';
}

function cancelled(method: string): LogboomError {
  return new LogboomError('CANCELLED', `the caller of ${method} cancelled the call`);
}

function deadlineExceeded(method: string, timeoutMs: number): LogboomError {
  return new LogboomError('DEADLINE_EXCEEDED', `${method} did not answer within ${timeoutMs} ms`, {
    facts: { timeoutMs },
  });
}
