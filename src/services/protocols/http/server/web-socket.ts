/** A WebSocket on which only the node sends. Its request has passed the same checks as any other. */
import { WebSocketServer, type WebSocket } from 'ws';
import { orAborted } from '../../../../lib/async/abort.js';
import type { LogboomError } from '../../../../lib/base/errors.js';
import { HttpError } from './errors.js';
import type { Exchange } from './exchange.js';

/**
 * Messages of callers are dropped. Their frames are read one per turn of the event loop, because this thread runs
 * consensus.
 */
const server = new WebSocketServer({
  noServer: true,
  clientTracking: false,
  maxPayload: 4096,
  autoPong: false,
  allowSynchronousEvents: false,
});
/** A caller has no reason to send more than some pings and pongs. */
const receivedBytesPerSecondMax = 16 * 1024;
const internalError = 1011;
const closeReasonBytesMax = 123;
const closeWaitMs = 2000;

/** @throws HttpError */
export function requireWebSocket({ isWebSocket, response, path }: Exchange): void {
  if (isWebSocket) return;
  response.setHeader('upgrade', 'websocket');
  const message = `${path} is a WebSocket; a proxy on the way must pass on the headers Upgrade and Connection`;
  throw new HttpError(426, 'INVALID_ARGUMENT', message);
}

export class SendingSocket {
  readonly #socket: WebSocket;
  readonly #signal: AbortSignal;

  /** Answers the handshake. The exchange lasts until the connection closes. */
  static accept(exchange: Exchange): Promise<SendingSocket> {
    const { request, signal } = exchange;
    // The library answers a faulty handshake itself, and closes the connection.
    const accepted = new Promise<SendingSocket>((resolve) => {
      server.handleUpgrade(request, request.socket, Buffer.alloc(0), (socket) =>
        resolve(new SendingSocket(socket, exchange)),
      );
    });
    return orAborted(accepted, signal);
  }

  private constructor(socket: WebSocket, { request, signal, draining }: Exchange) {
    this.#socket = socket;
    this.#signal = signal;
    socket.on('error', () => socket.terminate());
    // Pongs must not pile up for a caller that reads nothing.
    socket.on('ping', (data) => void (socket.bufferedAmount === 0 && socket.pong(data)));
    const cut = (): void => socket.terminate();
    // The limit counts bytes, because the empty fragments of a message that never ends raise no event.
    let received = { sinceMs: 0, bytes: 0 };
    request.socket.prependListener('data', ({ length }: Buffer) => {
      const nowMs = performance.now();
      if (nowMs - received.sinceMs >= 1000) received = { sinceMs: nowMs, bytes: 0 };
      received.bytes += length;
      if (received.bytes > receivedBytesPerSecondMax) cut();
    });
    draining.addEventListener('abort', cut);
    socket.once('close', () => draining.removeEventListener('abort', cut));
    if (draining.aborted) cut();
  }

  /** Resolves when the connection has taken the message. */
  send(utf8: Uint8Array | string): Promise<void> {
    return this.#sent((done) => this.#socket.send(utf8, { binary: false }, done));
  }

  ping(): Promise<void> {
    return this.#sent((done) => this.#socket.ping(undefined, false, done));
  }

  /** Closes the connection without a closing handshake, which the caller sees as code 1006. */
  cut(): void {
    this.#socket.terminate();
  }

  fail({ reason, message }: LogboomError): void {
    const text = new Uint8Array(closeReasonBytesMax);
    const { written } = new TextEncoder().encodeInto(`${reason}: ${message}`, text);
    this.#socket.close(internalError, Buffer.from(text.subarray(0, written)));
    setTimeout(() => this.cut(), closeWaitMs).unref();
  }

  #sent(send: (done: (error?: Error | null) => void) => void): Promise<void> {
    // A write fails only on a connection that is closing, and then the signal ends the wait.
    const sent = new Promise<void>((resolve) => send((error) => (error ? this.cut() : resolve())));
    return orAborted(sent, this.#signal);
  }
}
