/**
 * Lists of sources, which keep the first sources and names in sort order. A source among the first overall is also
 * among the first of each partial result that contains it, so the remaining counts are exact.
 */
import { ByteBuffer } from '../../../lib/base/byte-buffer.js';
import { writeAttributes } from '../../../lib/records/writer.js';
import { LabelCursor, labelTag, readSources, SourcesWriter, type EncodedSource } from '../common/source-messages.js';

/** A list also ends when its labels have about this many characters: a label set may have 64 KiB. */
const textMax = 8 * 1024 * 1024;

/** The labels under which a source is listed. */
export interface ListedLabels {
  /** The key sorts as the labels do, name by name and value by value. */
  readonly key: string;
  /** The labels' encoding, with a character for each byte, once they have been sent. */
  encoded: string | undefined;
}

export interface Tally {
  readonly labels: ListedLabels;
  records: number;
  bytes: number;
}

/** @param names in ascending order; those without a value are left out */
export function listedLabels(names: readonly string[], valueOf: (name: string) => string | undefined): ListedLabels {
  const texts: string[] = [];
  for (const name of names) {
    const value = valueOf(name);
    if (value !== undefined) texts.push(name, value.includes('\0') ? value.replaceAll('\0', '\0\x01') : value);
  }
  texts.push('');
  return { key: texts.join('\0\0'), encoded: undefined };
}

const scratch = new ByteBuffer(1024);

function encodeKey(key: string): string {
  const texts = key.split('\0\0');
  const pairs: [string, string][] = [];
  for (let at = 1; at < texts.length; at += 2)
    pairs.push([texts[at - 1] as string, (texts[at] as string).replaceAll('\0\x01', '\0')]);
  scratch.reset(0);
  writeAttributes(scratch, pairs, labelTag);
  return scratch.bytes.toString('latin1', 0, scratch.length);
}

export class SourceList {
  readonly names = new Set<string>();
  readonly #tallies = new Map<string, Tally>();

  /** The source is listed once its tally has a record. */
  tally(labels: ListedLabels): Tally {
    let tally = this.#tallies.get(labels.key);
    if (tally === undefined) this.#tallies.set(labels.key, (tally = { labels, records: 0, bytes: 0 }));
    return tally;
  }

  /** Returns a ListSourcesResponse. */
  encode(limit: number): Uint8Array {
    const all: string[] = [];
    for (const { labels, records } of this.#tallies.values()) if (records > 0) all.push(labels.key);
    const keys = firstOf(all.sort(), limit, ({ length }) => length);
    const writer = new SourcesWriter();
    for (const key of keys) {
      const { labels, records, bytes } = this.#tallies.get(key) as Tally;
      const encoded = (labels.encoded ??= encodeKey(key));
      writer.source(encoded.length, records, bytes, (out) => out.text(encoded, encoded.length));
    }
    return finish(writer, this.names, limit, keys.length < all.length);
  }
}

/** The partials and the result are ListSourcesResponses. */
export function mergeSources(partials: readonly Uint8Array[], limit: number): Uint8Array {
  const { sources, names, isTruncated } = readSources(partials);
  const all: EncodedSource[] = [];
  // Each partial is in order already, which the sort makes use of.
  for (const source of sources.sort(compareSources)) {
    const last = all.at(-1);
    if (last === undefined || !hasSameLabels(last, source)) all.push(source);
    else {
      last.records += source.records;
      last.bytes += source.bytes;
    }
  }
  const first = firstOf(all, limit, ({ start, end }) => end - start);
  const writer = new SourcesWriter();
  for (const { message, start, end, records, bytes } of first)
    writer.source(end - start, records, bytes, (out) => out.copy(message, start, end));
  return finish(writer, new Set(names), limit, isTruncated || first.length < all.length);
}

function finish(writer: SourcesWriter, names: ReadonlySet<string>, limit: number, isTruncated: boolean): Uint8Array {
  const first = firstOf([...names].sort(), limit, ({ length }) => length);
  return writer.finish(first, isTruncated || first.length < names.size);
}

function firstOf<Item>(all: readonly Item[], limit: number, lengthOf: (item: Item) => number): Item[] {
  let count = 0;
  for (let text = 0; count < Math.min(all.length, limit) && text < textMax;) text += lengthOf(all[count++] as Item);
  return all.slice(0, count);
}

const hasSameLabels = (a: EncodedSource, b: EncodedSource): boolean =>
  a.end - a.start === b.end - b.start && compareTexts(a.message, a.start, a.end, b.message, b.start, b.end) === 0;

/** Gives the order of `ListedLabels.key`. */
function compareSources(a: EncodedSource, b: EncodedSource): number {
  const left = new LabelCursor(a);
  const right = new LabelCursor(b);
  for (;;) {
    const hasLeft = left.next();
    const hasRight = right.next();
    if (!hasLeft || !hasRight) return Number(hasLeft) - Number(hasRight);
    const order =
      compareTexts(a.message, left.nameStart, left.nameEnd, b.message, right.nameStart, right.nameEnd) ||
      compareTexts(a.message, left.valueStart, left.valueEnd, b.message, right.valueStart, right.valueEnd);
    if (order !== 0) return order;
  }
}

/** Compares UTF-8 as strings compare. In UTF-16, the characters from U+E000 to U+FFFF come after those of four bytes. */
function compareTexts(a: Buffer, aStart: number, aEnd: number, b: Buffer, bStart: number, bEnd: number): number {
  for (let left = aStart, right = bStart; left < aEnd && right < bEnd; left += 1, right += 1)
    if (a[left] !== b[right]) return rankOf(a[left] as number) - rankOf(b[right] as number);
  return aEnd - aStart - (bEnd - bStart);
}

const rankOf = (byte: number): number => (byte === 0xee || byte === 0xef ? byte + 0x100 : byte);
