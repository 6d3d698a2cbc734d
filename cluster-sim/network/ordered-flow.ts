/** One direction of a connection, as TCP keeps it over a network that loses, repeats and reorders. */
import type { Timer } from '../../src/lib/base/ports/clock.js';
import type { World } from '../engine/world.js';
import type { Channel } from './network.js';

/** Of a packet that has nothing in it but headers. */
export const headerBytes = 60;
/** What got lost is sent again after so long, and each time after twice as long. */
export const againMsMin = 200;
const againMsMax = 5000;

/** Answers what to call when a packet is lost. A kernel has one timer for it, however many copies of it the network has made. */
export function retransmission(world: World, afterMs: number, transmit: (nextAfterMs: number) => void): () => void {
  let timer: Timer | undefined;
  return () => {
    timer ??= world.after(afterMs, () => transmit(Math.min(againMsMax, 2 * afterMs)));
  };
}

export interface FlowParts {
  readonly world: World;
  readonly channel: Channel;
  /** Whether the sending side has ended. */
  readonly isOver: () => boolean;
  /** What the other machine does with a packet that arrives now. One that it ignores is sent again. */
  readonly receive: () => 'taken' | 'ignored' | 'refused';
}

interface Packet {
  readonly number: number;
  readonly bytes: number;
  readonly arrive: () => void;
}

export class OrderedFlow {
  readonly #parts: FlowParts;
  #sent = 0;
  #arrived = 0;
  /** Those that have overtaken others. */
  readonly #early = new Map<number, () => void>();

  constructor(parts: FlowParts) {
    this.#parts = parts;
  }

  send(bytes: number, arrive: () => void): void {
    this.#transmit({ number: this.#sent, bytes, arrive }, againMsMin);
    this.#sent += 1;
  }

  #transmit(packet: Packet, againMs: number): void {
    const { world, channel, isOver, receive } = this.#parts;
    if (isOver()) return;
    const again = retransmission(world, againMs, (nextMs) => this.#transmit(packet, nextMs));
    const deliver = (): void => {
      const outcome = receive();
      if (outcome === 'ignored') again();
      else if (outcome === 'taken') this.#take(packet);
    };
    channel.send(packet.bytes + headerBytes, deliver, again);
  }

  #take({ number, arrive }: Packet): void {
    if (number < this.#arrived) return;
    this.#early.set(number, arrive);
    for (let next = this.#early.get(this.#arrived); next !== undefined; next = this.#early.get(this.#arrived)) {
      this.#early.delete(this.#arrived);
      this.#arrived += 1;
      next();
    }
  }
}
