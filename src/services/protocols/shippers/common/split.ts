/** A write has one topic, and each item of these protocols names its own. So a body is first split by topic. */
import { LogboomError } from '../../../../lib/base/errors.js';
import { topicOfIndex } from './index-names.js';
import type { Format } from '../../../ingest/format.js';
import type { RecordWriter } from '../../../ingest/record-writer.js';
import type { JsonOptions } from '../../http/records/json-records.js';

export interface PartOptions {
  readonly fields: JsonOptions;
  /** The start and the end of each document in the body. */
  readonly ranges: Uint32Array;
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
}

export interface Split {
  readonly parts: readonly Part[];
  /** Each item has a code that its format defines, such as the action of a bulk item. */
  readonly kinds: Uint8Array;
  /** The items that are in no part, each with its cause. */
  readonly refused: readonly (readonly [item: number, cause: string])[];
}

/** These limits bound the response, and the writes that one request starts. */
const itemsMax = 500_000;
const refusedMax = 100_000;
const topicsMax = 256;

interface OpenPart {
  readonly ranges: number[];
  readonly items: number[];
  bytes: number;
}

export class ItemList {
  readonly #defaultTopic: string;
  readonly #parts = new Map<string, OpenPart>();
  readonly #kinds: number[] = [];
  readonly #refused: [number, string][] = [];
  #lastIndex: string | undefined;
  #lastPart: OpenPart | undefined;

  constructor(defaultTopic: string) {
    this.#defaultTopic = defaultTopic;
  }

  add(index: string | undefined, start: number, end: number, kind = 0): void {
    if (this.#lastPart === undefined || index !== this.#lastIndex) this.#lastPart = this.#partOf(index);
    this.#lastIndex = index;
    this.#lastPart.items.push(this.#count(kind));
    this.#lastPart.ranges.push(start, end);
    this.#lastPart.bytes += end - start;
  }

  refuse(kind: number, cause: string): void {
    if (this.#refused.length === refusedMax) throw tooMany('invalid items', refusedMax);
    this.#refused.push([this.#count(kind), cause]);
  }

  finish(body: Buffer): Split {
    const parts = [...this.#parts].map(([topic, part]): Part => {
      const ranges = new Uint32Array(part.ranges);
      const own = this.#parts.size === 1 ? body : gather(body, ranges, part.bytes);
      return { topic, body: own, ranges, items: new Uint32Array(part.items) };
    });
    return { parts, kinds: new Uint8Array(this.#kinds), refused: this.#refused };
  }

  #count(kind: number): number {
    if (this.#kinds.length === itemsMax) throw tooMany('items', itemsMax);
    return this.#kinds.push(kind) - 1;
  }

  #partOf(index: string | undefined): OpenPart {
    const topic = topicOfIndex(index, this.#defaultTopic);
    let part = this.#parts.get(topic);
    if (part === undefined) this.#parts.set(topic, (part = { ranges: [], items: [], bytes: 0 }));
    if (this.#parts.size > topicsMax) throw tooMany('topics', topicsMax);
    return part;
  }
}

export function splitBody(format: ItemFormat, body: Buffer, defaultTopic: string): Split {
  const items = new ItemList(defaultTopic);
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

function tooMany(what: string, max: number): LogboomError {
  const message = `the request has more than ${max} ${what}; nothing was stored, send less at a time`;
  return new LogboomError('REQUEST_TOO_LARGE', message, { facts: { max } });
}
