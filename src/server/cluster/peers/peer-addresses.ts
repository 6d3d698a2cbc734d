/**
 * The addresses of other nodes, from the configuration and from the metadata. Either can be newer: an operator may edit
 * the list, and a moved node updates the metadata. The configured address is tried first, and then the other. An
 * address of another installation is never used (installation.ts).
 */
import type { NodeId } from '../../../lib/base/ids.js';
import type { NodeDescription } from '../../../core/metadata/index.js';
import type { ListedNode } from '../../config/index.js';

export class PeerAddresses {
  readonly #self: NodeId;
  readonly #listed: ReadonlyMap<number, string>;
  readonly #used = new Map<NodeId, string>();
  readonly #isUsable: (address: string) => boolean;
  #registered = new Map<NodeId, string>();

  constructor(self: NodeId, listed: readonly ListedNode[], isUsable: (address: string) => boolean) {
    this.#isUsable = isUsable;
    this.#self = self;
    this.#listed = new Map(listed.map(({ id, linkAddress }) => [id, linkAddress]));
  }

  /**
   * Returns the address to use for each node that has one. If a node's address in the metadata changes at run time, the
   * new one wins.
   */
  known(nodes: readonly Pick<NodeDescription, 'id' | 'linkAddress'>[]): { id: NodeId; address: string }[] {
    const known = nodes.flatMap(({ id, linkAddress }) => {
      const before = this.#registered.get(id);
      const hasMoved = before !== undefined && before !== linkAddress;
      const [address] = this.#usable([
        hasMoved ? linkAddress : undefined,
        this.#used.get(id),
        this.#listed.get(id),
        linkAddress,
      ]);
      if (address === undefined) return [];
      this.#used.set(id, address);
      return { id, address };
    });
    this.#registered = new Map(nodes.map(({ id, linkAddress }) => [id, linkAddress]));
    return known;
  }

  /** Switches to the node's other address and returns it. Returns undefined if only one is known. */
  other(nodeId: NodeId): string | undefined {
    const listed = this.#listed.get(nodeId);
    const registered = this.#registered.get(nodeId);
    const used = this.#used.get(nodeId);
    const other = this.#usable([listed, registered]).find((address) => address !== used);
    if (other !== undefined) this.#used.set(nodeId, other);
    return other;
  }

  /** The known addresses of all other nodes. */
  get all(): readonly string[] {
    const listed = [...this.#listed].filter(([id]) => id !== this.#self).map(([, address]) => address);
    return this.#usable([...new Set([...this.#registered.values(), ...listed])]);
  }

  #usable(addresses: readonly (string | undefined)[]): string[] {
    return addresses.filter((address) => address !== undefined).filter(this.#isUsable);
  }
}
