/** The pure functions that decide who sees and changes the entries of `@dashboards`. */
import { LogboomError } from '../../lib/base/errors.js';
import * as messages from '../../lib/proto/generated/logboom/v1/dashboards.js';
import { watchedByAll, type OwnedItem, type TableEdits, type TableState } from '../../server/api/index.js';
import type { Caller } from '../../server/auth/authenticator.js';
import { mayWatch } from '../../server/auth/watching.js';
import type { TopicsOfPanel } from './panel-topics.js';
import {
  copyOf,
  currentViews,
  earlierKeyOf,
  earlierOf,
  keepVersion,
  keyOf,
  leftOf,
  type StoredView,
  type Views,
} from './versions.js';
import { describeView, requireKind, viewLimits, type ViewName } from './written.js';

export interface Viewer {
  readonly caller: Caller;
  readonly topicsOf: TopicsOfPanel;
}

const contentOf = (view: messages.SavedView): string => JSON.stringify({ ...view, version: '' });

const isAdmin = (caller: Caller): boolean => caller.mayOnCluster(['admin']);
const owns = (caller: Caller, { owner }: StoredView): boolean => isAdmin(caller) || caller.name === owner;
const isReader = (caller: Caller): boolean => isAdmin(caller) || caller.mayReadSome === true;

const searchOf = ({ topic, query, where }: messages.Panel): string => JSON.stringify([topic, query, where]);

/** A panel keeps its author until its search changes. The result is undefined if the view has no such panel. */
function authorOf({ view, authors, changedBy }: StoredView, panel: messages.Panel): string | undefined {
  const index = view.panels.findIndex((each) => each === panel || searchOf(each) === searchOf(panel));
  return index < 0 ? undefined : (authors?.[index] ?? changedBy);
}

/** A panel that names no topic watches only what its viewer may read. */
function seesPanel({ caller, topicsOf }: Viewer, stored: StoredView, panel: messages.Panel): boolean {
  const { topics, patterns } = topicsOf(panel);
  const author = patterns.length > 0 ? authorOf(stored, panel) : undefined;
  return isReader(caller) && mayWatch(caller, { topics, patterns, author });
}

const seesAll = (viewer: Viewer, stored: StoredView): boolean =>
  stored.view.panels.every((panel) => seesPanel(viewer, stored, panel));

const seesSome = (viewer: Viewer, stored: StoredView): boolean =>
  stored.view.panels.some((panel) => seesPanel(viewer, stored, panel));

const sees = (viewer: Viewer, stored: StoredView): boolean => owns(viewer.caller, stored) || seesSome(viewer, stored);

/** A change also reaches the view's authors, for whom a panel without a topic watches all that they may read. */
function missingRight(viewer: Viewer, stored: StoredView): string | undefined {
  if (!seesAll(viewer, stored)) return 'it searches a topic that the token may not read';
  const readsAllOf = (author: string): boolean => mayWatch(viewer.caller, { topics: [], isOpen: true, author });
  const isOpen = stored.view.panels.some((panel) => viewer.topicsOf(panel).isOpen);
  if (!isOpen || readsAllOf(stored.owner) || readsAllOf(stored.changedBy)) return undefined;
  return 'it searches all topics, and the token may not read all that its owner may';
}

function obstacleToChange(viewer: Viewer, stored: StoredView): string | undefined {
  const missing = missingRight(viewer, stored);
  if (missing !== undefined) return `${missing}; choose another name`;
  return stored.view.locked && !owns(viewer.caller, stored)
    ? `it is locked; make a copy, or ${askOwner(stored)}`
    : undefined;
}

const obstacleToDelete = (viewer: Viewer, stored: StoredView): string | undefined =>
  owns(viewer.caller, stored) ? missingRight(viewer, stored) : askOwner(stored);

const askOwner = ({ owner }: StoredView): string =>
  `ask ${owner === '' ? '' : `its owner, ${owner}, or `}an administrator of the cluster`;

function denied({ name: token = '' }: Caller, verb: string, view: ViewName, reason: string): LogboomError {
  const message = `token ${token} may not ${verb} ${describeView(view)}: ${reason}`;
  return new LogboomError('PERMISSION_DENIED', message, { facts: { token } });
}

function conflict(view: ViewName, stored: StoredView | undefined): LogboomError {
  const what =
    stored === undefined
      ? 'was deleted meanwhile'
      : `was saved by ${stored.changedBy || 'someone'} at ${new Date(stored.changedUnixMs).toISOString()}, and that version would be lost`;
  return new LogboomError('VIEW_CONFLICT', `${describeView(view)} ${what}`, {
    facts: { kind: view.kind, name: view.name },
  });
}

function statusOf(viewer: Viewer, stored: StoredView, panels: messages.Panel[]): messages.ViewStatus {
  const { view, owner, changedBy, changedUnixMs, fromFile } = stored;
  return {
    ...{ view: { ...view, panels }, owner, changedBy, changedUnixMs, fromFile },
    mayChange: obstacleToChange(viewer, stored) === undefined,
    mayDelete: obstacleToDelete(viewer, stored) === undefined,
  };
}

function find(views: Views, viewer: Viewer, name: ViewName): StoredView {
  requireKind(name.kind);
  const stored = views.get(keyOf(name));
  if (stored !== undefined && sees(viewer, stored)) return stored;
  const visible = viewer.caller.isUnlimited ? '' : ` that token ${viewer.caller.name} may see`;
  throw new LogboomError('VIEW_NOT_FOUND', `there is no ${describeView(name)}${visible}`);
}

export const ownedView = ({ view, owner }: StoredView, topicsOf: TopicsOfPanel): OwnedItem => ({
  kind: view.kind,
  key: keyOf(view),
  name: view.name,
  owner,
  ...watchedByAll(view.panels.map(topicsOf)),
});

export function listViews(views: Views, viewer: Viewer): messages.ViewStatus[] {
  return currentViews(views)
    .filter((stored) => sees(viewer, stored))
    .sort((a, b) => (keyOf(a.view).toLowerCase() < keyOf(b.view).toLowerCase() ? -1 : 1))
    .map((stored) => statusOf(viewer, stored, []));
}

function shown(viewer: Viewer, stored: StoredView): messages.ViewStatus {
  const panels = stored.view.panels.map((panel) =>
    seesPanel(viewer, stored, panel) ? panel : messages.Panel.create({ width: panel.width, hidden: true }),
  );
  return statusOf(viewer, stored, panels);
}

export const getView = (views: Views, viewer: Viewer, name: ViewName): messages.ViewStatus =>
  shown(viewer, find(views, viewer, name));

export function getEarlier(views: Views, viewer: Viewer, name: ViewName): messages.ViewStatus[] {
  const stored = find(views, viewer, name);
  const mayChange = obstacleToChange(viewer, stored) === undefined;
  return earlierOf(views, stored)
    .filter((each) => seesSome(viewer, each))
    .map((each) => ({ ...shown(viewer, each), mayChange: mayChange && seesAll(viewer, each), mayDelete: false }));
}

/** An earlier version stays unless the viewer sees all of it. The result is the number of those that stay. */
export function planDelete(
  views: Views,
  viewer: Viewer,
  request: messages.DeleteViewRequest,
): { readonly edits: TableEdits<StoredView>; readonly result: number } {
  const stored = find(views, viewer, request);
  const obstacle = obstacleToDelete(viewer, stored);
  if (obstacle !== undefined) throw denied(viewer.caller, 'delete', request, obstacle);
  if (request.version !== '' && request.version !== stored.view.version) throw conflict(stored.view, stored);
  const earlier = earlierOf(views, stored);
  const seen = earlier.filter((each) => seesAll(viewer, each));
  // `planCopy` may have copied the present version for a change that then failed.
  const keys = [keyOf(request), ...[stored, ...seen].map(earlierKeyOf)];
  const edits = new Map(keys.filter((key) => views.has(key)).map((key) => [key, undefined]));
  return { edits, result: earlier.length - seen.length };
}

/** Stores the version that `view` will replace ahead of that change, so that the two need not fit into one append. */
export function planCopy(views: Views, view: messages.SavedView): TableEdits<StoredView> {
  const stored = views.get(keyOf(view));
  return stored === undefined || contentOf(stored.view) === contentOf(view) ? new Map() : copyOf(views, stored);
}

/** The request's views must come from `validView`. */
export function planApply(
  { entries, epoch, revision }: TableState<Views>,
  viewer: Viewer,
  request: messages.ApplyViewsRequest,
  { nowMs, keepsVersions }: { readonly nowMs: number; readonly keepsVersions: boolean },
): { readonly edits: TableEdits<StoredView>; readonly result: messages.ViewChange[] } {
  const { caller } = viewer;
  const edits = new Map<string, StoredView | undefined>();
  const keys = request.views.map(keyOf);
  const changedBy = caller.name ?? '';
  const result = request.views.map((view, index) => {
    const { kind, name } = view;
    const key = keyOf(view);
    if (keys.indexOf(key) < index) throw new LogboomError('VIEW_INVALID', `${describeView(view)} is given twice`);
    const named = view.panels.flatMap((panel) => viewer.topicsOf(panel).topics);
    const topic = named.find((each) => !caller.mayOn(each, ['read'])) ?? (isReader(caller) ? undefined : 'every topic');
    if (topic !== undefined) throw denied(caller, 'save', view, `it lacks the read right on ${topic}`);
    const stored = entries.get(key);
    // This comes before the check of the version, so that a request can be repeated.
    if (stored !== undefined && contentOf(stored.view) === contentOf(view))
      return { kind, name, change: 'unchanged', warnings: [] };
    requireReplaceable(viewer, stored, view, request);
    const left = stored === undefined ? leftOf(entries, view) : [];
    edits.set(key, {
      // A restore can repeat a revision, but changes the epoch.
      view: { ...view, version: `${epoch.toString(36)}-${revision}` },
      owner: stored?.owner ?? changedBy,
      changedBy,
      changedUnixMs: nowMs,
      fromFile: request.fromFile,
      ...(left.length > 0 && { earlier: left }),
      ...(stored !== undefined &&
        keepsVersions && {
          authors: view.panels.map((panel) => authorOf(stored, panel) ?? changedBy),
          earlier: keepVersion(entries, stored, edits),
        }),
    });
    return { kind, name, change: stored === undefined ? 'created' : 'updated', warnings: warningsOf(viewer, view) };
  });
  const added = keys.filter((key) => !entries.has(key)).length;
  if (added > 0) requireRoom(currentViews(entries), caller, added);
  return { edits: request.dryRun ? new Map() : edits, result };
}

function warningsOf({ caller, topicsOf }: Viewer, { panels }: messages.SavedView): string[] {
  return panels.flatMap((panel) => {
    const { topics, patterns } = topicsOf(panel);
    if (caller.isUnlimited || topics.length + patterns.length > 0 || panel.query + panel.where.join('') === '')
      return [];
    const subject = panel.title === '' ? 'it' : `the panel ${JSON.stringify(panel.title)}`;
    return `${subject} names no topic, so every reader may see its query; set "topic" to limit that`;
  });
}

function requireReplaceable(
  viewer: Viewer,
  stored: StoredView | undefined,
  view: messages.SavedView,
  { force, fromFile }: messages.ApplyViewsRequest,
): void {
  const { caller } = viewer;
  const obstacle = stored && obstacleToChange(viewer, stored);
  if (obstacle !== undefined) throw denied(caller, 'change', view, obstacle);
  if (stored !== undefined && view.locked && !owns(caller, stored))
    throw denied(caller, 'lock', view, askOwner(stored));
  // A file may replace an earlier file of its token. Another team's file may have the name by chance.
  if (force || (fromFile && (stored === undefined || (stored.fromFile && stored.changedBy === (caller.name ?? '')))))
    return;
  if (view.version !== (stored?.view.version ?? '')) throw conflict(view, stored);
}

/** Every reader may save views, so one of them must not be able to use up the cluster's limit. */
function requireRoom(views: readonly StoredView[], caller: Caller, added: number): void {
  const full = (holder: string, max: number): LogboomError => {
    const message = `${holder} can have ${max} dashboards and saved searches (a fixed limit); check which are unused, and delete some`;
    return new LogboomError('VIEW_LIMIT_REACHED', message, { facts: { max } });
  };
  if (views.length + added > viewLimits.views) throw full('a cluster', viewLimits.views);
  const owned = views.filter(({ owner }) => owner === caller.name).length;
  if (!isAdmin(caller) && owned + added > viewLimits.viewsOfOwner) throw full('a token', viewLimits.viewsOfOwner);
}
