/** Tells LogQL from a search, and compiles the latter. */
import { isLogboomError, type LogboomError } from '../../../lib/base/errors.js';
import { sixthFeatureLevel } from '../../../lib/base/feature-level.js';
import type { OtherMeaning } from '../../../lib/proto/generated/logboom/v1/query.js';
import { invalidQuery } from '../common/errors.js';
import { rangeFunctions } from '../logql/words.js';
import { queryOf } from '../pipeline/query-cache.js';
import { pipelineOf } from '../scan/compiled.js';
import { parseSearch, type Term } from './parse.js';
import { phraseOf } from './quotes.js';
import { excerpt, findsText, joined, not, textOf, type SearchTree } from './terms.js';
import { toLogql, type Translation } from './to-logql.js';
import { searchTokensOf } from './tokens.js';

export interface CompiledText extends Translation {
  readonly mode: 'search' | 'logql' | 'metric';
  readonly otherMeanings: OtherMeaning[];
}

/** `{"a": 1}` and `{pid=5}` are not selectors: people paste such parts of lines. */
const selector = String.raw`\{\s*(\}|[\w.-]+\s*(=~|!~|!?=\s*["'“\x60]))`;
const bareStage = /^\|([=~>]?\s*((plain\s+)?(anywhere|everywhere|decoded)\s*)?["`]|\s*(json|logfmt)\b)/;
/** A text that begins in one of these ways is meant as LogQL, so its mistakes are reported. */
const logqlStarts = [
  bareStage,
  new RegExp(String.raw`^[\s(]*${selector}`),
  /^\{\s*[\w.-]+\s*!?=[^}]*\}\s*(\||![=~])/,
  /^\{\s*[\w.-]+\s*!=/,
  new RegExp(String.raw`^(?=[-+*/\d.\s(]*[a-z_]+(\s+(by|without))?\s*\()[^]*\(\s*${selector}`),
  new RegExp(String.raw`^[^"]*\b(${[...rangeFunctions].join('|')})\s*\(\s*\{`),
];

export const treeOf = (terms: readonly Term[]): SearchTree =>
  joined(
    'and',
    terms.map(({ tree }) => tree),
  );

/**
 * @param prefersLogql whether arithmetic such as `502` or `2026-01-31` is LogQL, and not text
 * @param nodeLevel the feature level of the oldest node that may have to answer
 * @throws LogboomError QUERY_INVALID, QUERY_NOT_SUPPORTED
 */
export function compileText(text: string, prefersLogql = false, nodeLevel = sixthFeatureLevel): CompiledText {
  const start = text.replace(/^(\s*#.*\n)*\s*/, '').slice(0, 2000);
  const prefix = bareStage.test(start) ? '{}' : '';
  const isMeant = logqlStarts.some((form) => form.test(start)) || (prefersLogql && start === '');
  if (isMeant || prefersLogql || /\{|vector\s*\(/i.test(text)) {
    try {
      const query = prefix + text;
      const mode = queryOf(query).type === 'log' ? 'logql' : 'metric';
      return { mode, query, words: [], fields: [], parsesLines: false, otherMeanings: [] };
    } catch (error) {
      if (!isLogboomError(error)) throw error;
      if (isMeant) throw prefix === '' ? error : withoutPrefix(error, text, prefix);
    }
  }
  const terms = parseSearch(text, nodeLevel);
  const translation = toLogql(treeOf(terms), nodeLevel);
  try {
    pipelineOf(translation.query);
  } catch (error) {
    if (!isLogboomError(error)) throw error;
    const problem = `The search exceeds a limit of LogQL, in which it runs. ${problemOf(error)}`;
    throw invalidQuery(text, 0, `${problem} If it is a pasted line, put it in quotes.`);
  }
  return { mode: 'search', ...translation, otherMeanings: otherMeaningsOf(text, terms, nodeLevel) };
}

const problemOf = ({ message }: LogboomError): string => message.slice(message.indexOf(': ') + 2);

function withoutPrefix(error: LogboomError, text: string, prefix: string): LogboomError {
  if (Number(error.facts['line']) !== 1) return error;
  const before = [...text].slice(0, Math.max(0, Number(error.facts['column']) - 1 - prefix.length));
  return invalidQuery(text, before.join('').length, problemOf(error));
}

/** Finds what else a search may mean: its syntax may be pasted text, and a text may be meant as an exclusion. */
function otherMeaningsOf(search: string, terms: readonly Term[], nodeLevel: number): OtherMeaning[] {
  return [asText(search, terms, nodeLevel), asExclusion(search, nodeLevel)].filter((each) => each !== undefined);
}

function asText(search: string, terms: readonly Term[], nodeLevel: number): OtherMeaning | undefined {
  // The quotes around the whole may be the user's, and those within it the line's.
  const text = search.trim().replace(/^"([^]+)"$/, '$1');
  const term = terms.find(({ tree }) => !findsText(tree, text));
  if (term === undefined) return undefined;
  const written = search.slice(term.start, term.end);
  const trees = terms.map(({ tree }) => tree);
  return {
    message: `${excerpt(written)} is read ${readingOf(term, written)}, so lines that have it as text may be missing.`,
    search: phraseOf(text),
    missedQuery: toLogql(joined('and', [textOf(text), not(joined('and', trees))]), nodeLevel).query,
  };
}

function readingOf({ tree, field }: Term, written: string): string {
  if (tree.type === 'text') return 'with its outer quotes';
  if (/^(?:-|NOT\b)/.test(written)) return 'as an exclusion';
  return field === undefined ? 'as syntax' : 'as a test of a field';
}

/** Lines often have `-1` and `NOT FOUND`, so those are text. */
function asExclusion(search: string, nodeLevel: number): OtherMeaning | undefined {
  for (const { kind, start, end } of searchTokensOf(search, nodeLevel)) {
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
