/**
 * The formats in which a node asks another for rows, and gets them. A request is `WantedColumns` as JSON. A node
 * declines one that has a field which it does not know, so a change to either format must add a field to the request.
 */
import * as z from 'zod';
import { asBuffer } from '../../../lib/base/byte-buffer.js';
import type { RowColumns, WantedColumns } from '../../query/for-tasks.js';
import { cutsMax, inputsMax } from '../common/messages.js';

const name = z.string().regex(/^[a-zA-Z_]\w*$/);
const keys = z.array(z.string()).min(1);
const input = z.discriminatedUnion('kind', [
  z.strictObject({ kind: z.enum(['attribute', 'field']), name }),
  z.strictObject({ kind: z.literal('member'), keys, isTried: z.boolean(), isDouble: z.boolean() }),
  z.strictObject({ kind: z.literal('length'), unit: z.enum(['characters', 'bytes']) }),
  z.strictObject({ kind: z.literal('test'), query: z.string(), needsAscii: z.boolean() }),
  z.strictObject({ kind: z.literal('search'), readsLevel: z.boolean() }),
]);
const request = z.strictObject({
  time: z.boolean(),
  appendTime: z.boolean(),
  line: z.boolean(),
  attributes: z.boolean(),
  attributeNames: z.array(name).max(inputsMax).optional(),
  reduction: z
    .strictObject({
      inputs: z.array(input).max(inputsMax),
      kept: z.strictObject({ line: z.boolean(), attributes: z.boolean() }),
      grouping: z
        .strictObject({
          grainMs: z.int().min(0),
          cutsMs: z.array(z.number()).max(cutsMax),
          hasExtremes: z.boolean(),
        })
        .optional(),
    })
    .optional(),
});
/** The request is parsed on the thread that runs consensus. */
const requestLengthMax = 2 ** 16;

/** Returns undefined for a request that this node does not understand. */
export function wantedColumnsOf(text: string): WantedColumns | undefined {
  try {
    return text.length > requestLengthMax ? undefined : request.parse(JSON.parse(text));
  } catch {
    return undefined;
  }
}

const arrayTypes = { u8: Uint8Array, u32: Uint32Array, i32: Int32Array };

interface ArrayMark {
  readonly array: keyof typeof arrayTypes;
  readonly bytes: number;
}

/** Writes a line of JSON with a mark in place of each typed array, and then the bytes of those arrays, little-endian. */
export function encodeRows(rows: readonly RowColumns[]): Buffer {
  const arrays: Uint8Array[] = [];
  const marked = (value: unknown): unknown => {
    if (typeof value !== 'object' || value === null) return value;
    if (Array.isArray(value)) return value.map(marked);
    if (!ArrayBuffer.isView(value))
      return Object.fromEntries(Object.entries(value).map(([key, each]) => [key, marked(each)]));
    arrays.push(new Uint8Array(value.buffer, value.byteOffset, value.byteLength));
    const array = value instanceof Int32Array ? 'i32' : value instanceof Uint32Array ? 'u32' : 'u8';
    return { array, bytes: value.byteLength } satisfies ArrayMark;
  };
  const header = Buffer.from(`${JSON.stringify(marked(rows))}\n`);
  return Buffer.concat([header, ...arrays]);
}

export function decodeRows(bytes: Uint8Array): RowColumns[] {
  let at = bytes.indexOf(0x0a) + 1;
  return JSON.parse(asBuffer(bytes).toString('utf8', 0, at), (_, value: ArrayMark | { array?: undefined }) => {
    if (value.array === undefined) return value;
    // The bytes are copied, because words must be aligned.
    const { buffer } = new Uint8Array(bytes.subarray(at, (at += value.bytes)));
    return new arrayTypes[value.array](buffer);
  }) as RowColumns[];
}
