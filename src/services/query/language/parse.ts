/** Parses a search. NOT binds most tightly, then AND or a space, then OR. */
import { sixthFeatureLevel } from '../../../lib/base/feature-level.js';
import { invalidQuery } from '../common/errors.js';
import { joined, not, textOf, type SearchTree, type WrittenField } from './terms.js';
import { searchTokensOf, unpairedParenthesis, type SearchToken, type Span } from './tokens.js';

/** One of the conditions that a hit must all meet. */
export interface Term extends Span {
  readonly tree: SearchTree;
  /** This is set if the term is one test of a field. */
  readonly field?: WrittenField | undefined;
}

const limits = { characters: 32 * 1024, depth: 16 };

/** @throws LogboomError QUERY_INVALID */
export function parseSearch(text: string, nodeLevel = sixthFeatureLevel): Term[] {
  if (text.length > limits.characters)
    throw invalidQuery(text, 0, `The search is longer than ${limits.characters} characters. Shorten it.`);
  if (['', '*'].includes(text.trim())) return [];
  const selector = /^\s*\{\s*[\w.]+=[\w.*/-]+(?:, *[\w.]+=[\w.*/-]+)*\s*\}(?=\s|$)/.exec(text)?.[0];
  if (selector === undefined) return new Parser(text, searchTokensOf(text, nodeLevel)).terms();
  // `{service=checkout}` is either a selector without its quotes, or part of a line.
  const { tree } = merged('and', parseSearch(selector.replaceAll(/[{,}]/g, ' ').replaceAll('=', '==')));
  const span = { start: selector.indexOf('{'), end: selector.length };
  const first = { kind: 'term', ...span, tree: joined('or', [tree, textOf(selector.trim())]) } as const;
  return new Parser(text, [first, ...searchTokensOf(text, nodeLevel).filter(({ start }) => start >= span.end)]).terms();
}

const merged = (type: 'and' | 'or', terms: readonly Term[]): Term => ({
  start: terms[0]?.start ?? 0,
  end: terms.at(-1)?.end ?? 0,
  tree: joined(
    type,
    terms.map(({ tree }) => tree),
  ),
});

class Parser {
  readonly #text: string;
  readonly #tokens: readonly SearchToken[];
  #at = 0;

  constructor(text: string, tokens: readonly SearchToken[]) {
    this.#text = text;
    this.#tokens = tokens;
  }

  terms(): Term[] {
    const terms = this.#alternatives(0);
    const rest = this.#tokens[this.#at];
    if (rest !== undefined) throw unpairedParenthesis(this.#text, rest.start);
    return terms;
  }

  #alternatives(depth: number): Term[] {
    const first = this.#sequence(depth);
    const all = [merged('and', first)];
    while (this.#take('OR')) all.push(merged('and', this.#sequence(depth)));
    return all.length === 1 ? first : [merged('or', all)];
  }

  #sequence(depth: number): Term[] {
    const terms = [this.#operand(depth)];
    while (this.#take('AND') ?? !['OR', ')', undefined].includes(this.#tokens[this.#at]?.kind))
      terms.push(this.#operand(depth));
    return terms;
  }

  #operand(depth: number): Term {
    const token = this.#take('term') ?? this.#take('NOT') ?? this.#take('(');
    if (token === undefined) throw this.#missingOperand();
    if (token.kind === 'term') return token;
    const { start } = token;
    if (depth === limits.depth)
      throw invalidQuery(this.#text, start, `The search is nested more than ${limits.depth} deep. Simplify it.`);
    if (token.kind === 'NOT') {
      const { tree, end } = this.#operand(depth + 1);
      return { start, end, tree: not(tree) };
    }
    const { tree } = merged('and', this.#alternatives(depth + 1));
    const close = this.#take(')');
    if (close === undefined) throw unpairedParenthesis(this.#text, token.end - 1);
    return { start, end: close.end, tree };
  }

  #missingOperand(): Error {
    const previous = this.#tokens[this.#at - 1];
    const next = this.#tokens[this.#at];
    const isAfter = previous !== undefined && (previous.kind !== '(' || next === undefined);
    const { start, end } = (isAfter ? previous : next) as SearchToken;
    const word = this.#text.slice(start, end);
    const problem = `${word} needs a term ${isAfter ? 'after' : 'before'} it. To search for the text, write "${word}".`;
    return invalidQuery(this.#text, start, problem);
  }

  #take(kind: SearchToken['kind']): SearchToken | undefined {
    return this.#tokens[this.#at]?.kind === kind ? this.#tokens[this.#at++] : undefined;
  }
}
