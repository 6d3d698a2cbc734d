/** The library's transport drops pending calls when its input ends. This one answers them, so that a pipe gets its results. */
import { PassThrough } from 'node:stream';
import { finished } from 'node:stream/promises';
import type { JSONRPCMessage } from '@modelcontextprotocol/server';
import { StdioServerTransport } from '@modelcontextprotocol/server/stdio';
import type { CommandIo } from '../common/io.js';

export class DrainingTransport extends StdioServerTransport {
  readonly #io: CommandIo;
  readonly #input: PassThrough;
  readonly #pendingIds = new Set<unknown>();
  #hasInputEnded = false;

  constructor(io: CommandIo) {
    const input = new PassThrough();
    super(input, io.stdout);
    this.#io = io;
    this.#input = input;
  }

  /** Resolves when the input has ended and its calls are answered, the transport closes, or the user interrupts. */
  async drained(): Promise<void> {
    await finished(this.#input, { signal: this.#io.interrupted }).catch(() => {});
  }

  override async start(): Promise<void> {
    const deliver = this.onmessage;
    this.onmessage = (message): void => {
      if ('method' in message) {
        if ('id' in message && message.method.startsWith('tools/')) this.#pendingIds.add(message.id);
        if (message.method === 'notifications/cancelled') this.#pendingIds.delete(message.params?.['requestId']);
      }
      deliver?.(message);
    };
    await super.start();
    const onEnd = (): void => {
      this.#hasInputEnded = true;
      this.#endIfDrained();
    };
    this.#io.stdin.pipe(this.#input, { end: false });
    void finished(this.#io.stdin, { writable: false }).then(onEnd, onEnd);
  }

  override async send(message: JSONRPCMessage): Promise<void> {
    await super.send(message);
    if (!('method' in message)) this.#pendingIds.delete(message.id);
    this.#endIfDrained();
  }

  override close(): Promise<void> {
    this.#io.stdin.unpipe(this.#input);
    this.#input.destroy();
    return super.close();
  }

  #endIfDrained(): void {
    if (this.#hasInputEnded && this.#pendingIds.size === 0) this.#input.end();
  }
}
