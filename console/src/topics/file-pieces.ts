/** Cuts a file into the bodies of appends. */

const [lineFeed, carriageReturn] = [0x0a, 0x0d];
/** A line is held until its end is read. No node takes one of this size. */
const lineBytesMax = 64 * 2 ** 20;
/** The encoding is told from so much of a file. */
const headBytes = 64 * 2 ** 10;
/** A first line that fits a record keeps its CRs, since it may be a progress bar. */
const firstLineBytesMax = 2 ** 20;

export interface Piece {
  readonly body: Blob;
  /** How much of the file has been read. */
  readonly readBytes: number;
  /** It has JSON events that are not one to a line. */
  readonly isJson?: boolean;
}

/**
 * Whole lines that end in LF, without a byte order mark, and in UTF-8 if the file is UTF-16. Other bytes stay as they are.
 * A compressed file is one piece, which the node unpacks. So is a JSON array, or JSON with indentation.
 */
export async function* piecesOf(file: Blob, pieceBytes = 4 * 2 ** 20): AsyncGenerator<Piece> {
  const read = async (start: number, end: number): Promise<Uint8Array<ArrayBuffer>> =>
    new Uint8Array(await file.slice(start, end).arrayBuffer());
  const head = await read(0, headBytes);
  const beginsWith = (...bytes: number[]): boolean => bytes.every((byte, at) => head[at] === byte);
  if (beginsWith(0x1f, 0x8b) || beginsWith(0x28, 0xb5, 0x2f, 0xfd)) {
    // A slice has no media type, which the node might act on.
    yield { body: file.slice(), readBytes: file.size };
    return;
  }
  const encoding = beginsWith(0xff, 0xfe) ? 'utf-16le' : beginsWith(0xfe, 0xff) ? 'utf-16be' : unmarkedUtf16(head);
  if (/^\s*(\[\s*\{\s*"|\{\r?\n\s*")/.test(new TextDecoder(encoding).decode(head))) {
    yield { body: file.slice(), readBytes: file.size, isJson: true };
    return;
  }
  const firstLine = new TextDecoder(encoding).decode(await read(0, firstLineBytesMax));
  const endsLinesWithCr = !firstLine.includes('\n') && firstLine.indexOf('\r') !== firstLine.lastIndexOf('\r');
  const decoder = encoding && new TextDecoder(encoding);
  let rest = new Uint8Array();
  for (let at = beginsWith(0xef, 0xbb, 0xbf) ? 3 : 0; at < file.size; at += pieceBytes) {
    const isLast = at + pieceBytes >= file.size;
    const raw = await read(at, at + pieceBytes);
    const more = decoder ? new TextEncoder().encode(decoder.decode(raw, { stream: !isLast })) : raw;
    const bytes = new Uint8Array(rest.length + more.length);
    bytes.set(rest);
    bytes.set(endsLinesWithCr ? more.map((byte) => (byte === carriageReturn ? lineFeed : byte)) : more, rest.length);
    const end = isLast ? bytes.length : endOfPiece(bytes);
    rest = bytes.slice(end);
    if (rest.length > lineBytesMax) throw new Error('A line is longer than 64 MiB. Is this a text file?');
    if (end > 0) yield { body: new Blob([withoutCrlf(bytes, end)]), readBytes: Math.min(file.size, at + pieceBytes) };
  }
}

/** A line without a time takes the one before it in its request, so the next piece begins with a time if one is near. */
function endOfPiece(bytes: Uint8Array): number {
  const end = bytes.lastIndexOf(lineFeed) + 1;
  const start = Math.max(0, end - headBytes);
  const tail = new TextDecoder('latin1').decode(bytes.subarray(start, end));
  const last = [...tail.matchAll(/\n\S.{0,60}\d:\d\d:\d\d/g)].at(-1);
  return last === undefined ? end : start + last.index + 1;
}

/** Logs are mostly ASCII, of which every other byte is zero in UTF-16. */
function unmarkedUtf16(head: Uint8Array): string | undefined {
  const zerosAt = (parity: number): number => head.filter((byte, at) => byte === 0 && at % 2 === parity).length;
  const [even, odd] = [zerosAt(0), zerosAt(1)];
  if (Math.abs(even - odd) <= head.length / 3) return undefined;
  return odd > even ? 'utf-16le' : 'utf-16be';
}

/** In place. */
function withoutCrlf(bytes: Uint8Array<ArrayBuffer>, end: number): Uint8Array<ArrayBuffer> {
  let length = 0;
  for (let at = 0; at < end; at += 1)
    if (bytes[at] !== carriageReturn || bytes[at + 1] !== lineFeed) bytes[length++] = bytes[at] as number;
  return bytes.subarray(0, length);
}
