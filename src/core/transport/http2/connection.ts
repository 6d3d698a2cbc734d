import type { ClientHttp2Session, ClientHttp2Stream, IncomingHttpHeaders, IncomingHttpStatusHeader } from 'node:http2';
import { LogboomError } from '../../../lib/base/errors.js';
import type { NodeId } from '../../../lib/base/ids.js';
import type { Timer } from '../../../lib/base/ports/clock.js';
import { decodeError } from '../common/error-codec.js';
import { linkFailure, nodeUnreachable } from '../common/failures.js';
import { FrameAssembler, FrameKind, type LinkFrame } from '../common/frame.js';
import {
  hellosDisagree,
  helloHeaders,
  isMember,
  processHeader,
  readHello,
  type MemberHello,
} from '../common/identity.js';
import type { LinkParts, NodeAddress } from '../common/types.js';
import { SessionWatch, type Outflow } from './session-watch.js';
import { dataPath, formatNodeAddress, messagesPath, openSession } from './sessions.js';

export interface ConnectionEvents {
  onOpen(hello: MemberHello): void;
  readonly onRoundTrip?: (roundTripMs: number) => void;
  /**
   * This is called exactly once, even if the connection never opened, unless `close` was called first.
   *
   * @param isStalled the connection was not closed or refused, but has passed nothing for too long
   */
  onEnd(error: LogboomError, isStalled: boolean): void;
}

/** Writes the one long stream of a connection. */
export interface StreamWriter extends Outflow {
  /** Writes what waits, as far as the connection accepts it. */
  write(): void;
  /** @throws LinkFormatError */
  onMarkAnswered?(frame: LinkFrame): void;
}

export interface ConnectionPurpose<Writer> {
  readonly kind: 'control' | 'data';
  readonly makeWriter: (stream: ClientHttp2Stream) => Writer;
}

/** Size limit for a frame of the response, which is an error or the answer to a mark. */
const responseBytesMax = 65_536;

/** One connection attempt to a peer, and the resulting session. An instance is not reused after it ends. */
export class PeerConnection<Writer extends StreamWriter> {
  readonly session: ClientHttp2Session;
  readonly writer: Writer;
  readonly #destroy: () => void;
  readonly #parts: LinkParts;
  readonly #address: NodeAddress;
  readonly #toNodeId: NodeId;
  readonly #events: ConnectionEvents;
  readonly #stream: ClientHttp2Stream;
  readonly #watch: SessionWatch;
  readonly #connectTimer: Timer;
  #isOpen = false;
  #hasEnded = false;

  constructor(
    parts: LinkParts,
    peer: { readonly nodeId: NodeId; readonly address: NodeAddress },
    { kind, makeWriter }: ConnectionPurpose<Writer>,
    events: ConnectionEvents,
  ) {
    const { clock } = parts.environment;
    const { options } = parts;
    this.#parts = parts;
    this.#address = peer.address;
    this.#toNodeId = peer.nodeId;
    this.#events = events;
    const { session, destroy } = openSession(parts, peer.address);
    this.session = session;
    this.#destroy = destroy;
    const headers = { ...helloHeaders(parts.host.identity(), peer.nodeId), [processHeader]: parts.processId };
    const isControl = kind === 'control';
    const path = isControl ? messagesPath : dataPath;
    this.#stream = this.session.request({ ':method': 'POST', ':path': path, ...headers }, { endStream: false });
    this.writer = makeWriter(this.#stream);
    const watchEvents = {
      onRoundTrip: (roundTripMs: number) => events.onRoundTrip?.(roundTripMs),
      onDead: (detail: string) => this.#end(nodeUnreachable(`${this.#name}: ${detail}`, 'unknown'), true),
    };
    // The control connection notices a peer that is gone, so an idle node need not be woken as often for the other.
    const watchOptions = isControl ? options : { ...options, pingIntervalMs: options.pingTimeoutMs / 2 };
    const extras = { outflow: this.writer, measuresRoundTrip: isControl };
    this.#watch = new SessionWatch(this.session, clock, watchOptions, watchEvents, extras);
    this.#connectTimer = clock.setTimer(options.connectTimeoutMs, () =>
      this.#end(nodeUnreachable(`${this.#name} did not answer within ${options.connectTimeoutMs} ms`, 'not-sent')),
    );
    this.#listen();
  }

  get isOpen(): boolean {
    return this.#isOpen && !this.#hasEnded;
  }

  /** Sends as many queued messages as the connection accepts. */
  write(): void {
    if (this.isOpen) this.writer.write();
  }

  /** Closes the connection without calling `onEnd`. */
  close(): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    this.#connectTimer.cancel();
    this.#watch.stop();
    this.#destroy();
  }

  get #name(): string {
    return `node ${this.#toNodeId} at ${formatNodeAddress(this.#address)}`;
  }

  #end(error: LogboomError, isStalled = false): void {
    if (this.#hasEnded) return;
    this.close();
    this.#events.onEnd(error, isStalled);
  }

  #listen(): void {
    const broke = (error: unknown): void => {
      const detail = error instanceof Error ? error.message : 'the connection was closed';
      this.#end(nodeUnreachable(`${this.#name}: ${detail}`, 'unknown', error));
    };
    this.session.on('error', broke);
    this.session.on('close', () => broke(undefined));
    // After a graceful GOAWAY the peer would finish open streams but accept no new ones, so treat the session as
    // broken.
    this.session.on('goaway', (code) => broke(new Error(`the peer is going away (HTTP/2 error code ${code})`)));
    this.#stream.on('error', broke);
    this.#stream.on('close', () => broke(undefined));
    this.#stream.on('response', (headers) => this.#onResponse(headers));
    const assembler = new FrameAssembler(this.#parts.environment.crc32, responseBytesMax);
    this.#stream.on('data', (chunk: Buffer) => this.#onResponseData(assembler, chunk));
    this.#stream.on('end', () => broke(new Error('the peer ended the stream of messages')));
  }

  /** On a status other than 200, the reason follows in an error frame. */
  #onResponse(headers: IncomingHttpHeaders & IncomingHttpStatusHeader): void {
    if (headers[':status'] !== 200) return;
    try {
      const hello = readHello(headers);
      const { host } = this.#parts;
      // The peer must itself state the node id that this node addressed; that is checked below.
      const refusal = hellosDisagree(host.identity(), { ...hello, toNodeId: undefined }, 'members');
      if (refusal !== undefined) throw refusal;
      if (!isMember(hello) || hello.nodeId !== this.#toNodeId) throw this.#otherNode(hello.nodeId);
      const notAdmitted = host.admit(hello);
      if (notAdmitted !== undefined) throw notAdmitted;
      this.#open(hello);
    } catch (error) {
      this.#end(linkFailure(error, 'not-sent'));
    }
  }

  #open(hello: MemberHello): void {
    this.#connectTimer.cancel();
    this.#isOpen = true;
    this.#watch.run();
    this.#events.onOpen(hello);
    this.write();
  }

  #otherNode(actual: NodeId | undefined): LogboomError {
    return new LogboomError(
      'NODE_MISMATCH',
      `the node at ${formatNodeAddress(this.#address)} is node ${actual ?? 'without an id'}, not node ${this.#toNodeId}`,
      { facts: { expected: this.#toNodeId, actual: actual ?? '' } },
    );
  }

  #onResponseData(assembler: FrameAssembler, chunk: Buffer): void {
    try {
      for (const frame of assembler.push(chunk)) {
        if (frame.kind === FrameKind.error) this.#end(decodeError(frame.body));
        if (frame.kind === FrameKind.mark) this.writer.onMarkAnswered?.(frame);
      }
      this.write();
    } catch (error) {
      this.#end(linkFailure(error, 'unknown'));
    }
  }
}
