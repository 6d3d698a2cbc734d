/** What the index keeps of a block, made from its batches in a worker thread. */
import { isLogboomError } from '../../../lib/base/errors.js';
import { escapeFinder, type Decoded } from '../../../lib/parsers/common/escapes.js';
import type { Span } from '../common/blocks.js';
import type { Batch, Labels, SourceCount } from '../common/records.js';
import { someDecoded, textOfField, type Text } from '../common/searched-text.js';
import type { BatchReader } from '../records/batch-reader.js';
import { buildFilter, noFilter, type Filter } from './filter.js';
import { KeySet, viewOf } from './keys.js';
import { looksRandom } from './looks-random.js';
import { addNewGrams, beginBatch, windowReachBytes } from './repeats.js';

export interface BlockFacts extends Span {
  readonly storedBytes: number;
  readonly contentBytes: number;
  /** It may have U+212A or U+017F, which match `k` and `s` when case is ignored, and have other grams. */
  readonly hasFoldingLetters: boolean;
  /** As in `Block`. */
  readonly hasWideKeys: boolean;
}

/** Undefined stands for too many to list. */
export interface Summary {
  readonly sources: readonly SourceCount[] | undefined;
  readonly attributeNames: readonly string[] | undefined;
}

export interface BlockContent extends BlockFacts {
  readonly summary: Summary;
  readonly filter: Filter;
}

export const noSummary: Summary = { sources: undefined, attributeNames: undefined };

const sourcesMax = 1024;
const attributeNamesMax = 256;
const foldingLetters = [Buffer.from('\u212a'), Buffer.from('\u017f')];
const anyTime = { minNanos: -(2n ** 63n), maxNanos: 2n ** 63n - 1n };

type Counted = { -readonly [Field in keyof SourceCount]: SourceCount[Field] };

/**
 * A block with a batch that cannot be read rules nothing out, so that a search meets the damage as it would without an index.
 *
 * @param batches consecutive, one at least
 */
export function describeBlock(
  reader: BatchReader,
  batches: readonly Batch[],
): { readonly content: BlockContent; readonly damage?: string } {
  const sum = (of: (batch: Batch) => number): number => batches.reduce((total, batch) => total + of(batch), 0);
  const fromSeq = batches[0]?.firstSeq ?? 0;
  const sizes = {
    fromSeq,
    toSeq: fromSeq + sum((batch) => batch.recordCount),
    storedBytes: sum((batch) => batch.payload.length),
    contentBytes: sum((batch) => batch.uncompressedBytes),
  };
  const collector = new Collector(sizes.contentBytes);
  try {
    for (const batch of batches) collector.add(reader, batch);
  } catch (error) {
    if (!isLogboomError(error) || error.reason !== 'DATA_CORRUPT') throw error;
    const content = {
      ...sizes,
      ...anyTime,
      hasFoldingLetters: true,
      hasWideKeys: true,
      summary: noSummary,
      filter: noFilter,
    };
    return { content, damage: error.message };
  }
  return { content: { ...sizes, ...collector.finish(sizes.storedBytes) } };
}

/** Equal for equal labels in equal order. */
export const keyOfLabels = (labels: Labels): string => JSON.stringify([...labels]);

class Collector {
  readonly #keys: KeySet;
  /** By their object, which spares most records the text; and by their text. */
  readonly #sourceOfLabels = new Map<Labels, Counted>();
  readonly #sources = new Map<string, Counted>();
  /** All that did not fit into the list. */
  #others: Counted | undefined;
  readonly #attributeNames = new Set<string>();
  #hasFoldingLetters = false;
  /** Every gram of such data is new, so its filter would be the largest and the slowest to build. */
  #hasRandomData = false;
  /** The value that each field had last, whose keys are there already. */
  readonly #lastValues = new Map<string, string>();
  #viewed: Buffer = Buffer.alloc(0);
  #view = viewOf(this.#viewed);

  constructor(contentBytes: number) {
    this.#keys = new KeySet(contentBytes < 2 ** 16 ? 2 ** 10 : 2 ** 16);
  }

  add(reader: BatchReader, batch: Batch): void {
    reader.open(batch);
    const { bytes } = reader;
    const view = viewOf(bytes);
    this.#hasFoldingLetters ||= foldingLetters.some((letter) => bytes.includes(letter));
    this.#hasRandomData ||= looksRandom(bytes);
    const mayHaveEscapes = escapeFinder(bytes);
    beginBatch(bytes.length);
    let labels: Labels | undefined;
    let attributes: Labels | undefined;
    let source: Counted | undefined;
    while (reader.next()) {
      const timeNanos = reader.timeNanos();
      if (source === undefined || reader.labels !== labels) {
        labels = reader.labels;
        source = this.#sourceOfLabels.get(labels) ?? this.#sourceOf(labels, timeNanos);
      }
      source.records += 1;
      source.bytes += reader.end - reader.start;
      if (timeNanos < source.minNanos) source.minNanos = timeNanos;
      if (timeNanos > source.maxNanos) source.maxNanos = timeNanos;
      if (!this.#hasRandomData) addNewGrams(this.#keys, view, reader.start, reader.end);
      if (!this.#hasRandomData && mayHaveEscapes(reader.start, reader.end)) someDecoded(reader, this.#addDecoded);
      if (reader.attributes() === attributes) continue;
      attributes = reader.attributes();
      this.#addAttributes(attributes);
    }
  }

  finish(storedBytes: number): Omit<BlockContent, 'fromSeq' | 'toSeq' | 'storedBytes' | 'contentBytes'> {
    const keys = this.#hasRandomData ? undefined : this.#keys.keys();
    const sources = [...this.#sources.values()];
    return {
      ...timesOf(this.#others ? [...sources, this.#others] : sources),
      hasFoldingLetters: this.#hasFoldingLetters,
      hasWideKeys: true,
      summary: {
        sources: this.#others ? undefined : sources,
        attributeNames: this.#attributeNames.size > attributeNamesMax ? undefined : [...this.#attributeNames],
      },
      filter: keys === undefined ? noFilter : buildFilter(keys, storedBytes),
    };
  }

  #sourceOf(labels: Labels, timeNanos: bigint): Counted {
    for (const [name, value] of labels) this.#addField(name, value);
    const fresh = { labels, records: 0, bytes: 0, minNanos: timeNanos, maxNanos: timeNanos };
    const key = this.#others ? '' : keyOfLabels(labels);
    let source = this.#others ?? this.#sources.get(key);
    if (source === undefined) {
      source = fresh;
      if (this.#sources.size < sourcesMax) this.#sources.set(key, source);
      else this.#others = source;
    }
    if (this.#sourceOfLabels.size < 4 * sourcesMax) this.#sourceOfLabels.set(labels, source);
    return source;
  }

  #addField(name: string, value: string): void {
    if (this.#lastValues.get(name) === value) return;
    if (this.#lastValues.size > attributeNamesMax) this.#lastValues.clear();
    this.#lastValues.set(name, value);
    this.#keys.addField(name, value);
    const text = textOfField(value, name);
    this.#addGrams(text);
    if (value.includes('\\')) someDecoded(text, this.#addDecoded);
  }

  /** Only windows that touch a change have new keys. It answers false, to be given the next form too. */
  readonly #addDecoded = (form: Decoded): boolean => {
    const { bytes } = form;
    const start = Math.max(form.start, form.changedStart - windowReachBytes);
    const end = Math.min(form.end, form.changedEnd + windowReachBytes);
    this.#addGrams({ bytes, start, end });
    for (let at = start + 1; at < end; at += 1) {
      // These are the last two bytes of each of the `foldingLetters`.
      if ((bytes[at] === 0xaa && bytes[at - 1] === 0x84) || (bytes[at] === 0xbf && bytes[at - 1] === 0xc5))
        this.#hasFoldingLetters = true;
    }
    return false;
  };

  #addGrams({ bytes, start, end }: Text): void {
    if (bytes !== this.#viewed) this.#view = viewOf(bytes);
    this.#viewed = bytes;
    this.#keys.addGrams(this.#view, start, end);
  }

  #addAttributes(attributes: Labels): void {
    for (const [name, value] of attributes) {
      this.#addField(name, value);
      if (this.#attributeNames.size <= attributeNamesMax) this.#attributeNames.add(name);
    }
  }
}

type Times = Pick<Span, 'minNanos' | 'maxNanos'>;

/** @param parts one at least */
export function timesOf(parts: readonly Times[]): Times {
  return {
    minNanos: parts.map((part) => part.minNanos).reduce((a, b) => (a < b ? a : b)),
    maxNanos: parts.map((part) => part.maxNanos).reduce((a, b) => (a > b ? a : b)),
  };
}
