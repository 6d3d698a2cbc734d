/**
 * Implements `| json`, `| json name="a.b[0]"` and `| unpack`. `json` keeps the fields that precede a syntax error, as
 * in a truncated line.
 */
import { JsonFields } from '../../../lib/parsers/json-fields.js';
import { JsonError, JsonScanner } from '../../../lib/parsers/common/json-scanner.js';
import { invalidQuery } from '../common/errors.js';
import { isLokiMode } from '../common/modes.js';
import { labelName } from '../common/records.js';
import type { Extraction } from '../common/syntax.js';
import type { LineBytes } from './needle.js';
import { isKeyOf, nameOfKey, setLineRange, textStart, type BytesParser, type StageParser } from './parser.js';
import type { StageFailure, StagePosition } from './stage.js';

export const nestingMax = 200;
export const notAnObject: StageFailure = { error: 'JSONParserErr', details: 'the line is not a JSON object' };
/** The details become a label of series, so they say nothing that differs from line to line. */
export const invalidJson: StageFailure = { error: 'JSONParserErr', details: 'the line is not valid JSON' };
/** Unlike other failures, this one does not fail a metric query, which uses the fields that were read. */
export const partlyRead: StageFailure = { error: 'JSONParserErr', details: 'the line is not valid JSON to its end' };

interface Leniency {
  readonly allowsArray?: boolean;
  /** Text may follow the object. */
  readonly allowsRest?: boolean;
}

/** Calls `read` with the scanner at the start of the line. */
function scan(scanner: JsonScanner, line: LineBytes, read: () => void, leniency?: Leniency): StageFailure | undefined {
  const { bytes, end } = line;
  scanner.reset(bytes, textStart(line), end);
  // Plain text is recognized by its first character, because an exception costs more than parsing a line of JSON.
  const first = scanner.isAtEnd() ? 0 : bytes[scanner.position];
  if (first !== 0x7b && !(leniency?.allowsArray === true && first === 0x5b)) return notAnObject;
  try {
    read();
    if (leniency?.allowsRest !== true) scanner.finish();
    return undefined;
  } catch (error) {
    if (!(error instanceof JsonError)) throw error;
    return error.kind === 'limit' ? { error: 'JSONParserErr', details: error.message } : invalidJson;
  }
}

export interface JsonParser extends BytesParser {
  /** Returns the text of a field that is an array, for which `value` gives nothing. */
  array(index: number): string;
  isArray(index: number): boolean;
  isEmptyString(index: number): boolean;
}

/** Extracts all strings, numbers and booleans outside arrays, under their keys joined by `_`. */
export function jsonParser({ text }: Pick<StagePosition, 'text'>): JsonParser {
  const leniency = { allowsRest: isLokiMode(text) };
  const fields = new JsonFields(nestingMax);
  const readFields = (): void => fields.read();
  let count = 0;
  const isSkipped = (index: number): boolean => {
    const bytes = fields.valueBytes(index);
    const start = fields.valueStart(index);
    const isString = bytes !== fields.scanner.input || bytes[start - 1] === 0x22;
    return !isString && (bytes[start] === 0x5b || bytes[start] === 0x7b || fields.isNull(index));
  };
  return {
    canFail: true,
    read(line) {
      const failure = scan(fields.scanner, line, readFields, leniency);
      count = failure === undefined || failure === invalidJson ? fields.count : 0;
      if (failure !== invalidJson || count === 0) return failure;
      // A number at the very end may have lost digits.
      if (fields.valueBytes(count - 1) === line.bytes && fields.valueEnd(count - 1) === line.end) count -= 1;
      return count === 0 ? failure : partlyRead;
    },
    count: () => count,
    name: (index) => nameOfKey(fields.keyBytes(index), fields.keyStart(index), fields.keyEnd(index)),
    key: (index) => fields.keyText(index),
    hasName: (index, name) => isKeyOf(name, fields.keyBytes(index), fields.keyStart(index), fields.keyEnd(index)),
    value: (index) => (isSkipped(index) ? '' : fields.valueText(index)),
    array: (index) => fields.valueText(index),
    isArray: (index) => fields.valueBytes(index)[fields.valueStart(index)] === 0x5b && isSkipped(index),
    isEmptyString: (index) => fields.valueStart(index) === fields.valueEnd(index),
    showKey: (index, into) => setLineRange(into, fields.keyBytes(index), fields.keyStart(index), fields.keyEnd(index)),
    showValue(index, into) {
      const start = fields.valueStart(index);
      setLineRange(into, fields.valueBytes(index), start, isSkipped(index) ? start : fields.valueEnd(index));
    },
  };
}

/** A node of the trie of a stage's path expressions. */
interface PathNode {
  /** The indexes of the extractions whose path ends at this node. */
  readonly targets: number[];
  readonly keys: { readonly key: Buffer; readonly node: PathNode }[];
  readonly items: Map<number, PathNode>;
}

/** An extracted array or object keeps its original JSON text. */
export function jsonExtractor(extractions: readonly Extraction[], place: StagePosition): StageParser {
  const names = extractions.map(({ name }) => name);
  const root = pathTree(extractions.map(({ expression }) => parsePath(expression, place)));
  const scanner = new JsonScanner(nestingMax);
  const values = names.map(() => '');
  const leniency = { allowsArray: root.items.size > 0, allowsRest: isLokiMode(place.text) };
  let lineEnd = 0;

  function visit(node: PathNode | undefined): void {
    if (node === undefined) return void scanner.readValue();
    const kind = scanner.peek();
    const start = scanner.position;
    if (kind === 'object') for (scanner.enterObject(); scanner.nextKey();) visit(childAtKey(node, scanner));
    else if (kind === 'array') {
      scanner.enterArray();
      for (let index = 0; scanner.nextItem(); index += 1) visit(node.items.get(index));
    } else scanner.readValue();
    // A number at the very end may have lost digits.
    if (kind === 'null' || (kind === 'number' && scanner.position === lineEnd)) return;
    let text: string | undefined;
    for (const target of node.targets)
      values[target] ||= text ??=
        kind === 'string' ? scanner.text() : scanner.input.toString('utf8', start, scanner.position);
  }

  const visitRoot = (): void => visit(root);
  return {
    names,
    canFail: true,
    read(line) {
      values.fill('');
      lineEnd = line.end;
      const failure = scan(scanner, line, visitRoot, leniency);
      if (failure === invalidJson && values.some((value) => value !== '')) return partlyRead;
      if (failure !== undefined) values.fill('');
      return failure;
    },
    count: () => names.length,
    name: (index) => names[index] as string,
    hasName: (index, name) => names[index] === name,
    value: (index) => values[index] as string,
  };
}

function childAtKey(node: PathNode, { bytes, start, end }: JsonScanner): PathNode | undefined {
  for (const child of node.keys) {
    if (child.key.length !== end - start) continue;
    let at = start;
    while (at < end && bytes[at] === child.key[at - start]) at += 1;
    if (at === end) return child.node;
  }
  return undefined;
}

function pathTree(paths: readonly (readonly (string | number)[])[]): PathNode {
  const newNode = (): PathNode => ({ targets: [], keys: [], items: new Map() });
  const root = newNode();
  for (const [target, path] of paths.entries()) {
    let node = root;
    for (const step of path) {
      const key = Buffer.from(String(step));
      const old = typeof step === 'number' ? node.items.get(step) : node.keys.find((it) => it.key.equals(key))?.node;
      const child = old ?? newNode();
      if (typeof step === 'number') node.items.set(step, child);
      else if (old === undefined) node.keys.push({ key, node: child });
      node = child;
    }
    node.targets.push(target);
  }
  return root;
}

/** Parses a path such as `a.b[0]["c d"]`. */
export function parsePath(expression: string, { text, position }: StagePosition): (string | number)[] {
  const step = /(?:^|(?!^)\.)([^\s.[\]"]+)|\[ *(?:(\d+)|"((?:[^"\\]|\\.)*)") *\]/y;
  const path: (string | number)[] = [];
  do {
    const [whole, field, index, quoted] = step.exec(expression) ?? [];
    if (whole === undefined) {
      const problem = `The JSON expression \`${expression}\` is invalid. Write fields and indexes as in a.b[0]["c d"].`;
      throw invalidQuery(text, position, problem);
    }
    path.push(field ?? quoted?.replaceAll(/\\(["\\])/g, '$1') ?? Number(index));
  } while (step.lastIndex < expression.length);
  return path;
}

/** Undoes Promtail's `pack`: `_entry` becomes the line, and the other strings labels. Without `_entry` nothing changes. */
export function unpackParser(): StageParser {
  const scanner = new JsonScanner(nestingMax);
  let fields: (readonly [key: string, value: string])[] = [];
  let entry: LineBytes | undefined;

  function readObject(): void {
    for (scanner.enterObject(); scanner.nextKey();) {
      const key = scanner.text();
      if (scanner.readValue() !== 'string') continue;
      if (key !== '_entry') fields.push([key, scanner.text()]);
      else if (entry === undefined) {
        const bytes = Buffer.from(scanner.bytes.subarray(scanner.start, scanner.end));
        entry = { bytes, start: 0, end: bytes.length };
      }
    }
  }

  return {
    canFail: true,
    read(line) {
      fields = [];
      entry = undefined;
      const failure = scan(scanner, line, readObject);
      if (failure !== undefined) entry = undefined;
      return failure;
    },
    count: () => (entry === undefined ? 0 : fields.length),
    name: (index) => labelName(fields[index]?.[0] ?? ''),
    key: (index) => fields[index]?.[0] ?? '',
    value: (index) => fields[index]?.[1] ?? '',
    newLine: () => entry,
  };
}
