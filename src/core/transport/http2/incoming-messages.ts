import type { Http2Session, ServerHttp2Stream } from 'node:http2';
import { SingleFlight } from '../../../lib/async/background-jobs.js';
import { answerMark } from '../common/data-sender.js';
import { encodeError } from '../common/error-codec.js';
import { linkFailure } from '../common/failures.js';
import {
  decodeMessages,
  decodeNumber,
  encodeFrame,
  FrameAssembler,
  linkFrameHeaderBytes,
  FrameKind,
  LinkFormatError,
} from '../common/frame.js';
import type { LinkFrame } from '../common/frame.js';
import type { MemberHello } from '../common/identity.js';
import { PieceAssembler } from '../common/pieces.js';
import type { LinkParts } from '../common/types.js';
import { writeFrames } from './frame-stream.js';
import { answersPing } from './session-watch.js';
import { destroySoon, NGHTTP2_NO_ERROR } from './sessions.js';

export interface IncomingEvents {
  onReceived(messages: number, bytes: number): void;
  /** The response to a background call of this node has arrived. */
  onAnswer(answerId: number, body: Uint8Array): void;
}

/** Reads the stream of one of a peer's two connections, and delivers the messages to the host, with backpressure. */
export class IncomingMessages {
  /** The stream of the data connection that belongs to this control connection. */
  data: IncomingMessages | undefined;
  readonly #parts: LinkParts;
  readonly #stream: ServerHttp2Stream;
  readonly #session: Http2Session | undefined;
  readonly #hello: MemberHello;
  readonly #assembler: FrameAssembler;
  readonly #pieces: PieceAssembler;
  readonly #events: IncomingEvents;
  /** Received frames wait here while an earlier frame is being delivered. */
  #pending: LinkFrame[] = [];
  #isDelivering = false;
  /** After a malformed frame, the rest of the stream cannot be parsed. */
  #isBroken = false;
  /** Callers of `isAlive` share a ping, because a session fails pings when too many are outstanding. */
  readonly #ping = new SingleFlight<boolean>();

  constructor(parts: LinkParts, stream: ServerHttp2Stream, hello: MemberHello, events: IncomingEvents) {
    this.#parts = parts;
    this.#stream = stream;
    this.#session = stream.session;
    this.#hello = hello;
    this.#assembler = new FrameAssembler(parts.environment.crc32, parts.options.frameBytesMax);
    this.#pieces = new PieceAssembler(parts.environment.crc32, parts.options.frameBytesMax);
    this.#events = events;
  }

  run(): void {
    this.#stream.on('data', (chunk: Buffer) => {
      this.#guard(() => {
        this.#pending.push(...this.#assembler.push(chunk));
        this.#deliver();
      });
    });
    this.#stream.on('end', () => {
      this.#guard(() => this.#assembler.end());
      this.#stream.end();
    });
  }

  /**
   * Whether this stream and `hello` come from different processes with the same data directory incarnation: a restart,
   * or a running copy. False if either has no process id. A different incarnation means that the node was replaced.
   */
  isOfTwin({ incarnation, processId }: MemberHello): boolean {
    const own = this.#hello;
    if (own.processId === undefined || processId === undefined) return false;
    return own.incarnation === incarnation && own.processId !== processId;
  }

  isFromProcess({ processId }: MemberHello): boolean {
    return this.#hello.processId === processId;
  }

  /** Whether the process that sends this stream answers a ping now. */
  async isAlive(): Promise<boolean> {
    const { environment, options } = this.#parts;
    const { session } = this.#stream;
    if (session === undefined) return false;
    // The ping gets half the connect timeout, so that the new connection gets its response before it times out.
    return this.#ping.run(() => answersPing(session, environment.clock, options.connectTimeoutMs / 2));
  }

  /** Ends the stream; a newer one of the same peer has taken its place, or the node stops. */
  close(): void {
    this.#pending = [];
    if (!this.#stream.closed) this.#stream.close(NGHTTP2_NO_ERROR);
    this.closeData();
  }

  /** Nothing of the data connection is delivered afterwards. Its session is destroyed, because nothing else watches it. */
  closeData(): void {
    const { data } = this;
    if (data === undefined) return;
    data.#isBroken = true;
    if (data.#session !== undefined) destroySoon(data.#session);
  }

  #deliver(): void {
    while (!this.#isDelivering) {
      const frame = this.#pending.shift();
      if (frame === undefined) break;
      const taken = this.#handOn(frame);
      if (taken !== undefined) this.#wait(taken);
    }
  }

  #handOn(frame: LinkFrame): void | Promise<void> {
    const { host, environment } = this.#parts;
    switch (frame.kind) {
      case FrameKind.messages: {
        const deliveries = decodeMessages(frame);
        this.#events.onReceived(deliveries.length, frame.body.length + linkFrameHeaderBytes);
        return host.deliver(this.#hello.nodeId, deliveries);
      }
      case FrameKind.piece: {
        const joined = this.#pieces.push(frame);
        if (joined?.answerId === undefined) return joined && this.#handOn(joined.frame);
        return this.#events.onAnswer(joined.answerId, joined.frame.body);
      }
      case FrameKind.mark:
        if (this.#stream.writable) writeFrames(this.#stream, [answerMark(environment)]);
        return;
      case FrameKind.presence:
        return host.onNodeHeartbeat(this.#hello.nodeId, decodeNumber(frame));
      default:
        throw new LinkFormatError('kind', `a frame of kind ${frame.kind} in a stream of messages`);
    }
  }

  #wait(taken: Promise<void>): void {
    this.#isDelivering = true;
    this.#stream.pause();
    void taken.then(() => {
      this.#isDelivering = false;
      this.#guard(() => this.#deliver());
      if (!this.#isDelivering) this.#stream.resume();
    });
  }

  /** A stream with a malformed frame cannot be read any further; the peer connects again. */
  #guard(work: () => void): void {
    if (this.#isBroken) return;
    try {
      work();
    } catch (error) {
      if (!(error instanceof LinkFormatError)) throw error;
      const { logger, crc32 } = this.#parts.environment;
      const { nodeId } = this.#hello;
      logger.warn('received malformed bytes from a node', { peer: nodeId, fault: error.fault, detail: error.message });
      this.#isBroken = true;
      this.#pending = [];
      if (this.#stream.closed || this.#stream.destroyed) return;
      writeFrames(this.#stream, [encodeFrame(crc32, FrameKind.error, encodeError(linkFailure(error, 'unknown')))]);
      this.#stream.end(() => this.close());
    }
  }
}
