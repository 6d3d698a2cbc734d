/** Finds the end of a URL's query in a line of any layout. */
import { hasAt } from './common/fields.js';

const tableOf = (characters: RegExp): Uint8Array =>
  Uint8Array.from({ length: 256 }, (_, byte) => Number(characters.test(String.fromCharCode(byte))));

/** A comma or a semicolon may also end a field of the line, so it belongs to the query only if a parameter follows. */
const isOfQuery = tableOf(/[\w$%&*+\-./:=[\]~]/);
/** A terminal's `?[31m` and a logger's `?:` for an unknown file begin no query. */
const beginsQuery = tableOf(/[\w$%&]/);
const isOfPath = tableOf(/[\w!$%&*+,\-./:;=@~\x80-\xff]/);
/** Go writes `&` like this in JSON. */
const escapedAmpersand = Buffer.from('\\u0026');
/** HTML and XML write `&` as `&amp;`. */
const restOfEntity = Buffer.from('amp;');

/**
 * Returns where the parameters end, as in `/logs?level=error` and `/login?error`; `start` if there are none.
 *
 * @param lineStart where the search for the URL's path stops
 * @param start the offset after the question mark
 */
export function endOfQuery(bytes: Buffer, lineStart: number, start: number, end: number): number {
  let queryEnd = start;
  let hasValue = false;
  let brackets = 0;
  for (let at = start; at < end; at += 1) {
    const byte = bytes[at] as number;
    // The caller restarts at the next question mark, so no byte is walked here twice.
    if (byte <= 0x20 || byte === 0x22 || byte === 0x3f) break;
    if (byte === 0x5b) brackets += 1;
    // This bracket closes a field of the line.
    else if (byte === 0x5d && --brackets < 0) break;
    const isAmpersand = byte === 0x26 || (byte === 0x5c && hasAt(bytes, at, end, escapedAmpersand));
    if (!isAmpersand && (at > queryEnd || isOfQuery[byte] === 0)) continue;
    if (isAmpersand) {
      if (byte === 0x5c) at += escapedAmpersand.length - 1;
      if (hasAt(bytes, at + 1, end, restOfEntity)) at += restOfEntity.length;
    }
    queryEnd = at + 1;
    hasValue ||= byte === 0x3d;
  }
  return hasValue || (beginsQuery[bytes[start] as number] === 1 && endsPath(bytes, lineStart, start - 1))
    ? queryEnd
    : start;
}

function endsPath(bytes: Buffer, lineStart: number, questionMark: number): boolean {
  for (let at = questionMark - 1; at >= lineStart && isOfPath[bytes[at] as number] === 1; at -= 1) {
    if (bytes[at] === 0x2f) return true;
  }
  return false;
}
