/** Finds mistyped topics, because an erasure that searches nothing would otherwise pass for done. */
import type { QueryParts } from '../../query/common/parts.js';
import { topicLabel } from '../../query/common/records.js';
import type { LogQuery } from '../../query/common/syntax.js';
import { formatQuery } from '../../query/logql/format.js';
import { planTask } from '../../query/shard/pool-tasks.js';

export interface SearchedTopics {
  /** The topics that the request names beside its query. */
  readonly named: readonly string[];
  readonly searched: readonly string[];
}

/** Returns the names and patterns, of the request or of the selector, that fit none of the searched topics. */
export async function missingTopicsOf(
  { workers }: Pick<QueryParts, 'workers'>,
  { selector }: LogQuery,
  { named, searched }: SearchedTopics,
  signal: AbortSignal,
): Promise<string[]> {
  const matchers = selector.filter(({ name }) => name === topicLabel);
  // A selector leaves topics out of the search, so the named ones may exist without being searched.
  const names =
    matchers.length === 0 ? named : matchers.filter(({ operator }) => operator === '=').map(({ value }) => value);
  const missing = new Set(names.filter((name) => !searched.includes(name)));
  for (const matcher of matchers.filter(({ operator }) => operator === '=~')) {
    // One name of a list may be mistyped while the others match. A list that the request narrows is meant to be wider.
    const isList = named.length === 0 && /^[\w.*+|-]+$/.test(matcher.value);
    for (const value of isList ? matcher.value.split('|') : [matcher.value]) {
      // A user's regular expression runs only in the query pool.
      const query = formatQuery({ type: 'log', selector: [{ ...matcher, value }], stages: [] });
      const { topics } = await workers.run(planTask, { query, topics: searched }, [], signal);
      if (topics.flat().length === 0) missing.add(value);
    }
  }
  return [...missing].filter((name) => name !== '');
}
