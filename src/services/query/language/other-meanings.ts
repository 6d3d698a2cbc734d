/** Finds what else a search may mean: its syntax may be pasted text, and a text may be meant as an exclusion. */
import type { OtherMeaning } from '../../../lib/proto/generated/logboom/v1/query.js';
import type { Term } from './parse.js';
import { phraseOf } from './quotes.js';
import { excerpt, findsText, joined, not, textOf } from './terms.js';
import { toLogql } from './to-logql.js';
import { searchTokensOf } from './tokens.js';

export function otherMeaningsOf(search: string, terms: readonly Term[], hasOlderNodes: boolean): OtherMeaning[] {
  return [asText(search, terms, hasOlderNodes), asExclusion(search, hasOlderNodes)].filter(
    (each) => each !== undefined,
  );
}

function asText(search: string, terms: readonly Term[], hasOlderNodes: boolean): OtherMeaning | undefined {
  // The quotes around the whole may be the user's, and those within it the line's.
  const text = search.trim().replace(/^"([^]+)"$/, '$1');
  const term = terms.find(({ tree }) => !findsText(tree, text));
  if (term === undefined) return undefined;
  const written = search.slice(term.start, term.end);
  const trees = terms.map(({ tree }) => tree);
  return {
    message: `${excerpt(written)} is read ${readingOf(term, written)}, so lines that have it as text may be missing.`,
    search: phraseOf(text),
    missedQuery: toLogql(joined('and', [textOf(text), not(joined('and', trees))]), hasOlderNodes).query,
  };
}

function readingOf({ tree, field }: Term, written: string): string {
  if (tree.type === 'text') return 'with its outer quotes';
  if (/^(?:-|NOT\b)/.test(written)) return 'as an exclusion';
  return field === undefined ? 'as syntax' : 'as a test of a field';
}

/** Lines often have `-1` and `NOT FOUND`, so those are text. */
function asExclusion(search: string, hasOlderNodes: boolean): OtherMeaning | undefined {
  for (const { kind, start, end } of searchTokensOf(search, hasOlderNodes)) {
    const [written, sign = ''] = /^(-(?![->])(?=\S*[\p{L}\d])|NOT )\S+/u.exec(search.slice(start, end + 20)) ?? [];
    if (kind !== 'term' || written === undefined) continue;
    return {
      message: `${excerpt(written)} is read as text, and excludes nothing.`,
      search: search.slice(0, start) + (sign === '-' ? 'NOT ' : '-') + search.slice(start + sign.length),
      missedQuery: '',
    };
  }
  return undefined;
}
