/**
 * TLS on a connection that began without it. Sockets go through a `tls.Server` that does not listen, because only a server
 * verifies client certificates: a `TLSSocket` by itself asks for one and accepts any.
 */
import { createServer, type Server, type TLSSocket } from 'node:tls';
import { LogboomError } from '../../../lib/base/errors.js';
import type { Socket } from 'node:net';
import type { ListenerTls } from '../common/listener.js';

/** A TLS socket does not expose which socket it wraps, but has the same addresses. */
const keyOf = (socket: Socket): string => [socket.localAddress, socket.remoteAddress, socket.remotePort].join(' ');

export class TlsUpgrade {
  readonly #server: Server;
  readonly #waiting = new Map<string, (socket: TLSSocket) => void>();

  constructor(tls: ListenerTls, handshakeTimeout: number, refused: (error: LogboomError, peer?: string) => void) {
    const server = createServer({ ...tls.options(), handshakeTimeout }, (socket) =>
      (this.#waiting.get(keyOf(socket)) ?? (() => socket.destroy()))(socket),
    );
    tls.onRenewal(() => server.setSecureContext(tls.options()));
    server.on('tlsClientError', (error: NodeJS.ErrnoException, socket) => {
      const cause = (socket.authorizationError as unknown as string | null) ?? error.code ?? error.message;
      refused(new LogboomError('INVALID_ARGUMENT', `the TLS handshake failed: ${cause}`), socket.remoteAddress);
      socket.destroy();
    });
    this.#server = server;
  }

  /** Returns undefined if the handshake fails. The failure is reported to `refused`. */
  secure(socket: Socket): Promise<TLSSocket | undefined> {
    const key = keyOf(socket);
    return new Promise<TLSSocket | undefined>((resolve) => {
      if (socket.destroyed || socket.readableEnded) return resolve(undefined);
      // A handshake that the client has left would otherwise last until its timeout.
      socket.allowHalfOpen = false;
      this.#waiting.set(key, (secured) => {
        secured.allowHalfOpen = true;
        resolve(secured);
      });
      socket.once('close', () => resolve(undefined));
      this.#server.emit('connection', socket);
    }).finally(() => this.#waiting.delete(key));
  }
}
