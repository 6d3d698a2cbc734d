/** A view as files have it. The server validates requests with the same reader, so whatever it stores can be exported. */
import { isLogboomError, LogboomError } from '../../lib/base/errors.js';
import { validateStreamName } from '../../lib/base/stream-name.js';
import type { Panel, SavedView } from '../../lib/proto/generated/logboom/v1/dashboards.js';
import { ConfigField, FieldError } from '../../server/pipelines/field.js';

export const viewLimits = {
  views: 1000,
  viewsOfOwner: 250,
  viewsOfRequest: 100,
  panels: 24,
  nameLength: 100,
  descriptionLength: 500,
  /** A view of this size fits an append whatever limits.batchBytes is. */
  viewBytes: 32 * 1024,
  versions: 20,
  /** All earlier versions of a view share this, because the leader keeps them in memory. */
  versionsBytes: 64 * 1024,
} as const;

export type ViewName = Pick<SavedView, 'kind' | 'name'>;
type CheckQuery = (field: ConfigField) => void;
type Fields<Keys extends readonly string[]> = Partial<Record<Keys[number], ConfigField>>;

const viewKeys = ['name', 'description', 'from', 'to', 'locked', 'version'] as const;
const searchKeys = ['show', 'topic', 'query', 'where', 'columns', 'graph', 'oldest_first'] as const;
const defaultWidths = { count: 1, chart: 2, list: 4 } as const;
const ofDashboard = 'all panels have the time range of their dashboard';
const panelHints = {
  name: 'write "title"',
  type: 'write "show"',
  expr: 'write "query"',
  from: ofDashboard,
  to: ofDashboard,
};

export const describeView = ({ kind, name }: ViewName): string =>
  `${kind} ${JSON.stringify(name.slice(0, viewLimits.nameLength))}`;

/** Names that look the same are the same. */
export const normalName = (name: string): string => name.normalize().replaceAll(/\s+/g, ' ').trim();

/** @throws LogboomError VIEW_INVALID */
export function requireKind(kind: string): void {
  if (kind !== 'dashboard' && kind !== 'search')
    throw new LogboomError('VIEW_INVALID', 'the kind of a view must be "dashboard" or "search"');
}

/** Returns the view with its defaults. @throws LogboomError VIEW_INVALID */
export function validView(view: SavedView): SavedView {
  requireKind(view.kind);
  const invalid = (problem: string): LogboomError =>
    new LogboomError('VIEW_INVALID', `${describeView(view)}: ${problem}`);
  if (view.panels.some(({ hidden }) => hidden)) throw invalid('it has a panel that was hidden from its reader');
  if (view.kind === 'search' && view.panels.length !== 1) throw invalid('a saved search has exactly one panel');
  try {
    return readView(view.kind, new ConfigField(writtenView(view)));
  } catch (error) {
    throw error instanceof FieldError ? invalid(error.message) : error;
  }
}

export function writtenView({ kind, name, description, from, to, locked, version, panels }: SavedView): object {
  const written = panels.map(({ title, show, width, topic, query, where, columns, graph, oldestFirst }) =>
    withoutEmpty({ title, show, width, topic, query, where, columns, graph, oldest_first: oldestFirst }),
  );
  const content = kind === 'search' ? written[0] : { panels: written };
  return withoutEmpty({ name, description, from, to, locked, version, ...content });
}

const withoutEmpty = (map: Readonly<Record<string, unknown>>): object =>
  Object.fromEntries(Object.entries(map).filter(([, value]) => (Array.isArray(value) ? value.length > 0 : value)));

/**
 * @param checkQuery refuses a query with a mistake. The server has none, because it compiles nothing on its main thread.
 * @throws FieldError
 */
export function readView(kind: string, field: ConfigField, checkQuery?: CheckQuery): SavedView {
  const fields = field.givenFields([...viewKeys, ...(kind === 'search' ? searchKeys : (['panels'] as const))], {
    title: 'write "name"',
  });
  const view = {
    kind,
    name: readName(fields.name ?? field.refuse(`a ${kind} needs a "name"`)),
    description: fields.description?.text({ lengthMax: viewLimits.descriptionLength }).trim() ?? '',
    ...readRange(fields),
    locked: fields.locked?.flag() ?? false,
    panels:
      kind === 'search'
        ? [
            {
              title: '',
              show: fields.show?.word(['list', 'patterns']) ?? 'list',
              width: 0,
              ...readSearch(fields, checkQuery),
            },
          ]
        : readPanels(fields.panels ?? field.with([]), checkQuery),
  };
  if (Buffer.byteLength(JSON.stringify(view)) > viewLimits.viewBytes)
    field.refuse(`is larger than ${viewLimits.viewBytes / 1024} KiB (a fixed limit); shorten its queries, or split it`);
  return { ...view, version: fields.version?.line() ?? '' };
}

function readName(field: ConfigField): string {
  const name = field.with(normalName(field.text()));
  name.text({ lengthMax: viewLimits.nameLength });
  return name.line();
}

function readRange({ from, to }: Fields<typeof viewKeys>): Pick<SavedView, 'from' | 'to'> {
  if (to === undefined) {
    const text = from?.text().trim() ?? '1h';
    if (!/^(all|[1-9]\d{0,4}[smhd])$/.test(text))
      from?.refuseValue('is not a time range; write 15m, 6h, 7d or all, or give times as "from" and "to"');
    return { from: text, to: '' };
  }
  const range = { from: readTime(from ?? to.refuse('needs a time under "from" too')), to: readTime(to) };
  return range.from < range.to ? range : to.refuseValue('is not after "from"');
}

/** The zone is required, because viewers are in different ones. */
function readTime(field: ConfigField): string {
  const text = field.text().trim();
  const [, day = ''] = /^(\d{4}-\d\d-\d\d)[T ]\d\d:\d\d(?::\d\d(?:\.\d+)?)? ?(?:Z|[+-]\d\d:?\d\d)$/i.exec(text) ?? [];
  // Date takes February 30 for a day in March.
  if (Number.isNaN(Date.parse(text)) || new Date(day).getUTCDate() !== Number(day.slice(8)))
    field.refuseValue('is not a time with a zone, such as 2026-01-31T12:00:00Z; a range that ends now has no "to"');
  return new Date(text).toISOString();
}

function readPanels(list: ConfigField, checkQuery?: CheckQuery): Panel[] {
  const items = list.items();
  if (items.length === 0) list.refuse('a dashboard needs at least one panel under "panels"');
  if (items.length > viewLimits.panels)
    list.refuse(`a dashboard has at most ${viewLimits.panels} panels (a fixed limit); begin another dashboard`);
  const titles = new Set<string>();
  return items.map((item) => {
    const fields = item.givenFields(['title', 'width', ...searchKeys], panelHints);
    const title = readName(fields.title ?? item.refuse('a panel needs a "title"'));
    if (titles.has(title)) fields.title?.refuseValue('is the title of another panel too; rename one');
    titles.add(title);
    const show = fields.show?.word(['chart', 'count', 'list']) ?? 'chart';
    return { title, show, width: fields.width?.count(1, 4) ?? defaultWidths[show], ...readSearch(fields, checkQuery) };
  });
}

function readSearch(
  fields: Fields<typeof searchKeys>,
  checkQuery?: CheckQuery,
): Omit<Panel, 'title' | 'show' | 'width'> {
  if (fields.query !== undefined) checkQuery?.(fields.query);
  return {
    topic: fields.topic === undefined ? '' : readTopic(fields.topic),
    query: fields.query?.text().trim() ?? '',
    where: (fields.where?.items() ?? []).map(readFilter),
    columns: (fields.columns?.items() ?? []).map(readColumn),
    graph: fields.graph?.line().trim() ?? '',
    oldestFirst: fields.oldest_first?.flag() ?? false,
    hidden: false,
  };
}

function readTopic(field: ConfigField): string {
  const topic = field.line().trim();
  try {
    validateStreamName(topic);
  } catch (error) {
    if (!isLogboomError(error)) throw error;
    field.refuseValue('is not the name of one topic; leave "topic" out to search all');
  }
  return topic;
}

/** A sender's name is in quotes, with the escapes that the console reads. */
const filterStart = /^((field\.|label\.)?[a-zA-Z_]\w*|field\."([^"\\\p{Cc}]|\\["\\bfnrt]|\\u[\da-f]{4})*")!?=/u;

function readFilter(field: ConfigField): string {
  const text = field.text();
  return filterStart.test(text)
    ? text
    : field.refuseValue('is neither NAME=VALUE nor NAME!=VALUE; other conditions belong in "query"');
}

function readColumn(field: ConfigField): string {
  const name = field.line().trim();
  return name.includes(',') ? field.refuseValue('has a comma; write a list, as in [host, status]') : name;
}
