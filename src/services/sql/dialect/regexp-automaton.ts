/** Runs a regular expression over all texts at once, to find one of which RE2 and PostgreSQL match different parts. */
import { isLazy, regexpNodesOf, type PostgresRegexp } from './regexp-tree.js';

/** A state without `takes` and `holds` is an unconditional transition. `next` is in order of preference. */
interface State {
  readonly id: number;
  readonly takes?: ((character: string) => boolean) | undefined;
  /** An assertion on the neighbouring characters, which are '' at the start and end of the text. */
  readonly holds?: ((before: string, after: string) => boolean) | undefined;
  readonly next: State[];
}

/** Short texts are tried first, and a difference that needs a long one is rare. */
const statesMax = 5000;
const stepsMax = 100_000;

const isWord = (character: string): boolean => /\w/.test(character);
const assertions: Readonly<Record<string, State['holds']>> = {
  '^': (before) => before === '',
  '\\A': (before) => before === '',
  $: (_, after) => after === '',
  '\\Z': (_, after) => after === '',
  '\\y': (before, after) => isWord(before) !== isWord(after),
  '\\Y': (before, after) => isWord(before) === isWord(after),
};

const classes: Readonly<Record<string, string>> = {
  '[:alpha:]': '\\p{L}',
  '[:alnum:]': '\\p{L}\\d',
  '[:lower:]': '\\p{Ll}',
  '[:upper:]': '\\p{Lu}',
  '[:digit:]': '\\d',
  '[:xdigit:]': '\\da-fA-F',
  '[:space:]': '\\s',
  '[:blank:]': ' \\t',
  '[:punct:]': '\\p{P}\\p{S}',
};

const escaped = (character: string): string => `\\u{${character.codePointAt(0)?.toString(16)}}`;

/**
 * Tests a character with a JavaScript regular expression. A class or escape that JavaScript lacks is treated as one
 * character.
 */
function testOf(text: string, ignoresCase: boolean): (character: string) => boolean {
  const part = (each: string): string =>
    classes[each] ?? (/^\\[dDsSwWnrtfv]$/.test(each) ? each : escaped(each.replace(/^\\/, '') || each));
  const inner = (): string => text.slice(1, -1).replace(/\\[^]|\[:\w+:\]|[[\]]/gu, part);
  const source = text === '.' ? '[^]' : /^\[./s.test(text) ? `[${inner()}]` : part(text);
  try {
    const pattern = new RegExp(source, ignoresCase ? 'iu' : 'u');
    return (character) => pattern.test(character);
  } catch {
    // RE2 reports the invalid pattern later.
    return () => false;
  }
}

/** Builds the states of a tree, and returns the first. Past `statesMax`, the rest of the tree matches nothing. */
function build(root: PostgresRegexp, end: State, tests: ReadonlyMap<string, (character: string) => boolean>): State {
  let count = end.id;
  const state = (next: State[], condition?: Pick<State, 'takes' | 'holds'>): State => ({
    id: ++count,
    next,
    ...condition,
  });
  const before = (next: State, node: PostgresRegexp): State => {
    if (count > statesMax) return state([]);
    if (node.type === 'group') return state(node.branches.map((branch) => branch.reduceRight(before, next)));
    if (node.type !== 'repeat') return state([next], { takes: tests.get(node.text), holds: assertions[node.text] });
    let first = next;
    for (let left = node.max === Infinity ? 1 : node.max - node.min; left > 0 && count <= statesMax; left--) {
      const choice = state([]);
      const again = before(node.max === Infinity ? choice : first, node.inner);
      choice.next.push(...(isLazy(node) ? [next, again] : [again, next]));
      first = choice;
    }
    for (let left = node.min; left > 0 && count <= statesMax; left--) first = before(first, node.inner);
    return first;
  };
  return before(end, root);
}

/** Returns the states that are reachable without consuming a character, in the order of RE2's preference. */
function reached(states: readonly State[], before: string, after: string): State[] {
  const seen = new Set<State>();
  const stack = states.toReversed();
  for (let state = stack.pop(); state !== undefined; state = stack.pop()) {
    if (seen.has(state)) continue;
    seen.add(state);
    if (state.takes === undefined && state.holds?.(before, after) !== false) stack.push(...state.next.toReversed());
  }
  return [...seen];
}

/** Returns one character of each class of characters that the expression does not distinguish. */
function alphabetOf(texts: readonly string[], tests: readonly ((character: string) => boolean)[]): string[] {
  const ascii = String.fromCharCode(...Array.from({ length: 127 }, (_, index) => index + 1));
  const characters = [...new Set(`${texts.join('')}${ascii}é€`)];
  const signature = (character: string): string => [isWord, ...tests].map((test) => Number(test(character))).join('');
  return [...new Map(characters.map((character) => [signature(character), character])).values()];
}

/** The active states after some text. `preferred` omits those that RE2 drops because it prefers a match. */
interface Place {
  readonly before: string;
  readonly all: readonly State[];
  readonly preferred: readonly State[];
  /** Whether RE2's match so far is not the wanted one. */
  readonly differs: boolean;
  readonly hasMatch: boolean;
}

/** Whether RE2's match always ends where the longest does, or the shortest. Both begin at the same place. */
export function findsMatch(root: PostgresRegexp, wanted: 'longest' | 'shortest', ignoresCase: boolean): boolean {
  const texts = [...new Set(regexpNodesOf(root).flatMap(({ type, text }) => (type === 'character' ? [text] : [])))];
  const tests = new Map(texts.map((text) => [text, testOf(text, ignoresCase)]));
  const alphabet = ['', ...alphabetOf(texts, [...tests.values()])];
  const end: State = { id: 0, next: [] };
  const start = [build(root, end, tests)];
  const places = ['', 'a', ' '].map((before): Place => ({
    before,
    all: start,
    preferred: start,
    differs: false,
    hasMatch: false,
  }));
  const seen = new Set<string>();
  let steps = 0;
  for (const place of places) {
    for (const after of alphabet) {
      const all = reached(place.all, place.before, after);
      const preferred = reached(place.preferred, place.before, after);
      const isMatch = all.includes(end);
      const at = preferred.indexOf(end);
      if (wanted === 'shortest' && place.hasMatch && at >= 0) return false;
      const differs = wanted === 'longest' && (isMatch ? at < 0 : place.differs);
      if (after === '' && differs) return false;
      if ((steps += all.length + 1) > stepsMax) return true;
      if (after === '') continue;
      const taking = (states: State[]): State[] => states.flatMap(({ takes, next }) => (takes?.(after) ? next : []));
      const next = {
        before: isWord(after) ? 'a' : ' ',
        all: taking(all),
        preferred: taking(at < 0 ? preferred : preferred.slice(0, at)),
        differs,
        hasMatch: wanted === 'shortest' && (place.hasMatch || isMatch),
      };
      const key = JSON.stringify(next, (_, value: Partial<State>) => value.id ?? value);
      if (!seen.has(key)) places.push(next);
      seen.add(key);
    }
  }
  return true;
}
