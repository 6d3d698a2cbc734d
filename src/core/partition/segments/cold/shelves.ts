/**
 * Chooses what the cold cache gives up. Each kind of content has a share of the space, and may use what the others leave. Room is
 * made on the shelf that is furthest beyond its share, so a scan, which uses everything once, cannot push out what is used again.
 */
const shares = { data: 2, reusedData: 2, index: 3, reusedIndex: 3 } as const;

export type Shelf = keyof typeof shares;

export interface Shelved {
  readonly diskBytes: number;
  readonly leases: number;
}

export class Shelves<Item extends Shelved> {
  bytes = 0;
  /** In each, the item that was used last comes last. */
  readonly #shelves = new Map(
    Object.entries(shares).map(([name, share]) => [name, { share, bytes: 0, items: new Set<Item>() }]),
  );

  /** Also moves an item that is here already. */
  put(item: Item, name: Shelf): void {
    this.take(item);
    const shelf = this.#shelves.get(name);
    if (shelf === undefined) return;
    shelf.items.add(item);
    shelf.bytes += item.diskBytes;
    this.bytes += item.diskBytes;
  }

  take(item: Item): void {
    for (const shelf of this.#shelves.values()) {
      if (!shelf.items.delete(item)) continue;
      shelf.bytes -= item.diskBytes;
      this.bytes -= item.diskBytes;
    }
  }

  /**
   * The next to go. Undefined if nothing may.
   *
   * @param coming what the room is for. It counts for its shelf, so that a large one cannot take the shares of the others
   */
  victim(coming?: { readonly shelf: Shelf; readonly diskBytes: number }): Item | undefined {
    let fullest: { readonly load: number; readonly items: Set<Item> } | undefined;
    for (const [name, { share, bytes, items }] of this.#shelves) {
      const load = (bytes + (name === coming?.shelf ? coming.diskBytes : 0)) / share;
      if (load > (fullest?.load ?? 0)) fullest = { load, items };
    }
    for (const item of fullest?.items ?? []) if (item.leases === 0) return item;
    return undefined;
  }
}
