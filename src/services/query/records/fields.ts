/** Labels and attributes of stored records, under their LogQL names. */
import { readAttributes } from '../../../lib/records/reader.js';
import { extractedSuffix, isBeyondAscii, labelName, topicLabel } from '../common/records.js';
import type { Labels, OddField, SentField } from '../common/records.js';

const cachedMax = 4096;
const cachedKeyLengthMax = 2048;

const names = new Map<string, { readonly name: string; readonly isOdd: boolean }>();
const labelSets = new Map<string, Labels>();

/**
 * This stands for the topic of a file that has many. Each of its label sets begins with the real topic, after its length in
 * two bytes. No topic can have this name.
 */
export const manyTopics = '#';

export function topicPrefixOf(topic: string): Buffer {
  const prefix = Buffer.from(`..${topic}`);
  prefix.writeUInt16BE(prefix.length - 2);
  return prefix;
}

/** Returns where the LabelSet begins after the topic at `start`. */
export const afterTopic = (bytes: Buffer, start: number): number =>
  start + 2 + (((bytes[start] as number) << 8) | (bytes[start + 1] as number));

/** Decodes the LabelSet in `bytes[start, end)`. Equal sets mostly get the same object, so that callers can cache by it. */
export function readLabels(topic: string, bytes: Buffer, start: number, end: number): Labels {
  const key = `${topic}\n${bytes.toString('latin1', start, end)}`;
  const known = labelSets.get(key);
  if (known !== undefined) return known;
  const from = topic === manyTopics ? afterTopic(bytes, start) : start;
  const own = new Map([[topicLabel, from === start ? topic : bytes.toString('utf8', start + 2, from)]]);
  return remember(labelSets, key, readFields(new StoredFields(own), own, bytes, from, end));
}

interface Known {
  readonly labels: Labels;
  readonly start: number;
  readonly end: number;
  readonly attributes: Labels;
}

const knownMax = 256;

/** Many records of a batch have the same attributes, such as a level. Comparing bytes is far quicker than decoding them. */
export class KnownAttributes {
  /** The decoded attributes, by a hash of their bytes. */
  readonly #known = new Map<number, Known>();
  #last: Known | undefined;

  /** The cache must be cleared before another batch is read. */
  clear(): void {
    if (this.#last === undefined) return;
    this.#known.clear();
    this.#last = undefined;
  }

  /** Decodes the attributes from the Record fields in `bytes[start, end)`. */
  read(labels: Labels, bytes: Buffer, start: number, end: number): Labels {
    if (isSame(this.#last, labels, bytes, start, end)) return this.#last.attributes;
    if (this.#known.size === knownMax) return readFields(new StoredFields(), labels, bytes, start, end);
    let hash = 0;
    for (let at = start; at < end; at += 1) hash = (Math.imul(hash, 31) + (bytes[at] ?? 0)) & 0x3fff_ffff;
    let known = this.#known.get(hash);
    if (!isSame(known, labels, bytes, start, end)) {
      known = { labels, start, end, attributes: readFields(new StoredFields(), labels, bytes, start, end) };
      this.#known.set(hash, known);
    }
    this.#last = known;
    return known.attributes;
  }
}

function isSame(known: Known | undefined, labels: Labels, bytes: Buffer, start: number, end: number): known is Known {
  if (known?.labels !== labels || known.end - known.start !== end - start) return false;
  for (let at = start, other = known.start; at < end; at += 1, other += 1) if (bytes[at] !== bytes[other]) return false;
  return true;
}

export class StoredFields extends Map<string, string> implements Labels {
  sent: readonly SentField[] | undefined;
  odd: readonly OddField[] | undefined;
}

function readFields(fields: StoredFields, taken: Labels, bytes: Buffer, start: number, end: number): Labels {
  const sent = (fields.sent = readAttributes(bytes, start, end));
  let hasOdd = false;
  for (const { key, value } of sent) {
    if (value === '') continue;
    const known = names.get(key) ?? remember(names, key, { name: labelName(key), isOdd: isBeyondAscii(key) });
    const name = freeName(known.name, taken);
    hasOdd ||= known.isOdd;
    if (fields.has(name)) hasOdd = true;
    else fields.set(name, value);
  }
  if (hasOdd)
    fields.odd = oddFieldsOf(sent.map((field) => ({ ...field, name: freeName(labelName(field.key), taken) })));
  return fields;
}

function freeName(plain: string, taken: Labels): string {
  let name = plain;
  while (taken.has(name)) name += extractedSuffix;
  return name;
}

/** @param fields all those of one origin, in their order, with their LogQL names */
export function oddFieldsOf(fields: readonly Omit<OddField, 'isHidden'>[]): OddField[] {
  const collided = new Set<string>();
  const seen = new Set<string>();
  return fields
    .filter(({ value }) => value !== '')
    .map((field) => {
      const isHidden = seen.has(field.name);
      (isHidden ? collided : seen).add(field.name);
      return { ...field, isHidden };
    })
    .filter(
      ({ key, name, isHidden }) => isHidden || isBeyondAscii(key) || (collided.has(name) && key !== labelName(key)),
    );
}

function remember<Value>(cache: Map<string, Value>, key: string, value: Value): Value {
  if (key.length > cachedKeyLengthMax) return value;
  if (cache.size >= cachedMax) cache.clear();
  cache.set(key, value);
  return value;
}
