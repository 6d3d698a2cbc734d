/**
 * The reading thread's cache of recently read sealed files. It holds their columns, and the blocks that will be needed
 * again.
 */
import { freeBytes } from '../../../lib/platform/free-bytes.js';
import type { SeqRange } from '../common/records.js';
import { readText, type TextSource } from '../segment/decode.js';
import type { StoredBlock } from '../segment/directory.js';
import type { PartFile } from '../segment/part-file.js';
import { openSealed, type OpenedFile } from './sealed-file.js';

export interface CacheBounds {
  /** The file that is being read may exceed this limit. */
  readonly columnBytes: number;
  readonly textBytes: number;
  /** The blocks of a file that has been idle this long may be evicted for others. */
  readonly idleMs: number;
  /** A file that has been idle this long is dropped, because this thread is not notified of deletions. */
  readonly forgetMs: number;
}

/** Returns the source of block texts for a read of these seqs. */
export type TextsFor = (seqs: SeqRange) => TextSource;

interface Entry {
  readonly opened: OpenedFile;
  /** The cached blocks, each with the lowest and highest seq read since it was decoded. */
  readonly texts: Map<StoredBlock, SeqRange & { readonly text: Buffer }>;
  columnBytes: number;
  usedMs: number;
}

const tableBytes = { file: 4096, batch: 53, producer: 200 };

/**
 * A sequential reader needs all blocks of a segment repeatedly. With LRU eviction, too many readers would never get a
 * hit. So a block is cached only if there is free capacity, and is dropped once reads have reached both its ends.
 */
export class FileCache {
  columnBytes = 0;
  textBytes = 0;
  readonly #bounds: CacheBounds;
  /** The entries, least recently used first. The key is the path, which contains the file's hash. */
  readonly #entries = new Map<string, Entry>();
  #willSweep = false;

  constructor(bounds: CacheBounds) {
    this.#bounds = bounds;
  }

  /** @throws SegmentUnreadable */
  use<Result>(file: PartFile, path: string, read: (opened: OpenedFile, textsFor: TextsFor) => Result): Result {
    const known = this.#entries.get(path);
    const entry = known ?? { opened: openSealed(file, path), texts: new Map(), columnBytes: 0, usedMs: 0 };
    this.#entries.delete(path);
    this.#entries.set(path, entry);
    entry.usedMs = performance.now();
    try {
      return read(entry.opened, (seqs) => (_, block) => this.#textOf(entry, file, block, seqs));
    } finally {
      const { table, decoder } = entry.opened;
      const ofTable = tableBytes.batch * table.lsns.length + tableBytes.producer * table.producers.length;
      this.columnBytes -= entry.columnBytes;
      this.columnBytes += entry.columnBytes = tableBytes.file + ofTable + decoder.bytes;
      this.#evictBeside(entry);
      this.#sweepLater();
    }
  }

  #textOf(entry: Entry, file: PartFile, block: StoredBlock, seqs: SeqRange): Buffer {
    const kept = entry.texts.get(block);
    const fromSeq = Math.min(seqs.fromSeq, kept?.fromSeq ?? Infinity);
    const toSeq = Math.max(seqs.toSeq, kept?.toSeq ?? 0);
    if (entry.texts.delete(block)) this.textBytes -= block.text.size;
    const isUsedUp = fromSeq <= block.fromSeq && toSeq >= block.toSeq;
    if (isUsedUp || !this.#evictIdle(block.text.size, entry)) return kept?.text ?? readText(file, block);
    const text = kept?.text ?? file.readInto(block.text, (bytes) => Buffer.allocUnsafeSlow(bytes));
    entry.texts.set(block, { text, fromSeq, toSeq });
    this.textBytes += text.length;
    return text;
  }

  #evictIdle(bytes: number, own: Entry): boolean {
    const fits = (): boolean => this.textBytes + bytes <= this.#bounds.textBytes;
    for (const entry of this.#entries.values()) {
      if (fits() || entry === own || own.usedMs - entry.usedMs < this.#bounds.idleMs) break;
      this.#dropTexts(entry);
    }
    return fits();
  }

  #evictBeside(own: Entry): void {
    for (const [path, entry] of this.#entries) {
      if (this.columnBytes <= this.#bounds.columnBytes || entry === own) return;
      this.#forget(path, entry);
    }
  }

  #sweepLater(): void {
    const { forgetMs } = this.#bounds;
    if (this.#willSweep) return;
    this.#willSweep = true;
    setTimeout(() => {
      this.#willSweep = false;
      for (const [path, entry] of this.#entries) {
        if (performance.now() - entry.usedMs < forgetMs) return this.#sweepLater();
        this.#forget(path, entry);
      }
    }, forgetMs / 4).unref();
  }

  #forget(path: string, entry: Entry): void {
    this.#dropTexts(entry);
    this.columnBytes -= entry.columnBytes;
    this.#entries.delete(path);
  }

  #dropTexts({ texts }: Entry): void {
    for (const { text } of texts.values()) {
      this.textBytes -= text.length;
      freeBytes(text);
    }
    texts.clear();
  }
}
