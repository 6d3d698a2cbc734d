/** One run: a cluster, clients, what is done to them, and what was found out. */
import { AccessWorkload } from './access/access-workload.js';
import { AlertWorkload } from './alerts/alert-workload.js';
import { checkSoundNodesStayFit } from './bad-node/fitness-checker.js';
import { BalanceChecker } from './balancing/balance-checker.js';
import { FenceBook } from './checkers/fence-book.js';
import { StreamBooks } from './checkers/stream-books.js';
import type { Violation } from './checkers/verdict.js';
import { checkHistory } from './checkers/check-history.js';
import { ApplicationGroup } from './clients/application-group.js';
import { ConditionalAppender, Producer, RetryingNode } from './clients/appenders.js';
import { BoundedReader } from './clients/bounded-readers.js';
import type { Client } from './clients/client.js';
import { ContractProbe } from './clients/contract-probe.js';
import { History, type StreamOperation } from './clients/history.js';
import { ElectionProbe } from './clients/election-probe.js';
import { LabelWriter } from './clients/label-writer.js';
import { LimitChanger } from './clients/limit-changer.js';
import { ownStreams } from './clients/own-stream-client.js';
import { Reader, Walker } from './clients/readers.js';
import { Repeater } from './clients/repeater.js';
import { ProducerInstance, TokenHolder } from './clients/rivals.js';
import { StreamKeeper } from './clients/stream-keeper.js';
import { TimeKeeper } from './clients/time-keeper.js';
import { CatchUpChecker } from './congestion/catch-up-checker.js';
import { withoutReality } from './engine/guards.js';
import { World } from './engine/world.js';
import { ErasureWorkload } from './erasure/erasure-workload.js';
import { ExportWorkload } from './exports/export-workload.js';
import { Ending } from './faults/ending.js';
import { noMemberYet } from './faults/operators.js';
import { Nemesis } from './faults/nemesis.js';
import { GroupWorkload } from './groups/group-workload.js';
import { Cluster } from './nodes/cluster.js';
import type { OperationCrash, Plan } from './plan.js';
import { describeReplicas } from './report/describe-replicas.js';
import { Counts } from './report/counts.js';
import { Sampler } from './report/sampler.js';
import { TimeLine } from './report/time-line.js';
import { StoreWorkload } from './state/store-workload.js';
import type { SimulationMutant } from './mutants/adapter-mutants.js';

// Node cuts small buffers from pools of 8 KiB, and makes a new one every few appends.
Buffer.poolSize = 256 * 1024;

/** Exit statuses of the command line. */
export const exitStatus = { passed: 0, crashed: 127, noLiveness: 128, violated: 129 } as const;

export type Outcome =
  | { readonly type: 'passed' }
  | { readonly type: 'violated'; readonly violation: Violation }
  | { readonly type: 'no-liveness'; readonly missing: string; readonly atMs: number }
  /** An exception that nothing caught: a real process would have died of it. */
  | { readonly type: 'crashed'; readonly error: string; readonly atMs: number };

export interface RunResult {
  readonly plan: Plan;
  readonly outcome: Outcome;
  readonly traceHash: string;
  readonly simulatedMs: number;
  readonly events: number;
  readonly counts: Readonly<Record<string, number>>;
  readonly timeLine: TimeLine;
  readonly operations: readonly StreamOperation[];
  /** Processes that ended at an operation, whether by chance or by plan. */
  readonly operationCrashes: readonly OperationCrash[];
  /** The state of all replicas at the end, in lines. */
  readonly replicas: string;
}

export interface RunOptions {
  readonly plan: Plan;
  readonly mutant?: SimulationMutant;
  /** Keeps what a time line shows. */
  readonly keepTimeLine?: boolean;
  /** Called with every event as it happens. */
  readonly onLine?: (line: string) => void;
}

/** Synchronous, and not to be called from promise reactions: see `World`. */
export function runSimulation(options: RunOptions): RunResult {
  const simulation = new Simulation(options);
  let unhandled: unknown;
  const onUnhandled = (error: unknown): void => {
    unhandled ??= error;
    simulation.stop();
  };
  process.on('unhandledRejection', onUnhandled);
  try {
    return withoutReality(() => simulation.run(() => unhandled));
  } finally {
    process.off('unhandledRejection', onUnhandled);
  }
}

class Simulation {
  readonly #plan: Plan;
  readonly #world = new World();
  readonly #counts = new Counts();
  readonly #timeLine: TimeLine;
  readonly #cluster: Cluster;
  readonly #history: History;
  readonly #books: StreamBooks;
  readonly #sampler: Sampler;
  #clientsRun = true;

  constructor({ plan, mutant, keepTimeLine = false, onLine }: RunOptions) {
    this.#plan = plan;
    this.#timeLine = new TimeLine(keepTimeLine || onLine !== undefined);
    this.#timeLine.onLine = onLine;
    this.#cluster = new Cluster({
      world: this.#world,
      plan,
      counts: this.#counts,
      timeLine: this.#timeLine,
      mutant,
    });
    this.#sampler = new Sampler(this.#cluster, this.#timeLine);
    this.#history = new History(() => this.#world.nowMs);
    this.#books = new StreamBooks(this.#cluster.verdict, (index) => {
      const stream = plan.streams[index];
      return stream === undefined ? 'a stream outside of the plan' : `${stream.name} (p${stream.partition})`;
    });
  }

  stop(): void {
    this.#world.stop();
  }

  run(unhandled: () => unknown): RunResult {
    let outcome: Outcome;
    try {
      outcome = this.#run(unhandled);
    } catch (error) {
      outcome = { type: 'crashed', error: textOf(error), atMs: this.#world.nowMs };
    }
    this.#sampler.end();
    const { violation } = this.#cluster.verdict;
    if (violation !== undefined && outcome.type !== 'violated') outcome = { type: 'violated', violation };
    return {
      plan: this.#plan,
      outcome,
      traceHash: this.#world.trace.digest,
      simulatedMs: this.#world.nowMs,
      events: this.#world.eventsRun,
      counts: { ...this.#counts.all, ...this.#cluster.networkCounts, 'records checked': this.#books.records },
      timeLine: this.#timeLine,
      operations: this.#history.operations,
      operationCrashes: this.#cluster.operationCrashes,
      replicas: this.#timeLine.isKept ? describeReplicas(this.#cluster) : '',
    };
  }

  #run(unhandled: () => unknown): Outcome {
    const cluster = this.#cluster;
    const failure = (): Outcome | undefined => {
      if (cluster.verdict.violation !== undefined) return { type: 'violated', violation: cluster.verdict.violation };
      const error = unhandled();
      return error === undefined ? undefined : { type: 'crashed', error: textOf(error), atMs: this.#world.nowMs };
    };
    const { membership, initialVoters } = this.#plan;
    for (const node of cluster.nodes) {
      if (membership !== undefined && !initialVoters.includes(node.id)) node.keptDown = noMemberYet;
      else node.start();
    }
    this.#sampler.run();
    if (membership !== undefined) checkSoundNodesStayFit(cluster);
    if (this.#plan.balancing !== undefined) new BalanceChecker(cluster, this.#plan.balancing).run();
    if (this.#plan.profile === 'congestion') new CatchUpChecker(cluster).run();
    const nemesis = new Nemesis(cluster);
    nemesis.run();
    const clients = this.#clients();
    // A probe may wait for an election that never comes, so the end waits only for its append.
    const probe = clients.find((client) => client instanceof ElectionProbe);
    const working: { readonly name: string; run(): Promise<void> }[] = clients.filter((client) => client !== probe);
    // Where the whole server runs, so does the client that its users have.
    if ((membership?.applicationStreams ?? 0) > 0)
      working.push(new ApplicationGroup(cluster, this.#books, () => this.#clientsRun));
    const { group } = this.#plan;
    if (group !== undefined) working.push(new GroupWorkload(cluster, this.#books, group, () => this.#clientsRun));
    working.push(...this.#operatorsOfServices());
    const left = new Set(working);
    const done = Promise.all(working.map((client) => client.run().then(() => left.delete(client))));
    void probe?.run();
    this.#world.run(this.#plan.durationMs);
    let failed = failure();
    if (failed !== undefined) return failed;
    const ending = new Ending({
      cluster,
      nemesis,
      history: this.#history,
      books: this.#books,
      stopClients: async () => {
        this.#clientsRun = false;
        await done;
        await probe?.appended;
      },
      clientsLeft: () => [...left].map(({ name }) => name).join(', '),
    });
    const missing = ending.run();
    failed = failure();
    if (failed !== undefined) return failed;
    if (missing !== undefined)
      return { type: 'no-liveness', missing: `${missing}\n${describeReplicas(cluster)}`, atMs: this.#world.nowMs };
    checkHistory(cluster, this.#history);
    return failure() ?? { type: 'passed' };
  }

  #operatorsOfServices(): (ExportWorkload | AlertWorkload | ErasureWorkload | AccessWorkload | StoreWorkload)[] {
    const { plan, exports, alerts, erasures, access } = this.#cluster;
    const place = { cluster: this.#cluster, id: 1, isRunning: () => this.#clientsRun };
    if (plan.profile === 'state') return [new StoreWorkload(place)];
    if (access) return [new AccessWorkload(place, access)];
    if (plan.export && exports) return [new ExportWorkload(place, plan.export, exports)];
    if (plan.erasure && erasures) return [new ErasureWorkload(place, plan.erasure, erasures)];
    return plan.alerts && alerts ? [new AlertWorkload(place, plan.alerts, alerts)] : [];
  }

  #clients(): Client[] {
    const { plan } = this.#cluster;
    const { clients, streams } = plan;
    const shared = {
      cluster: this.#cluster,
      history: this.#history,
      books: this.#books,
      isRunning: () => this.#clientsRun,
    };
    const made: Client[] = [];
    const part = (kind: string) => ({ ...shared, kind, id: made.length + 1 });
    const intervalMs = (1000 * (clients.producers + clients.conditionalAppenders)) / clients.appendsPerSecond;
    for (let index = 0; index < clients.producers; index += 1) {
      made.push(new Producer({ ...part('producer'), stream: index % streams.length, intervalMs }));
    }
    for (let index = 0; index < clients.conditionalAppenders; index += 1) {
      made.push(new ConditionalAppender({ ...part('appender'), stream: index % streams.length, intervalMs }));
    }
    for (let index = 0; index < clients.readers; index += 1) made.push(new Reader(part('reader')));
    for (let index = 0; index < clients.walkers; index += 1) made.push(new Walker(part('walker')));
    made.push(new StreamKeeper(part('keeper')));
    if (plan.profile !== 'calm') made.push(new ElectionProbe(part('probe')));
    // Behind the others, whose ids are part of what they draw.
    for (let index = 0; index < clients.readers; index += 1) made.push(new BoundedReader(part('bounded reader')));
    const { probed, tokens, epochs, labelled, timed, repeated } = ownStreams(plan);
    if (plan.actions.some(({ kind }) => kind === 'clock-leap')) {
      made.push(new TimeKeeper({ ...part('time keeper'), ...timed }));
    }
    if (plan.sealing !== undefined) made.push(new Repeater({ ...part('repeater'), ...repeated }));
    if (plan.tiering !== undefined)
      made.push(new LimitChanger(part('limit changer'), [...streams, repeated.stream], plan.tiering));
    // Where appends have conditions at all, they have every kind.
    if (clients.conditionalAppenders === 0) return made;
    made.push(new ContractProbe({ ...part('contract probe'), ...probed }));
    for (const [kind, Rival, own] of [
      ['token holder', TokenHolder, tokens],
      ['producer instance', ProducerInstance, epochs],
    ] as const) {
      const book = new FenceBook(this.#cluster.verdict, `${own.stream.name} (p${own.stream.partition})`);
      for (let index = 0; index < 2; index += 1) made.push(new Rival({ ...part(kind), ...own, book }));
    }
    made.push(new LabelWriter({ ...part('label writer'), ...labelled }));
    made.push(new RetryingNode({ ...part('retrying node'), stream: 0, intervalMs: 2 * intervalMs }));
    return made;
  }
}

function textOf(error: unknown): string {
  return error instanceof Error ? (error.stack ?? error.message) : String(error);
}
