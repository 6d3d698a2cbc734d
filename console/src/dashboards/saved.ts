/** The requests for dashboards and saved searches. dashboards.proto explains the fields. */
import { compile } from '../explore/compile.js';
import { logQueryOf, nameText } from '../explore/logql.js';
import type { TimeRange } from '../explore/time-range.js';
import { viewOf, type View } from '../explore/view.js';
import { api, asApiError, backOff } from '../lib/api.js';
import { hrefOf, searchParamsOf } from '../lib/router.js';
import { linkedFilter, savedFilter } from './filters.js';

export interface Panel {
  readonly title: string;
  readonly show: string;
  readonly width: number;
  readonly topic: string;
  readonly query: string;
  readonly where: readonly string[];
  readonly columns: readonly string[];
  readonly graph: string;
  readonly oldest_first: boolean;
  readonly hidden?: boolean;
}

export interface SavedName {
  readonly kind: 'dashboard' | 'search';
  readonly name: string;
}

export interface Saved extends SavedName, TimeRange {
  readonly description: string;
  readonly locked: boolean;
  readonly panels: readonly Panel[];
  readonly version: string;
}

export interface Status {
  readonly view: Saved;
  readonly owner: string;
  readonly changed_by: string;
  readonly changed_unix_ms: number;
  readonly from_file: boolean;
  readonly may_change: boolean;
  readonly may_delete: boolean;
}

const attemptsMax = 6;

/** The server stores names and titles in this form. */
export const normalName = (name: string): string => name.normalize().replace(/\s+/g, ' ').trim();

export const hrefOfSaved = ({ kind, name }: SavedName): string =>
  kind === 'search' ? hrefOf(['dashboards'], { search: name }) : hrefOf(['dashboards', name]);

export const linkOf = (href: string): string => new URL(href, location.href).href;

/** Returns the topics that the selectors of a LogQL query name exactly. Strings are matched whole, so that no text in one counts. */
export function selectedTopics(logql: string): string[] {
  const tokens = logql.matchAll(/[{,]\s*topic\s*=\s*"([^"\\]+)"|"(?:[^"\\]|\\.)*"|`[^`]*`|#.*/g);
  return [...new Set([...tokens].flatMap(([, topic]) => topic ?? []))];
}

/** @throws ApiError QUERY_INVALID, so that no mistake is saved */
export async function panelOf(view: View, title: string, show: string, signal: AbortSignal): Promise<Panel> {
  const { text, filters, columns, graph, isOldestFirst } = view;
  const compiled = await compile(text, signal);
  // A leader of 0.4.0 lets the panel's topic alone decide who sees its query. A metric query may have further selectors, without a topic.
  const [named = ''] = compiled.mode === 'metric' ? [] : selectedTopics(logQueryOf(compiled, filters));
  const topic = view.topic || named;
  const where = filters.map(savedFilter);
  const fields = { columns: columns.map(nameText), graph: nameText(graph) };
  return { title, show, width: 0, topic, query: text, where, ...fields, oldest_first: isOldestFirst };
}

export function viewOfPanel(panel: Panel, { from, to }: TimeRange): View {
  const { topic, query: q, columns: column, graph, show: tab } = panel;
  const where = panel.where.map(linkedFilter);
  const view = viewOf(searchParamsOf({ topic, q, where, column, graph, tab, from, to }));
  return { ...view, isOldestFirst: panel.oldest_first };
}

/** A link may have times without a zone, which only this browser can interpret. */
export const storedRange = ({ from, to }: TimeRange): TimeRange =>
  to === '' ? { from, to } : { from: new Date(from).toISOString(), to: new Date(to).toISOString() };

export const listSaved = async (signal: AbortSignal): Promise<Status[]> =>
  (await api<{ views: Status[] }>('/v1/views', { signal })).views;

export const loadSaved = ({ kind, name }: SavedName, signal: AbortSignal): Promise<Status> =>
  api('/v1/view', { params: { kind, name }, signal });

export const deleteSaved = ({ kind, name, version }: Saved, signal: AbortSignal): Promise<void> =>
  api('/v1/view', { method: 'DELETE', params: { kind, name, version }, signal });

/**
 * Stores what `edit` makes of the newest version, and begins again if someone else saves in between.
 *
 * @param rangeIfNew allows creating it: `edit` then gets one with this range, and without panels and version
 */
export async function changeSaved(
  { kind, name }: SavedName,
  edit: (newest: Saved) => Saved,
  signal: AbortSignal,
  rangeIfNew?: TimeRange,
): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    const { view } = await loadSaved({ kind, name }, signal).catch((error: unknown) => {
      if (rangeIfNew === undefined || asApiError(error).reason !== 'VIEW_NOT_FOUND') throw error;
      return {
        view: { kind, name, description: '', locked: false, panels: [], version: '', ...storedRange(rangeIfNew) },
      };
    });
    try {
      await api('/v1/views', { json: { views: [edit(view)] }, signal });
      return;
    } catch (error) {
      if (attempt === attemptsMax || asApiError(error).reason !== 'VIEW_CONFLICT') throw error;
      await backOff(Math.random() * attempt, signal);
    }
  }
}

export function findPanel({ panels }: Saved, title: string): Panel {
  const panel = panels.find((each) => each.title === title);
  if (panel === undefined) throw new Error(`Someone has removed or renamed the panel "${title}" meanwhile.`);
  return panel;
}

export const withPanel = (saved: Saved, old: Panel, panel: Panel): Saved => ({
  ...saved,
  panels: saved.panels.map((each) => (each === old ? panel : each)),
});
