/** Implements `| regexp "(?P<name>...)"`. */
import { invalidQuery } from '../common/errors.js';
import { labelName } from '../common/records.js';
import { lineOf, Needle } from './needle.js';
import { setLineRange, type StageParser } from './parser.js';
import { CaptureFinder } from './regexp/captures.js';
import { compileRegexp, type CaptureGroups } from './regexp/regexp.js';
import type { StagePosition } from './stage.js';

export function regexpParser(expression: string, place: StagePosition): StageParser {
  const regexp = compileRegexp(expression, place);
  const named = [...regexp.groupNumbers].sort(([, a], [, b]) => a - b);
  if (named.length === 0)
    throw invalidQuery(place.text, place.position, 'The regexp parser needs a named group, such as (?P<status>\\d+).');
  const names = named.map(([name]) => labelName(name));
  const numbers = named.map(([, number]) => number);
  // One literal of this group is in every match. A search that ignores case would miss the letters beyond ASCII.
  const needles = regexp.required
    .find((group) => group.every(({ ignoresCase }) => !ignoresCase))
    ?.map((literal) => new Needle(literal));
  let finder: CaptureFinder | undefined;
  let source: Buffer = Buffer.alloc(0);
  /** The groups of a line that the finder has left to the engine. */
  let groups: CaptureGroups | undefined;
  let count = 0;
  const placeAt = (slot: number): number => Math.max(0, finder?.places[slot] ?? 0);
  return {
    names,
    canFail: false,
    required: regexp.required[0],
    read(line) {
      const { bytes, start, end } = line;
      const mayMatch = needles?.some((needle) => needle.find(bytes, start, end) >= 0) ?? true;
      const outcome = mayMatch ? (finder ??= new CaptureFinder(regexp.program, regexp.groupCount)).find(line) : 'none';
      source = bytes;
      groups = outcome === 'undecided' ? regexp.exec(bytes.toString('utf8', start, end)) : undefined;
      count = outcome === 'match' || groups !== undefined ? names.length : 0;
      return undefined;
    },
    count: () => count,
    name: (index) => names[index] as string,
    hasName: (index, name) => names[index] === name,
    value(index) {
      const number = numbers[index] as number;
      return groups?.[number] ?? source.toString('utf8', placeAt(2 * number), placeAt(2 * number + 1));
    },
    showValue(index, into) {
      const number = numbers[index] as number;
      if (groups === undefined) setLineRange(into, source, placeAt(2 * number), placeAt(2 * number + 1));
      else Object.assign(into, lineOf(groups[number] ?? ''));
    },
  };
}
