/**
 * The labels of a group that has many runs. Making a map for each would cost more than searching its few rows, so a
 * label is decoded when it is asked for, once for each distinct value.
 */
import { visitAttributes } from '../../../lib/records/reader.js';
import { labelName, topicLabel, type Labels } from '../common/records.js';
import { extractedSuffix } from '../pipeline/stage.js';
import { afterTopic, manyTopics, readLabels } from '../records/fields.js';
import { Dictionary } from './dictionary.js';

export class LabelTable {
  readonly topic: string;
  readonly bytes: Buffer;
  /** Each label has the number of its name, and the start and the end of its value. */
  readonly #labels: number[] = [];
  readonly #keys = new Dictionary();
  readonly #nameOfKey: number[] = [];
  readonly #names = new Map<string, number>();
  readonly #nameList: string[] = [];
  /** The names that `agree` was last given, and whether each number is among them. */
  #compared: ReadonlySet<string> | undefined;
  readonly #isCompared: boolean[] = [];
  readonly #values = new Dictionary();
  readonly #texts: string[] = [];

  constructor(topic: string, bytes: Buffer) {
    this.topic = topic;
    this.bytes = bytes;
    if (topic === manyTopics) this.#names.set(topicLabel, this.#nameList.push(topicLabel) - 1);
  }

  /** Adds the labels of the label set in `bytes[start, end)`. */
  add(start: number, end: number): void {
    const from = this.topic === manyTopics ? afterTopic(this.bytes, start) : start;
    if (from > start) this.#labels.push(0, start + 2, from);
    visitAttributes(this.bytes, from, end, this);
  }

  /** The end of the labels that were added so far. */
  get end(): number {
    return this.#labels.length;
  }

  attribute(bytes: Buffer, keyStart: number, keyEnd: number, valueStart: number, valueEnd: number): void {
    if (valueStart === valueEnd) return;
    const key = this.#keys.add(bytes, keyStart, keyEnd);
    if (key === this.#nameOfKey.length) this.#addName(labelName(bytes.toString('utf8', keyStart, keyEnd)));
    this.#labels.push(this.#nameOfKey[key] as number, valueStart, valueEnd);
  }

  /** Returns where the first label of this name is in `[from, to)`, or -1. */
  find(name: string, from: number, to: number): number {
    const number = this.#names.get(name);
    if (number !== undefined) for (let at = from; at < to; at += 3) if (this.#labels[at] === number) return at;
    return -1;
  }

  /** Whether two ranges of labels have the same names in the same order, and the same values under the given ones. */
  agree(names: ReadonlySet<string>, first: number, second: number, length: number): boolean {
    const labels = this.#labels;
    const { bytes } = this;
    if (names !== this.#compared || this.#isCompared.length < this.#names.size) {
      if (names !== this.#compared) this.#isCompared.length = 0;
      this.#compared = names;
      for (const name of this.#nameList.slice(this.#isCompared.length)) this.#isCompared.push(names.has(name));
    }
    for (let at = 0; at < length; at += 3) {
      const name = labels[first + at] as number;
      if (labels[second + at] !== name) return false;
      if (this.#isCompared[name] !== true) continue;
      let one = labels[first + at + 1] as number;
      let other = labels[second + at + 1] as number;
      const end = labels[first + at + 2] as number;
      if ((labels[second + at + 2] as number) - other !== end - one) return false;
      while (one < end) if (bytes[one++] !== bytes[other++]) return false;
    }
    return true;
  }

  valueAt(at: number): string {
    const start = this.#labels[at + 1] as number;
    const end = this.#labels[at + 2] as number;
    return (this.#texts[this.#values.add(this.bytes, start, end)] ??= this.bytes.toString('utf8', start, end));
  }

  #addName(plain: string): void {
    const name = plain === topicLabel ? plain + extractedSuffix : plain;
    if (!this.#names.has(name)) this.#names.set(name, this.#nameList.push(name) - 1);
    this.#nameOfKey.push(this.#names.get(name) as number);
  }
}

/** These labels equal those that `readLabels` gives for the same bytes. */
export class RunLabels implements Labels {
  readonly #table: LabelTable;
  readonly #start: number;
  readonly #end: number;
  /** The labels are `[from, to)` of the table, once they have been added to it. */
  #from = -1;
  #to = -1;
  #map: Labels | undefined;

  constructor(table: LabelTable, start: number, end: number) {
    this.#table = table;
    this.#start = start;
    this.#end = end;
  }

  get(name: string): string | undefined {
    if (name === topicLabel && this.#table.topic !== manyTopics) return this.#table.topic;
    const at = this.#find(name);
    return at < 0 ? undefined : this.#table.valueAt(at);
  }

  has(name: string): boolean {
    return name === topicLabel || this.#find(name) >= 0;
  }

  /** Returns true only if both have the same value, or none, under each of the names. */
  agreesWith(other: Labels, names: ReadonlySet<string>): boolean {
    if (!(other instanceof RunLabels)) return false;
    this.#read();
    other.#read();
    const length = this.#to - this.#from;
    return other.#to - other.#from === length && this.#table.agree(names, this.#from, other.#from, length);
  }

  get sent(): Labels['sent'] {
    return this.#all.sent;
  }

  get odd(): Labels['odd'] {
    return this.#all.odd;
  }

  get size(): number {
    return this.#all.size;
  }

  forEach(visit: (value: string, name: string, labels: Labels) => void): void {
    this.#all.forEach(visit);
  }

  entries(): ReturnType<Labels['entries']> {
    return this.#all.entries();
  }

  keys(): ReturnType<Labels['keys']> {
    return this.#all.keys();
  }

  values(): ReturnType<Labels['values']> {
    return this.#all.values();
  }

  [Symbol.iterator](): ReturnType<Labels['entries']> {
    return this.#all.entries();
  }

  get #all(): Labels {
    return (this.#map ??= readLabels(this.#table.topic, this.#table.bytes, this.#start, this.#end));
  }

  #find(name: string): number {
    this.#read();
    return this.#table.find(name, this.#from, this.#to);
  }

  #read(): void {
    if (this.#to >= 0) return;
    const table = this.#table;
    this.#from = table.end;
    table.add(this.#start, this.#end);
    this.#to = table.end;
  }
}
