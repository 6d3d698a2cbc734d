/**
 * The eviction policy of the cold cache. Each kind of content has an LRU list with a share of the space, and may use
 * space that the others leave free. Entries are evicted from the list that is furthest beyond its share, so a scan,
 * which uses everything once, cannot evict entries that are reused.
 */
const shares = { data: 2, reusedData: 2, index: 3, reusedIndex: 3 } as const;

export type EvictionList = keyof typeof shares;

export interface Evictable {
  readonly diskBytes: number;
  readonly leases: number;
}

export class EvictionLists<Item extends Evictable> {
  bytes = 0;
  /** Each list is ordered from least to most recently used. */
  readonly #lists = new Map(
    Object.entries(shares).map(([name, share]) => [name, { share, bytes: 0, items: new Set<Item>() }]),
  );

  /** Appends the item to a list, removing it from any list that already has it. */
  put(item: Item, name: EvictionList): void {
    this.remove(item);
    const list = this.#lists.get(name);
    if (list === undefined) return;
    list.items.add(item);
    list.bytes += item.diskBytes;
    this.bytes += item.diskBytes;
  }

  remove(item: Item): void {
    for (const list of this.#lists.values()) {
      if (!list.items.delete(item)) continue;
      list.bytes -= item.diskBytes;
      this.bytes -= item.diskBytes;
    }
  }

  /**
   * Returns the next item to evict, or undefined if the fullest list has none without a lease.
   *
   * @param coming the item that needs the space; it counts toward its list, so that a large one cannot take the other
   *   lists' shares
   */
  victim(coming?: { readonly list: EvictionList; readonly diskBytes: number }): Item | undefined {
    let fullest: { readonly load: number; readonly items: Set<Item> } | undefined;
    for (const [name, { share, bytes, items }] of this.#lists) {
      const load = (bytes + (name === coming?.list ? coming.diskBytes : 0)) / share;
      if (load > (fullest?.load ?? 0)) fullest = { load, items };
    }
    for (const item of fullest?.items ?? []) if (item.leases === 0) return item;
    return undefined;
  }
}
