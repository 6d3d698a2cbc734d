/**
 * Hits, reduced to the fields that pattern mining needs. A page is its length and its count of hits, four bytes each,
 * and then JSON. Pages follow each other, so the main thread joins and counts them without looking inside.
 */
import { asBuffer } from '../../../lib/base/byte-buffer.js';
import { limitExceeded } from './errors.js';

/** Lines of one shape and level. */
export interface LineKind {
  readonly shape: string;
  readonly level: string;
  /** The beginning of the oldest such line, and its time. */
  example: string;
  exampleMs: number;
}

export type LabelSet = readonly (readonly [name: string, value: string])[];

export interface MaskedPage {
  readonly kinds: LineKind[];
  readonly labelSets: LabelSet[];
  /** These four arrays have an item for each hit. The first two are indexes. */
  readonly kindOf: number[];
  readonly labelSetOf: number[];
  readonly seqs: number[];
  /** The times, relative to the origin of the search. */
  readonly offsetsMs: number[];
}

const headerBytes = 8;

export function encodePage(page: MaskedPage): Uint8Array {
  if (page.seqs.length === 0) return new Uint8Array(0);
  const text = JSON.stringify(page);
  const bytes = Buffer.allocUnsafeSlow(headerBytes + Buffer.byteLength(text));
  bytes.writeUInt32LE(bytes.length, 0);
  bytes.writeUInt32LE(page.seqs.length, 4);
  bytes.write(text, headerBytes);
  return bytes;
}

function* eachPage(pages: Uint8Array): Generator<Buffer> {
  const bytes = asBuffer(pages);
  for (let at = 0; at < bytes.length;) yield bytes.subarray(at, (at += Math.max(headerBytes, bytes.readUInt32LE(at))));
}

export const decodePages = (pages: Uint8Array): MaskedPage[] =>
  Array.from(eachPage(pages), (page) => JSON.parse(page.toString('utf8', headerBytes)) as MaskedPage);

export const hitsIn = (pages: Uint8Array): number =>
  [...eachPage(pages)].reduce((sum, page) => sum + page.readUInt32LE(4), 0);

/** @throws LogboomError QUERY_LIMIT_EXCEEDED */
export function withinLimit(pages: Uint8Array, bytesMax: number): Uint8Array {
  if (pages.length <= bytesMax) return pages;
  throw limitExceeded('max_bytes', bytesMax, 'The shapes of the lines take too much memory', 'Ask for hits instead.');
}
