/** The controls above the hits. */
import type { JSX } from 'preact';
import { useLayoutEffect, useState } from 'preact/hooks';
import { KeepSearch } from '../dashboards/keep-search.js';
import { formatTime } from '../lib/format.js';
import { useKeys } from '../lib/keys.js';
import { Button, Dialog, Field, Tabs } from '../ui/controls.js';
import { Notice } from '../ui/states.js';
import { Text, visible } from '../ui/text.js';
import { AlertDialog } from './alert/alert-dialog.js';
import { remember } from './box/history.js';
import { QueryLine } from './box/query-line.js';
import { SearchBox } from './box/search-box.js';
import { shownName } from './hits.js';
import { filterText, isEmptyName, logQueryOf, type Compiled } from './logql.js';
import { nameOf, presets, rangeOf, spanAround, spanOf, zoomedOut, type TimeRange } from './time-range.js';
import { adjust, hrefOfView, search, toggleFilter, type View } from './view.js';

export function ViewTabs({ view }: { readonly view: View }): JSX.Element {
  const tabOf = (label: string, tab: View['tab']) => ({
    label,
    href: hrefOfView({ ...view, tab }),
    isCurrent: view.tab === tab,
  });
  return <Tabs label="Language" tabs={[tabOf('Logs', 'logs'), tabOf('Patterns', 'patterns'), tabOf('SQL', 'sql')]} />;
}

interface ToolbarProps {
  readonly view: View;
  readonly topics: readonly string[];
  readonly compiled: Compiled | undefined;
  /** Runs the same search anew. */
  readonly onRefresh: () => void;
}

export function Toolbar({ view, topics, compiled, onRefresh }: ToolbarProps): JSX.Element {
  const [text, setText] = useState(view.text);
  const [isAlerting, setAlerting] = useState(false);
  useLayoutEffect(() => setText(view.text), [view.text]);
  /** What is in the box counts, whichever control was used. */
  const submit = (change: Partial<View> = {}): void => {
    const searched = (change.text ?? text).trim();
    setText(searched);
    remember(searched);
    search(view, { ...change, text: searched });
    onRefresh();
  };
  const toggleLive = (): void => {
    if (view.live !== 'off') return adjust(view, { live: view.live === 'on' ? 'paused' : 'on' });
    submit({ live: 'on', isOldestFirst: false, ...(view.to !== '' && { from: '15m', to: '' }) });
  };
  const alertOn = (): void => {
    if (text.trim() !== view.text) submit();
    setAlerting(true);
  };
  const zoomOut = (): void => submit(zoomedOut(view, Date.now()));
  useKeys({ l: toggleLive, z: zoomOut });
  // Filters do not apply to a metric query.
  const filters = compiled?.mode === 'metric' ? [] : view.filters;
  return (
    <div class="toolbar" role="search">
      <ViewTabs view={view} />
      <select
        class="topic"
        aria-label="Topic"
        value={view.topic}
        onChange={(event) => submit({ topic: event.currentTarget.value })}
      >
        <option value="">All topics</option>
        {[...new Set([...topics, view.topic])].filter(Boolean).map((name) => (
          <option key={name} value={name}>
            {visible(name)}
          </option>
        ))}
      </select>
      <SearchBox view={view} text={text} onInput={setText} onSubmit={(typed) => submit({ text: typed })} />
      <div class="row range">
        <RangePicker view={view} onPick={submit} />
        <Button icon="zoomOut" label="Zoom out" disabled={view.from === 'all'} onClick={zoomOut} />
      </div>
      <Button kind="primary" onClick={() => submit()}>
        Search
      </Button>
      <div class="row live">
        <Button icon={view.live === 'on' ? 'pause' : 'play'} pressed={view.live === 'on'} onClick={toggleLive}>
          {{ off: 'Live', on: 'Pause', paused: 'Resume' }[view.live]}
        </Button>
        {view.live !== 'off' && (
          <Button icon="close" label="Stop the live tail" onClick={() => submit({ live: 'off' })} />
        )}
      </div>
      <Button icon="bell" label="Alert on this search" onClick={alertOn} />
      {isAlerting && <AlertDialog view={view} onClose={() => setAlerting(false)} />}
      {filters.length > 0 && (
        <ul class="chips" aria-label="Filters">
          {filters.map((filter) => (
            <li key={filterText(filter)} class={filter.isExcluded ? 'chip excluded' : 'chip'}>
              <span class="ellipsis">
                {shownName(filter.name)} {filter.isExcluded ? '≠' : '='}{' '}
                <strong>
                  <Text value={filter.value || '""'} max={60} />
                </strong>
              </span>
              <Button
                kind="quiet"
                small
                icon="close"
                label={`Remove the filter on ${isEmptyName(filter.name) ? shownName(filter.name) : filter.name}`}
                onClick={() => toggleFilter(view, filter)}
              />
            </li>
          ))}
        </ul>
      )}
      <QueryLine query={compiled && logQueryOf(compiled, filters).trim()} onSearch={(past) => submit({ text: past })}>
        <KeepSearch view={view} onOpen={() => text.trim() !== view.text && submit()} />
      </QueryLine>
    </div>
  );
}

export function RangePicker({
  view,
  onPick,
}: {
  readonly view: TimeRange;
  readonly onPick: (range: TimeRange) => void;
}): JSX.Element {
  const [isEditing, setEditing] = useState(false);
  const [isBackwards, setBackwards] = useState(false);
  const current = view.to === '' ? view.from : 'fixed';
  const span = spanOf(view, Date.now()) ?? spanAround(Date.now() - 3_600_000, Date.now());
  const apply = (event: SubmitEvent): void => {
    event.preventDefault();
    const form = new FormData(event.target as HTMLFormElement);
    const [fromMs = NaN, toMs = NaN] = ['from', 'to'].map((name) => new Date(form.get(name) as string).getTime());
    setBackwards(!(fromMs < toMs));
    if (!(fromMs < toMs)) return;
    setEditing(false);
    onPick(rangeOf({ fromMs, toMs }));
  };
  const input = (name: string, timeMs: number): JSX.Element => (
    <input
      name={name}
      type="datetime-local"
      step={1}
      max="2262-01-01T00:00"
      required
      defaultValue={formatTime(timeMs).replace(' ', 'T')}
    />
  );
  return (
    <>
      <select
        aria-label="Time range"
        value={current}
        onChange={({ currentTarget: select }) => {
          if (select.value !== 'custom') return onPick({ from: select.value, to: '' });
          select.value = current;
          setEditing(true);
        }}
      >
        {!presets.has(current) && <option value={current}>{nameOf(view)}</option>}
        {[...presets].map(([from, name]) => (
          <option key={from} value={from}>
            {name}
          </option>
        ))}
        <option value="custom">Custom range…</option>
      </select>
      {isEditing && (
        <Dialog title="Time range" onClose={() => setEditing(false)}>
          <form class="stack" onSubmit={apply}>
            <Field label="From">{input('from', span.fromMs)}</Field>
            <Field label="To">{input('to', span.toMs)}</Field>
            <p class="muted">Times are in your time zone, {Intl.DateTimeFormat().resolvedOptions().timeZone}.</p>
            {isBackwards && <Notice tone="bad">The end must come after the start.</Notice>}
            <Button kind="primary" type="submit">
              Apply
            </Button>
          </form>
        </Dialog>
      )}
    </>
  );
}
