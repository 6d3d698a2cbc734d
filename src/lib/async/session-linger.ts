/**
 * Node.js closes the socket of a destroyed HTTP/2 session only after its last write has ended. That never happens if
 * the peer has stopped reading, and with TLS it may not happen if the peer has been killed. After a graceful close,
 * Node.js also waits without limit for the peer to close its side.
 */

/** The part of Node's HTTP/2 session that this file uses. */
export interface LingeringSession {
  readonly destroyed: boolean;
  readonly socket: object;
  destroy(error?: Error, code?: number): void;
}

interface Socket {
  readonly destroyed: boolean;
  once(event: 'close', listener: () => void): void;
  destroy(): void;
}

/** A graceful close destroys the session when its last call has ended. A slow peer then has this long to read the rest. */
export const sessionLingerMs = 30_000;

/** Ensures that the socket is closed after the session is destroyed, whether by Node.js, grpc-js or Logboom. */
export function limitLinger(session: LingeringSession): void {
  if (session.destroyed) return;
  // `session.socket` is a proxy that refuses `destroy`, and `valueOf` returns the socket behind it.
  const socket = session.socket.valueOf() as Socket;
  if (socket === session.socket) return;
  const destroy = session.destroy.bind(session);
  session.destroy = (...parameters) => {
    if (!session.destroyed && !socket.destroyed) {
      // oxlint-disable-next-line no-restricted-globals -- the simulator has no sockets, and a clock's timer would keep the process alive
      const timer = setTimeout(() => socket.destroy(), sessionLingerMs).unref();
      socket.once('close', () => clearTimeout(timer));
    }
    destroy(...parameters);
  };
}
