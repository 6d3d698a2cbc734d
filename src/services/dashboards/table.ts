/** The entries of `@dashboards`, and the pure functions that decide who sees and changes them. */
import { LogboomError } from '../../lib/base/errors.js';
import * as messages from '../../lib/proto/generated/logboom/v1/dashboards.js';
import type { OwnedItem } from '../../server/api/common/owned-items.js';
import type { TableEdits, TableState } from '../../server/api/streams/system-table.js';
import type { Caller } from '../../server/auth/authenticator.js';
import { describeView, normalName, requireKind, viewLimits, type ViewName } from './written.js';

export interface StoredView {
  readonly view: messages.SavedView;
  readonly owner: string;
  readonly changedBy: string;
  readonly changedUnixMs: number;
  readonly fromFile: boolean;
}

export type Views = ReadonlyMap<string, StoredView>;

const keyOf = ({ kind, name }: ViewName): string => `${kind}/${normalName(name)}`;
const contentOf = (view: messages.SavedView): string => JSON.stringify({ ...view, version: '' });

const isAdmin = (caller: Caller): boolean => caller.mayOnCluster(['admin']);
const owns = (caller: Caller, { owner }: StoredView): boolean => isAdmin(caller) || caller.name === owner;

/** A query can quote records, so it is shown only to those who may read its topic. */
const seesPanel = (caller: Caller, { topic }: messages.Panel): boolean =>
  isAdmin(caller) || (topic === '' ? caller.mayReadSome === true : caller.mayOn(topic, ['read']));

const sees = (caller: Caller, stored: StoredView): boolean =>
  owns(caller, stored) || stored.view.panels.some((panel) => seesPanel(caller, panel));

function obstacleToChange(caller: Caller, stored: StoredView): string | undefined {
  if (!stored.view.panels.every((panel) => seesPanel(caller, panel)))
    return 'it exists, and searches a topic that the token may not read; choose another name';
  return stored.view.locked && !owns(caller, stored) ? `it is locked; make a copy, or ${askOwner(stored)}` : undefined;
}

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

function statusOf(caller: Caller, stored: StoredView, panels: messages.Panel[]): messages.ViewStatus {
  const mayChange = obstacleToChange(caller, stored) === undefined;
  return { ...stored, view: { ...stored.view, panels }, mayChange, mayDelete: owns(caller, stored) };
}

function find(views: Views, caller: Caller, name: ViewName): StoredView {
  requireKind(name.kind);
  const stored = views.get(keyOf(name));
  if (stored !== undefined && sees(caller, stored)) return stored;
  const visible = caller.isUnlimited ? '' : ` that token ${caller.name} may see`;
  throw new LogboomError('VIEW_NOT_FOUND', `there is no ${describeView(name)}${visible}`);
}

export const ownedView = ({ view, owner }: StoredView): OwnedItem => ({
  kind: view.kind,
  key: keyOf(view),
  name: view.name,
  owner,
  topics: [],
  isOpen: false,
});

export function listViews(views: Views, caller: Caller): messages.ViewStatus[] {
  return [...views]
    .filter(([, stored]) => sees(caller, stored))
    .sort(([a], [b]) => (a.toLowerCase() < b.toLowerCase() ? -1 : 1))
    .map(([, stored]) => statusOf(caller, stored, []));
}

export function getView(views: Views, caller: Caller, name: ViewName): messages.ViewStatus {
  const stored = find(views, caller, name);
  const panels = stored.view.panels.map((panel) =>
    seesPanel(caller, panel) ? panel : messages.Panel.create({ width: panel.width, hidden: true }),
  );
  return statusOf(caller, stored, panels);
}

export function planDelete(views: Views, caller: Caller, request: messages.DeleteViewRequest): TableEdits<StoredView> {
  const stored = find(views, caller, request);
  if (!owns(caller, stored)) throw denied(caller, 'delete', request, askOwner(stored));
  if (request.version !== '' && request.version !== stored.view.version) throw conflict(stored.view, stored);
  return new Map([[keyOf(request), undefined]]);
}

/** The request's views must come from `validView`. */
export function planApply(
  { entries, epoch, revision }: TableState<Views>,
  caller: Caller,
  request: messages.ApplyViewsRequest,
  nowMs: number,
): { readonly edits: TableEdits<StoredView>; readonly result: messages.ViewChange[] } {
  const edits = new Map<string, StoredView>();
  const keys = request.views.map(keyOf);
  const changedBy = caller.name ?? '';
  const result = request.views.map((view, index) => {
    const { kind, name } = view;
    const key = keyOf(view);
    if (keys.indexOf(key) < index) throw new LogboomError('VIEW_INVALID', `${describeView(view)} is given twice`);
    const topic = view.panels.find((panel) => !seesPanel(caller, panel))?.topic;
    if (topic !== undefined) throw denied(caller, 'save', view, `it lacks the read right on ${topic || 'every topic'}`);
    const stored = entries.get(key);
    // This comes before the check of the version, so that a request can be repeated.
    if (stored !== undefined && contentOf(stored.view) === contentOf(view)) return { kind, name, change: 'unchanged' };
    requireReplaceable(caller, stored, view, request);
    edits.set(key, {
      // A restore can repeat a revision, but changes the epoch.
      view: { ...view, version: `${epoch.toString(36)}-${revision}` },
      owner: stored?.owner ?? changedBy,
      changedBy,
      changedUnixMs: nowMs,
      fromFile: request.fromFile,
    });
    return { kind, name, change: stored === undefined ? 'created' : 'updated' };
  });
  const added = keys.filter((key) => !entries.has(key)).length;
  if (added > 0) requireRoom(entries, caller, added);
  return { edits: request.dryRun ? new Map() : edits, result };
}

function requireReplaceable(
  caller: Caller,
  stored: StoredView | undefined,
  view: messages.SavedView,
  { force, fromFile }: messages.ApplyViewsRequest,
): void {
  // The owner may as well delete the view, and create it again.
  if (force && stored !== undefined && owns(caller, stored)) return;
  const obstacle = stored && obstacleToChange(caller, stored);
  if (obstacle !== undefined) throw denied(caller, 'change', view, obstacle);
  if (stored !== undefined && view.locked && !owns(caller, stored))
    throw denied(caller, 'lock', view, askOwner(stored));
  // A file may replace an earlier file of its token. Another team's file may have the name by chance.
  if (force || (fromFile && (stored === undefined || (stored.fromFile && stored.changedBy === (caller.name ?? '')))))
    return;
  if (view.version !== (stored?.view.version ?? '')) throw conflict(view, stored);
}

/** Every reader may save views, so one of them must not be able to use up the cluster's limit. */
function requireRoom(views: Views, caller: Caller, added: number): void {
  const full = (holder: string, max: number): LogboomError => {
    const message = `${holder} can have ${max} dashboards and saved searches (a fixed limit); check which are unused, and delete some`;
    return new LogboomError('VIEW_LIMIT_REACHED', message, { facts: { max } });
  };
  if (views.size + added > viewLimits.views) throw full('a cluster', viewLimits.views);
  const owned = [...views.values()].filter(({ owner }) => owner === caller.name).length;
  if (!isAdmin(caller) && owned + added > viewLimits.viewsOfOwner) throw full('a token', viewLimits.viewsOfOwner);
}
