/** Implements `| regexp "(?P<name>...)"`. */
import { invalidQuery } from '../common/errors.js';
import { labelName } from '../common/records.js';
import type { StageParser } from './parser.js';
import type { CaptureGroups } from './regexp.js';
import { compileRegexp } from './regexp.js';
import type { StagePosition } from './stage.js';

export function regexpParser(expression: string, place: StagePosition): StageParser {
  const regexp = compileRegexp(expression, place);
  const named = [...regexp.groupNumbers].sort(([, a], [, b]) => a - b);
  if (named.length === 0)
    throw invalidQuery(place.text, place.position, 'The regexp parser needs a named group, such as (?P<status>\\d+).');
  const names = named.map(([name]) => labelName(name));
  const numbers = named.map(([, number]) => number);
  let groups: CaptureGroups | undefined;
  return {
    names,
    canFail: false,
    read({ bytes, start, end }) {
      groups = regexp.exec(bytes.toString('utf8', start, end));
      return undefined;
    },
    count: () => (groups === undefined ? 0 : names.length),
    name: (index) => names[index] as string,
    hasName: (index, name) => names[index] === name,
    value: (index) => groups?.[numbers[index] as number] ?? '',
  };
}
