/** The messages of one connection, in both directions. */
import { protocolViolation } from './sql-state.js';
import type { TcpConnection } from '../../common/tcp-server.js';

export interface PostgresFrame {
  readonly type: string;
  /** The body is undefined if it exceeded the limit and was skipped. */
  readonly body: Buffer | undefined;
  readonly bytes: number;
}

/** The maximum size of a message before the client is authenticated. */
const greetingBytesMax = 16 * 1024;
/** Responses are collected up to this size, so that those of one round trip share a packet. */
const collectedBytesMax = 16 * 1024;
/** A client that has sent more than this ahead of its responses is held back by TCP. */
const aheadBytesMax = 64 * 1024;

export class Channel {
  readonly connection: TcpConnection;
  #unread: Buffer = Buffer.alloc(0);
  #isFilling = false;
  #unsent: Uint8Array[] = [];
  #unsentBytes = 0;

  constructor(connection: TcpConnection) {
    this.connection = connection;
  }

  get hasUnread(): boolean {
    return this.#unread.length > 0;
  }

  /**
   * Returns the body of a message without a type, or undefined at the end of the stream. The connection's timeout
   * applies to all greetings together.
   */
  async greeting(): Promise<Buffer | undefined> {
    const head = await this.#take(4);
    return head && this.#smallBody(head.readUInt32BE() - 4);
  }

  /** Returns the next message of an unauthenticated client, or undefined at the end of the stream. */
  async credentials(): Promise<{ type: string; body: Buffer } | undefined> {
    const head = await this.#take(5);
    const body = head && (await this.#smallBody(head.readUInt32BE(1) - 4));
    return head && body && { type: head.toString('latin1', 0, 1), body };
  }

  /**
   * Returns undefined at the end of the stream. A client may be idle for ever, but must finish a message that it has
   * begun.
   */
  async frame(bytesMax: number): Promise<PostgresFrame | undefined> {
    this.connection.restartTimeout();
    if (!this.hasUnread && !(await this.#fill(false))) return undefined;
    const head = await this.#take(5);
    if (head === undefined) return undefined;
    const type = head.toString('latin1', 0, 1);
    const bytes = head.readInt32BE(1) - 4;
    if (bytes < 0) throw protocolViolation('a message has an invalid length');
    const body = bytes > bytesMax ? undefined : Buffer.allocUnsafe(bytes);
    return (await this.#consume(bytes, body)) ? { type, body, bytes } : undefined;
  }

  /**
   * Buffers the bytes that have arrived, so that a disconnect is noticed. A socket reports its end only after all data
   * is read, and a leaving client sends Terminate first.
   */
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
    const bytes = Buffer.concat(this.#unsent);
    [this.#unsent, this.#unsentBytes] = [[], 0];
    if (bytes.length > 0) await this.connection.write([bytes]);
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
