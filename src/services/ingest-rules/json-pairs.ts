/** Finds the `"name": value` pairs in a text. Unlike a parser, it also reads JSON that is broken, cut, or within other text. */

const quote = 0x22;
const comma = 0x2c;
const colon = 0x3a;
const bracket = 0x5b;
const backslash = 0x5c;
/** A list's name is read again for each item, so only this much of its end counts. */
const listNameBytesMax = 256;
const endsScalar = Uint8Array.from({ length: 256 }, (_, byte) =>
  Number(/[ \t\r\n,{}[\]"]/.test(String.fromCharCode(byte))),
);

/** The ranges are without quotes. */
export type PairTest = (bytes: Buffer, nameStart: number, nameEnd: number, start: number, end: number) => boolean;

/** Whether the test holds for a pair whose value is a scalar, or for an item of a pair's list. */
export function somePair(bytes: Buffer, start: number, end: number, test: PairTest): boolean {
  for (let at = start; at < end;) {
    if (bytes[at++] !== quote) continue;
    const nameStart = at;
    const nameEnd = endOfString(bytes, at, end);
    const next = skipSpace(bytes, nameEnd + 1, end);
    // After a missing quote, the one that seems to close a string may open a name.
    at = nameEnd;
    if (next >= end || bytes[next] !== colon) continue;
    const first = skipSpace(bytes, next + 1, end);
    const valueStart = bytes[first] === quote ? first + 1 : first;
    at = endOfScalar(bytes, first, end);
    if (
      valueStart < at
        ? test(bytes, nameStart, nameEnd, valueStart, at)
        : someItem(bytes, nameStart, nameEnd, first, end, test)
    )
      return true;
  }
  return false;
}

/** If a list begins at `start`, tests its leading scalars under the given name. Headers are often logged as such lists. */
export function someItem(
  bytes: Buffer,
  nameStart: number,
  nameEnd: number,
  start: number,
  end: number,
  test: PairTest,
): boolean {
  const from = Math.max(nameStart, nameEnd - listNameBytesMax);
  for (let at = start; at < end && bytes[at] === (at === start ? bracket : comma);) {
    const first = skipSpace(bytes, at + 1, end);
    const quotes = Number(bytes[first] === quote);
    const itemEnd = endOfScalar(bytes, first, end);
    if (first + quotes < itemEnd && test(bytes, from, nameEnd, first + quotes, itemEnd)) return true;
    at = skipSpace(bytes, itemEnd + quotes, end);
  }
  return false;
}

function endOfScalar(bytes: Buffer, start: number, end: number): number {
  if (bytes[start] === quote) return endOfString(bytes, start + 1, end);
  let at = start;
  while (at < end && endsScalar[bytes[at] as number] === 0) at += 1;
  return at;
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
