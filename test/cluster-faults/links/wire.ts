/** One direction of a link, for proxies: a queue that its connections share, a rate and a delay. */
import type { Socket } from 'node:net';
import { bytesPerSecondOf, queueBytesOf, type Limit } from './limited-network.js';

interface Flow {
  readonly from: Socket;
  readonly to: Socket;
}

interface Piece {
  readonly flow: Flow;
  /** Undefined is the end of the connection. */
  readonly bytes: Buffer | undefined;
  readonly dueMs: number;
}

/** Connections take turns at the queue with pieces that need at most this long on the link. */
const pieceMs = 4;

export class Wire {
  limit: Limit | undefined;
  readonly #delayMs: number;
  /** These flows may have bytes to read. They stay in their sockets until the queue has room, so senders feel the limit. */
  readonly #waiting = new Set<Flow>();
  readonly #pieces: Piece[] = [];
  /** The link has sent all of the queue at this time. */
  #freeMs = 0;
  #timer: NodeJS.Timeout | undefined;

  constructor(delayMs: number) {
    this.#delayMs = delayMs;
  }

  carry(from: Socket, to: Socket): void {
    const flow = { from, to };
    const wake = (): void => {
      this.#waiting.add(flow);
      this.#advance();
    };
    from.on('readable', wake);
    to.on('drain', wake);
    from.on('close', () => {
      this.#enqueue(flow, undefined);
      this.#advance();
    });
  }

  #advance(): void {
    this.#fill();
    while (this.#pieces.length > 0 && this.#pieces[0]!.dueMs <= performance.now()) {
      const { flow, bytes } = this.#pieces.shift()!;
      if (bytes === undefined) flow.to.destroySoon();
      else if (flow.to.writable) flow.to.write(bytes);
    }
    if (this.#timer !== undefined || this.#pieces.length + this.#waiting.size === 0) return;
    this.#timer = setTimeout(() => {
      this.#timer = undefined;
      this.#advance();
    }, 1).unref();
  }

  #fill(): void {
    const { limit } = this;
    const pieceBytes = limit === undefined ? Infinity : queueBytesOf({ ...limit, queueMs: pieceMs });
    // A flow that is added again during the loop gets another turn, after the others.
    for (const flow of this.#waiting) {
      if (limit !== undefined && this.#freeMs - performance.now() > limit.queueMs) return;
      this.#waiting.delete(flow);
      if (flow.to.writableNeedDrain) continue;
      const bytes = flow.from.read(Math.min(flow.from.readableLength, pieceBytes) || undefined) as Buffer | null;
      if (bytes === null) continue;
      this.#enqueue(flow, bytes);
      this.#waiting.add(flow);
    }
  }

  #enqueue(flow: Flow, bytes: Buffer | undefined): void {
    const sendMs = this.limit === undefined ? 0 : (1000 * (bytes?.length ?? 0)) / bytesPerSecondOf(this.limit);
    this.#freeMs = Math.max(this.#freeMs, performance.now()) + sendMs;
    this.#pieces.push({ flow, bytes, dueMs: this.#freeMs + this.#delayMs });
  }
}
