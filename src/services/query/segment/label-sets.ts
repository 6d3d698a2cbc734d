/**
 * Numbers the label sets of a topic's segments, so that a worker decodes and judges each once, however many segments
 * have it. A number is reached only through a part that holds the label set's bytes.
 */
import type { Labels } from '../common/records.js';
import { readLabels } from '../records/fields.js';
import { Dictionary } from './dictionary.js';
import { cacheBytesMax, forgetParts } from './part-cache.js';
import type { PartReader } from './part.js';

/** The approximate memory of a decoded label set, with the texts by which lists of sources sort and send it. */
const decodedBytes = (length: number): number => 512 + 3 * length;
const topicBytes = 2048;
const bytesMax = 2 * cacheBytesMax;

const byTopic = new Map<string, LabelSets>();
let bytes = 0;

export class LabelSets {
  readonly #topic: string;
  readonly #encoded = new Dictionary();
  readonly #decoded: (Labels | undefined)[] = [];

  constructor(topic: string) {
    this.#topic = topic;
  }

  get size(): number {
    return this.#encoded.size;
  }

  /** Reads an encoded label set after its length, and returns its number. @throws SegmentUnreadable */
  read(input: PartReader): number {
    const length = input.number();
    const number = this.#encoded.add(input.bytes, input.skip(length), input.position);
    if (number < this.#decoded.length) return number;
    this.#decoded.push(undefined);
    bytes += 2 * length + 32;
    return number;
  }

  lengthOf(number: number): number {
    return this.#encoded.end(number) - this.#encoded.start(number);
  }

  /** @throws as `readLabels` */
  at(number: number): Labels {
    const known = this.#decoded[number];
    if (known !== undefined) return known;
    const encoded = this.#encoded;
    const start = encoded.start(number);
    const end = encoded.end(number);
    const labels = readLabels(this.#topic, encoded.content.bytes, start, end);
    if (bytes > bytesMax) return labels;
    bytes += decodedBytes(end - start);
    return (this.#decoded[number] = labels);
  }
}

/** When the label sets are too many, all are forgotten, along with the cached parts that refer to them. */
export function labelSetsOf(topic: string): LabelSets {
  if (bytes > bytesMax) {
    byTopic.clear();
    forgetParts();
    bytes = 0;
  }
  let labelSets = byTopic.get(topic);
  if (labelSets === undefined) {
    byTopic.set(topic, (labelSets = new LabelSets(topic)));
    bytes += topicBytes;
  }
  return labelSets;
}
