/** The entries of the cold cache, each of which is one range of one segment. */
import type { ByteRange } from '../../../../lib/base/ports/segment-codec.js';
import type { Shelf } from './shelves.js';

/** A `scan` entry is a whole file, which a sequential reader uses many times and then never again. */
export type PieceKind = 'index' | 'data' | 'scan';

export class Piece implements ByteRange {
  readonly key: string;
  readonly name: string;
  readonly offset: number;
  readonly length: number;
  readonly diskBytes: number;
  readonly kind: PieceKind;
  /** This becomes undefined once the entry's file is written. */
  bytes: Promise<Uint8Array> | undefined;
  /** Cancels the download while it is queued. */
  turn: AbortController | undefined;
  /** Whether the entry uses or has reserved disk space. */
  hasSpace = false;
  isReused = false;
  leases = 0;
  usedMs = 0;

  constructor(facts: Pick<Piece, 'key' | 'name' | 'offset' | 'length' | 'diskBytes' | 'kind'>) {
    this.key = facts.key;
    this.name = facts.name;
    this.offset = facts.offset;
    this.length = facts.length;
    this.diskBytes = facts.diskBytes;
    this.kind = facts.kind;
  }

  get shelf(): Shelf {
    if (this.kind === 'index') return this.isReused ? 'reusedIndex' : 'index';
    return this.isReused && this.kind === 'data' ? 'reusedData' : 'data';
  }
}

export class Pieces {
  readonly #byName = new Map<string, Piece>();
  readonly #byKey = new Map<string, Set<Piece>>();

  get size(): number {
    return this.#byName.size;
  }

  has({ name }: Piece): boolean {
    return this.#byName.has(name);
  }

  named(name: string): Piece | undefined {
    return this.#byName.get(name);
  }

  /** Returns the entries of one segment, or all entries if no key is given. */
  all(key?: string): Iterable<Piece> {
    return key === undefined ? this.#byName.values() : (this.#byKey.get(key) ?? []);
  }

  covering(key: string, { offset, length }: ByteRange): Piece | undefined {
    for (const piece of this.all(key))
      if (piece.offset <= offset && offset + length <= piece.offset + piece.length) return piece;
    return undefined;
  }

  add(piece: Piece): void {
    this.#byName.set(piece.name, piece);
    this.#byKey.set(piece.key, (this.#byKey.get(piece.key) ?? new Set<Piece>()).add(piece));
  }

  /** Returns whether the entry existed. */
  delete(piece: Piece): boolean {
    const ofSegment = this.#byKey.get(piece.key);
    if (ofSegment?.delete(piece) === true && ofSegment.size === 0) this.#byKey.delete(piece.key);
    return this.#byName.delete(piece.name);
  }
}
