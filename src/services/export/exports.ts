/** Assembles exports on one node. See docs/decisions/0039-exports.md. */
import { setMaxListeners } from 'node:events';
import * as z from 'zod';
import { BackgroundJobs } from '../../lib/async/background-jobs.js';
import { LeaderTerm, serveLeaderCall, serveLeaderFindings, shuttingDown } from '../../server/api/index.js';
import type {
  FetchFindings,
  LeaderCall,
  NodeService,
  NodeServiceParts,
  OwnedItems,
  ServiceMethods,
} from '../../server/api/index.js';
import { orAborted } from '../../lib/async/abort.js';
import { secondFeatureLevel } from '../../lib/base/feature-level.js';
import { PeriodicTask } from '../../lib/async/periodic-task.js';
import { systemStreams } from '../../lib/base/shards.js';
import type { SharedGroupParts } from '../groups/groups.js';
import type { ExportCatalog } from './archive/types.js';
import { pollRequestSchema, reportSchema, stepSchema, type StepRequest } from './common/calls.js';
import type { ExportPorts } from './common/ports.js';
import { Catalog } from './control/catalog.js';
import { Creation } from './control/creation.js';
import { DrivenExports, Driver, exportFindings } from './control/driver.js';
import { ownedExports, stepEdits } from './control/export-table.js';
import { ExportMethods } from './control/methods.js';
import { ShardPoller } from './control/shard-poller.js';
import { ExportStores } from './locations/stores.js';
import { Exporter } from './shard/exporter.js';

export type ExportServiceParts = NodeServiceParts & SharedGroupParts & ExportPorts;

const roundMs = 1000;

export class ExportService implements NodeService<'ExportService'> {
  readonly methods: ServiceMethods<'ExportService'>;
  readonly findings: FetchFindings;
  readonly owned: OwnedItems;
  readonly catalog: ExportCatalog;
  readonly #parts: ExportServiceParts;
  readonly #background = new BackgroundJobs();
  readonly #stores: ExportStores;
  readonly #rounds: PeriodicTask;
  readonly #term: LeaderTerm<DrivenExports>;

  constructor(given: ExportServiceParts) {
    const parts = { ...given, ...given.cluster, router: given.services.router };
    this.#parts = parts;
    const { environment, configuration, router } = parts;
    const { clock } = environment;
    const background = this.#background;
    const { signal } = background;
    // Every shard that waits for a slot listens to this signal.
    setMaxListeners(0, signal);
    const term = new LeaderTerm(systemStreams.groups, given, {
      begin: () => new DrivenExports(environment.metrics),
      outlastsDrain: true,
    });
    this.#term = term;
    const stores = new ExportStores(parts, signal);
    const step = this.#serveSteps();
    const save = (request: StepRequest): Promise<boolean> => orAborted(step(term.partitionId, request, signal), signal);
    const exporter = new Exporter({ ...parts, ...configuration.export, stores, save, signal, background });
    const pollLeader = serveLeaderCall(parts, {
      name: 'export-shards',
      request: pollRequestSchema,
      answer: z.array(reportSchema),
      handle: (...call) => exporter.handle(...call),
    });
    const shared = {
      ...parts,
      stores,
      signal,
      poller: new ShardPoller(router, pollLeader),
      requireCoordinator: () => this.#requireCoordinator(),
      partitionId: () => term.partitionId,
    };
    const driver = new Driver({ ...shared, term });
    this.#stores = stores;
    this.methods = new ExportMethods({ ...shared, clock, creation: new Creation(shared) });
    this.owned = ownedExports(parts.table);
    this.catalog = new Catalog(shared);
    this.#rounds = new PeriodicTask(clock, roundMs, () => driver.round());
    this.findings = serveLeaderFindings(parts, {
      stream: systemStreams.groups,
      name: 'export-findings',
      // Released nodes reject this call with an empty body.
      request: null,
      featureLevel: secondFeatureLevel,
      collect: () => {
        this.#requireCoordinator();
        return driver.descriptions.flatMap((each) => exportFindings(each, clock.wallMs()));
      },
    });
  }

  run(): void {
    this.#rounds.run();
  }

  async stop(): Promise<void> {
    this.#background.abort(shuttingDown());
    this.#term.stop();
    await this.#rounds.stop();
    await this.#background.stop();
    await this.#stores.close();
  }

  #requireCoordinator(): void {
    if (!this.#term.isLeader) throw this.#term.notLeader();
  }

  #serveSteps(): LeaderCall<StepRequest, boolean> {
    const { table, environment } = this.#parts;
    return serveLeaderCall(this.#parts.cluster, {
      name: 'export-step',
      request: stepSchema,
      answer: z.boolean(),
      handle: (step, signal) => {
        this.#requireCoordinator();
        return table.change(signal, (state) => {
          const edits = stepEdits(state, step, Math.floor(environment.clock.wallMs()));
          return { edits, result: edits.size > 0 };
        });
      },
    });
  }
}
