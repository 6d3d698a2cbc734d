/** Finds the patterns in a line on this side: to highlight them, and to tell matches among the lines of a context. */
import { regexpOf } from './patterns.js';
import type { Patterns } from './patterns.js';

/** From `start` up to, but without, `end`, in UTF-16 units. */
export type Span = readonly [start: number, end: number];

export interface Matcher {
  /** Whether the search selects this line. */
  selects(text: string): boolean;
  /** Ascending, and none is empty. */
  spans(text: string): Span[];
}

/** Each search for the next match may read the rest of the line. */
const spansMax = 200;

/** Undefined when the pattern is not valid: the server says why. */
export async function loadMatcher(patterns: Patterns): Promise<Matcher | undefined> {
  const { RE2JS, RE2JSException } = await import('re2js');
  const edges: { readonly name: string; readonly isStart: boolean }[] = [];
  const source = regexpOf(patterns, (alternatives) => {
    const name = `logboom_edge_${edges.length}`;
    edges.push({ name, isStart: alternatives.startsWith('^') });
    return `(?P<${name}>${alternatives})`;
  });
  let regexp: InstanceType<typeof RE2JS>;
  try {
    // Of `-e err -e error`, grep marks the longer one.
    regexp = RE2JS.compile(source, RE2JS.LONGEST_MATCH);
  } catch (error) {
    if (error instanceof RE2JSException) return undefined;
    throw error;
  }
  return {
    selects: (text) => regexp.matcher(text).find() !== (patterns.isInverted === true),
    spans(text) {
      const spans: Span[] = [];
      const matcher = regexp.matcher(text);
      for (let from = 0; from <= text.length && spans.length < spansMax && matcher.find(from);) {
        let [start, end] = [matcher.start(), matcher.end()];
        // The characters beside a word are no part of the match, and the one behind it may stand before the next word.
        for (const { name, isStart } of edges) {
          if (matcher.start(name) < 0) continue;
          if (isStart) start = Math.max(start, matcher.end(name));
          else end = Math.min(end, matcher.start(name));
        }
        if (start < end) spans.push([start, end]);
        from = end > from ? end : from + ((text.codePointAt(from) ?? 0) > 0xffff ? 2 : 1);
      }
      return spans;
    },
  };
}
