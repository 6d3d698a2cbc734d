/** All that Explore shows is decided by the URL. docs/reference/http-api.md lists its parameters. */
import { hrefOf, navigate, useRoute } from '../lib/router.js';
import { logqlName } from './hits.js';
import { filterText, nameText, parseFilter, parseSentName, toggled, type Filter, type Search } from './logql.js';
import { isValidRange, type TimeRange } from './time-range.js';

export interface View extends Search, TimeRange {
  readonly tab: 'logs' | 'patterns' | 'sql';
  /** Empty: all that the token may read. */
  readonly topic: string;
  readonly isOldestFirst: boolean;
  readonly live: 'off' | 'on' | 'paused';
  readonly allowsPartial: boolean;
  /** The one whose details are open, as `topic#shard:seq`; or empty. */
  readonly record: string;
  readonly showsContext: boolean;
  readonly sql: string;
  /** The time whose patterns are compared with those before it, as two ISO times with `/` between; or empty. */
  readonly spike: string;
  /** The fields that the list shows before the line. */
  readonly columns: readonly string[];
  readonly wraps: boolean;
  /** The field that is drawn in place of the histogram; or empty. */
  readonly graph: string;
  /** The field whose top values are open; or empty. */
  readonly top: string;
}

const defaultRange = { from: '1h', to: '' };

export const useView = (): View => viewOf(useRoute().params);

export function viewOf(params: URLSearchParams): View {
  const names = (name: string): string[] => [
    ...new Set(
      params
        .getAll(name)
        .filter(Boolean)
        .map((each) => parseSentName(each) ?? logqlName(each)),
    ),
  ];
  const text = (name: string): string => params.get(name) ?? '';
  const asked = { from: text('from'), to: text('to') };
  const range = isValidRange(asked) ? asked : defaultRange;
  const isOldestFirst = text('order') === 'oldest';
  const [live, tab] = [text('live'), text('tab')];
  return {
    tab: tab === 'sql' || tab === 'patterns' ? tab : 'logs',
    topic: text('topic'),
    text: text('q'),
    filters: params.getAll('where').flatMap((filter) => parseFilter(filter) ?? []),
    ...range,
    isOldestFirst,
    // New records have no place in a range that has ended, or above the oldest.
    live: (live === 'on' || live === 'paused') && range.to === '' && !isOldestFirst ? live : 'off',
    allowsPartial: params.has('partial'),
    record: text('record'),
    showsContext: params.has('context'),
    sql: text('sql'),
    spike: text('spike'),
    columns: names('column'),
    wraps: params.has('wrap'),
    graph: names('graph')[0] ?? '',
    top: names('top')[0] ?? '',
  };
}

/** What the URL asks for and the view leaves out, each as a sentence. */
export function useLinkProblems(): string[] {
  const { params } = useRoute();
  const range = { from: params.get('from') ?? '', to: params.get('to') ?? '' };
  const problems = params
    .getAll('where')
    .filter((filter) => parseFilter(filter) === undefined)
    .map((filter) => `The link's filter "${filter}" is left out. Write NAME=VALUE or NAME!=VALUE.`);
  if ((range.from !== '' || range.to !== '') && !isValidRange(range)) {
    problems.push(
      "The link's time range is not valid, so this is the last hour. Give from=15m, or from and to as times such as 2026-01-31T12:00:00Z.",
    );
  }
  return problems;
}

export function hrefOfView(view: View): string {
  return hrefOf(['explore'], {
    tab: view.tab === 'logs' ? undefined : view.tab,
    topic: view.topic,
    q: view.text,
    where: view.filters.map(filterText),
    from: view.from === defaultRange.from ? undefined : view.from,
    to: view.to,
    order: view.isOldestFirst ? 'oldest' : undefined,
    live: view.live === 'off' ? undefined : view.live,
    partial: view.allowsPartial ? 1 : undefined,
    record: view.record,
    context: view.showsContext ? 1 : undefined,
    sql: view.sql,
    spike: view.tab === 'patterns' ? view.spike : undefined,
    column: view.columns.map(nameText),
    wrap: view.wraps ? 1 : undefined,
    graph: nameText(view.graph),
    top: nameText(view.top),
  });
}

/** Another search: Back returns from it. */
export function search(view: View, change: Partial<View>): void {
  navigate(hrefOfView({ ...view, record: '', showsContext: false, spike: '', top: '', ...change }));
}

/** Another look at the same search, which leaves no entry in the history. */
export function adjust(view: View, change: Partial<View>): void {
  navigate(hrefOfView({ ...view, ...change }), { replace: true });
}

export function toggleFilter(view: View, filter: Filter): void {
  search(view, { filters: toggled(view.filters, filter) });
}

export function toggleColumn(view: View, name: string): void {
  const others = view.columns.filter((each) => each !== name);
  adjust(view, { columns: others.length < view.columns.length ? others : [...others, name] });
}
