/** The messages of one connection, in both directions. */
import { LogboomError } from '../../../../lib/base/errors.js';
import { protocolViolation } from './sql-state.js';
import type { Clock } from '../../../../lib/base/ports/clock.js';
import type { Connection } from '../../common/tcp-server.js';

export interface Frame {
  readonly type: string;
  /** Undefined if it was larger than the limit, and has been skipped. */
  readonly body: Buffer | undefined;
  readonly bytes: number;
}

/** Of a message before the client is authenticated. */
const greetingBytesMax = 16 * 1024;
/** Answers are collected up to this size, so that those of one round trip share a packet. */
const collectedBytesMax = 16 * 1024;
/** A client that has sent more than this ahead of its answers is held back by TCP. */
const aheadBytesMax = 64 * 1024;

export class Channel {
  readonly connection: Connection;
  readonly #clock: Clock;
  readonly #timeoutMs: number;
  #unread: Buffer = Buffer.alloc(0);
  #isFilling = false;
  #unsent: Uint8Array[] = [];
  #unsentBytes = 0;

  /** @param timeoutMs for the client to read what one `flush` sends */
  constructor(connection: Connection, clock: Clock, timeoutMs: number) {
    this.connection = connection;
    this.#clock = clock;
    this.#timeoutMs = timeoutMs;
  }

  get hasUnread(): boolean {
    return this.#unread.length > 0;
  }

  /** The body of a message without a type; undefined at the end. The connection's timeout is for all greetings together. */
  async greeting(): Promise<Buffer | undefined> {
    const head = await this.#take(4);
    return head && this.#smallBody(head.readUInt32BE() - 4);
  }

  /** The next message of a client that is not authenticated yet; undefined at the end. */
  async credentials(): Promise<{ type: string; body: Buffer } | undefined> {
    const head = await this.#take(5);
    const body = head && (await this.#smallBody(head.readUInt32BE(1) - 4));
    return head && body && { type: head.toString('latin1', 0, 1), body };
  }

  /** Undefined at the end. A client may be idle for ever, but must finish a message that it has begun. */
  async frame(bytesMax: number): Promise<Frame | undefined> {
    this.connection.restartTimeout();
    if (!this.hasUnread && !(await this.#fill(false))) return undefined;
    const head = await this.#take(5);
    if (head === undefined) return undefined;
    const [type, bytes] = [head.toString('latin1', 0, 1), head.readInt32BE(1) - 4];
    if (bytes < 0) throw protocolViolation('a message has an invalid length');
    const body = bytes > bytesMax ? undefined : Buffer.allocUnsafe(bytes);
    return (await this.#consume(bytes, body)) ? { type, body, bytes } : undefined;
  }

  /** Takes what has arrived. A socket tells of its end only when all before it is read, and a client that leaves sends Terminate. */
  readAhead(): void {
    if (this.#isFilling || this.#unread.length >= aheadBytesMax) return;
    const chunk = this.connection.socket.read() as Buffer | null;
    if (chunk !== null) this.#unread = Buffer.concat([this.#unread, chunk]);
  }

  send(...messages: readonly Uint8Array[]): void {
    for (const message of messages) {
      this.#unsent.push(message);
      this.#unsentBytes += message.length;
    }
  }

  async flushIfFull(): Promise<void> {
    if (this.#unsentBytes >= collectedBytesMax) await this.flush();
  }

  /** Resolves when the kernel has the bytes, or the connection is closed. @throws LogboomError DEADLINE_EXCEEDED */
  async flush(): Promise<void> {
    const { socket } = this.connection;
    const bytes = Buffer.concat(this.#unsent);
    [this.#unsent, this.#unsentBytes] = [[], 0];
    if (bytes.length === 0 || !socket.writable) return;
    await new Promise<void>((resolve, reject) => {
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
      socket.on('close', onDone).write(bytes, onDone);
    });
  }

  async #smallBody(bytes: number): Promise<Buffer | undefined> {
    if (bytes >= 0 && bytes <= greetingBytesMax) return this.#take(bytes);
    throw protocolViolation(
      `this port is for PostgreSQL clients, whose first messages have at most ${greetingBytesMax} bytes`,
    );
  }

  async #take(bytes: number): Promise<Buffer | undefined> {
    const taken = Buffer.allocUnsafe(bytes);
    return (await this.#consume(bytes, taken)) ? taken : undefined;
  }

  /** Returns false if the bytes end early. */
  async #consume(bytes: number, target: Buffer | undefined): Promise<boolean> {
    for (let done = 0; done < bytes;) {
      if (!this.hasUnread && !(await this.#fill(true))) return false;
      const piece = this.#unread.subarray(0, bytes - done);
      target?.set(piece, done);
      this.#unread = this.#unread.subarray(piece.length);
      done += piece.length;
    }
    return true;
  }

  async #fill(isAwaited: boolean): Promise<boolean> {
    this.#isFilling = true;
    try {
      const chunk = await this.connection.read(isAwaited);
      if (chunk !== undefined) this.#unread = chunk;
      return chunk !== undefined;
    } finally {
      this.#isFilling = false;
    }
  }
}
