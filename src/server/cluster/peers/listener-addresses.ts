/**
 * The addresses at which other nodes serve a protocol. Each node is asked over its peer connection, so the lookup needs
 * no quorum, and a disconnected node has no address. See docs/formats/links.md.
 */
import { encodeUtf8 } from '../../../lib/base/bytes.js';
import type { NodeId } from '../../../lib/base/ids.js';
import type { Clock } from '../../../lib/base/ports/clock.js';
import type { ClusterLinks } from './cluster-links.js';

type Links = Pick<ClusterLinks, 'handle' | 'call' | 'hellos'>;

interface Known {
  /** The address is undefined if the node did not respond. */
  address: string | undefined;
  answeredMs: number;
  asking: Promise<void> | undefined;
}

const freshMs = 1000;

export class ListenerAddresses {
  /** This node's address as reported to other nodes: `HOST:PORT`, or empty. */
  own = '';
  readonly #method: string;
  readonly #links: Links;
  readonly #clock: Clock;
  /** The cache is keyed by the connection's hello, because a node that restarts may listen elsewhere. */
  readonly #known = new WeakMap<object, Known>();

  constructor(listener: string, links: Links, clock: Clock) {
    this.#method = `${listener}-address`;
    this.#links = links;
    this.#clock = clock;
    links.handle(this.#method, {
      kind: 'unary',
      access: 'members',
      requestBytesMax: 256,
      handle: () => Promise.resolve(encodeUtf8(this.own)),
    });
  }

  /** Returns the addresses of the connected nodes that have one. */
  async others(): Promise<Map<NodeId, string>> {
    const found = new Map<NodeId, string>();
    const find = async ([nodeId, hello]: [NodeId, object]): Promise<void> => {
      const address = await this.#addressOf(nodeId, hello);
      if (address) found.set(nodeId, address);
    };
    await Promise.all([...this.#links.hellos].map(find));
    return found;
  }

  /** Only a node that may be starting is waited for. Otherwise a frozen node would hold up every caller. */
  async #addressOf(nodeId: NodeId, hello: object): Promise<string | undefined> {
    const known = this.#known.get(hello) ?? { address: '', answeredMs: 0, asking: undefined };
    this.#known.set(hello, known);
    const mayBeStarting = known.address === '';
    if (mayBeStarting || this.#clock.monotonicMs() - known.answeredMs >= freshMs) {
      known.asking ??= this.#ask(nodeId, known);
    }
    if (mayBeStarting) await known.asking;
    return known.address;
  }

  async #ask(nodeId: NodeId, known: Known): Promise<void> {
    known.address = await this.#links.call(nodeId, this.#method, new Uint8Array(0)).then(
      (answer) => new TextDecoder().decode(answer),
      () => undefined,
    );
    known.answeredMs = this.#clock.monotonicMs();
    known.asking = undefined;
  }
}
