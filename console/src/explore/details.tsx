/** One record: its line, labels and fields; and the lines around it in its source. */
import type { JSX } from 'preact';
import { useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';
import { formatTime } from '../lib/format.js';
import { useKeys } from '../lib/keys.js';
import { useLoad } from '../lib/use-load.js';
import { Button, Dialog } from '../ui/controls.js';
import { Badge } from '../ui/layout.js';
import { Await, Empty, ErrorNotice, Notice, Spinner } from '../ui/states.js';
import { Text } from '../ui/text.js';
import { FieldTools } from './fields/field-tools.js';
import { TraceLinks } from './fields/trace-links.js';
import { traceIdOf } from './fields/values.js';
import { HitCells, needsDate } from './hit-list.js';
import {
  emptyFieldsOf,
  labelsOf,
  levelOf,
  placeOf,
  shownFieldsOf,
  shownLabelsOf,
  timeMsOf,
  withKeys,
  type FieldValue,
  type Hit,
} from './hits.js';
import { RowLine, WholeLine } from './lines/line.js';
import { itemsOf } from './lines/pairs.js';
import { isArrayName, isEmptyName, sentName } from './logql.js';
import { loadContext, loadStoredPairs, type Context } from './queries.js';
import { adjust, toggleFilter, type View } from './view.js';

/** An array with more items takes one row, and not one for each. */
const itemRowsMax = 10;
const contextStep = 50;
const contextMax = 1000;

const moreThan = (lines: number): number => Math.min(contextMax, lines + contextStep);

interface DetailsProps {
  readonly view: View;
  /** Undefined when the record of a link is not among the loaded ones. */
  readonly hit: Hit | undefined;
  readonly mark: RegExp | undefined;
}

export function Details({ view, hit, mark }: DetailsProps): JSX.Element {
  const close = (): void => {
    adjust(view, { record: '', showsContext: false });
    document.querySelector<HTMLElement>('.hits')?.focus({ preventScroll: true });
  };
  const showContext = (): void => adjust(view, { showsContext: true });
  useKeys({ Escape: close, c: showContext });
  return (
    <aside class="details" aria-label="Record">
      <header class="row">
        <h2 class="grow">Record</h2>
        <Button small onClick={showContext}>
          Show context
        </Button>
        <Button kind="quiet" small icon="close" label="Close the record" onClick={close} />
      </header>
      <div key={view.record} class="stack">
        {hit === undefined ? <Fetched view={view} mark={mark} /> : <Body view={view} hit={hit} mark={mark} />}
      </div>
      {view.showsContext && (
        <Dialog wide title="Context" onClose={() => adjust(view, { showsContext: false })}>
          <ContextLines key={view.record} place={view.record} mark={mark} />
        </Dialog>
      )}
    </aside>
  );
}

function Fetched({ view, mark }: Omit<DetailsProps, 'hit'>): JSX.Element {
  const loaded = useLoad((signal) => loadContext(view.record, 0, 0, signal), [view.record]);
  return (
    <Await loaded={loaded}>
      {({ hits: [hit] }) =>
        hit === undefined ? <Empty title="There is no such record" /> : <Body {...{ view, hit, mark }} />
      }
    </Await>
  );
}

function Body({ view, hit, mark }: DetailsProps & { readonly hit: Hit }): JSX.Element {
  const fields = useMemo(() => shownFieldsOf(hit), [hit]);
  // If the record cannot be read, its labels and attributes keep the names of LogQL.
  const stored = useLoad((signal) => loadStoredPairs(hit, signal), [placeOf(hit)], { retries: false }).data ?? [];
  const listed = [...withKeys(fields, stored), ...emptyFieldsOf(hit, stored)];
  const traceId = traceIdOf([...fields, ...labelsOf(hit)]);
  const level = levelOf(hit);
  const tone = ['fatal', 'critical', 'error'].includes(level) ? 'bad' : level === 'warn' ? 'warn' : 'neutral';
  return (
    <>
      <div class="row wrap">
        <time class="mono" dateTime={hit.time} title={hit.time}>
          {formatTime(timeMsOf(hit), { withMs: true })}
        </time>
        {level !== 'unknown' && (
          <Badge tone={tone}>
            <Text value={level} max={20} />
          </Badge>
        )}
        <span class="grow" />
        <code class="faint ellipsis" title="Topic, shard and position">
          {placeOf(hit)}
        </code>
      </div>
      <WholeLine hit={hit} mark={mark} />
      {hit.line === undefined && (
        <Notice tone="info">Some bytes of this line are not UTF-8. A download preserves them.</Notice>
      )}
      {traceId !== undefined && <TraceLinks view={view} id={traceId} timeMs={timeMsOf(hit)} />}
      <Values title="Labels" view={view} values={withKeys(shownLabelsOf(hit), stored)} />
      {listed.length > 0 && <Values title="Fields" view={view} values={listed} />}
    </>
  );
}

interface ValuesProps {
  readonly title: string;
  readonly view: View;
  readonly values: readonly FieldValue[];
}

function Values({ title, view, values }: ValuesProps): JSX.Element {
  const rows = values.flatMap(({ key, ...field }) => {
    const items = isArrayName(field.name) ? itemsOf(field.value) : [];
    const shown = items.length > 0 && items.length <= itemRowsMax ? items : [field.value];
    return shown.map((value) => ({
      field: { ...field, value },
      name: key ?? sentName(field.name),
      whole: field.value,
    }));
  });
  return (
    <section>
      <h3>{title}</h3>
      <dl class="values">
        {rows.map(({ field, name, whole }, at) => (
          <div key={at}>
            <dt>
              <Text value={name} max={100} />
            </dt>
            <dd class="mono">{field.value === '' ? <span class="faint">""</span> : <Text value={field.value} />}</dd>
            <dd class="actions">
              {!isEmptyName(field.name) && <FieldTools view={view} name={field.name} title={name} values={[whole]} />}
              {[false, true].map((isExcluded) => (
                <Button
                  key={isExcluded}
                  kind="quiet"
                  small
                  icon={isExcluded ? 'minus' : 'plus'}
                  label={`${isExcluded ? 'Exclude' : 'Only'} this ${name}`}
                  onClick={() => toggleFilter(view, { ...field, isExcluded })}
                />
              ))}
            </dd>
          </div>
        ))}
      </dl>
    </section>
  );
}

function ContextLines({ place, mark }: { readonly place: string; readonly mark: RegExp | undefined }): JSX.Element {
  const [[before, after], setCounts] = useState([contextStep / 2, contextStep / 2] as [number, number]);
  const { data, error, reload } = useLoad(
    (signal) => loadContext(place, before, after, signal),
    [place, before, after],
  );
  // The lines stay while more are loaded.
  const last = useRef<Context | undefined>(undefined);
  const context = (last.current = data ?? last.current);
  const current = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => void current.current?.scrollIntoView({ block: 'center' }), [context === undefined]);
  if (context === undefined) return error === undefined ? <Spinner /> : <ErrorNotice error={error} onRetry={reload} />;
  const { hits, truncated } = context;
  if (hits.length === 0) return <Notice tone="warn">This line has been erased.</Notice>;
  const hasDate = needsDate(hits);
  const at = hits.findIndex((hit) => placeOf(hit) === place);
  const edge = (found: number, asked: number, word: string, counts: [number, number]): JSX.Element => (
    <div class="list-end">
      {data === undefined ? (
        <Spinner />
      ) : found < asked ? (
        `No ${word} lines${truncated ? ' were found' : ''}`
      ) : asked >= contextMax ? (
        'For more, use logboom search -C'
      ) : (
        <Button small onClick={() => setCounts(counts)}>{`Show ${word} lines`}</Button>
      )}
    </div>
  );
  return (
    <>
      <div class="row wrap muted">
        All lines of this source, in the order in which they were stored:
        {Object.entries(hits[at]?.labels ?? {}).map(([name, value]) => (
          <Badge key={name}>
            <Text value={`${name}=${value}`} max={40} />
          </Badge>
        ))}
      </div>
      {error !== undefined && <ErrorNotice error={error} onRetry={reload} />}
      {truncated && (
        <Notice tone="warn">Lines may be missing at the ends: they are further away than query.contextBytes.</Notice>
      )}
      <div class="context" tabIndex={0}>
        {edge(at, before, 'earlier', [moreThan(before), after])}
        {hits.map((hit, index) => (
          <div key={hit.seq} ref={index === at ? current : null} class="hit" aria-current={index === at || undefined}>
            <HitCells hit={hit} hasDate={hasDate} />
            <RowLine hit={hit} mark={mark} wraps />
          </div>
        ))}
        {edge(hits.length - 1 - at, after, 'later', [before, moreThan(after)])}
      </div>
    </>
  );
}
