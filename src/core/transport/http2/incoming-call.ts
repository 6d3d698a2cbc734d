import type { IncomingHttpHeaders, ServerHttp2Stream } from 'node:http2';
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import type { NodeId } from '../../../lib/base/ids.js';
import type { Timer } from '../../../lib/base/ports/clock.js';
import { smallBytes } from '../common/data-queue.js';
import type { DeferredAnswer } from '../common/data-sender.js';
import { encodeError } from '../common/error-codec.js';
import { linkFailure, tooLarge } from '../common/failures.js';
import {
  encodeFrame,
  FrameAssembler,
  linkFrameHeaderBytes,
  FrameKind,
  LinkFormatError,
  type EncodedFrame,
} from '../common/frame.js';
import { readNumber, type Hello } from '../common/identity.js';
import type { PeerCallContext, CallMethod, LinkParts } from '../common/types.js';
import { readFirstFrame, writeFrames } from './frame-stream.js';
import { answerHeader, timeoutHeader } from './sessions.js';

const nothing = new Uint8Array(0);

/** Queues a response on the data connection to the caller. Returns false if there is none. */
export type SendAnswer = (to: NodeId, answer: DeferredAnswer) => boolean;

/** One call from another node, from its admission to the end of its response. */
export class IncomingPeerCall {
  readonly #parts: LinkParts;
  readonly #stream: ServerHttp2Stream;
  readonly #name: string;
  readonly #method: CallMethod;
  readonly #sendAnswer: SendAnswer;
  readonly #abort = new AbortController();
  /** The outcome is `OK`, or the reason of a failure. */
  #outcome = 'OK';
  #isFinished = false;
  #timer: Timer | undefined;

  constructor(parts: LinkParts, stream: ServerHttp2Stream, name: string, method: CallMethod, sendAnswer: SendAnswer) {
    this.#parts = parts;
    this.#stream = stream;
    this.#name = name;
    this.#method = method;
    this.#sendAnswer = sendAnswer;
  }

  /** Resolves with `OK` or the failure's reason when the call has ended. Never rejects. */
  async serve(
    hello: Hello,
    headers: IncomingHttpHeaders,
    isCertifiedFor: PeerCallContext['isCertifiedFor'],
  ): Promise<string> {
    const timeoutMs = readTimeout(headers);
    this.#timer =
      timeoutMs === undefined
        ? undefined
        : this.#parts.environment.clock.setTimer(timeoutMs, () =>
            this.cancel(new LogboomError('DEADLINE_EXCEEDED', `${this.#name} did not finish within ${timeoutMs} ms`)),
          );
    const onGone = (): void => {
      // The caller also ends its half of the stream after a completed call. That is not a cancellation.
      if (!this.#isFinished)
        this.cancel(new LogboomError('CANCELLED', `the caller of ${this.#name} cancelled the call`));
    };
    this.#stream.once('end', onGone);
    this.#stream.once('close', onGone);
    try {
      await this.#respond(
        { hello, signal: this.#abort.signal, timeoutMs, isCertifiedFor },
        readNumber(headers, answerHeader),
      );
    } catch (error) {
      this.#fail(this.#failure(error));
    } finally {
      this.#timer?.cancel();
    }
    return this.#outcome;
  }

  /** Sends the error to the caller immediately, and aborts the handler's signal. */
  cancel(reason: LogboomError): void {
    if (this.#isFinished) return;
    this.#fail(reason);
    this.#abort.abort(reason);
  }

  async #respond(context: PeerCallContext, answerId: number | undefined): Promise<void> {
    const { crc32 } = this.#parts.environment;
    const response = await this.#method.handle(await this.#request(), context);
    context.signal.throwIfAborted();
    if (answerId !== undefined && (await this.#defer(context.hello, answerId, response))) return;
    this.#finish([encodeFrame(crc32, FrameKind.payload, response), encodeFrame(crc32, FrameKind.end, nothing)]);
  }

  /**
   * Sends a large response over the data connection, and resolves when the caller has ended the call, as it does when the
   * response has arrived. Returns false if the response must take the call's own stream.
   */
  async #defer({ nodeId }: Hello, id: number, body: Uint8Array): Promise<boolean> {
    const { signal } = this.#abort;
    const answer = { id, body, signal, onLost: (error: LogboomError): void => this.cancel(error) };
    if (nodeId === undefined || body.length <= smallBytes || !this.#sendAnswer(nodeId, answer)) return false;
    this.#timer?.cancel();
    if (this.#stream.writable)
      writeFrames(this.#stream, [encodeFrame(this.#parts.environment.crc32, FrameKind.deferred, nothing)]);
    await new Promise((resolve) => signal.addEventListener('abort', resolve, { once: true }));
    if (isLogboomError(signal.reason, 'CANCELLED')) this.#outcome = 'OK';
    return true;
  }

  async #request(): Promise<Uint8Array> {
    const { requestBytesMax } = this.#method;
    const assembler = new FrameAssembler(this.#parts.environment.crc32, requestBytesMax + linkFrameHeaderBytes);
    try {
      const { kind, body } = await readFirstFrame(this.#stream, assembler);
      if (kind !== FrameKind.payload) throw new LinkFormatError('kind', `a frame of kind ${kind} as a request`);
      return body;
    } catch (error) {
      const isTooLarge = error instanceof LinkFormatError && error.fault === 'length';
      throw isTooLarge ? tooLarge(`the request of ${this.#name}`, requestBytesMax) : linkFailure(error, 'not-sent');
    }
  }

  #failure(error: unknown): LogboomError {
    if (isLogboomError(error)) return error;
    if (this.#abort.signal.aborted) return this.#abort.signal.reason as LogboomError;
    this.#parts.environment.logger.error('peer request failed', { method: this.#name, error });
    return new LogboomError('INTERNAL', `${this.#name} failed on the other node; its log has the details`);
  }

  #fail(error: LogboomError): void {
    if (this.#isFinished) return;
    this.#outcome = error.reason;
    this.#finish([encodeFrame(this.#parts.environment.crc32, FrameKind.error, encodeError(error))]);
  }

  /** The caller ends its own half when it has the response. */
  #finish(frames: readonly EncodedFrame[]): void {
    if (this.#isFinished) return;
    this.#isFinished = true;
    if (this.#stream.closed || this.#stream.destroyed) return;
    writeFrames(this.#stream, frames);
    this.#stream.end();
  }
}

function readTimeout(headers: IncomingHttpHeaders): number | undefined {
  const value = headers[timeoutHeader];
  return typeof value === 'string' && /^[1-9]\d{0,14}$/.test(value) ? Number(value) : undefined;
}
