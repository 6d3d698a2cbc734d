/**
 * Lumberjack v2, the protocol of Beats. A window is acknowledged when it is durable. The protocol has no refusal: on any
 * failure the connection is closed, and the sender sends again what was not acknowledged.
 */
import { Rounds } from '../../base/rounds.js';
import { Slots } from '../../base/slots.js';
import { formatAddress } from '../../platform/listen.js';
import { ConfiguredIdentity } from '../common/configured-identity.js';
import { StallWatch } from '../common/stall-watch.js';
import { TcpServer } from '../common/tcp-server.js';
import { lumberjackFormat } from './format.js';
import { ackFrame, countEvents } from './frames.js';
import { WindowMemory } from './window-memory.js';
import { WindowReader } from './window-reader.js';
import type { LogboomError } from '../../base/errors.js';
import type { Listener, ListenerParts } from '../common/listener.js';
import type { Connection } from '../common/tcp-server.js';
import type { CountJob, EventCount } from './frames.js';

const protocol = 'lumberjack';
/** Beats give up on a server that is silent for 30 s. */
const keepAliveMs = 2000;
/** A sender that leaves so many bytes of acknowledgements unread does not read them at all. */
const unreadAckBytesMax = 4096;

export class LumberjackListener implements Listener {
  readonly #parts: ListenerParts;
  readonly #identity: ConfiguredIdentity;
  readonly #tcp: TcpServer;
  readonly #overdraft = new Slots(1);
  #isDraining = false;

  constructor(parts: ListenerParts) {
    this.#parts = parts;
    this.#identity = new ConfiguredIdentity(parts, protocol);
    this.#tcp = new TcpServer(parts, protocol, (connection) => this.#serve(connection));
  }

  async run(): Promise<string> {
    await this.#identity.run();
    const { address, port } = await this.#tcp.listen();
    return `${this.#tcp.isTls ? 'tls' : 'tcp'}://${formatAddress(address, port)}`;
  }

  /** Windows that are whole are stored and acknowledged. The others are sent again. */
  drain(): Promise<void> {
    this.#isDraining = true;
    return this.#tcp.drain((connection) => connection.stopReading(0, 0));
  }

  stop(): Promise<void> {
    this.#tcp.stop();
    return this.#identity.stop();
  }

  /** One window after another: those that a sender pipelines wait in the socket, and so keep their order. */
  async #serve(connection: Connection): Promise<void> {
    const { environment, sink, workers } = this.#parts;
    const { socket } = connection;
    const bytesMax = sink.limits.bodyBytes;
    const memory = new WindowMemory({ sink, clock: environment.clock, overdraft: this.#overdraft });
    let isIdle = true;
    let isReading = false;
    let stall: LogboomError | undefined;
    const stallWatch = new StallWatch(
      { clock: environment.clock, isMemoryAwaited: () => isReading && sink.isMemoryAwaited },
      (error) => {
        stall = error;
        connection.stopReading(0, 0);
      },
    );
    const acknowledge = (sequence: number): void => {
      if (socket.writableLength > unreadAckBytesMax) socket.destroy();
      else if (socket.writable) socket.write(ackFrame(sequence));
    };
    const keepAlive = new Rounds(environment.clock, keepAliveMs, () => (isIdle ? undefined : acknowledge(0)));
    const reader = new WindowReader({
      bytesMax,
      read: async (isInWindow) => {
        isIdle = !isInWindow;
        isReading = true;
        const chunk = await connection.read(isInWindow);
        isReading = false;
        if (stall !== undefined) throw stall;
        stallWatch.count(chunk?.length ?? 0);
        isIdle = false;
        return chunk;
      },
      reserve: (bytes) => memory.reserve(bytes).then(() => stallWatch.start()),
      count: (compressed) => {
        const frame = new Uint8Array(compressed);
        return workers.run<CountJob, EventCount>(countEvents, { frame, bytesMax }, [frame.buffer]);
      },
    });
    keepAlive.run('later');
    try {
      for (let sequence; (sequence = await this.#storeNext(reader)) !== undefined;) {
        acknowledge(sequence);
        stallWatch.stop();
        memory.release();
        connection.restartTimeout();
      }
    } catch (error) {
      if (!this.#isDraining) throw error;
    } finally {
      stallWatch.stop();
      memory.release();
      await keepAlive.stop();
    }
  }

  /** Answers the acknowledgement when the window is durable; undefined at the end, or after a failure that the sink has logged. */
  async #storeNext(reader: WindowReader): Promise<number | undefined> {
    const window = await reader.next();
    if (window === undefined || window.frames.length === 0) return window?.lastSequence;
    const { topic, context } = this.#identity;
    const request = { protocol, topic, format: lumberjackFormat, options: undefined, body: window.frames };
    return this.#parts.sink.write(request, context).then(
      () => window.lastSequence,
      () => undefined,
    );
  }
}
