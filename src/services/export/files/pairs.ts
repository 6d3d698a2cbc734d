/** Converts labels and attributes between their stored form, a list of keys and values, and JSON. */
import { ByteBuffer } from '../../../lib/base/byte-buffer.js';
import { readAttributes } from '../../../lib/records/reader.js';
import { writeAttributes } from '../../../lib/records/writer.js';
import type { ExportRow } from './rows.js';

type Pair = readonly [key: string, value: string];

export interface Pairs {
  readonly list: readonly Pair[];
  /** The pairs as a JSON object, which keeps the first value of a repeated key. */
  readonly json: string;
  /** Whether parsing `json` gives the list back. JavaScript moves keys that are whole numbers to the front. */
  readonly isExact: boolean;
}

export function pairsOf(list: readonly Pair[]): Pairs {
  const seen = new Set<string>();
  let json = '';
  let isExact = true;
  for (const [key, value] of list) {
    if (seen.has(key) || (list.length > 1 && /^\d+$/.test(key))) isExact = false;
    if (!seen.has(key)) json += `${json === '' ? '' : ','}${JSON.stringify(key)}:${JSON.stringify(value)}`;
    seen.add(key);
  }
  return { list, json: `{${json}}`, isExact };
}

export const exactPairsOf = (labels: Pairs, attributes: Pairs): string | null =>
  labels.isExact && attributes.isExact ? null : JSON.stringify([labels.list, attributes.list]);

const noPairs = pairsOf([]);

/** Caches the pairs of one piece: most records repeat those of others. */
export class StoredPairs {
  readonly #known = new Map<string, Pairs>();

  /** Decodes the fields of a Record or a LabelSet in `bytes[start, end)`. */
  read(bytes: Buffer, start: number, end: number): Pairs {
    if (start === end) return noPairs;
    const key = bytes.toString('latin1', start, end);
    let pairs = this.#known.get(key);
    if (pairs === undefined) {
      if (this.#known.size === knownMax) this.#known.clear();
      pairs = pairsOf(readAttributes(bytes, start, end).map((pair) => [pair.key, pair.value]));
      this.#known.set(key, pairs);
    }
    return pairs;
  }
}

const knownMax = 1024;

/** Encodes a row's labels and attributes in their stored form. Equal labels mostly get the same object. */
export class PairEncoder {
  readonly #known = new Map<string, Uint8Array>();
  readonly #scratch = new ByteBuffer(1024);

  labelsOf(row: ExportRow): Uint8Array {
    return this.#encode(row.exactPairs === null ? row.labels : exactList(row.exactPairs, 0));
  }

  attributesOf(row: ExportRow): Uint8Array {
    return this.#encode(row.exactPairs === null ? row.attributes : exactList(row.exactPairs, 1));
  }

  #encode(json: string): Uint8Array {
    let bytes = this.#known.get(json);
    if (bytes !== undefined) return bytes;
    const parsed = JSON.parse(json) as Pair[] | Record<string, string>;
    this.#scratch.length = 0;
    writeAttributes(this.#scratch, Array.isArray(parsed) ? parsed : Object.entries(parsed));
    if (this.#known.size === knownMax) this.#known.clear();
    this.#known.set(json, (bytes = Buffer.from(this.#scratch.written)));
    return bytes;
  }
}

const exactList = (exactPairs: string, which: 0 | 1): string =>
  JSON.stringify((JSON.parse(exactPairs) as unknown[])[which]);
