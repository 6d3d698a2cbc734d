/** Says how a search was read, if it has another meaning that may find more. */
import type { JSX } from 'preact';
import { useLoad } from '../../lib/use-load.js';
import { Notice } from '../../ui/states.js';
import { Text } from '../../ui/text.js';
import type { Compiled, OtherMeaning } from '../logql.js';
import { mayHaveHits } from '../queries.js';
import { hrefOfView, type View } from '../view.js';

export function OtherMeanings({ view, compiled }: { readonly view: View; readonly compiled: Compiled }): JSX.Element {
  const meanings = compiled.other_meanings ?? [];
  const { data: verdicts } = useLoad(
    (signal) => {
      const run = { view, nowMs: Date.now() };
      const mayFindMore = async ({ missed_query: query }: OtherMeaning): Promise<boolean> =>
        query === '' || mayHaveHits(run, { ...compiled, query, parses_lines: false }, signal).catch(() => true);
      return Promise.all(meanings.map(mayFindMore));
    },
    [],
    { retries: false },
  );
  return (
    <div class="problems">
      {meanings
        .filter((_, at) => verdicts?.[at])
        .map(({ message, search }) => (
          <Notice key={search} tone="info">
            <Text value={message} /> For the other meaning:{' '}
            <a class="mono" href={hrefOfView({ ...view, text: search })}>
              <Text value={search} max={300} />
            </a>
          </Notice>
        ))}
    </div>
  );
}
