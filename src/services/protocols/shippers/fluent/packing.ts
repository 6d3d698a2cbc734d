/** Writes MessagePack, as lists of buffers that the caller joins. */
import type { JsonScanner } from '../../../../lib/parsers/common/json-scanner.js';

export const packedNil: Buffer = Buffer.of(0xc0);

export const mapHead = (pairs: number): Buffer => headOf(0xdf, pairs);

export function packed(text: string | Buffer): Buffer[] {
  const bytes = typeof text === 'string' ? Buffer.from(text) : text;
  return [headOf(0xdb, bytes.length), bytes];
}

/** Returns the message `[tag, [[time, record]]]`. It has this form because only an entry may have metadata. */
export function packedMessage(tag: string | Buffer, pair: readonly Buffer[]): Buffer[] {
  return [Buffer.of(0x92), ...packed(tag), Buffer.of(0x91, 0x92), ...pair];
}

export function packedNumber(value: number): Buffer {
  const bytes = Buffer.alloc(9, 0xcb);
  bytes.writeDoubleBE(value, 1);
  return bytes;
}

/** Packs the scanner's next value. A number that a double would change becomes a string. @throws JsonError */
export function packedJson(scanner: JsonScanner): Buffer[] {
  // The scanner reuses the memory of a decoded string.
  const text = (): Buffer[] => packed(Buffer.from(scanner.bytes.subarray(scanner.start, scanner.end)));
  const members: Buffer[][] = [];
  const kind = scanner.peek();
  if (kind === 'object') {
    for (scanner.enterObject(); scanner.nextKey();) members.push([...text(), ...packedJson(scanner)]);
    return [mapHead(members.length), ...members.flat()];
  }
  if (kind === 'array') {
    for (scanner.enterArray(); scanner.nextItem();) members.push(packedJson(scanner));
    return [headOf(0xdd, members.length), ...members.flat()];
  }
  scanner.readValue();
  if (kind === 'null') return [packedNil];
  if (kind === 'boolean') return [Buffer.of(scanner.text() === 'true' ? 0xc3 : 0xc2)];
  const isExact = kind === 'number' && String(Number(scanner.text())) === scanner.text();
  return isExact ? [packedNumber(Number(scanner.text()))] : text();
}

function headOf(first: number, length: number): Buffer {
  const head = Buffer.alloc(5, first);
  head.writeUInt32BE(length, 1);
  return head;
}
