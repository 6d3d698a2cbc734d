/** The names of a replica's segment files. They take 16 bytes each, where a set of strings would take about 100. */
import { firstIndexWhere } from '../../../lib/base/binary-search.js';
import type { SegmentRef } from '../../../lib/base/ports/segment-codec.js';

export const nameOf = ({ id, sha256 }: Pick<SegmentRef, 'id' | 'sha256'>): string => `${id}-${sha256.slice(0, 16)}.seg`;
export const isFileName = (name: string): boolean => /^\d+-[0-9a-f]{16}\.seg$/.test(name);
export const idOf = (name: string): number => Number.parseInt(name, 10);
const hashOf = (name: string): bigint => BigInt(`0x${name.slice(-20, -4)}`);

export class FileNames {
  /** The first `#count` ids ascend. Two files have the same id if one is left from another history. */
  #ids: Float64Array;
  #hashes: BigUint64Array;
  #count: number;

  constructor(names: readonly string[]) {
    const sorted = names.map((name) => ({ id: idOf(name), name })).sort((one, other) => one.id - other.id);
    this.#ids = new Float64Array(sorted.map(({ id }) => id));
    this.#hashes = new BigUint64Array(sorted.map(({ name }) => hashOf(name)));
    this.#count = names.length;
  }

  /** The view is valid until the next change. */
  get ids(): Float64Array {
    return this.#ids.subarray(0, this.#count);
  }

  countBelow(id: number): number {
    return firstIndexWhere(this.#count, (at) => (this.#ids[at] as number) >= id);
  }

  hasId(id: number): boolean {
    const at = this.countBelow(id);
    return at < this.#count && this.#ids[at] === id;
  }

  /** Returns the names whose id is in `[fromId, toId)`. */
  between(fromId: number, toId: number): string[] {
    const names: string[] = [];
    for (let at = this.countBelow(fromId); at < this.#count && (this.#ids[at] as number) < toId; at += 1) {
      const sha256 = (this.#hashes[at] as bigint).toString(16).padStart(16, '0');
      names.push(nameOf({ id: this.#ids[at] as number, sha256 }));
    }
    return names;
  }

  has(name: string): boolean {
    return this.#indexOf(name) >= 0;
  }

  add(name: string): void {
    if (this.has(name)) return;
    if (this.#count === this.#ids.length) this.#grow();
    const at = this.countBelow(idOf(name));
    this.#ids.copyWithin(at + 1, at, this.#count)[at] = idOf(name);
    this.#hashes.copyWithin(at + 1, at, this.#count)[at] = hashOf(name);
    this.#count += 1;
  }

  delete(name: string): void {
    const at = this.#indexOf(name);
    if (at < 0) return;
    this.#ids.copyWithin(at, at + 1, this.#count);
    this.#hashes.copyWithin(at, at + 1, this.#count);
    this.#count -= 1;
  }

  #indexOf(name: string): number {
    const id = idOf(name);
    const at = this.between(id, id + 1).indexOf(name);
    return at < 0 ? at : this.countBelow(id) + at;
  }

  #grow(): void {
    const length = Math.ceil(1.25 * this.#count) + 16;
    const ids = new Float64Array(length);
    const hashes = new BigUint64Array(length);
    ids.set(this.#ids);
    hashes.set(this.#hashes);
    [this.#ids, this.#hashes] = [ids, hashes];
  }
}
