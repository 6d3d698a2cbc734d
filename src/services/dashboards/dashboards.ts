/** Stores dashboards and saved searches in `@dashboards`. See docs/read/dashboards.md. */
import { isLogboomError, LogboomError } from '../../lib/base/errors.js';
import { fifthFeatureLevel, fourthFeatureLevel, requireFeatureLevel } from '../../lib/base/feature-level.js';
import { systemStreams } from '../../lib/base/shards.js';
import type { SavedView, ViewChange } from '../../lib/proto/generated/logboom/v1/dashboards.js';
import { requireAsListed, SystemTable } from '../../server/api/index.js';
import type { CallContext, NodeService, NodeServiceParts, OwnedItems, ServiceMethods } from '../../server/api/index.js';
import { PanelTopics, type NameTopics } from './panel-topics.js';
import { getEarlier, getView, listViews, ownedView, planApply, planCopy, planDelete, type Viewer } from './table.js';
import { currentViews, earlierOf, keyOf, type StoredView, type Views } from './versions.js';
import { normalName, validView, viewLimits, type ViewName } from './written.js';

export class DashboardService implements NodeService<'DashboardService'> {
  readonly methods: ServiceMethods<'DashboardService'>;
  readonly owned: OwnedItems;

  constructor({ environment: { clock }, services, cluster }: NodeServiceParts, nameTopics: NameTopics) {
    const table = new SystemTable<StoredView>(systemStreams.dashboards, services.tableParts, {
      newEntries: () => new Map(),
      waitingMax: 100,
    });
    const read = async (signal: AbortSignal): Promise<Views> =>
      cluster.featureLevel() < fourthFeatureLevel ? new Map() : (await table.read(signal)).entries;
    const requireLevel = (): void =>
      requireFeatureLevel('a dashboard or saved search', fourthFeatureLevel, cluster.featureLevel());
    const panelTopics = new PanelTopics(nameTopics);
    /** Without tokens every check passes, so no query is parsed. */
    const viewerOf = async ({ caller, signal }: CallContext, views: readonly SavedView[]): Promise<Viewer> => ({
      caller,
      topicsOf: await panelTopics.of(caller.isUnlimited ? [] : views.flatMap(({ panels }) => panels), signal),
    });
    const storedAs = (views: Views, names: readonly ViewName[]): StoredView[] =>
      names.flatMap((name) => views.get(keyOf(name)) ?? []);
    const withVersions = (views: Views, name: ViewName): StoredView[] =>
      storedAs(views, [name]).flatMap((each) => [each, ...earlierOf(views, each)]);
    const viewOf = ({ view }: StoredView): SavedView => view;
    this.owned = {
      stream: systemStreams.dashboards,
      list: async (signal) => {
        const views = currentViews(await read(signal));
        const topicsOf = await panelTopics.of(
          views.flatMap(({ view }) => view.panels),
          signal,
        );
        return views.map((stored) => ownedView(stored, topicsOf));
      },
      give: async (item, owner, signal) => {
        const topicsOf = await panelTopics.of((await read(signal)).get(item.key)?.view.panels ?? [], signal);
        await table.change(signal, ({ entries }) => {
          const stored = requireAsListed(item, entries.get(item.key), (each) => ownedView(each, topicsOf));
          return { edits: new Map([[item.key, { ...stored, owner }]]), result: undefined };
        });
      },
    };
    this.methods = {
      listViews: async (_, context) => {
        const views = await read(context.signal);
        return { views: listViews(views, await viewerOf(context, currentViews(views).map(viewOf))) };
      },
      getView: async (request, context) => {
        const views = await read(context.signal);
        const { withEarlier } = request;
        const wanted = withEarlier ? withVersions(views, request) : storedAs(views, [request]);
        const viewer = await viewerOf(context, wanted.map(viewOf));
        return {
          status: getView(views, viewer, request),
          earlier: withEarlier ? getEarlier(views, viewer, request) : [],
        };
      },
      applyViews: async (request, context) => {
        const { caller, signal } = context;
        requireLevel();
        const max = viewLimits.viewsOfRequest;
        if (request.views.length > max) {
          const message = `apply at most ${max} dashboards and saved searches at a time (a fixed limit)`;
          throw new LogboomError('VIEW_LIMIT_REACHED', message, { facts: { max } });
        }
        const valid = { ...request, views: request.views.map(validView) };
        const replaced = storedAs(await read(signal), valid.views).map(viewOf);
        const viewer = await viewerOf(context, [...valid.views, ...replaced]);
        // A node of 0.4.0 would take an earlier version for a view.
        const keepsVersions = cluster.featureLevel() >= fifthFeatureLevel;
        const store = (): Promise<ViewChange[]> =>
          table.change(signal, (state) =>
            planApply(state, viewer, valid, { nowMs: Math.floor(clock.wallMs()), keepsVersions }),
          );
        const changes = await store().catch(async (error: unknown) => {
          if (!keepsVersions || !isLogboomError(error, 'BATCH_TOO_LARGE')) throw error;
          for (const view of valid.views)
            await table.change(signal, ({ entries }) => ({ edits: planCopy(entries, view), result: undefined }));
          return store();
        });
        const made = changes.filter(({ change }) => !request.dryRun && change !== 'unchanged');
        await Promise.all(
          made.map(({ kind, name, change }) =>
            services.audit.record({ action: 'apply-view', kind, name, change }, { caller }),
          ),
        );
        return { changes };
      },
      deleteView: async (request, context) => {
        const { caller, signal } = context;
        requireLevel();
        const viewer = await viewerOf(context, withVersions(await read(signal), request).map(viewOf));
        const keptVersions = await table.change(signal, ({ entries }) => planDelete(entries, viewer, request));
        const { kind, name } = request;
        await services.audit.record({ action: 'delete-view', kind, name: normalName(name) }, { caller });
        return { keptVersions };
      },
    };
  }

  /** The service has no background work. */
  stop(): void {}
}
