/** Label sets as the client writes them: encoded once, and named by number in the records of a batch. */
import { ByteBuffer } from '../../lib/base/byte-buffer.js';
import { writeLabels } from '../../lib/records/writer.js';
import { pairsOf, wrongType } from '../wire/input.js';

/** Attributes that describe a source, and that its records share. */
export type Labels = Readonly<Record<string, string>>;

export interface LabelSet {
  /** The fields of a LabelSet message, which are also those of a record's attributes. */
  readonly bytes: Buffer;
  /** A key that is equal for equal sets. */
  readonly identity: string;
  readonly count: number;
  /** Only keys and values count. */
  readonly textBytes: number;
}

const scratch = new ByteBuffer(1024);

/** @throws TypeError */
export function copyOfLabels(labels: Labels | undefined): Labels {
  return Object.fromEntries(labelPairsOf(labels));
}

function labelPairsOf(labels: Labels | undefined): [string, string][] {
  const pairs = pairsOf(labels, 'labels');
  for (const [key, value] of pairs) if (typeof value !== 'string') throw wrongType(`labels.${key}`, 'a string', value);
  return pairs;
}

/** Returns undefined if there are no labels. @throws TypeError */
export function encodeLabels(labels: Labels | undefined): LabelSet | undefined {
  const pairs = labelPairsOf(labels);
  if (pairs.length === 0) return undefined;
  scratch.length = 0;
  const textBytes = writeLabels(scratch, pairs);
  const bytes = Buffer.from(scratch.written);
  return { bytes, identity: bytes.toString('latin1'), count: pairs.length, textBytes };
}

/** The labels of an appender or an append, with those of single records on top. */
export class SharedLabels {
  readonly set: LabelSet | undefined;
  readonly #labels: Labels;
  /** Records mostly come in runs of one source. The cache holds a copy, because the caller may change its object. */
  #last: { readonly pairs: readonly [string, string][]; readonly set: LabelSet | undefined } | undefined;

  constructor(labels: Labels | undefined) {
    this.#labels = copyOfLabels(labels);
    this.set = encodeLabels(labels);
  }

  with(own: Labels | undefined): LabelSet | undefined {
    if (own === undefined) return this.set;
    const pairs = pairsOf(own, 'labels');
    const last = this.#last;
    const isSame = ([key, value]: [string, string], at: number): boolean =>
      pairs[at]?.[0] === key && own[key] === value;
    if (last?.pairs.length === pairs.length && last.pairs.every(isSame)) return last.set;
    this.#last = { pairs, set: encodeLabels({ ...this.#labels, ...own }) };
    return this.#last.set;
  }
}

/** How the records of a batch get their labels. */
export interface Labelling {
  readonly shared: SharedLabels;
  /** Whether the cluster supports the codec with labels; otherwise they are written as each record's first attributes. */
  readonly hasCodec: boolean;
}
