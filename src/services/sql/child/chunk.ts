/**
 * The buffers for the next chunk of rows. DuckDB calls back on the main thread, one call at a time, so all scans share
 * them.
 */
import { AttributesColumn, chunkRows, InputColumn, TextColumn } from './columns.js';

/** A chunk of long lines ends early. */
const chunkTextBytes = 2 ** 20;

export const seqs = new BigInt64Array(chunkRows);
export const appendTimes = new BigInt64Array(chunkRows);
export const times = new BigInt64Array(chunkRows);
export const lines = new TextColumn();
export const attributes = new AttributesColumn();
export const weights = new Int32Array(chunkRows);
export const reducedFlags = new Uint8Array(chunkRows);
const inputs: (InputColumn | undefined)[] = [];

export const inputAt = (index: number): InputColumn => (inputs[index] ??= new InputColumn());

/** Makes all rows whole ones without text, so that a page need only set the columns that it has. */
export function clearChunk(): void {
  weights.fill(1);
  reducedFlags.fill(0);
  for (const column of [lines, attributes.text, ...inputs]) column?.clear();
}

const seqWords = new Uint32Array(seqs.buffer);

export const hasCapacityAfter = (rows: number, inputBytes = 0): boolean =>
  rows < chunkRows && lines.size + attributes.text.size + inputBytes < chunkTextBytes;

export function setSeq(row: number, seq: number): void {
  seqWords[2 * row] = seq;
  seqWords[2 * row + 1] = seq / 2 ** 32;
}

/** The rows of a page that DuckDB has not received yet. */
export interface PageRows {
  /** Puts the next rows into the chunk, and returns their number, which is 0 at the end. */
  fill(): number;
}
