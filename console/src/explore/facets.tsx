/** The labels and fields of the hits, with the counts of their values. */
import type { JSX } from 'preact';
import { useMemo, useState } from 'preact/hooks';
import { formatCompact, formatCount } from '../lib/format.js';
import { useStore } from '../lib/store.js';
import { useLoad } from '../lib/use-load.js';
import { Button } from '../ui/controls.js';
import { Icon } from '../ui/icon.js';
import { ErrorNotice, Spinner } from '../ui/states.js';
import { Text, visible } from '../ui/text.js';
import { rankedValues, valueCountsOf, type ValueCount } from './counts/series.js';
import { useFacetCounts, type Counts } from './counts/use-counts.js';
import { FieldTools } from './fields/field-tools.js';
import {
  levelField,
  logqlName,
  sampled,
  sampleOf,
  shownFieldsOf,
  shownLabelsOf,
  titleOf,
  type Sampled,
} from './hits.js';
import { isArrayName, type Field } from './logql.js';
import { loadLabelNames } from './queries.js';
import { toggleFilter } from './view.js';

/** Names of fields are taken from so many hits. */
const sampleMax = 500;
const namesMax = 200;
const valuesAtFirst = 6;
/** Each open name adds to the node's work. */
const openAtFirst = 3;

/** What the user has opened or closed; it outlasts a search. */
const chosen = new Map<string, boolean>();

interface FacetsProps {
  readonly counts: Counts;
}

export function Facets({ counts }: FacetsProps): JSX.Element {
  const { view, results } = counts.search;
  const { hits, hasFirstHits } = results;
  // Not for every event of a live tail: the names would jump.
  const sample = useMemo(
    () => sampleOf(hits, sampleMax),
    [hasFirstHits, Math.ceil(Math.log2(Math.min(hits.length, sampleMax) + 1))],
  );
  // The errors of stages cannot be counted.
  const fields = useMemo(
    () =>
      sampled(sample.map(shownFieldsOf))
        .slice(0, namesMax)
        .filter(({ isInLine }) => isInLine),
    [sample],
  );
  const ofSample = useMemo(() => sampled(sample.map(shownLabelsOf)).slice(0, namesMax), [sample]);
  const names = useLoad((signal) => loadLabelNames(counts.search, signal), []).data ?? [];
  const rare = names.filter((name) => !ofSample.some((label) => logqlName(label.name) === name));
  const labels = [...ofSample, ...rare.slice(0, namesMax).map((name) => ({ name, counts: new Map(), hits: 0 }))].filter(
    ({ name }) => name !== levelField && (name !== 'topic' || view.topic === ''),
  );
  const rank = ({ name }: Field): number => (name === 'topic' ? 0 : name.startsWith('service') ? 1 : 2);
  labels.sort((a, b) => rank(a) - rank(b) || a.name.localeCompare(b.name));
  const facetOf = (field: Sampled, isOpen: boolean): JSX.Element => (
    <Facet key={field.name} {...{ counts, field }} isOpenAtFirst={isOpen} sampleSize={sample.length} />
  );
  return (
    <div class="facets">
      <h2>Labels</h2>
      {labels.map((label, at) => facetOf(label, at < openAtFirst))}
      {labels.length === 0 && <p class="faint">None in these records.</p>}
      <h2>Fields</h2>
      {fields.toSorted((a, b) => a.name.localeCompare(b.name)).map((field) => facetOf(field, false))}
      {fields.length === 0 && <p class="faint">Attributes, and the keys of JSON and logfmt lines, appear here.</p>}
    </div>
  );
}

interface FacetProps extends FacetsProps {
  readonly field: Sampled;
  readonly sampleSize: number;
}

function Facet({ isOpenAtFirst, ...props }: FacetProps & { readonly isOpenAtFirst: boolean }): JSX.Element {
  const { name, counts } = props.field;
  const title = visible(titleOf(props.field));
  const values = useMemo(() => [...counts.keys()].slice(0, 20), [counts]);
  const [choice, setChoice] = useState(chosen.get(name));
  const isOpen = choice ?? isOpenAtFirst;
  const toggle = (): void => {
    chosen.set(name, !isOpen);
    setChoice(!isOpen);
  };
  return (
    <section aria-label={title}>
      <div class="facet-head">
        <button class="facet-name" aria-expanded={isOpen} onClick={toggle}>
          <Icon name={isOpen ? 'down' : 'right'} />
          <span class="ellipsis">{title}</span>
          {isArrayName(name) && (
            <span class="faint" title="An array" aria-hidden="true">
              []
            </span>
          )}
        </button>
        <FieldTools view={props.counts.search.view} {...{ name, title, values }} />
      </div>
      {isOpen && <Values {...props} />}
    </section>
  );
}

function Values({ counts: all, field, sampleSize }: FacetProps): JSX.Element {
  const [shown, setShown] = useState(valuesAtFirst);
  const { view, jobs } = all.search;
  const { tally, error } = useFacetCounts(all, field);
  const jobStates = useStore(jobs.states);
  const isFinal = tally !== undefined && tally.pending === undefined;
  // An id has more values than a query may have series.
  const isSample = !isFinal && error?.reason === 'QUERY_LIMIT_EXCEEDED';
  const isPartial = isFinal ? tally.gaps.length > 0 : !isSample;
  const counts = useMemo(
    (): ValueCount[] | undefined =>
      isSample ? rankedValues(field.counts, field.name) : tally && valueCountsOf(tally.series, field.name),
    [tally, isSample],
  );
  if (counts === undefined) {
    const isStopped = jobStates.length > 0 && jobStates.every((job) => job.isStopped);
    const waiting = isStopped ? 'Not counted yet.' : <Spinner label="Counting" />;
    return <div class="facet-note">{error === undefined ? waiting : <ErrorNotice error={error} />}</div>;
  }
  const { name, isInLine } = field;
  const filterOf = (value: string): boolean | undefined =>
    view.filters.find((filter) => filter.name === name && filter.value === value)?.isExcluded;
  return (
    <ul>
      {counts.slice(0, shown).map(([value, count]) => (
        <li key={value} class={filterOf(value) === true ? 'facet-value excluded' : 'facet-value'}>
          <button
            aria-pressed={filterOf(value) === false}
            title={`${visible(value)}: ${isPartial ? 'at least ' : ''}${formatCount(count)}`}
            onClick={() => toggleFilter(view, { name, isInLine, value, isExcluded: false })}
          >
            <span class="share" style={{ width: `${(100 * count) / (counts[0]?.[1] ?? 1)}%` }} />
            <span class="grow ellipsis">
              <Text value={value} max={80} />
            </span>
            <span class="number faint">
              {count < 100_000 ? formatCount(count) : formatCompact(count)}
              {isPartial && '+'}
            </span>
          </button>
          <Button
            kind="quiet"
            small
            icon="minus"
            label={`Exclude ${visible(value, 40)}`}
            onClick={() => toggleFilter(view, { name, isInLine, value, isExcluded: true })}
          />
        </li>
      ))}
      {counts.length === 0 && <li class="facet-note">{isPartial ? 'None so far.' : 'No record here has it.'}</li>}
      {counts.length > shown && (
        <li class="facet-note">
          <button class="link" onClick={() => setShown(shown + 30)}>
            {formatCount(counts.length - shown)} more
          </button>
        </li>
      )}
      {isSample && (
        <li class="facet-note" title={error.message}>
          Too many to count. These counts cover the first {formatCount(sampleSize)} records.
        </li>
      )}
    </ul>
  );
}
