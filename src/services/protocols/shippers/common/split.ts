/** A write has one topic, and each item of these protocols names its own. So a body is first split by topic. */
import { tooManyItems } from '../../../ingest/errors.js';
import { itemsMax } from '../../../ingest/limits.js';
import { indexPairs, keptIndexOf, topicOfIndex } from './index-names.js';
import type { Format } from '../../../ingest/format.js';
import type { RecordWriter } from '../../../ingest/record-writer.js';
import type { JsonOptions, JsonRecordMapper } from '../../http/records/json-records.js';

export interface PartOptions {
  readonly fields: JsonOptions;
  /** The start and the end of each document in the body. */
  readonly ranges: Uint32Array;
  readonly indexes?: Part['indexes'];
}

/** The documents that were rejected, each with its place in its part and the cause. */
export type Rejections = [place: number, cause: string][];

export interface ItemFormat extends Format<PartOptions, RecordWriter, Rejections> {
  /**
   * Finds the items from `start` on. The rules of `decode` apply.
   *
   * @throws LogboomError
   */
  split(body: Buffer, start: number, items: ItemList): void;
}

export interface Part {
  readonly topic: string;
  readonly body: Uint8Array;
  readonly ranges: Uint32Array;
  /** The number of each document's item in the request, from 0. */
  readonly items: Uint32Array;
  /** Documents keep an entry's index from its place in the part on, up to the next entry. */
  readonly indexes: readonly (readonly [place: number, index: string | undefined])[];
}

export interface Split {
  readonly parts: readonly Part[];
  /** Each item has a code that its format defines, such as the action of a bulk item. */
  readonly kinds: Uint8Array;
  /** The items that are in no part, each with its cause. */
  readonly refused: readonly (readonly [item: number, cause: string])[];
}

/** These limits bound the response, and the writes that one request starts. */
const refusedMax = 100_000;
const topicsMax = 256;

interface OpenPart {
  readonly indexes: [number, string | undefined][];
  readonly ranges: number[];
  readonly items: number[];
  bytes: number;
}

export class ItemList {
  readonly #defaultTopic: string;
  readonly #defaultIndex: string | undefined;
  readonly #parts = new Map<string, OpenPart>();
  readonly #kinds: number[] = [];
  readonly #refused: [number, string][] = [];
  #lastIndex: string | undefined;
  #lastPart: OpenPart | undefined;

  constructor(defaultTopic: string, defaultIndex: string | undefined) {
    this.#defaultTopic = topicOfIndex(defaultIndex, defaultTopic);
    this.#defaultIndex = defaultIndex;
  }

  add(index: string | undefined, start: number, end: number, kind = 0): void {
    if (this.#lastPart === undefined || index !== this.#lastIndex) this.#lastPart = this.#partOf(index);
    this.#lastIndex = index;
    this.#lastPart.items.push(this.#count(kind));
    this.#lastPart.ranges.push(start, end);
    this.#lastPart.bytes += end - start;
  }

  refuse(kind: number, cause: string): void {
    if (this.#refused.length === refusedMax) throw tooManyItems('invalid items', refusedMax);
    this.#refused.push([this.#count(kind), cause]);
  }

  finish(body: Buffer): Split {
    const parts = [...this.#parts].map(([topic, part]): Part => {
      const ranges = new Uint32Array(part.ranges);
      const own = this.#parts.size === 1 ? body : gather(body, ranges, part.bytes);
      return { topic, body: own, ranges, items: new Uint32Array(part.items), indexes: part.indexes };
    });
    return { parts, kinds: new Uint8Array(this.#kinds), refused: this.#refused };
  }

  #count(kind: number): number {
    if (this.#kinds.length === itemsMax) throw tooManyItems('items', itemsMax);
    return this.#kinds.push(kind) - 1;
  }

  #partOf(index: string | undefined): OpenPart {
    const topic = topicOfIndex(index, this.#defaultTopic);
    let part = this.#parts.get(topic);
    if (part === undefined) this.#parts.set(topic, (part = { indexes: [], ranges: [], items: [], bytes: 0 }));
    if (this.#parts.size > topicsMax) throw tooManyItems('topics', topicsMax);
    const kept = keptIndexOf(index || this.#defaultIndex, topic);
    if (kept !== part.indexes.at(-1)?.[1]) part.indexes.push([part.items.length, kept]);
    return part;
  }
}

export function splitBody(format: ItemFormat, body: Buffer, defaultTopic: string, defaultIndex?: string): Split {
  const items = new ItemList(defaultTopic, defaultIndex);
  const hasByteOrderMark = body[0] === 0xef && body[1] === 0xbb && body[2] === 0xbf;
  format.split(body, hasByteOrderMark ? 3 : 0, items);
  return items.finish(body);
}

/** Copies the ranges into a new body, and changes them to their places there. */
function gather(body: Buffer, ranges: Uint32Array, bytes: number): Buffer {
  const gathered = Buffer.allocUnsafeSlow(bytes);
  for (let at = 0, length = 0; at < ranges.length; at += 2) {
    const copied = body.copy(gathered, length, ranges[at], ranges[at + 1]);
    ranges[at] = length;
    ranges[at + 1] = length += copied;
  }
  return gathered;
}

/** Returns a function that must be called before each document of a part, with its place, and gives it its index. */
export function indexSetter(records: JsonRecordMapper, indexes: Part['indexes'] = []): (place: number) => void {
  let next = 0;
  return (place) => {
    const entry = indexes[next];
    if (entry?.[0] !== place) return;
    records.setAttributes(indexPairs(entry[1]));
    next += 1;
  };
}
