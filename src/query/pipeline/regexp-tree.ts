/** The syntax tree of a regular expression, as re2js parses it. Counted repetitions are written out. */
import { RE2Set } from 're2js';
import { assert } from '../../base/assert.js';

/** In the order of their numbers in re2js, whose version is pinned. */
const operators = [
  'nothing',
  'empty',
  'literal',
  'class',
  'any-but-newline',
  'any',
  'line-start',
  'line-end',
  'text-start',
  'text-end',
  'word-boundary',
  'no-word-boundary',
  'capture',
  'star',
  'plus',
  'optional',
  undefined,
  'sequence',
  'alternatives',
] as const;

export interface RegexpNode {
  readonly op: number;
  readonly flags: number;
  readonly subs: readonly RegexpNode[];
  /** The code points of a literal; the first and last of each range of a class. */
  readonly runes: ArrayLike<number>;
}

/** @throws RE2JSSyntaxException */
export function parseRegexp(source: string): RegexpNode {
  // A set gives the tree without compiling it, which for a short text can take hundreds of megabytes.
  const set = new RE2Set();
  set.add(source);
  return set.regexps[0] as RegexpNode;
}

export function operatorOf(node: RegexpNode): NonNullable<(typeof operators)[number]> {
  const operator = operators[node.op];
  assert(operator !== undefined, () => `re2js has an unknown operator ${node.op}`);
  return operator;
}

/** Of a literal. */
export function ignoresCase(node: RegexpNode): boolean {
  return (node.flags & 1) !== 0;
}

/** About how many instructions its program would have. Counting stops above `max`. */
export function sizeOf(tree: RegexpNode, max: number): number {
  const pending = [tree];
  let size = 0;
  for (let node = pending.pop(); node !== undefined && size <= max; node = pending.pop()) {
    size += operatorOf(node) === 'literal' ? node.runes.length : 1;
    for (const sub of node.subs) pending.push(sub);
  }
  return size;
}
