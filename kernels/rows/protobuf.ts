/** Reads the fields of a RecordSet (src/lib/records/tags.ts) in their shortest encoding. TypeScript reads any other. */
import { byteAt } from '../base/bytes';

export const recordTag = 0x0a;
export const labelSetTag = 0x12;
export const valueTag = 0x0a;
export const timestampTag = 0x10;
export const attributeTag = 0x1a;
export const labelSetNumberTag = 0x20;
export const attributeKeyTag = 0x0a;
export const attributeValueTag = 0x12;

/** This place is beyond every end, so that the caller's check of the bounds also finds a field that cannot be read. */
export const unreadable = i32.MAX_VALUE;

/** This is the value of the varint that was read last. */
export let varint: u64 = 0;

/** Returns the end of the varint. @inline */
export function readVarint(at: i32): i32 {
  let value: u64 = 0;
  let shift: u64 = 0;
  let byte: i32;
  do {
    byte = byteAt(at++);
    value |= u64(byte & 0x7f) << shift;
    shift += 7;
  } while (byte >= 0x80 && shift < 70);
  varint = value;
  return (shift === 70 ? byte === 1 : byte !== 0 || shift === 7) ? at : unreadable;
}

/** This is the start of the content of the field that was read last. */
export let contentStart = 0;

/** Returns the end of the length-delimited field whose tag is at `at`, or `unreadable` if it goes beyond `end`. */
export function readDelimited(at: i32, end: i32): i32 {
  const start = readVarint(at + 1);
  contentStart = start;
  return start <= end && varint <= u64(end - start) ? start + i32(varint) : unreadable;
}
