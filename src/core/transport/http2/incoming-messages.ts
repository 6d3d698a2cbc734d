import type { ServerHttp2Stream } from 'node:http2';
import { SingleFlight } from '../../../lib/async/background-jobs.js';
import { encodeError } from '../common/error-codec.js';
import { linkFailure } from '../common/failures.js';
import {
  decodeMessages,
  decodePresence,
  encodeFrame,
  FrameAssembler,
  linkFrameHeaderBytes,
  FrameKind,
  LinkFormatError,
} from '../common/frame.js';
import type { LinkFrame } from '../common/frame.js';
import type { MemberHello } from '../common/identity.js';
import type { LinkParts } from '../common/types.js';
import { writeFrames } from './frame-stream.js';
import { answersPing } from './session-watch.js';
import { NGHTTP2_NO_ERROR } from './sessions.js';

/** Reads one peer's message stream and delivers the messages to the host, with backpressure. */
export class IncomingMessages {
  readonly #parts: LinkParts;
  readonly #stream: ServerHttp2Stream;
  readonly #hello: MemberHello;
  readonly #assembler: FrameAssembler;
  readonly #onReceived: (messages: number, bytes: number) => void;
  /** Received frames wait here while an earlier frame is being delivered. */
  #pending: LinkFrame[] = [];
  #isDelivering = false;
  /** After a malformed frame, the rest of the stream cannot be parsed. */
  #isBroken = false;
  /** Callers of `isAlive` share a ping, because a session fails pings when too many are outstanding. */
  readonly #ping = new SingleFlight<boolean>();

  constructor(
    parts: LinkParts,
    stream: ServerHttp2Stream,
    hello: MemberHello,
    onReceived: (messages: number, bytes: number) => void,
  ) {
    this.#parts = parts;
    this.#stream = stream;
    this.#hello = hello;
    this.#assembler = new FrameAssembler(parts.environment.crc32, parts.options.frameBytesMax);
    this.#onReceived = onReceived;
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
    if (frame.kind === FrameKind.presence) {
      this.#parts.host.onNodeHeartbeat(this.#hello.nodeId, decodePresence(frame));
      return;
    }
    if (frame.kind !== FrameKind.messages) {
      throw new LinkFormatError('kind', `a frame of kind ${frame.kind} in a stream of messages`);
    }
    const deliveries = decodeMessages(frame);
    this.#onReceived(deliveries.length, frame.body.length + linkFrameHeaderBytes);
    return this.#parts.host.deliver(this.#hello.nodeId, deliveries);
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
