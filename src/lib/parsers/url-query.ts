/** Finds the end of a URL's query in a line of any layout. */
import { hasAt } from './common/fields.js';

/** A comma or a semicolon may also end a field of the line, so it belongs to the query only if a parameter follows. */
const surelyOfQuery = /[\w$%&*+\-./:=[\]~]/;
const isOfQuery = Uint8Array.from({ length: 256 }, (_, byte) => Number(surelyOfQuery.test(String.fromCharCode(byte))));
/** Go writes `&` like this in JSON. */
const escapedAmpersand = Buffer.from('\\u0026');

/**
 * Where the parameters end, as in `/logs?level=error`; `start` if there are none.
 *
 * @param start behind the question mark
 */
export function endOfQuery(bytes: Buffer, start: number, end: number): number {
  let queryEnd = start;
  let hasValue = false;
  let brackets = 0;
  for (let at = start; at < end; at += 1) {
    const byte = bytes[at] as number;
    // The caller begins anew at the next question mark, so no byte is walked here twice.
    if (byte <= 0x20 || byte === 0x22 || byte === 0x3f) break;
    if (byte === 0x5b) brackets += 1;
    // This bracket closes a field of the line.
    else if (byte === 0x5d && --brackets < 0) break;
    const isAmpersand = byte === 0x26 || (byte === 0x5c && hasAt(bytes, at, end, escapedAmpersand));
    if (!isAmpersand && (at > queryEnd || isOfQuery[byte] === 0)) continue;
    queryEnd = at + 1;
    hasValue ||= byte === 0x3d;
  }
  return hasValue ? queryEnd : start;
}
