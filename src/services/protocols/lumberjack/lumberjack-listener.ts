/**
 * Lumberjack v2, the protocol of Beats. A window is acknowledged when it is durable. The protocol has no refusal: on
 * any failure the connection is closed, and the sender resends the unacknowledged windows.
 */
import { setMaxListeners } from 'node:events';
import { PeriodicTask } from '../../../lib/async/periodic-task.js';
import { Semaphore } from '../../../lib/async/semaphore.js';
import { formatAddress } from '../../../lib/platform/listen.js';
import { GrowingMemory } from '../common/growing-memory.js';
import { StallWatch } from '../common/stall-watch.js';
import { TcpServer, type TcpConnection } from '../common/tcp-server.js';
import { lumberjackFormat } from './format.js';
import { ackFrame, countEvents, type CountJob, type EventCount } from './frames.js';
import { WindowReader } from './window-reader.js';
import type { LogboomError } from '../../../lib/base/errors.js';
import type { Listener } from '../common/listener.js';
import type { ReceiverParts } from '../common/receiver.js';

/** Beats give up on a server that is silent for 30 s. */
const keepAliveMs = 2000;
/** A sender that leaves this many bytes of acknowledgements unread does not read them at all. */
const unreadAckBytesMax = 4096;

export class LumberjackListener implements Listener {
  readonly #parts: ReceiverParts;
  readonly #tcp: TcpServer;
  readonly #overdraft = new Semaphore(1);
  readonly #draining = new AbortController();

  constructor(parts: ReceiverParts) {
    this.#parts = parts;
    setMaxListeners(0, this.#draining.signal);
    this.#tcp = new TcpServer(parts, 'lumberjack', (connection) => this.#serve(connection));
  }

  async run(): Promise<string> {
    const { address, port } = await this.#tcp.listen();
    return `${this.#tcp.isTls ? 'tls' : 'tcp'}://${formatAddress(address, port)}`;
  }

  /** Windows that are whole are stored and acknowledged. The others are sent again. */
  drain(): Promise<void> {
    this.#draining.abort();
    return this.#tcp.drain((connection) => connection.stopReading(0, 0));
  }

  stop(): void {
    this.#draining.abort();
    this.#tcp.stop();
  }

  /** Stores one window at a time. Windows that a sender pipelines wait in the socket, and so keep their order. */
  async #serve(connection: TcpConnection): Promise<void> {
    const { clock, sink, workers } = this.#parts;
    const { socket } = connection;
    const bytesMax = sink.bodyBytes;
    const memory = new GrowingMemory({ sink, clock, overdraft: this.#overdraft });
    let isIdle = true;
    let isReading = false;
    let stall: LogboomError | undefined;
    const stallWatch = new StallWatch({ clock, isMemoryAwaited: () => isReading && sink.isMemoryAwaited }, (error) => {
      stall = error;
      connection.stopReading(0, 0);
    });
    const acknowledge = (sequence: number): void => {
      if (socket.writableLength > unreadAckBytesMax) socket.destroy();
      else if (socket.writable) socket.write(ackFrame(sequence));
    };
    const keepAlive = new PeriodicTask(clock, keepAliveMs, () => (isIdle ? undefined : acknowledge(0)));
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
        stallWatch.stop();
        memory.release();
        // The sender waits for a rate limit as it does for a slow disk, and is kept alive.
        await sink.waitForRateLimit?.(this.#draining.signal);
        acknowledge(sequence);
        connection.restartTimeout();
      }
    } catch (error) {
      if (!this.#draining.signal.aborted) throw error;
    } finally {
      stallWatch.stop();
      memory.release();
      await keepAlive.stop();
    }
  }

  /**
   * Returns the sequence to acknowledge once the window is durable. Returns undefined at the end of the stream, or
   * after a failure that the sink has logged.
   */
  async #storeNext(reader: WindowReader): Promise<number | undefined> {
    const window = await reader.next();
    if (window === undefined || window.frames.length === 0) return window?.lastSequence;
    return this.#parts.sink.write(lumberjackFormat, { nowMs: this.#parts.clock.wallMs() }, window.frames).then(
      () => window.lastSequence,
      () => undefined,
    );
  }
}
