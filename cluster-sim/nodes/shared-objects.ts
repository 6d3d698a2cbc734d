/** What all nodes' object stores hold, with books about what is deleted. */
import { MemoryObjectStore } from '../memory-object-store.js';

export class SharedObjects extends MemoryObjectStore {
  /** Told of every object before it is deleted by a server. */
  onDelete: (name: string) => void = () => {};
  /** The same, and of every object that a server stores. */
  onChange: (name: string, change: 'put' | 'delete') => void = () => {};
  /** Objects that were damaged or removed on purpose. */
  readonly damaged = new Set<string>();
  /** Objects that a node has stored in a copy of the repository instead. */
  readonly elsewhere = new Set<string>();

  /** By name: when an object arrived whose sender had died or timed out. */
  readonly abandonedAtMs = new Map<string, number>();

  override put(name: string, parts: readonly Uint8Array[]): void {
    super.put(name, parts);
    this.onChange(name, 'put');
  }

  override delete(...[names, options]: Parameters<MemoryObjectStore['delete']>): Promise<void> {
    for (const name of names.filter((each) => this.objects.has(each))) {
      this.onDelete(name);
      this.onChange(name, 'delete');
    }
    return super.delete(names, options);
  }

  /** Replaces what is stored; undefined removes it. */
  damage(name: string, bytes: Uint8Array | undefined): void {
    const object = this.objects.get(name);
    if (object === undefined) return;
    this.damaged.add(name);
    if (bytes === undefined) this.objects.delete(name);
    else this.objects.set(name, { ...object, bytes });
  }
}
