/** The server as it runs: `NodeServer` on simulated ports, with links, metadata, placement and services of its own. */
import { credentials, ServerCredentials } from '@grpc/grpc-js';
import { asPartitionId } from '../../src/lib/base/ids.js';
import { sleep, type Clock } from '../../src/lib/base/ports/clock.js';
import type { Environment } from '../../src/lib/base/ports/environment.js';
import type { SegmentCodec, SegmentDraft, TailBatch } from '../../src/lib/base/ports/segment-codec.js';
import { supportedFeatureLevel, type MetadataMachine } from '../../src/core/metadata/index.js';
import { loadConfiguration, type Configuration } from '../../src/server/config/index.js';
import { openAuthenticator } from '../../src/server/auth/authenticator.js';
import { checkPipelines } from '../../src/server/pipelines/central.js';
import { maskBatch } from '../../src/services/ingest-rules/mask-batch.js';
import { checkRuleSets } from '../../src/services/ingest-rules/written.js';
import type { SnapshotRepository } from '../../src/core/snapshot/index.js';
import type { RestorePlan } from '../../src/server/restore/plan.js';
import { planRestore, restoreNode, type RestoreOptions } from '../../src/server/restore/restore-node.js';
import { NodeServer } from '../../src/node/node-server.js';
import { MajorityClock } from '../../src/server/cluster/clocks/majority-clock.js';
import type { ClusterMember } from '../../src/server/cluster/cluster-member.js';
import type { ManagerOptions } from '../../src/server/cluster/common/partition-options.js';
import { inProcessSegmentCodec } from './in-process-codec.js';
import { cutOffMs } from '../access/access-book.js';
import { smallRecordLimits } from '../state/draw-state.js';
import { startShardSearch } from '../erasure/shard-search.js';
import { simulatedSearch } from '../erasure/simulated-search.js';
import { exportsLocation } from '../exports/export-world.js';
import { clientAddressOf, clientPortOf, linkAddressOf, proofSecretOf } from '../network/addresses.js';
import { ReceiverChecker } from '../network/receiver-checker.js';
import { SimulatedGrpcServer } from '../network/grpc-server.js';
import { SimulatedLinks } from '../network/simulated-links.js';
import type { MembershipPlan, SealingPlan } from '../plan.js';
import { forgettingRemovals, ObservedMetadata } from './member-mutants.js';
import { mutatedObserver } from './mutant-adapters.js';
import { compareMs } from './node-repository.js';
import { NodeStores } from './node-stores.js';
import { dataDirectory, type ProcessStart, type ServerProgram } from './server-program.js';
import { watchQuiet } from './quiet-groups.js';
import { sizedLinks, sizedOptions, sizedReplicaOptions } from './sized-options.js';
import type { Machine, Manager, Surroundings } from './surroundings.js';
import { checkWord } from './words.js';

/** As where the network keeps others out. */
const noSecurity = {
  linkTls: undefined,
  onLinkRenewal: () => {},
  followNodes: () => {},
  authenticator: openAuthenticator,
  serverCredentials: ServerCredentials.createInsecure(),
  channelCredentials: () => credentials.createInsecure(),
  onGrpcRenewal: () => {},
};

/** Above what clocks do here. */
const leaseDriftBound = 2;

/** What a clean stop leaves to calls under way. */
const drainMs = 1000;

const defaults = loadConfiguration().configuration;

export class MemberProgram implements ServerProgram {
  zone: string;
  /** A clone is configured with addresses of its own. See network/addresses.ts. */
  installation = 0;
  /** From its next start, the node advertises this address in place of its own. */
  advertisedAddress: string | undefined;
  /** From its next start, the node has these settings in place of the plan's. */
  oddSettings: { readonly [Group in 'newTopics' | 'groups']?: Partial<Configuration[Group]> } = {};
  readonly receivers: ReceiverChecker;
  /** How the node is told to find the others: the founders' list, or addresses of members. */
  #finds: 'list' | 'members';
  readonly #cluster: Surroundings;
  readonly #machine: Machine;
  readonly #plan: MembershipPlan;
  /** Of the process that runs. */
  #node: NodeServer | undefined;
  #clock: MajorityClock | undefined;
  /** Of the newest build that was ever put on the machine. */
  #featureLevel = supportedFeatureLevel;
  /** By partition: what the last process had. */
  #held = new Map<number, number>();

  constructor(cluster: Surroundings, machine: Machine, plan: MembershipPlan) {
    this.#cluster = cluster;
    this.#machine = machine;
    this.#plan = plan;
    this.receivers = new ReceiverChecker(cluster, machine.id);
    this.#finds = cluster.plan.initialVoters.includes(machine.id) ? 'list' : 'members';
    this.zone = plan.zones[machine.id - 1] ?? '';
  }

  /** Whether its configuration is the list of the founders. */
  get knowsList(): boolean {
    return this.#finds === 'list';
  }

  /** From here on its configuration has the addresses of members, as that of a node that joins. */
  findsMembers(): void {
    this.#finds = 'members';
  }

  /** Undefined while no process runs that has begun to look for its cluster. */
  get member(): ClusterMember | undefined {
    return this.#node?.storage.member;
  }

  /** The clock that the running server's code reads. */
  get clock(): MajorityClock | undefined {
    return this.#clock;
  }

  get server(): NodeServer | undefined {
    return this.#node;
  }

  async start({ environment, disk, isAlive, onFatal }: ProcessStart): Promise<Manager> {
    const { id, clock, stores, repository } = this.#machine;
    const { fabric, sockets, plan, mutant, verdict } = this.#cluster;
    this.#upgrade();
    const grpcMachine = {
      sockets,
      clock: environment.clock,
      endpoint: { machine: id, inProcess: (run: () => void) => clock.inProcess(() => isAlive() && run()) },
    };
    const serverEnvironment = { ...environment, clock: new MajorityClock(environment.clock) };
    this.#clock = serverEnvironment.clock;
    const authenticator = this.#cluster.access?.authenticatorOf(id, serverEnvironment, grpcMachine.endpoint.inProcess);
    const node = new NodeServer({
      environment: { ...serverEnvironment, disk: forgettingRemovals(disk, mutant) },
      configuration: this.#configuration(),
      security: { ...noSecurity, ...(authenticator && { authenticator }) },
      proofSecret: proofSecretOf(id),
      makeLinks: (_environment, { host }) =>
        new SimulatedLinks({
          fabric,
          machine: id,
          environment,
          clock,
          host,
          ...sizedLinks(plan),
          takesData: mutant !== 'control-waits-behind-data',
          onAddress: (address) => this.receivers.connects(`${address.host}:${address.port}`),
          onSent: (partitionId, message) => {
            this.#cluster.checkSent(partitionId, message);
            checkWord(this.#cluster, this.#machine, partitionId, message);
          },
          isUnheard: (partitionId) =>
            this.#cluster.unheard?.nodeId === id && this.#cluster.unheard.partitionId === partitionId,
          onDelivered: (partitionId, message) => this.#cluster.trace(id, partitionId, message),
          watch: (partitionId, deliver) => {
            const { manager } = this.#machine;
            if (manager === undefined) deliver();
            else watchQuiet(this.#cluster, { nodeId: id, manager, partitionId }, deliver);
          },
          onBroken: (nodeId, why) => this.#cluster.failovers.connectionBroke(id, nodeId, why),
          onBug: (error) => verdict.broken('assertion', `node ${id}, links: ${textOf(error)}`),
        }),
      makeGrpcServer: (parts) => new SimulatedGrpcServer(parts, grpcMachine),
      makeGrpcClient: this.receivers.grpcClients(grpcMachine),
      checkPipelines: (given) => Promise.resolve(given).then(checkPipelines),
      ...(this.#cluster.access && {
        ruleWorkers: {
          check: (given) => Promise.resolve(given).then(checkRuleSets),
          mask: (job) => Promise.resolve(job).then(maskBatch),
        },
      }),
      exportPorts: this.#cluster.exports?.portsOf(environment.clock, grpcMachine.endpoint.inProcess),
      alertPorts: this.#cluster.alerts?.portsOf(environment.clock),
      erasureSearch: () => simulatedSearch,
      ...(plan.erasure?.searchEveryMs !== undefined && {
        startSearch: (parts) =>
          startShardSearch(parts, this.#cluster.random(`search ${id}`), (what) => this.#cluster.count(what)),
      }),
      loadRule: plan.loadRule,
      storeProvider: new NodeStores({ provider: stores, disk, mutant }),
      segmentCodec: this.#segmentCodec(environment),
      connectRepository: (clusterId, pin) =>
        repository && {
          connection: repository.connect(serverEnvironment, clock, clusterId, pin),
          // Only this operator reads it, and a longer report would change the course of the stored seeds.
          problem: () => plan.operator && repository.problem,
          stop: () => repository.stop(),
        },
      dataDirectory,
      holder: { pid: 1, hostname: `node-${id}` },
      name: `node-${id}`,
      version: `simulated ${this.#featureLevel}`,
      featureLevel: this.#featureLevel,
      loadScale: plan.balancing?.scale,
      memoryRssBytes: () => 0,
      onReplay: () => {},
      onFatal,
      adjust: (options) => this.#sized(options),
    });
    this.#node = node;
    await node.start();
    const { inProcess } = grpcMachine.endpoint;
    if (isAlive()) this.#cluster.access?.rules.started(id, { source: node.ingestRules, inProcess });
    // Who asks for a partition of streams gets one, as in src/server/cluster/common/replicas.ts.
    return node.storage.manager as unknown as Manager;
  }

  /** Runs `logboom snapshot restore` with this node's configuration, as a dry run or for real. */
  restore(
    environment: Environment,
    repository: SnapshotRepository,
    options: RestoreOptions,
    isDryRun: boolean,
    directories: readonly string[] = [],
  ): Promise<RestorePlan> {
    const { plan, mutant } = this.#cluster;
    const { id, settings, stores } = this.#machine;
    const storeProvider = new NodeStores({ provider: stores, disk: environment.disk, mutant });
    const configuration = { ...this.#configuration(), dataDir: dataDirectory };
    const survivors = {
      directories,
      trusted: undefined,
      softwareVersion: 'simulated',
      codec: this.#segmentCodec(environment),
      lock: () => Promise.resolve({ release: () => Promise.resolve() }),
      onStep: () => {},
      onProgress: () => {},
    };
    return (isDryRun ? planRestore : restoreNode)(environment, repository, configuration, {
      ...options,
      ...(directories.length > 0 && { survivors }),
      holder: { pid: 1, hostname: `node-${id}` },
      adjust: (given) => ({ ...given, ...sizedOptions(plan, settings), storeProvider }),
    });
  }

  async stop(): Promise<void> {
    const node = this.#node;
    await node?.drain();
    await node?.stop();
  }

  ended(): void {
    const manager = this.#node?.storage.manager;
    if (manager !== undefined) {
      this.#held = new Map(manager.replicas.map(({ partitionId, replicaId }) => [partitionId, replicaId]));
    }
    this.#node = undefined;
    this.#clock = undefined;
    this.#cluster.fabric.end(this.#machine.id);
    this.#cluster.sockets.endProcess(this.#machine.id);
  }

  wiped(): void {
    this.#held.clear();
    this.receivers.original = undefined;
  }

  replicaIdIn(partitionId: number): number {
    const manager = this.#node?.storage.manager;
    if (manager === undefined) return this.#held.get(partitionId) ?? 0;
    return manager.findReplica(asPartitionId(partitionId))?.replicaId ?? 0;
  }

  /** Never back to an older build; and to a newer one also where the cluster does not take the present one any more. */
  #upgrade(): void {
    const { tables } = this.#cluster;
    const { id, settings } = this.#machine;
    const featureLevel = Math.max(this.#featureLevel, settings.featureLevel, tables.newest?.featureLevel ?? 0);
    if (featureLevel === this.#featureLevel) return;
    this.#featureLevel = featureLevel;
    this.#cluster.count('nodes upgraded');
    this.#cluster.remark(id, `has a build of feature level ${featureLevel} now`);
  }

  #segmentCodec({ disk, compressor, clock }: Environment): SegmentCodec {
    const codec = inProcessSegmentCodec({ disk, compressor });
    const { blockBytes, firstSearchVersion } = this.#cluster.plan.sealing ?? {};
    return {
      searchVersion: codec.searchVersion,
      draft: ({ searchVersion = firstSearchVersion, ...layout }) =>
        this.#watched(codec.draft({ ...layout, searchVersion, blockBytes: layout.blockBytes && blockBytes }), clock),
      table: (...args) => codec.table(...args),
      producerSpans: (...args) => codec.producerSpans(...args),
      overview: (...args) => codec.overview(...args),
      payloads: (...args) => codec.payloads(...args),
    };
  }

  #watched(draft: SegmentDraft, clock: Clock): SegmentDraft {
    const headers: TailBatch['header'][] = [];
    return {
      add: (batches) => {
        for (const { header } of batches) headers.push(header);
        draft.add(batches);
      },
      finish: (id, signal) => {
        const build = { id, fromSeq: headers[0]?.firstSeq ?? 0, lastLsn: headers.at(-1)?.lsn ?? 0 };
        const buildMs = this.#cluster.segments?.builds(this.#machine.id, build) ?? 0;
        const built = draft.finish(id, signal);
        return buildMs === 0 ? built : built.finally(() => sleep(clock, buildMs));
      },
    };
  }

  #configuration(): Configuration {
    const { plan } = this.#cluster;
    const { id, settings } = this.#machine;
    const founders = plan.initialVoters.map((founder) => ({
      id: founder,
      linkAddress: linkAddressOf(founder, this.installation),
    }));
    const others = Array.from({ length: plan.nodes }, (_, index) => index + 1).filter((other) => other !== id);
    return {
      ...defaults,
      nodeId: id,
      zone: this.zone,
      host: `node-${id}`,
      port: clientPortOf(this.installation),
      advertisedAddresses: [this.advertisedAddress ?? clientAddressOf(id, this.installation)],
      partitions: plan.partitions,
      security: { ...defaults.security, cutOffMs },
      cluster: {
        ...defaults.cluster,
        // A node that begins alone listens for others only where it is told to.
        linkHost: `node-${id}`,
        // A node without a list is a cluster of its own.
        nodes: this.#finds === 'list' && founders.length > 1 ? founders : [],
        join: this.#finds === 'members' ? others.map((other) => linkAddressOf(other, this.installation)) : [],
        replicationFactor: this.#finds === 'list' && founders.length > 1 ? this.#plan.replicationFactor : undefined,
        strictZones: this.#plan.strictZones ?? false,
        heartbeatMs: 2 * plan.tickMs,
        electionTimeoutMs: settings.electionTicks * plan.tickMs,
        leaseDriftBound: plan.readMode === 'lease' ? leaseDriftBound : undefined,
      },
      trim: { ...defaults.trim, mode: founders.length > 1 || plan.operator !== undefined ? 'auto' : 'persisted' },
      snapshots: { ...defaults.snapshots, repository: plan.snapshots === undefined ? '' : 'file:///simulated' },
      ...sealingSettings(plan.sealing),
      newTopics: { ...defaults.newTopics, ...plan.newTopics, ...this.oddSettings.newTopics },
      groups: { ...defaults.groups, ...this.oddSettings.groups },
      ...(plan.profile === 'state' && { limits: { ...defaults.limits, ...smallRecordLimits } }),
      shutdown: { drainMs },
      export: { allowedLocations: [exportsLocation], concurrentFiles: 4 },
      retention: { ...defaults.retention, checkIntervalMs: plan.maintenanceMs },
      stateStore: { ...defaults.stateStore, flushAgeMs: settings.flushAgeMs, compareEveryMs: compareMs },
    };
  }

  /** The same code with the sizes of a simulated machine, watched by the checkers. */
  #sized(options: ManagerOptions): ManagerOptions {
    const { plan, mutant } = this.#cluster;
    const { id, settings } = this.#machine;
    const replica = sizedReplicaOptions(plan, settings);
    return {
      ...options,
      createMachine: (partitionId) =>
        partitionId === 0 ? this.#metadataMachine() : this.#cluster.createMachine(id, partitionId),
      ...sizedOptions(plan, settings),
      replica: {
        ...options.replica,
        ...replica,
        raftLimits: { ...options.replica?.raftLimits, ...replica.raftLimits },
      },
      observe: (start) => mutatedObserver(this.#cluster.observe(id, start), start, { mutant, logs: new Map() }),
    };
  }

  #metadataMachine(): MetadataMachine {
    const { tables, mutant } = this.#cluster;
    const { id } = this.#machine;
    return new ObservedMetadata({
      supportedFeatureLevel: this.#featureLevel,
      mutant,
      onShown: (state) => tables.see(id, state),
    });
  }
}

function sealingSettings(plan: SealingPlan | undefined): Pick<Configuration, 'sealing' | 'query'> {
  const { sealing, query } = defaults;
  if (plan === undefined) return { sealing: { ...sealing, enabled: false }, query };
  const { segmentBytes, segmentBatches, tailBatches, intervalMs, scrubIntervalMs, mergeIntervalMs } = plan;
  const merging = mergeIntervalMs === undefined ? { merge: false } : { mergeIntervalMs };
  return {
    sealing: { ...sealing, ...merging, segmentBytes, segmentBatches, tailBatches, intervalMs, scrubIntervalMs },
    query: { ...query, threads: plan.builds },
  };
}

function textOf(error: unknown): string {
  return error instanceof Error ? (error.stack ?? error.message) : String(error);
}
