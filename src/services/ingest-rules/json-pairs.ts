/** Finds the `"name": value` pairs of text that looks like JSON. Unlike a parser, it also reads JSON that is broken or cut. */

const [quote, colon, backslash] = [0x22, 0x3a, 0x5c];
const endsScalar = Uint8Array.from({ length: 256 }, (_, byte) =>
  Number(/[ \t\r\n,{}[\]"]/.test(String.fromCharCode(byte))),
);

/** The ranges are without quotes. */
export type PairTest = (bytes: Buffer, nameStart: number, nameEnd: number, start: number, end: number) => boolean;

/** Whether the test holds for a pair whose value is neither an object nor a list. */
export function somePair(bytes: Buffer, start: number, end: number, test: PairTest): boolean {
  const first = skipSpace(bytes, start, end);
  const byte = bytes[first];
  return (byte === 0x7b || byte === 0x5b || byte === quote) && somePairFrom(bytes, first, end, test);
}

function somePairFrom(bytes: Buffer, first: number, end: number, test: PairTest): boolean {
  for (let at = first; at < end;) {
    if (bytes[at++] !== quote) continue;
    const nameStart = at;
    const nameEnd = endOfString(bytes, at, end);
    const next = skipSpace(bytes, nameEnd + 1, end);
    // After a missing quote, the one that seems to close a string may open a name.
    at = nameEnd;
    if (next >= end || bytes[next] !== colon) continue;
    let valueStart = skipSpace(bytes, next + 1, end);
    if (bytes[valueStart] === quote) at = endOfString(bytes, ++valueStart, end);
    else for (at = valueStart; at < end && endsScalar[bytes[at] as number] === 0;) at += 1;
    if (valueStart < at && test(bytes, nameStart, nameEnd, valueStart, at)) return true;
  }
  return false;
}

function endOfString(bytes: Buffer, start: number, end: number): number {
  let at = start;
  while (at < end && bytes[at] !== quote) at += bytes[at] === backslash ? 2 : 1;
  return Math.min(at, end);
}

function skipSpace(bytes: Buffer, start: number, end: number): number {
  let at = start;
  while (at < end && (bytes[at] as number) <= 0x20) at += 1;
  return at;
}
