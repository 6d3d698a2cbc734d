/** Implements `| logfmt`, for lines such as `key=value key="quoted value" key`. */
import { indexOfByte } from '../../../lib/parsers/common/fields.js';
import { LogfmtPairs } from '../../../lib/parsers/common/logfmt.js';
import { labelName } from '../common/records.js';
import type { Stage } from '../common/syntax.js';
import { lineOf } from './needle.js';
import { isKeyOf, nameOfKey, setLineRange, textStart, type BytesParser, type StageParser } from './parser.js';

const quote = 0x22;
const backslash = 0x5c;

/** A malformed pair is skipped; a strict parser ends the line there with a failure. */
export function logfmtPairsParser(isStrict: boolean, keepsEmpty = false): BytesParser {
  const pairs = new LogfmtPairs(isStrict ? 'strict' : 'skipping', keepsEmpty);
  return {
    canFail: isStrict,
    read(line) {
      const details = pairs.read(line.bytes, textStart(line), line.end);
      return isStrict && details !== undefined ? { error: 'LogfmtParserErr', details } : undefined;
    },
    count: () => pairs.count,
    name: (index) => nameOfKey(pairs.bytes, pairs.keyStart(index), pairs.keyEnd(index)),
    key: (index) => pairs.bytes.toString('utf8', pairs.keyStart(index), pairs.keyEnd(index)),
    hasName: (index, name) => isKeyOf(name, pairs.bytes, pairs.keyStart(index), pairs.keyEnd(index)),
    value: (index) => pairs.value(index),
    showKey: (index, into) => setLineRange(into, pairs.bytes, pairs.keyStart(index), pairs.keyEnd(index)),
    showValue(index, into) {
      const { bytes } = pairs;
      const start = pairs.keyEnd(index) + 1;
      const end = pairs.valueEnd(index);
      if (bytes[start] !== quote) setLineRange(into, bytes, start, end);
      else if (indexOfByte(bytes, backslash, start, end) < 0) setLineRange(into, bytes, start + 1, end - 1);
      else Object.assign(into, lineOf(pairs.value(index)));
    },
  };
}

/** `--keep-empty` changes nothing, because an empty value is the same as none. */
export function logfmtParser({ extractions, isStrict }: Stage & { readonly type: 'logfmt' }): StageParser {
  const pairs = logfmtPairsParser(isStrict);
  if (extractions.length === 0) return pairs;
  const names = extractions.map(({ name }) => name);
  const keys = extractions.map(({ expression }) => labelName(expression));
  return {
    names,
    canFail: isStrict,
    read: (line) => pairs.read(line),
    count: () => names.length,
    name: (index) => names[index] as string,
    hasName: (index, name) => names[index] === name,
    value(index) {
      for (let pair = 0, count = pairs.count(); pair < count; pair += 1)
        if (pairs.hasName(pair, keys[index] as string)) return pairs.value(pair);
      return '';
    },
  };
}
