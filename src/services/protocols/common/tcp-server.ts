/** TCP and TLS for protocols that do their own framing: limits on connections and slow senders, and draining. */
import { once } from 'node:events';
import { createServer, type AddressInfo, type Server, type Socket } from 'node:net';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { createServer as createTlsServer } from 'node:tls';
import { listenHost } from '../../../lib/base/address.js';
import { LogboomError } from '../../../lib/base/errors.js';
import { sleep, type Clock } from '../../../lib/base/ports/clock.js';
import { formatAddress, listenError } from '../../../lib/platform/listen.js';
import type { ReceiverParts, ReceiverSink } from './receiver.js';

/** Senders keep idle connections for days, so dead peers are found by TCP keep-alive and not by a timeout. */
const socketOptions = { noDelay: true, keepAlive: true, keepAliveInitialDelay: 60_000 };
/** The time that a closing connection has to send its last bytes. */
const lingerMs = 1000;
/** How long draining waits for connections that are not served yet: in the kernel's queue, or in a TLS handshake. */
const arrivalMs = 200;

/** An IPv4 peer of a dual-stack socket has a prefix. */
export const peerName = (address: string): string => address.replace(/^::ffff:(?=\d+\.)/, '');

/** Bytes are read on demand, so TCP applies backpressure to the sender while `read` is not called. */
export class TcpConnection {
  readonly socket: Socket;
  readonly peer: string;
  readonly #clock: Clock;
  readonly #timeoutMs: number;
  /** Only the time spent waiting for the sender counts, not the time for which it is held back. */
  #waitedMs = 0;
  #ending: { readonly quietMs: number; readonly untilMs: number } | undefined;
  #wake: (() => void) | undefined;
  #isFirstRead = true;

  constructor(socket: Socket, clock: Clock, timeoutMs: number) {
    this.socket = socket;
    this.peer = peerName(socket.remoteAddress ?? 'unknown');
    this.#clock = clock;
    this.#timeoutMs = timeoutMs;
    // The reader treats a socket error as the end of the stream.
    for (const event of ['readable', 'end', 'error', 'close']) socket.on(event, () => this.#wake?.());
  }

  /**
   * Returns the next bytes, or undefined at the end of the stream.
   *
   * @param isAwaited the sender has begun a message, and has `ingest.receiveTimeoutMs` from `restartTimeout` to finish
   *   it
   * @param pauseMs after this much silence the result is an empty buffer
   * @throws LogboomError DEADLINE_EXCEEDED, INVALID_ARGUMENT
   */
  async read(isAwaited: boolean, pauseMs = Infinity): Promise<Buffer | undefined> {
    const { socket } = this;
    const startedMs = this.#clock.monotonicMs();
    const deadlineMs = isAwaited ? startedMs + this.#timeoutMs - this.#waitedMs : Infinity;
    for (let wasLate = false; ;) {
      const nowMs = this.#clock.monotonicMs();
      const { quietMs = Infinity, untilMs = Infinity } = this.#ending ?? {};
      if (nowMs >= untilMs) return undefined;
      const chunk = socket.read() as Buffer | null;
      if (chunk !== null) {
        if (isAwaited) this.#waitedMs += nowMs - startedMs;
        return this.#checked(chunk);
      }
      if (socket.readableEnded || socket.destroyed) return undefined;
      if (wasLate && nowMs >= deadlineMs) throw tooSlow(this.#timeoutMs);
      if (wasLate && this.#ending !== undefined) return undefined;
      if (wasLate && nowMs >= startedMs + pauseMs) {
        if (isAwaited) this.#waitedMs += nowMs - startedMs;
        return Buffer.alloc(0);
      }
      const silenceMs = this.#ending === undefined ? startedMs + pauseMs - nowMs : quietMs;
      wasLate = await this.#wait(Math.min(deadlineMs - nowMs, silenceMs));
    }
  }

  /**
   * Whether the sender closed the stream normally and on its own: not by a reset or a timeout, and not after
   * `stopReading`.
   */
  get hasEndedFreely(): boolean {
    return this.socket.readableEnded && this.#ending === undefined;
  }

  restartTimeout(): void {
    this.#waitedMs = 0;
  }

  /** `read` ends when the sender has been silent for `quietMs`, and after `withinMs` in any case. */
  stopReading(quietMs: number, withinMs: number): void {
    this.#ending = { quietMs, untilMs: this.#clock.monotonicMs() + withinMs };
    this.#wake?.();
  }

  /**
   * Resolves when the kernel has the bytes, or the connection is closed. A client that does not read them in time loses
   * its connection.
   *
   * @throws LogboomError DEADLINE_EXCEEDED
   */
  write(pieces: readonly Uint8Array[]): Promise<void> {
    const { socket } = this;
    if (!socket.writable) return Promise.resolve();
    return new Promise((resolve, reject) => {
      const timer = this.#clock.setTimer(this.#timeoutMs, () => {
        const message = `the client did not read an answer within ingest.receiveTimeoutMs (${this.#timeoutMs} ms)`;
        reject(new LogboomError('DEADLINE_EXCEEDED', message));
        socket.destroy();
      });
      const onDone = (): void => {
        timer.cancel();
        socket.off('close', onDone);
        resolve();
      };
      socket.on('close', onDone).cork();
      for (const [index, piece] of pieces.entries())
        socket.write(piece, index === pieces.length - 1 ? onDone : undefined);
      socket.uncork();
    });
  }

  /** Unread bytes are discarded, because they would make the kernel send a reset in place of what was written last. */
  close(): void {
    const { socket } = this;
    if (socket.destroyed) return;
    const timer = this.#clock.setTimer(lingerMs, () => socket.destroy());
    socket.once('close', () => timer.cancel());
    socket.removeAllListeners('readable').end().resume();
  }

  /** Returns whether the time has passed without an event. */
  #wait(timeoutMs: number): Promise<boolean> {
    return new Promise((resolve) => {
      // After a stall of the process, timers fire before I/O. So the sockets get one more turn of the event loop.
      const onLate = (): void => void setImmediate(resolve, true);
      const timer = timeoutMs === Infinity ? undefined : this.#clock.setTimer(Math.max(0, timeoutMs), onLate);
      this.#wake = () => {
        timer?.cancel();
        resolve(false);
      };
    });
  }

  #checked(chunk: Buffer): Buffer {
    const isHandshake = this.#isFirstRead && chunk[0] === 0x16 && chunk[1] === 0x03;
    this.#isFirstRead = false;
    if (!isHandshake) return chunk;
    throw new LogboomError(
      'INVALID_ARGUMENT',
      'the sender uses TLS and the listener does not: set tls.certificateFile',
    );
  }
}

export interface TcpServerParts extends Omit<ReceiverParts, 'sink' | 'workers' | 'drainMs'> {
  readonly sink: Pick<ReceiverSink, 'refused'>;
}

export class TcpServer {
  readonly isTls: boolean;
  readonly #parts: TcpServerParts;
  readonly #name: string;
  readonly #server: Server;
  /** All open sockets, including those in a TLS handshake. */
  readonly #sockets = new Set<Socket>();
  readonly #served = new Map<TcpConnection, Promise<void>>();
  #accepted = 0;
  #onDrain: ((connection: TcpConnection) => void) | undefined;

  /** @param serve the connection is closed when it settles; a rejection is counted and logged */
  constructor(parts: TcpServerParts, name: string, serve: (connection: TcpConnection) => Promise<void>) {
    this.#parts = parts;
    this.#name = name;
    const { connections, receiveTimeoutMs, tls } = parts;
    const accept = (socket: Socket): void => {
      // A sender that has half-closed still gets its responses. This is set only now, because a half-open handshake
      // would last until its timeout.
      socket.allowHalfOpen = true;
      const connection = new TcpConnection(socket, parts.clock, receiveTimeoutMs);
      const served = serve(connection)
        .catch((error: unknown) => this.#refuse(connection.peer, error))
        .finally(() => {
          this.#served.delete(connection);
          connection.close();
        });
      this.#served.set(connection, served);
      this.#onDrain?.(connection);
    };
    this.isTls = tls !== undefined;
    if (tls === undefined) this.#server = createServer(socketOptions, accept);
    else {
      const server = createTlsServer(
        { ...tls.options(), ...socketOptions, handshakeTimeout: receiveTimeoutMs },
        accept,
      );
      tls.onRenewal(() => server.setSecureContext(tls.options()));
      server.on('tlsClientError', (error: NodeJS.ErrnoException, socket) => {
        // `authorizationError` is null unless a certificate was refused. A reset without it is only a probe of the
        // port.
        const cause = (socket.authorizationError as unknown as string | null) ?? error.code ?? error.message;
        const refusal = new LogboomError('INVALID_ARGUMENT', `the TLS handshake failed: ${cause}`);
        if (cause !== 'ECONNRESET') this.#refuse(socket.remoteAddress, refusal);
        socket.destroy();
      });
      this.#server = server;
    }
    this.#server.maxConnections = connections;
    this.#server.on('drop', (peer) => this.#refuse(peer?.remoteAddress, tooManyConnections(connections)));
    this.#server.on('connection', (socket: Socket) => {
      this.#accepted += 1;
      this.#sockets.add(socket);
      socket.once('close', () => this.#sockets.delete(socket));
    });
    this.#server.on('error', (error) => {
      if (this.#server.listening) parts.sink.refused(error);
    });
  }

  /** @throws LogboomError ADDRESS_IN_USE, CONFIGURATION_INVALID */
  async listen(): Promise<AddressInfo> {
    const { host, port } = this.#parts;
    try {
      await once(this.#server.listen({ host: listenHost(host), port }), 'listening');
    } catch (error) {
      throw listenError(error, formatAddress(host, port), `${this.#name}.port`);
    }
    return this.#server.address() as AddressInfo;
  }

  /**
   * Accepts no more connections; resolves when all are served. `onDrain` tells each to finish.
   *
   * @param acceptMs limits the time for accepting the connections that the kernel has queued. A busy process accepts
   *   only one per turn of the event loop
   */
  async drain(onDrain: (connection: TcpConnection) => void, acceptMs = arrivalMs): Promise<void> {
    const { clock } = this.#parts;
    await emptyKernelQueue(() => this.#accepted, clock, acceptMs);
    this.#server.close();
    this.#onDrain = onDrain;
    for (const connection of this.#served.keys()) onDrain(connection);
    if (this.isTls && this.#sockets.size > this.#served.size) await sleep(clock, arrivalMs);
    while (this.#served.size > 0) await Promise.all(this.#served.values());
  }

  stop(): void {
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  #refuse(peer: string | undefined, error: unknown): void {
    this.#parts.sink.refused(error, peer === undefined ? undefined : peerName(peer));
  }
}

function tooSlow(timeoutMs: number): LogboomError {
  const message = `the sender did not finish its message within ingest.receiveTimeoutMs (${timeoutMs} ms)`;
  return new LogboomError('DEADLINE_EXCEEDED', message);
}

function tooManyConnections(max: number): LogboomError {
  return new LogboomError('QUEUE_FULL', `the listener has as many connections as ingest.connections (${max}) allows`);
}

/**
 * Closing a socket discards the connections or datagrams that the kernel has queued for it, so they are taken first.
 * Resolves when a whole turn of the event loop has not raised `taken`, or after `withinMs`.
 */
export async function emptyKernelQueue(taken: () => number, clock: Clock, withinMs: number): Promise<void> {
  const untilMs = clock.monotonicMs() + withinMs;
  for (let before = -1; before !== taken() && clock.monotonicMs() < untilMs;) {
    before = taken();
    // The first wait may only end the current turn of the event loop, which has polled the sockets already.
    await nextTurn();
    await nextTurn();
  }
}
