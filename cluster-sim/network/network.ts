/** Links between nodes, one a direction, each with its own faults. Bytes go in, bytes come out: later, twice, or never. */
import type { RandomStream } from '../engine/random.js';
import type { World } from '../engine/world.js';
import { Bottleneck } from './bottleneck.js';
import type { CutLink } from './topologies.js';

/** Odds are per message. */
export interface NetworkWeather {
  readonly latencyMsMin: number;
  readonly latencyMsMax: number;
  readonly loss: number;
  readonly duplicate: number;
  /** A message overtakes others: it skips the order of its link, or is held back. */
  readonly reorder: number;
  /** Extra delay of a message held back, at most. */
  readonly reorderMsMax: number;
  /** An old message of the link is delivered once more, beside a new one. */
  readonly replayOld: number;
  /** Of every link, in each direction; 0 when it is not limited. */
  readonly bytesPerMs: number;
  /** The buffer of a limited link holds what the link sends in this time. */
  readonly bufferMs?: number;
}

export const fairWeather: NetworkWeather = {
  latencyMsMin: 0.2,
  latencyMsMax: 1,
  loss: 0,
  duplicate: 0,
  reorder: 0,
  reorderMsMax: 0,
  replayOld: 0,
  bytesPerMs: 0,
};

export interface NetworkCounts {
  sent: number;
  bytes: number;
  delivered: number;
  lost: number;
  cut: number;
  duplicated: number;
  reordered: number;
  replayed: number;
  delayedBySlowLink: number;
  queuedForBandwidth: number;
  heldInConnection: number;
}

/** One direction of a connection; see `Network.open`. */
export interface Channel {
  send(bytes: number, deliver: () => void, onLost?: (why: string) => void): void;
  /** This grows while a large message is on its way. */
  partialBytes(): number;
  /** Drops what has not reached the link's buffer. */
  close(): void;
}

const defaultBufferMs = 50;
/** Messages outside of connections cannot wait for room. They overfill the buffer up to this, and are then dropped. */
const queueMsMax = 3000;

/** Messages of a link that may be replayed. */
const remembered = 16;

/** Messages arrive in order, unless a fault says otherwise: none before this time. */
interface Order {
  lastDeliveryMs: number;
}

interface Message {
  readonly bytes: number;
  readonly order: Order;
  readonly deliver: () => void;
  readonly onLost: ((why: string) => void) | undefined;
}

interface Link extends Order {
  readonly joinsNodes: boolean;
  readonly bottleneck: Bottleneck;
  /** How many faults cut it: they may overlap. */
  cuts: number;
  /** Bytes a millisecond of a slow link; 0 when it is not limited. */
  bytesPerMs: number;
  extraLatencyMs: number;
  readonly old: ((() => void) | undefined)[];
  oldAt: number;
}

const isImpaired = ({ cuts, extraLatencyMs }: Link): boolean => cuts > 0 || extraLatencyMs > 0;

export class Network {
  readonly counts: NetworkCounts = {
    sent: 0,
    bytes: 0,
    delivered: 0,
    lost: 0,
    cut: 0,
    duplicated: 0,
    reordered: 0,
    replayed: 0,
    delayedBySlowLink: 0,
    queuedForBandwidth: 0,
    heldInConnection: 0,
  };
  weather: NetworkWeather;
  readonly #world: World;
  readonly #random: RandomStream;
  readonly #links = new Map<number, Link>();
  readonly #nodes: number;
  readonly #impaired = new Set<Link>();
  #lastFaultMs = Number.NEGATIVE_INFINITY;
  #healings = 0;

  /** @param nodes the machines with higher numbers are clients */
  constructor(world: World, random: RandomStream, weather: NetworkWeather, nodes = Infinity) {
    this.#nodes = nodes;
    this.#world = world;
    this.#random = random;
    this.weather = weather;
  }

  /** When a fault of a link between two nodes last ended or struck; now, while one lasts. A limited rate is no fault. */
  get lastFaultMs(): number {
    return this.#impaired.size > 0 ? this.#world.nowMs : this.#lastFaultMs;
  }

  /**
   * Sends outside of any connection. Calls `deliver` when the message arrives; more than once when it is duplicated or replayed.
   * `onLost` is told why one of them never does.
   */
  send(from: number, to: number, bytes: number, deliver: () => void, onLost?: (why: string) => void): void {
    const link = this.#link(from, to);
    this.counts.sent += 1;
    this.counts.bytes += bytes;
    this.#transmit(link, { bytes, order: link, deliver, onLost });
  }

  /** One direction of a connection. Its messages wait for room in the link's buffer, and other connections may overtake them. */
  open(from: number, to: number): Channel {
    const link = this.#link(from, to);
    const order = { lastDeliveryMs: 0, partialBytes: 0 };
    return {
      send: (bytes, deliver, onLost) => {
        this.counts.sent += 1;
        this.counts.bytes += bytes;
        const transmit = (last: number): void => this.#transmit(link, { bytes: last, order, deliver, onLost });
        if (link.bottleneck.offer(order, bytes, transmit)) this.counts.heldInConnection += 1;
      },
      partialBytes: () => order.partialBytes,
      close: () => link.bottleneck.forget(order),
    };
  }

  /** Cuts directions until the answered function is called, once. Healing mends them, too; calling it then does nothing. */
  cut(cuts: readonly CutLink[]): () => void {
    const links = cuts.map(({ from, to }) => this.#link(from, to));
    const healings = this.#healings;
    for (const link of links) this.#change(link, { cuts: link.cuts + 1 });
    return () => {
      if (healings === this.#healings) for (const link of links) this.#change(link, { cuts: link.cuts - 1 });
    };
  }

  slow(from: number, to: number, extraLatencyMs: number, bytesPerMs: number): void {
    this.#change(this.#link(from, to), { extraLatencyMs, bytesPerMs });
  }

  isCut(from: number, to: number): boolean {
    return this.#link(from, to).cuts > 0;
  }

  /** Whether a fault cuts or delays this direction. */
  isImpaired(from: number, to: number): boolean {
    return isImpaired(this.#link(from, to));
  }

  /** All faults and limits end; what is under way still arrives. */
  heal(): void {
    this.weather = fairWeather;
    this.#healings += 1;
    for (const link of this.#links.values())
      this.#change(link, { cuts: 0, extraLatencyMs: 0, bytesPerMs: 0, lastDeliveryMs: 0 });
  }

  #change(link: Link, changes: Partial<Link>): void {
    Object.assign(link, changes);
    const { bytesPerMs, bufferMs = defaultBufferMs } = this.weather;
    link.bottleneck.limit(link.bytesPerMs > 0 ? link.bytesPerMs : bytesPerMs, bufferMs);
    if (link.joinsNodes && isImpaired(link)) this.#impaired.add(link);
    else if (this.#impaired.delete(link)) this.#noteFault(link);
  }

  #noteFault({ joinsNodes }: Link): void {
    if (joinsNodes) this.#lastFaultMs = this.#world.nowMs;
  }

  #transmit(link: Link, message: Message): void {
    const { counts, weather } = this;
    if (link.cuts > 0) {
      counts.cut += 1;
      message.onLost?.('the link is cut');
      return;
    }
    if (weather.replayOld > 0) this.#replay(link, message.deliver);
    if (this.#random.chance(weather.loss)) {
      counts.lost += 1;
      this.#noteFault(link);
      message.onLost?.('by the network');
      return;
    }
    this.#schedule(link, message);
    if (this.#random.chance(weather.duplicate)) {
      counts.duplicated += 1;
      this.#schedule(link, message);
    }
  }

  #schedule(link: Link, { bytes, order, deliver, onLost }: Message): void {
    const { weather } = this;
    const { bottleneck } = link;
    const { nowMs } = this.#world;
    let atMs = nowMs + this.#random.between(weather.latencyMsMin, weather.latencyMsMax) + link.extraLatencyMs;
    if (bottleneck.isLimited) {
      if (bottleneck.queuedMs > queueMsMax) {
        this.counts.lost += 1;
        onLost?.('the queue of the slow link is full');
        return;
      }
      if (bottleneck.queuedMs > 0) this.counts.queuedForBandwidth += 1;
      atMs += bottleneck.put(bytes);
      if (link.bytesPerMs > 0) this.counts.delayedBySlowLink += 1;
    }
    if (this.#random.chance(weather.reorder)) {
      this.counts.reordered += 1;
      this.#noteFault(link);
      atMs += this.#random.between(0, weather.reorderMsMax);
    } else {
      atMs = Math.max(atMs, order.lastDeliveryMs);
      order.lastDeliveryMs = atMs;
    }
    // A cut of the link also loses what is on its way.
    this.#world.at(atMs, () => {
      if (link.cuts > 0) {
        this.counts.cut += 1;
        onLost?.('the link was cut on its way');
        return;
      }
      this.counts.delivered += 1;
      deliver();
    });
  }

  #replay(link: Link, deliver: () => void): void {
    if (this.#random.chance(this.weather.replayOld)) {
      const old = link.old[this.#random.integer(0, remembered - 1)];
      if (old !== undefined) {
        this.counts.replayed += 1;
        this.#world.after(this.#random.between(0, 50), old);
      }
    }
    link.old[link.oldAt] = deliver;
    link.oldAt = (link.oldAt + 1) % remembered;
  }

  #link(from: number, to: number): Link {
    const key = from * 256 + to;
    let link = this.#links.get(key);
    if (link === undefined) {
      const joinsNodes = Math.max(from, to) <= this.#nodes;
      const bottleneck = new Bottleneck(this.#world);
      link = {
        joinsNodes,
        bottleneck,
        cuts: 0,
        bytesPerMs: 0,
        extraLatencyMs: 0,
        lastDeliveryMs: 0,
        old: [],
        oldAt: 0,
      };
      this.#change(link, {});
      this.#links.set(key, link);
    }
    return link;
  }
}
