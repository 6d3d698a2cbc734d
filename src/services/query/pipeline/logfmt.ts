/** `| logfmt`: `key=value key="quoted value" key`. */
import { LogfmtPairs } from '../../../lib/parsers/common/logfmt.js';
import { labelName } from '../common/records.js';
import type { Stage } from '../common/syntax.js';
import type { Line } from './needle.js';
import type { Parser } from './parser.js';
import { isKeyOf, nameOfKey, textStart } from './parser.js';
import type { Failure } from './stage.js';

/**
 * A malformed pair is skipped; with `--strict` it ends the line with a failure. `--keep-empty` changes nothing, because an empty
 * value is the same as none.
 */
export function logfmtParser({ extractions, isStrict }: Stage & { readonly type: 'logfmt' }): Parser {
  const pairs = new LogfmtPairs(isStrict ? 'strict' : 'skipping');
  const hasName = (index: number, name: string): boolean =>
    isKeyOf(name, pairs.bytes, pairs.keyStart(index), pairs.keyEnd(index));
  const read = (line: Line): Failure | undefined => {
    const details = pairs.read(line.bytes, textStart(line), line.end);
    return isStrict && details !== undefined ? { error: 'LogfmtParserErr', details } : undefined;
  };
  const common = { canFail: isStrict, read };
  if (extractions.length === 0) {
    return {
      ...common,
      count: () => pairs.count,
      name: (index) => nameOfKey(pairs.bytes, pairs.keyStart(index), pairs.keyEnd(index)),
      hasName,
      value: (index) => pairs.value(index),
    };
  }
  const names = extractions.map(({ name }) => name);
  const keys = extractions.map(({ expression }) => labelName(expression));
  return {
    ...common,
    names,
    count: () => names.length,
    name: (index) => names[index] as string,
    hasName: (index, name) => names[index] === name,
    value(index) {
      for (let pair = 0; pair < pairs.count; pair += 1)
        if (hasName(pair, keys[index] as string)) return pairs.value(pair);
      return '';
    },
  };
}
