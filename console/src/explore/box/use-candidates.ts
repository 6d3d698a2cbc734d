/** The names and values that completion chooses from. A request that fails only leaves fewer of them. */
import { Store } from '../../lib/store.js';
import { useLoad } from '../../lib/use-load.js';
import { fieldsOf, labelsOf, levelField, levels, logqlName, sampled, type Hit, type Sampled } from '../hits.js';
import { backgroundJob } from '../progress/jobs.js';
import { loadHits, loadLabelNames, loadTopValues, type Run } from '../queries.js';
import type { View } from '../view.js';

const sampleSize = 300;
const valuesMax = 1000;

/** The hits on the page have the search's rare fields, and the newest records have those that it leaves out. */
export const shownHits = new Store<readonly Hit[]>([]);

async function loadFields(run: Run, signal: AbortSignal): Promise<Sampled[]> {
  const newest = await loadHits(run, sampleSize, backgroundJob(signal));
  const hits = [...shownHits.value.slice(0, sampleSize), ...newest.hits];
  return sampled(hits.map((hit) => [...labelsOf(hit), ...fieldsOf(hit)]));
}

/**
 * Answers the values of `name`, or without it the names, the most frequent first.
 *
 * @param isWanted nothing is requested until the user types
 */
export function useCandidates(view: View, name: string | undefined, isWanted: boolean): string[] {
  const run = {
    view: { ...view, text: '', filters: [], isOldestFirst: false, allowsPartial: true },
    nowMs: Date.now(),
  };
  const scope = [isWanted, view.topic, view.from, view.to];
  const useList = <Item>(load: (signal: AbortSignal) => Promise<Item[]>, input?: string): Item[] =>
    useLoad(async (signal) => (isWanted ? load(signal) : []), [scope, input], { retries: false }).data ?? [];
  const fields = useList((signal) => loadFields(run, signal));
  const labels = useList((signal) => loadLabelNames(run, signal));
  const names = [...fields.map((field) => field.name), ...labels].filter((each) => each !== levelField);
  const known = name && logqlName(name);
  // Only a label is counted. For a field, a key press would have the node parse every line of the time range.
  const label = labels.find((each) => each === known);
  const counts = useList(
    async (signal) =>
      label === undefined ? [] : (await loadTopValues(run, { name: label }, valuesMax, signal)).counts,
    label,
  );
  if (name === undefined) return ['level', ...names];
  if (name === 'level') return levels;
  // The sample's values are there at once, and keep their places when the others come.
  const ofSample = [...(fields.find((field) => field.name === known)?.counts ?? [])].sort((a, b) => b[1] - a[1]);
  return [...ofSample, ...counts].map(([value]) => value);
}
