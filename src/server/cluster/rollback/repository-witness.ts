/**
 * Lets the repository stand in for a peer that is down when this node starts. A majority has stored each confirmed
 * snapshot's entries. So if a majority lacks them now, one of its disks went back, and only the absent peer can say which.
 *
 * With all voters present the cluster goes on, because it is then a backup or a clone as a whole (history-guard.ts).
 */
import * as z from 'zod';
import { ifInTime } from '../../../lib/async/if-in-time.js';
import { inParallel } from '../../../lib/async/in-parallel.js';
import { isLogboomError } from '../../../lib/base/errors.js';
import { sleep } from '../../../lib/base/ports/clock.js';
import { isCounted } from '../../../core/metadata/index.js';
import { metadataPartition, type LocalReplicas } from '../common/replicas.js';
import { serveJsonCall, type JsonCall } from '../peers/json-call.js';
import type { NodeId, PartitionId } from '../../../lib/base/ids.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import type { RepositoryAccess } from '../../../core/partition/index.js';
import type { ClusterView } from '../common/cluster-view.js';
import type { ClusterLinks } from '../peers/cluster-links.js';
import type { MarkExchange } from './mark-exchange.js';

/** A repository that is away delays the first election by no more than this. */
const readMsMax = 1000;
const readsMax = 4;
const checkEveryMs = 250;

/** The durable LSN of each partition. A node that has not opened its replicas yet sends nothing. */
const logEndsSchema = z.record(z.string(), z.int()).optional();
type LogEnds = z.infer<typeof logEndsSchema>;

export interface RepositoryWitnessParts {
  readonly environment: Pick<Environment, 'clock' | 'logger'>;
  readonly nodeId: NodeId;
  readonly exchange: Pick<MarkExchange, 'answerOf'>;
  readonly view: Pick<ClusterView, 'partition' | 'repository'>;
  readonly replicas: Pick<LocalReplicas, 'all' | 'find'>;
  readonly links: Pick<ClusterLinks, 'peers' | 'call' | 'handle'>;
  readonly signal: AbortSignal;
}

interface ConfirmedSnapshot {
  readonly partitionId: PartitionId;
  readonly history: string;
  readonly lsn: number;
}

export class RepositoryWitness {
  readonly #parts: RepositoryWitnessParts;
  readonly #askPeer: JsonCall<undefined, LogEnds>;
  /** The peers that this node may hear; undefined if there is no doubt about any. */
  #cleared: readonly NodeId[] | undefined;
  #waitsFor: readonly NodeId[] = [];
  #isOverruled = false;

  constructor(parts: RepositoryWitnessParts) {
    this.#parts = parts;
    this.#askPeer = serveJsonCall(parts.links, {
      name: 'log-ends',
      request: z.undefined(),
      answer: logEndsSchema,
      handle: async () => this.#logEnds,
    });
  }

  get waitsFor(): readonly NodeId[] {
    return this.#waitsFor;
  }

  admits(from: NodeId): boolean {
    return this.#cleared?.includes(from) ?? true;
  }

  /** This node then reports no log, so the others that wait with it go on too. */
  overrule(): void {
    this.#isOverruled = true;
  }

  /** Resolves when no doubt is left. Call it when every peer has been asked for its mark. */
  async run(repository: RepositoryAccess, tableKnown: Promise<void>): Promise<void> {
    const { environment, links, signal } = this.#parts;
    if (!links.peers.some((id) => this.#isAbsent(id))) return;
    this.#cleared = [];
    const snapshots = await this.#readSnapshots(repository, tableKnown);
    while (!signal.aborted && !this.#isOverruled && !isDisowned(repository)) {
      const lacking = snapshots.filter((snapshot) => this.#isInDoubt(snapshot));
      if (lacking.length === 0) break;
      await this.#compare(lacking);
      await sleep(environment.clock, checkEveryMs, signal);
    }
    signal.throwIfAborted();
    this.#cleared = undefined;
    this.#waitsFor = [];
  }

  /** Returns those that were read in time. */
  async #readSnapshots(repository: RepositoryAccess, tableKnown: Promise<void>): Promise<ConfirmedSnapshot[]> {
    const { environment, replicas } = this.#parts;
    const snapshots: ConfirmedSnapshot[] = [];
    await ifInTime(environment.clock, { ms: readMsMax, signal: this.#parts.signal }, async (signal) => {
      await Promise.all([tableKnown, repository.firstCheck]);
      const partitionIds = replicas.all.map(({ partitionId }) => partitionId);
      await inParallel(partitionIds, { width: readsMax, signal }, async (partitionId) => {
        const { claims, clusterId: history } = repository.archive(partitionId);
        snapshots.push({ partitionId, history, lsn: await claims.confirmedLsn({ signal }) });
      });
    });
    return snapshots;
  }

  #isInDoubt({ partitionId, history, lsn }: ConfirmedSnapshot): boolean {
    const { view, replicas } = this.#parts;
    if (history !== view.repository.histories[0] || (replicas.find(partitionId)?.lsns.durable ?? lsn) >= lsn)
      return false;
    return this.#votersOf(partitionId).some((id) => this.#isAbsent(id));
  }

  async #compare(snapshots: readonly ConfirmedSnapshot[]): Promise<void> {
    const { environment, links, nodeId } = this.#parts;
    const present = links.peers.filter((id) => !this.#isAbsent(id));
    const ends = new Map(await Promise.all(present.map(async (id) => [id, await this.#logEndsOf(id)] as const)));
    ends.set(nodeId, this.#logEnds);
    const absent = snapshots.flatMap(({ partitionId, lsn }) => {
      const voters = this.#votersOf(partitionId);
      const lacking = voters.filter((id) => (ends.get(id)?.[partitionId] ?? lsn) < lsn);
      return 2 * lacking.length > voters.length ? voters.filter((id) => !ends.has(id)) : [];
    });
    if (absent.length > 0 && this.#waitsFor.length === 0)
      environment.logger.error(
        'the running nodes are older than a snapshot in the repository, and wait for the others',
      );
    this.#waitsFor = [...new Set(absent)];
    this.#cleared = absent.length > 0 ? [] : present.filter((id) => ends.get(id) !== undefined);
  }

  async #logEndsOf(peer: NodeId): Promise<LogEnds> {
    try {
      return await this.#askPeer(peer, undefined);
    } catch (error) {
      if (!isLogboomError(error)) throw error;
      return error.reason === 'UNIMPLEMENTED' ? {} : undefined;
    }
  }

  get #logEnds(): LogEnds {
    const { all } = this.#parts.replicas;
    if (this.#isOverruled) return {};
    return all.length === 0
      ? undefined
      : Object.fromEntries(all.map(({ partitionId, lsns }) => [partitionId, lsns.durable]));
  }

  #votersOf(partitionId: PartitionId): NodeId[] {
    const voters = this.#parts.view.partition(partitionId)?.replicas.filter(isCounted) ?? [];
    // The node of a lost voter reports the log of its replacement, which says nothing of the old one.
    return voters.some(({ state }) => state !== 'settled') ? [] : voters.map(({ nodeId }) => nodeId);
  }

  #isAbsent(nodeId: NodeId): boolean {
    return nodeId !== this.#parts.nodeId && this.#parts.exchange.answerOf(nodeId) === undefined;
  }
}

/** The metadata may show only later that the snapshots are not this cluster's. An outage takes nothing back. */
function isDisowned(repository: RepositoryAccess): boolean {
  try {
    repository.archive(metadataPartition);
    return false;
  } catch (error) {
    return !isLogboomError(error, 'REPOSITORY_UNAVAILABLE');
  }
}
