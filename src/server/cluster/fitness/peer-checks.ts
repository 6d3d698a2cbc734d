/**
 * Finds the causes of unfitness that a node cannot tell alone. It asks one peer in turn for a report, and several as
 * soon as something looks wrong, so the cost for a node does not grow with the cluster. See docs/formats/links.md.
 */
import * as z from 'zod';
import { orAborted } from '../../../lib/async/abort.js';
import { PeriodicTask } from '../../../lib/async/periodic-task.js';
import { isLogboomError } from '../../../lib/base/errors.js';
import { sleep, type Clock } from '../../../lib/base/ports/clock.js';
import type { NodeId } from '../../../lib/base/ids.js';
import type { ClusterView } from '../common/cluster-view.js';
import type { ClusterLinks } from '../peers/cluster-links.js';
import { serveJsonCall, type JsonCall } from '../peers/json-call.js';
import { compareWithPeers, peerReportSchema, slowDiskMs, slowLinkMs, type PeerReport } from './comparison.js';
import type { UnfitCause, UnfitCode } from './fitness.js';

const roundMs = 2000;
/** While nothing changes, a check is made in one of this many rounds. */
const calmRounds = 5;
const peersMax = 4;
/** How long a ping, or a check of the repository, may take. */
const probeMs = 3000;
/** A cause counts once every check has found it for this long, which takes at least two checks. */
const confirmMs = 3000;
/** A check of the repository that does not end may only be backing off from a common outage, so it gets longer. */
const confirmHangMs = 30_000;

const requestSchema = z.object({ address: z.string(), checksRepository: z.boolean() });
type ReportRequest = z.infer<typeof requestSchema>;

export interface RepositoryProbe {
  /** The problem is empty if the last checks could read and write, and undefined while the node is connecting. */
  readonly problem: () => string | undefined;
  readonly check: () => Promise<void>;
}

export interface PeerChecksParts {
  readonly clock: Clock;
  readonly nodeId: NodeId;
  readonly view: Pick<ClusterView, 'state' | 'repository'>;
  readonly links: Pick<ClusterLinks, 'handle' | 'call' | 'connected' | 'roundTrips' | 'trafficBytes'>;
  readonly repository: RepositoryProbe;
  /** Calls a node's gRPC port, and resolves with the failure if there is one. */
  readonly ping: (node: { nodeId: NodeId; address: string }, timeoutMs: number) => Promise<string | undefined>;
  readonly takeSyncMs: () => number | undefined;
  readonly onCauses: (causes: readonly UnfitCause[]) => void;
}

export class PeerChecks {
  readonly #parts: PeerChecksParts;
  readonly #latencies: Latencies;
  readonly #askPeer: JsonCall<ReportRequest, PeerReport>;
  #rounds: PeriodicTask | undefined;
  /** The map holds the time at which each present cause was first found. A check that misses a cause removes it. */
  #foundSinceMs = new Map<UnfitCode, number>();
  #confirmed: readonly UnfitCause[] = [];
  #asksSeveral = true;
  #hadSymptoms = false;
  #roundsToWait = 0;
  #turn: number;

  constructor(parts: PeerChecksParts) {
    this.#parts = parts;
    this.#turn = parts.nodeId;
    this.#latencies = new Latencies(parts.clock);
    this.#askPeer = serveJsonCall(parts.links, {
      name: 'fitness-report',
      request: requestSchema,
      answer: peerReportSchema,
      timeoutMs: probeMs + roundMs,
      handle: (request, from) => this.#reportTo(from, request),
    });
  }

  /** Call it once gRPC listens, with the address that the other nodes use. */
  run(address: string): void {
    this.#rounds = new PeriodicTask(this.#parts.clock, roundMs, (signal) =>
      // A node that stops does not wait for its peers' reports.
      orAborted(this.#round(address, signal), signal).catch((error: unknown) => {
        if (!signal.aborted) throw error;
      }),
    );
    this.#rounds.run();
  }

  async stop(): Promise<void> {
    await this.#rounds?.stop();
  }

  async #round(address: string, signal: AbortSignal): Promise<void> {
    const { links, repository, takeSyncMs } = this.#parts;
    await this.#latencies.sample(takeSyncMs(), links.roundTrips, links.trafficBytes);
    const { syncMs, roundTripMs } = this.#latencies.sustained;
    const hasSymptoms = Boolean(repository.problem()) || syncMs >= slowDiskMs || roundTripMs >= slowLinkMs;
    this.#roundsToWait = hasSymptoms === this.#hadSymptoms ? this.#roundsToWait - 1 : 0;
    this.#hadSymptoms = hasSymptoms;
    if (links.connected.length === 0) this.#conclude([], 0);
    else if (this.#roundsToWait <= 0) await this.#check(address, signal);
  }

  async #check(address: string, signal: AbortSignal): Promise<void> {
    const { clock, nodeId, view, repository, ping } = this.#parts;
    const startedMs = clock.monotonicMs();
    const lacksRepository = Boolean(repository.problem());
    // Nodes notice the start and the end of a common outage at different times. So a peer's access counts only if it is
    // tested between two failures here.
    const checksRepository = lacksRepository && !this.#isConfirmed('REPOSITORY');
    const peers = this.#nextPeers();
    const reports = await this.#collect(peers, { address, checksRepository });
    signal.throwIfAborted();
    const pingFailures = reports.filter(({ pingFailure }) => pingFailure).length;
    const doubtsAddress =
      this.#isConfirmed('UNREACHABLE') ||
      (pingFailures === 1 && this.#asksSeveral && (await ping({ nodeId, address }, probeMs)) !== undefined);
    const isHanging = lacksRepository && !(await this.#checkRepository());
    signal.throwIfAborted();
    const repositoryProblem = lacksRepository ? (repository.problem() ?? '') : '';
    const isRepositoryPinned = view.repository.repositoryId !== '';
    const own = { ...this.#latencies.sustained, doubtsAddress, repositoryProblem, isRepositoryPinned };
    const found = reports.length === 0 ? this.#confirmed : compareWithPeers(own, reports);
    this.#conclude(found, startedMs, isHanging);

    const isOdd =
      found.length > 0 || pingFailures > 0 || (lacksRepository && reports.some((one) => one.usesRepository));
    // One failed ping proves nothing, so a peer that has missed this check is asked again soon.
    const lacksWitness = pingFailures === 1 && found.length === 0 && reports.length < peers.length;
    const isIncomplete = lacksWitness || reports.some(({ pingFailure }) => pingFailure === undefined);
    const isSettled = found.length === this.#confirmed.length && !isIncomplete && (this.#asksSeveral || !isOdd);
    this.#roundsToWait = isSettled ? calmRounds : 0;
    this.#asksSeveral = isOdd || isIncomplete || reports.length === 0;
  }

  /** A peer that does not answer, such as one of release 0.4.0, has no say. */
  async #collect(peers: readonly NodeId[], request: ReportRequest): Promise<PeerReport[]> {
    const reports = peers.map((peer) =>
      this.#askPeer(peer, request).catch((error: unknown) => {
        if (!isLogboomError(error)) throw error;
        return [];
      }),
    );
    return (await Promise.all(reports)).flat();
  }

  #nextPeers(): NodeId[] {
    const { connected } = this.#parts.links;
    // A slow disk is compared with all that get the same appends, so that the verdict does not depend on the turn.
    const isDiskSlow = this.#latencies.sustained.syncMs >= slowDiskMs;
    const sharing = isDiskSlow ? connected.filter((peer) => this.#sharesPartitionWith(peer)) : [];
    if (sharing.length > 1) return sharing;
    this.#turn += 1;
    const first = this.#turn % connected.length;
    return [...connected.slice(first), ...connected.slice(0, first)].slice(0, this.#asksSeveral ? peersMax : 1);
  }

  #sharesPartitionWith(peer: NodeId): boolean {
    const { nodeId, view } = this.#parts;
    return [...(view.state?.partitions.values() ?? [])].some(({ replicas }) =>
      [nodeId, peer].every((id) => replicas.some((replica) => replica.nodeId === id)),
    );
  }

  #conclude(found: readonly UnfitCause[], startedMs: number, isHanging = false): void {
    const nowMs = this.#parts.clock.monotonicMs();
    const before = this.#foundSinceMs;
    this.#confirmed = found.filter(({ code }) => {
      const neededMs = code === 'REPOSITORY' && isHanging ? confirmHangMs : confirmMs;
      return this.#isConfirmed(code) || nowMs - (before.get(code) ?? nowMs) >= neededMs;
    });
    this.#foundSinceMs = new Map(found.map(({ code }) => [code, before.get(code) ?? startedMs]));
    this.#parts.onCauses(this.#confirmed);
  }

  #isConfirmed(code: UnfitCode): boolean {
    return this.#confirmed.some((cause) => cause.code === code);
  }

  async #reportTo(nodeId: NodeId, { address, checksRepository }: ReportRequest): Promise<PeerReport> {
    const { view, repository, ping } = this.#parts;
    // The table has the former address of a node that has just moved, and a ping there would say nothing about it.
    const isRegistered = view.state?.nodes.get(nodeId)?.advertisedAddresses[0] === address;
    const [pingFailure, isCurrent] = await Promise.all([
      isRegistered ? ping({ nodeId, address }, probeMs).then((failure) => failure ?? '') : undefined,
      checksRepository && repository.problem() === '' ? this.#checkRepository() : true,
    ]);
    const usesRepository = isCurrent && repository.problem() === '';
    return { pingFailure, usesRepository, ...this.#latencies.baselineFor(nodeId) };
  }

  /** Returns whether the check has ended in time. */
  async #checkRepository(): Promise<boolean> {
    const ended = new AbortController();
    void this.#parts.repository.check().then(() => ended.abort());
    await sleep(this.#parts.clock, probeMs, ended.signal);
    return ended.signal.aborted;
  }
}

/** A sync or a ping may wait for the event loop several times. */
const loopTurnsMax = 4;

const samplesMax = 8;
/** An idle disk gives no samples, and its old ones must not count for ever. */
const sampleLifeMs = 120_000;

/** The recent latencies of a disk or a link, sampled once per round. */
class LatencyWindow {
  #samples: readonly { readonly latencyMs: number; readonly atMs: number }[] = [];

  /** @param latencyMs undefined if the round has measured nothing */
  sample(latencyMs: number | undefined, nowMs: number): void {
    const recent = this.#samples.filter(({ atMs }) => nowMs - atMs < sampleLifeMs);
    if (latencyMs !== undefined) recent.push({ latencyMs, atMs: nowMs });
    this.#samples = recent.slice(-samplesMax);
  }

  /** The latency that all samples but one reach, so that no burst counts. It is 0 until the window is full. */
  get sustainedMs(): number {
    return this.#samples.length < samplesMax ? 0 : (this.#ascending[1] as number);
  }

  get medianMs(): number | undefined {
    return this.#ascending[Math.floor(this.#samples.length / 2)];
  }

  get #ascending(): number[] {
    return this.#samples.map(({ latencyMs }) => latencyMs).sort((one, other) => one - other);
  }
}

/** Less traffic than this fills no link on which a cluster can work. */
const fillingBytesPerMs = 64;
/** The usual traffic is an average over about this many rounds. */
const usualRounds = 150;

/** Tells a full link from a slow one: its round trips have grown together with the node's own traffic. */
class Traffic {
  #last: { readonly bytes: number; readonly atMs: number } | undefined;
  #usualBytesPerMs = 0;

  /** Returns whether the traffic since the last call explains the round trip. */
  explains(roundTripMs: number, bytes: number, nowMs: number): boolean {
    const last = this.#last ?? { bytes, atMs: nowMs };
    this.#last = { bytes, atMs: nowMs };
    const bytesPerMs = Math.max(0, bytes - last.bytes) / Math.max(1, nowMs - last.atMs);
    if (roundTripMs >= slowLinkMs && bytesPerMs > Math.max(fillingBytesPerMs, 2 * this.#usualBytesPerMs)) return true;
    this.#usualBytesPerMs += (bytesPerMs - this.#usualBytesPerMs) / usualRounds;
    return false;
  }
}

/** Samples the sync times of this node's WAL and the round trips of its peer connections. */
export class Latencies {
  readonly #clock: Clock;
  readonly #disk = new LatencyWindow();
  readonly #links = new Map<NodeId, LatencyWindow>();
  readonly #traffic = new Traffic();
  /** A node that is short of processor time sees every completion late, which says nothing of its disk or its network. */
  readonly #eventLoop = new LatencyWindow();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** @param trafficBytes the total that this node has exchanged with its peers */
  async sample(
    syncMs: number | undefined,
    roundTrips: ReadonlyMap<NodeId, number>,
    trafficBytes: number,
  ): Promise<void> {
    const nowMs = this.#clock.monotonicMs();
    this.#disk.sample(syncMs, nowMs);
    for (const nodeId of this.#links.keys()) if (!roundTrips.has(nodeId)) this.#links.delete(nodeId);
    const isFull = this.#traffic.explains(least([...roundTrips.values()]) ?? 0, trafficBytes, nowMs);
    for (const [nodeId, roundTripMs] of roundTrips) {
      const link = this.#links.get(nodeId) ?? new LatencyWindow();
      link.sample(isFull ? undefined : roundTripMs, nowMs);
      this.#links.set(nodeId, link);
    }
    if (Math.max(syncMs ?? 0, ...roundTrips.values()) < slowDiskMs) return;
    await sleep(this.#clock, 1);
    this.#eventLoop.sample(this.#clock.monotonicMs() - nowMs, nowMs);
  }

  /** The latencies by which this node is judged. Each is 0 if it is unknown, or if a busy event loop explains it. */
  get sustained(): { readonly syncMs: number; readonly roundTripMs: number } {
    const explainedMs = loopTurnsMax * (this.#eventLoop.medianMs ?? 0);
    const unexplained = (latencyMs = 0): number => (latencyMs > explainedMs ? latencyMs : 0);
    const roundTrips = Array.from(this.#links.values(), ({ sustainedMs }) => sustainedMs);
    return { syncMs: unexplained(this.#disk.sustainedMs), roundTripMs: unexplained(least(roundTrips)) };
  }

  /** The latencies with which another node compares its own. */
  baselineFor(asker: NodeId): { readonly syncMs: number | undefined; readonly roundTripMs: number | undefined } {
    const roundTrips = [...this.#links].flatMap(([nodeId, link]) => (nodeId === asker ? [] : (link.medianMs ?? [])));
    return { syncMs: this.#disk.medianMs, roundTripMs: least(roundTrips) };
  }
}

const least = (values: readonly number[]): number | undefined => (values.length > 0 ? Math.min(...values) : undefined);
