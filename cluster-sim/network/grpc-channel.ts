/**
 * Channels of grpc-js over simulated connections. The clients of grpc-js run as they are; this takes the place of its HTTP/2, and
 * fails in the same words, which the product's client reads (src/client/common/errors.ts, src/client/common/channels.ts).
 */
import { connectivityState, Metadata, status as grpcStatus } from '@grpc/grpc-js';
import type { ChannelInterface, ChannelOptions, InterceptingListener, StatusObject } from '@grpc/grpc-js';
import { watchProgress, type WatchedSession } from '../../src/lib/async/signs-of-life.js';
import type { Clock, Timer } from '../../src/lib/base/ports/clock.js';
import { CallReader, CallSender, FrameSender, type Frame } from './grpc-frames.js';
import type { Endpoint, SocketEnd, Sockets } from './sockets.js';

export type Call = ReturnType<ChannelInterface['createCall']>;

/** As grpc-js pings when a call is under way. */
const pingEveryMs = 10_000;
const pingTimeoutMs = 5000;

export interface ChannelParts {
  readonly sockets: Pick<Sockets, 'connect'>;
  readonly endpoint: Endpoint;
  readonly clock: Clock;
  /** `node-N:PORT` */
  readonly address: string;
  readonly options: ChannelOptions;
  readonly onRequest: (path: string, message: Buffer) => void;
}

const machineAt = (address: string): number => Number(/^node-(\d+):/.exec(address)?.[1]);

const statusOf = (code: number, details: string): StatusObject => ({ code, details, metadata: new Metadata() });

export class SimulatedChannel implements ChannelInterface, WatchedSession {
  readonly destroyed = false;
  readonly #parts: ChannelParts;
  #connection: ClientConnection | undefined;
  #state: connectivityState = connectivityState.IDLE;
  #isConnecting = false;
  #calls = 0;
  #failures = 0;
  #failure = '';
  #waiting: ClientCall[] = [];

  constructor(parts: ChannelParts) {
    this.#parts = parts;
  }

  get clock(): Clock {
    return this.#parts.clock;
  }

  get socket(): object | undefined {
    return this.#connection?.socket;
  }

  get onRequest(): ChannelParts['onRequest'] {
    return this.#parts.onRequest;
  }

  close(): void {
    this.#state = connectivityState.SHUTDOWN;
    for (const call of this.#waiting.splice(0)) {
      call.end(statusOf(grpcStatus.UNAVAILABLE, 'Channel closed before call started'));
    }
    this.#connection?.leave();
  }

  getTarget(): string {
    return this.#parts.address;
  }

  getConnectivityState(tryToConnect: boolean): connectivityState {
    if (tryToConnect) this.#connect();
    return this.#state;
  }

  watchConnectivityState(): void {
    throw new Error('nobody waits for the state of a simulated channel');
  }

  getChannelzRef(): ReturnType<ChannelInterface['getChannelzRef']> {
    throw new Error('a simulated channel has no channelz');
  }

  createCall(path: string, deadline: Date | number): Call {
    if (this.#state === connectivityState.SHUTDOWN) throw new Error('Channel has been shut down');
    this.#calls += 1;
    return new ClientCall(this, path, deadline instanceof Date ? deadline.getTime() : deadline);
  }

  /** Gives the call a connection, now or when there is one. */
  begin(call: ClientCall): void {
    if (this.#connection !== undefined) return this.#connection.begin(call);
    if (this.#state === connectivityState.TRANSIENT_FAILURE) return call.end(this.#unavailable());
    if (this.#state === connectivityState.SHUTDOWN)
      return call.end(statusOf(grpcStatus.UNAVAILABLE, 'Channel closed before call started'));
    this.#waiting.push(call);
    this.#connect();
  }

  /** The other process has answered. */
  opened(connection: ClientConnection): void {
    this.#isConnecting = false;
    if (this.#state === connectivityState.SHUTDOWN) return connection.leave();
    this.#state = connectivityState.READY;
    this.#failures = 0;
    this.#connection = connection;
    for (const call of this.#waiting.splice(0)) this.begin(call);
  }

  /** The connection takes no further calls. */
  lost(connection: ClientConnection): void {
    if (!connection.isOpen) return this.#failed('read ECONNRESET');
    if (this.#connection !== connection) return;
    this.#connection = undefined;
    if (this.#state !== connectivityState.SHUTDOWN) this.#state = connectivityState.IDLE;
  }

  #unavailable(): StatusObject {
    return statusOf(
      grpcStatus.UNAVAILABLE,
      `No connection established. Last error: ${this.#failure}. Resolution note: `,
    );
  }

  #connect(): void {
    if (this.#isConnecting || this.#connection !== undefined || this.#state === connectivityState.SHUTDOWN) return;
    this.#isConnecting = true;
    // After a failure calls are refused until there is a connection again.
    if (this.#state === connectivityState.IDLE) this.#state = connectivityState.CONNECTING;
    const { sockets, endpoint, address } = this.#parts;
    sockets.connect(endpoint, machineAt(address), (end) => {
      if (end === undefined) return this.#failed(`connect ECONNREFUSED ${address}`);
      if (this.#state === connectivityState.SHUTDOWN) return end.close();
      // Its kernel has answered, and not yet the process.
      new ClientConnection(this, end);
    });
  }

  #failed(what: string): void {
    if (this.#state === connectivityState.SHUTDOWN) return;
    this.#state = connectivityState.TRANSIENT_FAILURE;
    this.#failure = `Error: ${what}`;
    for (const call of this.#waiting.splice(0)) call.end(this.#unavailable());
    const { 'grpc.initial_reconnect_backoff_ms': first = 1000, 'grpc.max_reconnect_backoff_ms': most = 120_000 } =
      this.#parts.options;
    const backoffMs = Math.min(most, first * 2 ** this.#failures);
    this.#failures += 1;
    const callsBefore = this.#calls;
    this.clock.setTimer(backoffMs, () => {
      this.#isConnecting = false;
      // grpc-js falls idle after half an hour without calls; here at once, or a tenth of all events were knocks at nodes that are gone.
      if (this.#calls > callsBefore) this.#connect();
      else if (this.#state !== connectivityState.SHUTDOWN) this.#state = connectivityState.IDLE;
    });
  }
}

/** One connection of a channel, with the calls on it. */
class ClientConnection implements WatchedSession {
  readonly destroyed = false;
  readonly sender: FrameSender;
  isOpen = false;
  readonly #channel: SimulatedChannel;
  readonly #end: SocketEnd;
  readonly #calls = new Map<number, ClientCall>();
  #nextCall = 1;
  #isLeaving = false;
  #ping: Timer | undefined;
  #framesRead = 0;

  constructor(channel: SimulatedChannel, end: SocketEnd) {
    this.#channel = channel;
    this.#end = end;
    this.sender = new FrameSender(end);
    end.onMessage = (frames) => {
      for (const frame of frames as readonly Frame[]) this.#take(frame);
    };
    end.onClosed = () => this.#dropped();
  }

  /** The product only asks whether `bytesRead` has grown, so each frame counts as one byte. */
  get socket(): object {
    return { bytesRead: this.#framesRead + this.#end.partialBytes };
  }

  begin(call: ClientCall): void {
    const number = this.#nextCall;
    this.#nextCall += 1;
    this.#calls.set(number, call);
    if (this.#ping === undefined) this.#pingLater();
    call.began(this, number);
  }

  ended(number: number): void {
    this.#calls.delete(number);
    if (this.#calls.size > 0) return;
    this.#ping?.cancel();
    this.#ping = undefined;
    if (this.#isLeaving) this.#end.close();
  }

  /** Takes no further calls, and closes when those under way have ended. */
  leave(): void {
    this.#isLeaving = true;
    this.#channel.lost(this);
    if (this.#calls.size === 0) this.#end.close();
  }

  #take(frame: Frame): void {
    this.#framesRead += 1;
    switch (frame.type) {
      case 'farewell':
        return this.leave();
      case 'settings':
        this.isOpen = true;
        return this.#channel.opened(this);
      case 'ping':
        return this.#calls.size > 0 ? this.#pingLater() : undefined;
      case 'message':
      case 'status':
      case 'reset':
      case 'window':
        return this.#calls.get(frame.call)?.take(frame);
      case 'headers':
      case 'half-close':
        throw new Error(`a server sends no ${frame.type}`);
    }
  }

  #pingLater(): void {
    const { clock } = this.#channel;
    this.#ping?.cancel();
    this.#ping = clock.setTimer(pingEveryMs, () => {
      const hasAdvanced = watchProgress(this);
      this.sender.send({ type: 'ping', isAnswer: false });
      this.#ping = clock.setTimer(pingTimeoutMs, () => {
        // Progress counts as the answer, as in `answerPingsByProgress`.
        if (hasAdvanced()) return this.#pingLater();
        this.#end.close();
        this.#dropped();
      });
    });
  }

  #dropped(): void {
    this.#ping?.cancel();
    this.#channel.lost(this);
    for (const call of [...this.#calls.values()]) call.end(statusOf(grpcStatus.UNAVAILABLE, 'Connection dropped'));
  }
}

type AnswerFrame = Extract<Frame, { readonly type: 'message' | 'status' | 'reset' | 'window' }>;

class ClientCall implements Call {
  readonly #channel: SimulatedChannel;
  readonly #path: string;
  readonly #deadlineUnixMs: number;
  readonly #reader = new CallReader<Buffer>({
    bytesOf: (bytes) => bytes.length,
    onRead: (bytes) => this.#connection?.sender.send({ type: 'window', call: this.#number, bytes }),
    hand: (bytes) => this.#hand(bytes),
  });
  #metadata = new Metadata();
  #listener: InterceptingListener | undefined;
  #connection: ClientConnection | undefined;
  #sender: CallSender | undefined;
  #number = 0;
  /** Before there is a connection. */
  #unsent: { readonly frame: (call: number) => Frame; readonly onLeft: (() => void) | undefined }[] = [];
  #timer: Timer | undefined;
  #status: StatusObject | undefined;
  #isTold = false;

  constructor(channel: SimulatedChannel, path: string, deadlineUnixMs: number) {
    this.#channel = channel;
    this.#path = path;
    this.#deadlineUnixMs = deadlineUnixMs;
  }

  start(metadata: Metadata, listener: InterceptingListener): void {
    this.#metadata = metadata;
    this.#listener = listener;
    const { clock } = this.#channel;
    if (this.#deadlineUnixMs !== Infinity) {
      const leftMs = Math.max(0, this.#deadlineUnixMs - clock.wallMs());
      const details = `Deadline exceeded after ${(leftMs / 1000).toFixed(3)}s`;
      this.#timer = clock.setTimer(leftMs, () => this.cancelWithStatus(grpcStatus.DEADLINE_EXCEEDED, details));
    }
    this.#channel.begin(this);
  }

  began(connection: ClientConnection, number: number): void {
    if (this.#status !== undefined) return connection.ended(number);
    this.#connection = connection;
    this.#number = number;
    const sender = new CallSender(connection.sender);
    this.#sender = sender;
    const timeoutMs = this.#deadlineUnixMs - this.#channel.clock.wallMs();
    const metadata = this.#metadata.clone();
    sender.send({ type: 'headers', call: number, path: this.#path, metadata, timeoutMs });
    for (const { frame, onLeft } of this.#unsent.splice(0)) sender.send(frame(number), onLeft);
  }

  sendMessageWithContext({ callback }: { readonly callback?: () => void }, bytes: Buffer): void {
    // The caller may use its buffer again once the message has left.
    const copy = Buffer.from(bytes);
    this.#channel.onRequest(this.#path, copy);
    this.#send((call) => ({ type: 'message', call, bytes: copy }), callback);
  }

  halfClose(): void {
    this.#send((call) => ({ type: 'half-close', call }));
  }

  startRead(): void {
    this.#reader.ask();
  }

  cancelWithStatus(code: number, details: string): void {
    if (!this.#mayEnd) return;
    this.#connection?.sender.send({ type: 'reset', call: this.#number, isRefused: false });
    this.end(statusOf(code, details));
  }

  getPeer(): string {
    return this.#channel.getTarget();
  }

  getCallNumber(): number {
    return this.#number;
  }

  setCredentials(): void {}

  getAuthContext(): null {
    return null;
  }

  take(frame: AnswerFrame): void {
    switch (frame.type) {
      case 'message':
        return this.#reader.take(frame.bytes);
      case 'window':
        return this.#sender?.grant(frame.bytes);
      case 'status':
        return this.end(frame.status);
      case 'reset':
        return this.end(
          frame.isRefused
            ? statusOf(grpcStatus.UNAVAILABLE, 'Stream refused by server')
            : statusOf(grpcStatus.CANCELLED, 'Call cancelled'),
        );
    }
  }

  /** With an error at once, whatever was not asked for; otherwise behind the last message. */
  end(status: StatusObject): void {
    if (!this.#mayEnd) return;
    this.#status = status;
    this.#timer?.cancel();
    this.#sender?.end();
    this.#connection?.ended(this.#number);
    this.#tell();
  }

  /** What goes wrong before the end was told counts more than that all was well. */
  get #mayEnd(): boolean {
    return this.#status === undefined || (this.#status.code === grpcStatus.OK && !this.#isTold);
  }

  #send(frame: (call: number) => Frame, onLeft?: () => void): void {
    if (this.#status !== undefined) return;
    if (this.#sender === undefined) this.#unsent.push({ frame, onLeft });
    else this.#sender.send(frame(this.#number), onLeft);
  }

  #hand(bytes: Buffer): void {
    if (this.#isTold) return;
    this.#listener?.onReceiveMessage(bytes);
    this.#tell();
  }

  #tell(): void {
    const status = this.#status;
    if (status === undefined || this.#isTold || this.#reader.isHanding) return;
    if (status.code === grpcStatus.OK && !this.#reader.isDone) return;
    this.#isTold = true;
    void Promise.resolve().then(() => this.#listener?.onReceiveStatus(status));
  }
}
