/** Stores dashboards and saved searches in `@dashboards`. See docs/read/dashboards.md. */
import { LogboomError } from '../../lib/base/errors.js';
import { fourthFeatureLevel, requireFeatureLevel } from '../../lib/base/feature-level.js';
import { systemStreams } from '../../lib/base/shards.js';
import { requireAsListed, type OwnedItems } from '../../server/api/common/owned-items.js';
import type { ServiceMethods } from '../../server/api/common/service-methods.js';
import type { NodeService, NodeServiceParts } from '../../server/api/node-service.js';
import { SystemTable } from '../../server/api/streams/system-table.js';
import { getView, listViews, ownedView, planApply, planDelete, type StoredView, type Views } from './table.js';
import { normalName, validView, viewLimits } from './written.js';

export class DashboardService implements NodeService<'DashboardService'> {
  readonly methods: ServiceMethods<'DashboardService'>;
  readonly owned: OwnedItems;

  constructor({ environment: { clock }, services, cluster }: NodeServiceParts) {
    const table = new SystemTable<StoredView>(systemStreams.dashboards, services.tableParts, {
      newEntries: () => new Map(),
      waitingMax: 100,
    });
    const read = async (signal: AbortSignal): Promise<Views> =>
      cluster.featureLevel() < fourthFeatureLevel ? new Map() : (await table.read(signal)).entries;
    const requireLevel = (): void =>
      requireFeatureLevel('a dashboard or saved search', fourthFeatureLevel, cluster.featureLevel());
    this.owned = {
      stream: systemStreams.dashboards,
      list: async (signal) => [...(await read(signal)).values()].map(ownedView),
      give: (item, owner, signal) =>
        table.change(signal, ({ entries }) => {
          const stored = requireAsListed(item, entries.get(item.key), ownedView);
          return { edits: new Map([[item.key, { ...stored, owner }]]), result: undefined };
        }),
    };
    this.methods = {
      listViews: async (_, { caller, signal }) => ({ views: listViews(await read(signal), caller) }),
      getView: async (request, { caller, signal }) => ({ status: getView(await read(signal), caller, request) }),
      applyViews: async (request, { caller, signal }) => {
        requireLevel();
        const max = viewLimits.viewsOfRequest;
        if (request.views.length > max) {
          const message = `apply at most ${max} dashboards and saved searches at a time (a fixed limit)`;
          throw new LogboomError('VIEW_LIMIT_REACHED', message, { facts: { max } });
        }
        const valid = { ...request, views: request.views.map(validView) };
        const changes = await table.change(signal, (state) =>
          planApply(state, caller, valid, Math.floor(clock.wallMs())),
        );
        const made = changes.filter(({ change }) => !request.dryRun && change !== 'unchanged');
        await Promise.all(made.map((each) => services.audit.record({ action: 'apply-view', ...each }, { caller })));
        return { changes };
      },
      deleteView: async (request, { caller, signal }) => {
        requireLevel();
        await table.change(signal, ({ entries }) => ({ edits: planDelete(entries, caller, request), result: {} }));
        const { kind, name } = request;
        await services.audit.record({ action: 'delete-view', kind, name: normalName(name) }, { caller });
        return {};
      },
    };
  }

  /** The service has no background work. */
  stop(): void {}
}
