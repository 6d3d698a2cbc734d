/** Puts exports together on one node. docs/decisions/0039-exports.md */
import { setMaxListeners } from 'node:events';
import { z } from 'zod';
import type { ClusterNodes } from '../../server/api/admin/cluster-nodes.js';
import { shuttingDown } from '../../server/api/common/admission.js';
import type { CallContext } from '../../server/api/common/context.js';
import type { ExportMethods } from '../../server/api/common/export-methods.js';
import type { Router } from '../../server/api/common/routing.js';
import { withTimeout } from '../../server/api/common/timeout.js';
import type { Finding } from '../../server/api/diagnosis/finding.js';
import { orAborted } from '../../lib/async/abort.js';
import { isLogboomError, LogboomError } from '../../lib/base/errors.js';
import { secondFeatureLevel } from '../../lib/base/feature-level.js';
import type { PartitionId } from '../../lib/base/ids.js';
import type { Environment } from '../../lib/base/ports/environment.js';
import { Rounds } from '../../lib/async/rounds.js';
import { systemStreams } from '../../lib/base/shards.js';
import type { Configuration } from '../../server/config/index.js';
import { serveLeaderCall, type LeaderCall, type LeaderCallParts } from '../../server/api/common/leader-call.js';
import type { ShardProbe } from '../groups/shards/shard-probe.js';
import type { GroupTable } from '../groups/table/draft.js';
import type { ExportCatalog } from './archive/types.js';
import { orderSchema, reportSchema, stepSchema, type Step } from './common/calls.js';
import type { ExportPorts } from './common/ports.js';
import { Catalog } from './control/catalog.js';
import { Creation } from './control/creation.js';
import { Driver } from './control/driver.js';
import { stepEdits } from './control/export-table.js';
import { findingsOf } from './control/findings.js';
import { OperatorMethods } from './control/methods.js';
import { ShardPoller } from './control/survey.js';
import { Places } from './places/places.js';
import { Exporter } from './shard/exporter.js';

export interface ExportsParts extends LeaderCallParts, ExportPorts {
  readonly environment: Environment;
  readonly configuration: Configuration;
  readonly dataDirectory: string;
  readonly router: Router;
  readonly nodes: ClusterNodes;
  readonly featureLevel: () => number;
  /** This and the next are those of consumer groups. */
  readonly table: GroupTable;
  readonly probe: ShardProbe;
}

const roundMs = 1000;

export class Exports {
  readonly methods: ExportMethods;
  readonly catalog: ExportCatalog;
  readonly #parts: ExportsParts;
  readonly #stopping = new AbortController();
  readonly #places: Places;
  readonly #exporter: Exporter;
  readonly #rounds: Rounds;
  readonly #askFindings: LeaderCall<null, Finding[]>;

  constructor(parts: ExportsParts) {
    this.#parts = parts;
    const { environment, configuration, router } = parts;
    const { clock } = environment;
    const { signal } = this.#stopping;
    // Every shard that waits for its turn listens to it.
    setMaxListeners(0, signal);
    const places = new Places(parts, signal);
    const step = this.#serveSteps();
    const save = (request: Step): Promise<boolean> => orAborted(step(this.#partitionId, request, signal), signal);
    const exporter = new Exporter({ ...parts, ...configuration.export, places, save, signal });
    const order = serveLeaderCall(parts, {
      name: 'export-shards',
      request: orderSchema,
      answer: z.array(reportSchema),
      handle: (...call) => exporter.handle(...call),
    });
    const shared = {
      ...parts,
      places,
      signal,
      poller: new ShardPoller(router, order),
      isCoordinator: () => this.#isCoordinator,
      requireCoordinator: () => this.#requireCoordinator(),
      partitionId: () => this.#partitionId,
    };
    const driver = new Driver(shared);
    this.#places = places;
    this.#exporter = exporter;
    this.methods = new OperatorMethods({ ...shared, clock, creation: new Creation(shared) });
    this.catalog = new Catalog(shared);
    this.#rounds = new Rounds(clock, roundMs, () => driver.round());
    this.#askFindings = serveLeaderCall(parts, {
      name: 'export-findings',
      request: z.null(),
      answer: z.array(z.custom<Finding>()),
      handle: () => {
        this.#requireCoordinator();
        return Promise.resolve(driver.descriptions.flatMap((each) => findingsOf(each, clock.wallMs())));
      },
    });
  }

  run(): void {
    this.#rounds.run();
  }

  async stop(): Promise<void> {
    this.#stopping.abort(shuttingDown());
    await this.#rounds.stop();
    await this.#exporter.stop();
    await this.#places.close();
  }

  /** None while the coordinator does not answer. The findings about its node or its partition say so. */
  async findings(context: CallContext): Promise<Finding[]> {
    const { environment, leaders, featureLevel } = this.#parts;
    if (featureLevel() < secondFeatureLevel || leaders.routeOf(this.#partitionId) === undefined) return [];
    const { clock } = environment;
    const late = (): LogboomError => new LogboomError('DEADLINE_EXCEEDED', 'the coordinator did not answer');
    // Half of it is waited, as long as for the other reports of a diagnosis.
    const deadlineUnixMs = Math.min(context.deadlineUnixMs, clock.wallMs() + 2000);
    try {
      return await withTimeout(clock, { signal: context.signal, deadlineUnixMs }, late, (signal) =>
        orAborted(this.#askFindings(this.#partitionId, null, signal), signal),
      );
    } catch (error) {
      if (isLogboomError(error)) return [];
      throw error;
    }
  }

  get #partitionId(): PartitionId {
    return this.#parts.router.partitionOf(systemStreams.groups);
  }

  get #isCoordinator(): boolean {
    return this.#parts.leaders.routeOf(this.#partitionId)?.type === 'local';
  }

  #requireCoordinator(): void {
    if (!this.#isCoordinator) throw this.#parts.leaders.notLeader(this.#partitionId);
  }

  #serveSteps(): LeaderCall<Step, boolean> {
    const { table, environment } = this.#parts;
    return serveLeaderCall(this.#parts, {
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
