/** Chooses the other meanings of a search that its answer must name. */
import type { CompiledSearch, LogboomClient, QueryOptions } from '../../client/index.js';

type OtherMeaning = CompiledSearch['otherMeanings'][number];

/** Nobody has asked for these queries, so they are short. */
const deadlineMs = 1000;

/** Leaves out the meanings that are known to find no further record. */
export async function meaningsToName(
  client: LogboomClient,
  meanings: readonly OtherMeaning[],
  { startNanos, endNanos, allowPartial, stale, signal }: QueryOptions,
): Promise<OtherMeaning[]> {
  const options = { startNanos, endNanos, allowPartial, stale, signal, deadlineMs, limit: 1, reverse: true };
  const mayFindMore = ({ missedQuery }: OtherMeaning): Promise<boolean> =>
    missedQuery === ''
      ? Promise.resolve(true)
      : client.search.page(missedQuery, options).then(
          ({ hits }) => hits.length > 0,
          () => signal?.aborted !== true,
        );
  const verdicts = await Promise.all(meanings.map(mayFindMore));
  return meanings.filter((_, at) => verdicts[at]);
}

export const meaningText = ({ message, search }: OtherMeaning): string => `${message} For the other meaning: ${search}`;
