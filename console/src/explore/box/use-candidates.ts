/** The names and values that completion chooses from. A request that fails only leaves fewer of them. */
import { useLoad } from '../../lib/use-load.js';
import { fieldsOf, labelsOf, levelField, levels, logqlName, sampled, type Sampled } from '../hits.js';
import { loadHits, loadLabelNames, loadTopValues, type Run } from '../queries.js';
import type { View } from '../view.js';

const sampleSize = 300;
const valuesMax = 1000;

/** The hits of the search have its rare fields, and the newest records have those that it leaves out. */
async function loadFields(run: Run, searched: string, signal: AbortSignal): Promise<Sampled[]> {
  const hitsOf = (text: string) =>
    loadHits({ ...run, view: { ...run.view, text } }, { limit: sampleSize }, signal).then(
      ({ hits }) => hits,
      () => [],
    );
  const hits = (await Promise.all([...new Set([searched, ''])].map(hitsOf))).flat();
  return sampled(hits.map((hit) => [...labelsOf(hit), ...fieldsOf(hit)]));
}

/**
 * Answers the values of `name`, or without it the names, the most frequent first.
 *
 * @param isWanted nothing is requested until the user types
 */
export function useCandidates(view: View, name: string | undefined, isWanted: boolean): string[] {
  const run = { view: { ...view, text: '', isOldestFirst: false, allowsPartial: true }, nowMs: Date.now() };
  const scope = [isWanted, view.topic, view.from, view.to, view.filters];
  const useList = <Item>(load: (signal: AbortSignal) => Promise<Item[]>, input?: string): Item[] =>
    useLoad(async (signal) => (isWanted ? load(signal) : []), [scope, input], { retries: false }).data ?? [];
  const fields = useList((signal) => loadFields(run, view.text, signal), view.text);
  const labels = useList((signal) => loadLabelNames(run, signal));
  const names = [...fields.map((field) => field.name), ...labels].filter((each) => each !== levelField);
  // Only a known name is counted, because `https:` looks like one too.
  const known = name === undefined || name === 'level' ? undefined : names.find((each) => each === logqlName(name));
  const counts = useList(
    async (signal) =>
      known === undefined
        ? []
        : loadTopValues(run, { name: known, isInLine: !labels.includes(known) }, valuesMax, signal),
    known,
  );
  if (name === undefined) return ['level', ...names];
  if (name === 'level') return levels;
  // The sample's values are there at once, and keep their places when the others come.
  const ofSample = [...(fields.find((field) => field.name === known)?.counts ?? [])].sort((a, b) => b[1] - a[1]);
  return [...ofSample, ...counts].map(([value]) => value);
}
