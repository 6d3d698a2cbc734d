/** Finds one field in a line or among a record's attributes, without making strings or reading the other fields. */
import { JsonScanner } from '../../../lib/parsers/common/json-scanner.js';
import { shapeFieldsStart } from '../../../lib/records/parts.js';
import { visitAttributes } from '../../../lib/records/reader.js';
import { jsonParser, nestingMax } from '../pipeline/json.js';
import { logfmtPairsParser } from '../pipeline/logfmt.js';
import type { LineBytes } from '../pipeline/needle.js';
import { isKeyOf, nameCharacters, setLineRange, textStart } from '../pipeline/parser.js';
import type { BytesParser, MutableLine } from '../pipeline/parser.js';

/** Returns the first non-empty value of the name, which is valid until the next call. */
export type FieldFinder = (source: LineBytes, name: string) => LineBytes | undefined;

const found: MutableLine = { bytes: Buffer.alloc(0), start: 0, end: 0 };
const scanner = new JsonScanner(nestingMax);
const json = jsonParser({ text: '' });
const logfmt = logfmtPairsParser(false);

function findParsed(parser: BytesParser, line: LineBytes, name: string): LineBytes | undefined {
  parser.read(line);
  for (let index = 0, count = parser.count(); index < count; index += 1) {
    if (!parser.hasName(index, name)) continue;
    parser.showValue(index, found);
    if (found.start < found.end) return found;
  }
  return undefined;
}

export const findInLogfmt: FieldFinder = (line, name) => findParsed(logfmt, line, name);

/** The line must be a valid JSON object. It is read only up to the field, and its keys are not flattened. */
export const findInJson: FieldFinder = (line, name) => {
  scanner.reset(line.bytes, textStart(line), line.end);
  // A name that begins with `_` may stem from a key that is one character shorter.
  const outcome = name.startsWith('_') ? 'unclear' : findInObject(name, 0);
  return outcome === 'unclear' ? findParsed(json, line, name) : outcome === 'found' ? found : undefined;
};

/** @param from the length of the name's beginning that the enclosing keys have given */
function findInObject(name: string, from: number): 'found' | 'absent' | 'unclear' {
  for (scanner.enterObject(); scanner.nextKey();) {
    const { bytes, start, end } = scanner;
    let at = start;
    let place = from;
    for (; at < end; at += 1, place += 1) {
      const byte = bytes[at] as number;
      if (byte >= 0x80) return 'unclear';
      if (place === name.length || nameCharacters[byte] !== name.charCodeAt(place)) break;
    }
    if (at === end && place < name.length && name.charCodeAt(place) === 0x5f && scanner.peek() === 'object') {
      const outcome = findInObject(name, place + 1);
      if (outcome !== 'absent') return outcome;
      continue;
    }
    const kind = scanner.peek();
    if (kind === 'object' || kind === 'array') {
      scanner.position = endOfCompound(scanner.input, scanner.position);
      continue;
    }
    scanner.readValue();
    if (at < end || place < name.length || scanner.start === scanner.end || kind === 'null') continue;
    setLineRange(found, scanner.bytes, scanner.start, scanner.end);
    return 'found';
  }
  return 'absent';
}

/** Returns the offset after a valid object or array. Counting brackets is several times as fast as checking it again. */
function endOfCompound(bytes: Buffer, start: number): number {
  let at = start;
  for (let depth = 0; at < bytes.length;) {
    const byte = bytes[at++] as number;
    if (byte === 0x22) {
      for (let next = bytes[at++]; next !== 0x22 && next !== undefined; next = bytes[at++]) if (next === 0x5c) at += 1;
    } else if ((byte | 0x20) === 0x7b) depth += 1;
    else if ((byte | 0x20) === 0x7d && --depth === 0) break;
  }
  return at;
}

const attributeVisitor = {
  name: '',
  attribute(bytes: Buffer, keyStart: number, keyEnd: number, valueStart: number, valueEnd: number): void {
    if (found.start === found.end && isKeyOf(this.name, bytes, keyStart, keyEnd))
      setLineRange(found, bytes, valueStart, valueEnd);
  },
};

/** The source is a record's shape. The finder ignores that an attribute is renamed if a label has its name. */
export const findInShape: FieldFinder = ({ bytes, start, end }, name) => {
  found.start = found.end = 0;
  attributeVisitor.name = name;
  visitAttributes(bytes, shapeFieldsStart(bytes, start), end, attributeVisitor);
  return found.start < found.end ? found : undefined;
};
