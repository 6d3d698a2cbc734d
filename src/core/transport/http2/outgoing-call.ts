import type { ClientHttp2Session, ClientHttp2Stream } from 'node:http2';
import { orAborted } from '../../../lib/async/abort.js';
import { asError, LogboomError } from '../../../lib/base/errors.js';
import type { NodeId } from '../../../lib/base/ids.js';
import type { Timer } from '../../../lib/base/ports/clock.js';
import { decodeError } from '../common/error-codec.js';
import { linkFailure, tooLarge, type CallOutcome } from '../common/failures.js';
import {
  encodeFrame,
  FrameAssembler,
  linkFrameHeaderBytes,
  FrameKind,
  LinkFormatError,
  type LinkFrame,
} from '../common/frame.js';
import { helloHeaders, processHeader } from '../common/identity.js';
import type { PeerCallOptions, LinkParts } from '../common/types.js';
import { writeFrames } from './frame-stream.js';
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

/**
 * Makes a call, and returns its response.
 *
 * The caller keeps its half of the stream open while it wants the response, and ends it to cancel. It does not use an
 * HTTP/2 reset, because resets are rate-limited, and a burst of expired deadlines would kill the whole session.
 */
export async function callOnce(parts: LinkParts, session: ClientHttp2Session, call: OutgoingCall): Promise<Uint8Array> {
  const { crc32, clock } = parts.environment;
  const { method, answer, options } = call;
  const { signal, timeoutMs = parts.options.callDeadlineMs } = options;
  const { responseBytesMax = parts.options.callResponseBytesMax } = options;
  const stream = openCall(parts, session, call, timeoutMs);
  const assembler = new FrameAssembler(crc32, responseBytesMax + linkFrameHeaderBytes);
  let deadline: Timer | undefined;
  try {
    const response = new Promise<Uint8Array>((resolve, reject) => {
      deadline = clock.setTimer(timeoutMs, () => reject(deadlineExceeded(method, timeoutMs)));
      answer?.expected.set(answer.id, resolve);
      readResponse(stream, method, assembler, () => deadline?.cancel()).then(resolve, reject);
    });
    writeFrames(stream, [encodeFrame(crc32, FrameKind.payload, call.request)]);
    const body = await orAborted(response, signal);
    if (body.length > responseBytesMax) throw tooLarge(`the answer of ${method}`, responseBytesMax);
    return body;
  } catch (error) {
    throw signal?.aborted ? cancelled(method) : responseFailure(method, error, outcomeOf(stream), responseBytesMax);
  } finally {
    deadline?.cancel();
    answer?.expected.delete(answer.id);
    // Further data is discarded, so that the stream can end.
    stream.removeAllListeners('data').resume().end();
  }
}

/** @param onDeferred the response takes the data connection, so only an error may still come here */
function readResponse(
  stream: ClientHttp2Stream,
  method: string,
  assembler: FrameAssembler,
  onDeferred: () => void,
): Promise<Uint8Array> {
  return new Promise((resolve, reject) => {
    let status: number | undefined;
    let response: Uint8Array | undefined;
    let isComplete = false;
    const take = ({ kind, body }: LinkFrame): void => {
      if (kind === FrameKind.error) throw decodeError(body);
      if (kind === FrameKind.deferred) return onDeferred();
      if (kind === FrameKind.payload && response === undefined) return void (response = body);
      if (kind !== FrameKind.end || response === undefined)
        throw new LinkFormatError('kind', `an unexpected frame of kind ${kind} in the answer of ${method}`);
      isComplete = true;
      resolve(response);
    };
    const onEnd = (): void => {
      if (!isComplete) reject(new Error(isLinkStatus(status) ? endedEarly(method) : notLinks(status)));
    };
    stream.once('response', (headers) => (status = headers[':status']));
    stream.on('data', (chunk: Buffer) => {
      try {
        for (const frame of assembler.push(chunk)) take(frame);
      } catch (error) {
        stream.removeAllListeners('data');
        reject(asError(error));
      }
    });
    stream.on('error', reject).once('end', onEnd).once('close', onEnd);
  });
}

/** Whether the status fits a peer port: the call was accepted or rejected, or there is no response yet. */
const isLinkStatus = (status: number | undefined): boolean => status === undefined || status === 200 || status === 403;

const endedEarly = (method: string): string => `the connection closed before the response to ${method} was complete`;

const notLinks = (status: number | undefined): string =>
  `this is not a peer port (HTTP status ${status}); is it the gRPC port? By default the peer port is the gRPC ` +
  'port + 2';

function responseFailure(method: string, error: unknown, outcome: CallOutcome, bytesMax: number): LogboomError {
  const isTooLarge = error instanceof LinkFormatError && error.fault === 'length';
  return isTooLarge ? tooLarge(`the answer of ${method}`, bytesMax) : linkFailure(error, outcome);
}

function openCall(
  parts: LinkParts,
  session: ClientHttp2Session,
  call: OutgoingCall,
  timeoutMs: number,
): ClientHttp2Stream {
  const { method, toNodeId, options } = call;
  if (options.signal?.aborted) throw cancelled(method);
  const headers = {
    ':method': 'POST',
    ':path': callPathPrefix + method,
    ...helloHeaders(parts.host.identity(), toNodeId),
    [processHeader]: parts.processId,
    ...(call.answer === undefined ? {} : { [answerHeader]: String(call.answer.id) }),
    [timeoutHeader]: String(Math.max(1, Math.round(timeoutMs))),
  };
  try {
    return session.request(headers, { endStream: false });
  } catch (error) {
    // A session that has run out of stream ids is useless, so destroy it.
    if (error instanceof Error && 'code' in error && error.code === 'ERR_HTTP2_OUT_OF_STREAMS') destroySoon(session);
    throw linkFailure(error, 'not-sent');
  }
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
