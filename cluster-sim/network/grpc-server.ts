/**
 * The gRPC server of a node over simulated connections. grpc-js runs the handlers as ever; this takes the place of its HTTP/2, and
 * of the table in which it looks them up.
 */
import { Metadata, Server, status as grpcStatus } from '@grpc/grpc-js';
import type { ServerInterceptingCallInterface, StatusObject } from '@grpc/grpc-js';
import type { Clock, Timer } from '../../src/lib/base/ports/clock.js';
import type { GrpcServerParts, ServesGrpc } from '../../src/services/protocols/grpc/grpc-server.js';
import { CallReader, CallSender, FrameSender, type Frame } from './grpc-frames.js';
import type { Endpoint, SocketEnd, Sockets } from './sockets.js';

type ServerListener = Parameters<ServerInterceptingCallInterface['start']>[0];
type PartialStatus = Parameters<ServerInterceptingCallInterface['sendStatus']>[0];

interface Handler {
  readonly path: string;
  readonly type: 'unary' | 'serverStream' | 'clientStream' | 'bidi';
  readonly func: unknown;
  readonly deserialize: (bytes: Buffer) => unknown;
  readonly serialize: (message: unknown) => Buffer;
}

/** What grpc-js does with a call, behind its HTTP/2: it has no public way to it. Made once, for it notes the real time. */
const runner = new Server({ 'grpc.enable_channelz': 0 }) as unknown as {
  _runHandlerForCall(call: ServerInterceptingCallInterface, handler: Handler): boolean;
};

/** By path. */
type Handlers = ReadonlyMap<string, Handler>;

const asIs = (message: unknown): Buffer => message as Buffer;

export interface GrpcMachine {
  readonly sockets: Sockets;
  readonly endpoint: Endpoint;
  readonly clock: Clock;
}

export class SimulatedGrpcServer implements ServesGrpc {
  readonly #parts: GrpcServerParts;
  readonly #machine: GrpcMachine;
  readonly #handlers: Handlers;
  readonly #connections = new Set<ServerConnection>();
  #whenLeft: (() => void) | undefined;

  constructor(parts: GrpcServerParts, machine: GrpcMachine) {
    this.#parts = parts;
    this.#machine = machine;
    this.#handlers = new Map(
      parts.handlers.map(({ method: { path, kind }, handle }) => [
        path,
        { path, type: kind, func: handle, deserialize: asIs, serialize: asIs },
      ]),
    );
  }

  async run(): Promise<number> {
    const { sockets, endpoint } = this.#machine;
    sockets.listen(endpoint, (end) => {
      const connection = new ServerConnection(end, {
        clock: this.#machine.clock,
        messageBytesMax: this.#parts.messageBytesMax,
        handlers: this.#handlers,
        onClosed: () => {
          this.#connections.delete(connection);
          if (this.#connections.size === 0) this.#whenLeft?.();
        },
      });
      this.#connections.add(connection);
    });
    return this.#parts.port;
  }

  setServing(): void {}

  drain(): Promise<void> {
    const { sockets, endpoint } = this.#machine;
    sockets.stopListening(endpoint.machine);
    for (const connection of this.#connections) connection.sayFarewell();
    if (this.#connections.size === 0) return Promise.resolve();
    return new Promise((resolve) => (this.#whenLeft = resolve));
  }

  stop(): void {
    this.#machine.sockets.stopListening(this.#machine.endpoint.machine);
    for (const connection of [...this.#connections]) connection.close();
  }
}

interface ConnectionParts {
  readonly clock: Clock;
  readonly messageBytesMax: number;
  readonly handlers: Handlers;
  readonly onClosed: () => void;
}

class ServerConnection {
  readonly parts: ConnectionParts;
  readonly sender: FrameSender;
  readonly #end: SocketEnd;
  readonly #calls = new Map<number, ServerCall>();
  #isLeaving = false;

  constructor(end: SocketEnd, parts: ConnectionParts) {
    this.parts = parts;
    this.#end = end;
    this.sender = new FrameSender(end);
    end.onMessage = (frames) => {
      for (const frame of frames as readonly Frame[]) this.#take(frame);
    };
    end.onClosed = () => this.#closed();
    this.sender.send({ type: 'settings' });
  }

  get peer(): string {
    return `machine-${this.#end.peer.machine}`;
  }

  sayFarewell(): void {
    this.#isLeaving = true;
    this.sender.send({ type: 'farewell' });
  }

  close(): void {
    this.#end.close();
    this.#closed();
  }

  ended(call: number): void {
    this.#calls.delete(call);
  }

  #closed(): void {
    for (const call of [...this.#calls.values()]) call.cancel();
    this.parts.onClosed();
  }

  #take(frame: Frame): void {
    switch (frame.type) {
      case 'headers':
        return this.#begin(frame);
      case 'ping':
        return this.sender.send({ type: 'ping', isAnswer: true });
      case 'message':
      case 'half-close':
      case 'window':
      case 'reset':
        return this.#calls.get(frame.call)?.take(frame);
      case 'settings':
      case 'status':
      case 'farewell':
        throw new Error(`a client sends no ${frame.type}`);
    }
  }

  #begin({ call, path, metadata, timeoutMs }: Extract<Frame, { readonly type: 'headers' }>): void {
    // It has crossed the farewell.
    if (this.#isLeaving) return this.sender.send({ type: 'reset', call, isRefused: true });
    const handler = this.parts.handlers.get(path);
    if (handler === undefined) {
      const status = { code: grpcStatus.UNIMPLEMENTED, details: `no method ${path}`, metadata: new Metadata() };
      return this.sender.send({ type: 'status', call, status });
    }
    const served = new ServerCall(this, { call, handler, metadata, timeoutMs });
    this.#calls.set(call, served);
    runner._runHandlerForCall(served, handler);
  }
}

interface CallParts {
  readonly call: number;
  readonly handler: Handler;
  readonly metadata: Metadata;
  readonly timeoutMs: number;
}

type Read = { readonly type: 'message'; readonly bytes: Buffer } | { readonly type: 'half-close' };

class ServerCall implements ServerInterceptingCallInterface {
  readonly #connection: ServerConnection;
  readonly #parts: CallParts;
  readonly #sender: CallSender;
  readonly #deadlineUnixMs: number;
  readonly #reader: CallReader<Read>;
  #listener: ServerListener | undefined;
  #timer: Timer | undefined;
  #hasStatus = false;
  #isOver = false;

  constructor(connection: ServerConnection, parts: CallParts) {
    this.#connection = connection;
    this.#parts = parts;
    this.#sender = new CallSender(connection.sender);
    const { call, timeoutMs } = parts;
    this.#reader = new CallReader<Read>({
      bytesOf: (read) => (read.type === 'message' ? read.bytes.length : 0),
      onRead: (bytes) => connection.sender.send({ type: 'window', call, bytes }),
      hand: (read) => this.#hand(read),
    });
    const { clock } = connection.parts;
    this.#deadlineUnixMs = clock.wallMs() + timeoutMs;
    if (timeoutMs === Infinity) return;
    this.#timer = clock.setTimer(Math.max(0, timeoutMs), () =>
      this.sendStatus({ code: grpcStatus.DEADLINE_EXCEEDED, details: 'Deadline exceeded' }),
    );
  }

  /** For `closeConnection` in src/services/protocols/grpc/handlers.ts. */
  get stream(): { readonly session: { destroy(): void } } {
    return { session: { destroy: () => this.#connection.close() } };
  }

  start(listener: ServerListener): void {
    this.#listener = listener;
    listener.onReceiveMetadata(this.#parts.metadata);
  }

  startRead(): void {
    this.#reader.ask();
  }

  sendMetadata(): void {}

  sendMessage(message: unknown, onLeft: () => void): void {
    const bytes = Buffer.from(this.#parts.handler.serialize(message));
    this.#sender.send({ type: 'message', call: this.#parts.call, bytes }, onLeft);
  }

  /** The call is over when that has left. */
  sendStatus({ code, details, metadata }: PartialStatus): void {
    if (this.#isOver) return;
    // A second one ends the call, as in grpc-js.
    if (this.#hasStatus) return this.cancel();
    this.#hasStatus = true;
    const status: StatusObject = { code, details, metadata: metadata?.clone() ?? new Metadata() };
    this.#sender.send({ type: 'status', call: this.#parts.call, status }, () => this.cancel());
  }

  getPeer(): string {
    return this.#connection.peer;
  }

  getDeadline(): number {
    return this.#deadlineUnixMs;
  }

  getHost(): string {
    return '';
  }

  getAuthContext(): ReturnType<ServerInterceptingCallInterface['getAuthContext']> {
    return {};
  }

  getConnectionInfo(): ReturnType<ServerInterceptingCallInterface['getConnectionInfo']> {
    return {};
  }

  getMetricsRecorder(): never {
    throw new Error('a simulated call records no metrics');
  }

  take(frame: Extract<Frame, { readonly type: 'message' | 'half-close' | 'window' | 'reset' }>): void {
    if (frame.type === 'window') this.#sender.grant(frame.bytes);
    else if (frame.type === 'reset') this.cancel();
    else this.#reader.take(frame);
  }

  /** Nothing of the call is left; grpc-js tells its handler so however it has ended. */
  cancel(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#timer?.cancel();
    this.#sender.end();
    this.#connection.ended(this.#parts.call);
    void Promise.resolve().then(() => this.#listener?.onCancel());
  }

  #hand(read: Read): void {
    if (this.#isOver) return;
    if (read.type === 'half-close') return this.#listener?.onReceiveHalfClose();
    const { bytes } = read;
    const { messageBytesMax } = this.#connection.parts;
    if (bytes.length > messageBytesMax) {
      const details = `Received message larger than max (${bytes.length} vs. ${messageBytesMax})`;
      return this.sendStatus({ code: grpcStatus.RESOURCE_EXHAUSTED, details });
    }
    this.#listener?.onReceiveMessage(this.#parts.handler.deserialize(bytes));
  }
}
