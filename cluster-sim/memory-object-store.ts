/** {@link ObjectStore} in memory, without faults and without time: every operation is done when the call returns. */
import { abortable } from '../src/lib/async/abort.js';
import { checkListing, checkObjectName } from '../src/core/object-store/names.js';
import {
  ObjectStoreError,
  type GetOptions,
  type ListOptions,
  type ObjectEntry,
  type ObjectOptions,
  type ObjectStore,
  type PutOptions,
} from '../src/core/object-store/types.js';
import { joinBytes, totalBytes } from '../src/lib/base/bytes.js';

export interface StoredObject {
  readonly bytes: Uint8Array;
  readonly modifiedUnixMs: number;
}

export class MemoryObjectStore implements ObjectStore {
  readonly description: string;
  /** By name; for tests and faults to look into and to change. */
  readonly objects: Map<string, StoredObject>;
  /** Bytes that all objects may take together. */
  capacityBytes = Number.POSITIVE_INFINITY;
  readonly #nowUnixMs: () => number;

  /** @param objects those of another store, to which this one is a second way */
  constructor(nowUnixMs: () => number = () => 0, description = 'memory://', objects = new Map<string, StoredObject>()) {
    this.objects = objects;
    this.#nowUnixMs = nowUnixMs;
    this.description = description;
  }

  get usedBytes(): number {
    let total = 0;
    for (const { bytes } of this.objects.values()) total += bytes.length;
    return total;
  }

  putIfAbsent(
    name: string,
    parts: readonly Uint8Array[],
    { signal, isRepair }: PutOptions = {},
  ): Promise<'created' | 'exists'> {
    return abortable(signal, async () => {
      checkObjectName(name);
      if (this.objects.has(name) && !isRepair) return 'exists';
      this.#checkFolders(name);
      this.put(name, parts);
      return 'created';
    });
  }

  get(name: string, { bytesMax, offset, signal }: GetOptions): Promise<Uint8Array> {
    return abortable(signal, async () => {
      checkObjectName(name);
      const object = this.objects.get(name);
      if (object === undefined) throw new ObjectStoreError('NOT_FOUND', `There is no object ${name}.`);
      if (offset !== undefined) return new Uint8Array(object.bytes.subarray(offset, offset + bytesMax));
      const { length } = object.bytes;
      if (length > bytesMax)
        throw new ObjectStoreError('TOO_LARGE', `${name} has ${length} bytes, more than ${bytesMax}.`);
      return new Uint8Array(object.bytes);
    });
  }

  list(prefix: string, { after = '', limit, signal }: ListOptions): Promise<ObjectEntry[]> {
    return abortable(signal, async () => {
      checkListing(prefix, after, limit);
      const found: ObjectEntry[] = [];
      for (const name of this.objects.keys()) {
        // Names differ late: most are told apart without a look at what they share.
        if (name[prefix.length - 1] !== prefix.at(-1) || !name.startsWith(prefix) || name <= after) continue;
        const { bytes, modifiedUnixMs } = this.objects.get(name) as StoredObject;
        found.push({ name, bytes: bytes.length, modifiedUnixMs });
      }
      return found.sort((a, b) => (a.name < b.name ? -1 : 1)).slice(0, limit);
    });
  }

  delete(names: readonly string[], { signal }: ObjectOptions = {}): Promise<void> {
    return abortable(signal, async () => {
      for (const name of names) checkObjectName(name);
      for (const name of names) this.objects.delete(name);
    });
  }

  close(): Promise<void> {
    return Promise.resolve();
  }

  /** Stores a copy, whatever is there. */
  put(name: string, parts: readonly Uint8Array[]): void {
    if (this.capacityBytes < Infinity && this.usedBytes + totalBytes(parts) > this.capacityBytes)
      throw new ObjectStoreError('FULL', `No space for the ${totalBytes(parts)} bytes of ${name}.`);
    this.objects.set(name, { bytes: new Uint8Array(joinBytes(parts)), modifiedUnixMs: this.#nowUnixMs() });
  }

  /** As strict as a file system, so that what runs here runs there. */
  #checkFolders(name: string): void {
    for (const other of this.objects.keys()) {
      if (!isInFolder(other, name) && !isInFolder(name, other)) continue;
      throw new ObjectStoreError('INVALID', `Of ${name} and ${other} one is a folder of the other.`);
    }
  }
}

/** With no string made for it: every object that is put is compared with all. */
function isInFolder(name: string, folder: string): boolean {
  return name.length > folder.length && name.charCodeAt(folder.length) === slash && name.startsWith(folder);
}

const slash = 0x2f;
