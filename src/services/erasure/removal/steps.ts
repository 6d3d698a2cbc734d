/** The steps that the coordinator requests from partition leaders and from nodes. Each step is safe to repeat. */
import { InvariantViolation } from '../../../lib/base/assert.js';
import * as z from 'zod';
import type { Sealing } from '../../../core/sealing/sealing.js';
import {
  encodeCommand,
  expectResult,
  forkSeqOf,
  historyReader,
  isRewritten,
  seqAtTime,
} from '../../../core/streams/index.js';
import type { StreamsCommand, StreamsResult, StreamView } from '../../../core/streams/index.js';
import { orAborted } from '../../../lib/async/abort.js';
import { inParallel } from '../../../lib/async/in-parallel.js';
import { isLogboomError } from '../../../lib/base/errors.js';
import { asLsn, asPartitionId, type Lsn, type NodeId, type PartitionId } from '../../../lib/base/ids.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import type { PurgeProgress } from '../../../lib/base/ports/purge.js';
import { serveLeaderCall, type ClusterAccess, type Services } from '../../../server/api/index.js';
import type { StreamsReplica } from '../../../server/cluster/index.js';
import type { ShardPositions } from '../common/ports.js';

export interface ErasureStepParts {
  readonly environment: Environment;
  readonly services: Pick<Services, 'router' | 'hasReplica'>;
  readonly cluster: ClusterAccess;
  readonly node: { readonly id: NodeId; readonly name: string };
  readonly sealing: Pick<Sealing, 'statusOf'>;
  /** Purges this node's files. */
  readonly purge: (lsns: ReadonlyMap<PartitionId, Lsn>) => PurgeProgress;
  /** Returns a sentence about this node's files that no search covers, or ''. */
  readonly unsearched: () => Promise<string>;
  /** Takes the text of hidden records out of the alerts, and returns the partition whose files may still have it. */
  readonly scrubAlerts?: ((erasures: string, signal: AbortSignal) => Promise<PartitionId | undefined>) | undefined;
}

/** The progress of a removal in one partition. */
export interface PartitionLsns {
  /** The removal covers the marks up to this LSN. */
  readonly markLsn?: number | undefined;
  /** From this LSN on, the partition's logical state has no bytes of the marked records. */
  readonly purgeLsn?: number | undefined;
}

type StepProgress = PurgeProgress & { readonly remains?: string | undefined };

export type Lsns = readonly (readonly [PartitionId, number])[];

export interface ErasureSteps {
  /** Returns an LSN at which the records are hidden. */
  mark(positions: ShardPositions, signal: AbortSignal): Promise<number>;
  /** Resolves when the node's replicas have applied these LSNs. */
  catchUp(node: NodeId, lsns: Lsns, signal: AbortSignal): Promise<unknown>;
  /** Reports whether the partition's segments are rewritten, and once they are, purges the repository. */
  advance(partition: PartitionId, known: PartitionLsns, signal: AbortSignal): Promise<PartitionLsns & PurgeProgress>;
  purge(node: NodeId, lsns: Lsns, signal: AbortSignal): Promise<StepProgress>;
  /** The leader of release 0.3.0 does not know this step, and answers without `remains`. */
  purgeVersions(partition: PartitionId, known: PartitionLsns, signal: AbortSignal): Promise<StepProgress>;
  forget(partition: PartitionId, lsn: number, signal: AbortSignal): Promise<unknown>;
}

const purgeCall = 'erasure-purge';
const catchUpCall = 'erasure-catch-up';
const commandsAtOnce = 64;

const partition = z.int().transform(asPartitionId);
const lsnsSchema = z.object({ markLsn: z.int().optional(), purgeLsn: z.int().optional() });
const progressSchema = z.object({ isDone: z.boolean(), waitsFor: z.string(), remains: z.string().optional() });
const lsnListSchema = z.array(z.tuple([partition, z.int().transform(asLsn)]));

const encode = (value: unknown): Uint8Array => Buffer.from(JSON.stringify(value));
const decode = (bytes: Uint8Array): unknown => JSON.parse(new TextDecoder().decode(bytes));

/** Serves the steps on this node, and returns the functions that call them. */
export function serveSteps(parts: ErasureStepParts): ErasureSteps {
  const { cluster, services } = parts;
  const mark = serveLeaderCall<ShardPositions, number>(cluster, {
    name: 'erasure-mark',
    request: z.object({
      stream: z.string(),
      epoch: z.int(),
      ranges: z.array(z.int()),
      lastAppendMs: z.int().optional(),
    }),
    answer: z.int(),
    handle: (positions, signal) =>
      onLeader(parts, services.router.partitionOf(positions.stream), signal, async (replica) => {
        await markHere(parts, replica, positions, signal);
        return replica.lsns.applied;
      }),
  });
  const advance = serveLeaderCall(cluster, {
    name: 'erasure-advance',
    request: lsnsSchema.extend({ partition, isOfVersions: z.boolean().optional() }),
    answer: lsnsSchema.extend(progressSchema.shape),
    handle: (request, signal) =>
      onLeader(parts, request.partition, signal, (replica) =>
        request.isOfVersions === true && request.purgeLsn !== undefined
          ? replica.purgeVersions(asLsn(request.purgeLsn))
          : advanceHere(parts, replica, request),
      ),
  });
  const forget = serveLeaderCall(cluster, {
    name: 'erasure-forget',
    request: z.object({ partition, lsn: z.int() }),
    answer: z.null(),
    handle: (request, signal) =>
      onLeader(parts, request.partition, signal, async (replica) => {
        const { lsn } = request;
        const marked = [...replica.machine.streams()].filter(({ erasures }) =>
          erasures.marks.some((each) => each.lsn <= lsn),
        );
        await inParallel(marked, { width: commandsAtOnce, signal }, ({ id }) =>
          propose(parts, replica, { type: 'forget-erased', streamId: id, lsn }, 'erased-forgotten'),
        );
        return null;
      }),
  });
  return {
    mark: (positions, signal) => mark(services.router.partitionOf(positions.stream), positions, signal),
    advance: (id, { markLsn, purgeLsn }, signal) => advance(id, { partition: id, markLsn, purgeLsn }, signal),
    purgeVersions: (id, known, signal) => advance(id, { partition: id, ...known, isOfVersions: true }, signal),
    forget: (id, lsn, signal) => forget(id, { partition: id, lsn }, signal),
    ...serveNodeSteps(parts),
  };
}

function serveNodeSteps(parts: ErasureStepParts): Pick<ErasureSteps, 'catchUp' | 'purge'> {
  const { services, node } = parts;
  const { peers } = parts.cluster;
  const serve = (name: string, here: (lsns: Map<PartitionId, Lsn>, signal: AbortSignal) => unknown) => {
    const run = async (lsns: unknown, signal: AbortSignal): Promise<unknown> =>
      await here(new Map(lsnListSchema.parse(lsns)), signal);
    peers.handle(name, {
      kind: 'unary',
      access: 'members',
      requestBytesMax: 1024 * 1024,
      handle: async (bytes, { signal }) => encode(await run(decode(bytes), signal)),
    });
    return async (id: NodeId, lsns: Lsns, signal: AbortSignal): Promise<unknown> =>
      id === node.id ? run(lsns, signal) : decode(await orAborted(peers.call(id, name, encode(lsns)), signal));
  };
  const purge = serve(purgeCall, async (lsns) => {
    const progress = parts.purge(lsns);
    return progress.isDone ? { ...progress, remains: await parts.unsearched() } : progress;
  });
  return {
    purge: async (...call) => progressSchema.parse(await purge(...call)),
    catchUp: serve(catchUpCall, async (lsns, signal) => {
      const here = [...lsns].filter(([id]) => services.hasReplica(id));
      await Promise.allSettled(here.map(async ([id, lsn]) => services.router.replica(id).awaitApplied(lsn, signal)));
      return null;
    }),
  };
}

/** Runs `step` on the leading replica, once that has applied everything that was acknowledged before the call. */
async function onLeader<Result>(
  { services, cluster }: ErasureStepParts,
  id: PartitionId,
  signal: AbortSignal,
  step: (replica: StreamsReplica) => Promise<Result> | Result,
): Promise<Result> {
  if (cluster.leaders.routeOf(id)?.type !== 'local') throw cluster.leaders.notLeader(id);
  const replica = services.router.replica(id);
  await replica.awaitLinearizable(signal);
  try {
    return await step(replica);
  } catch (error) {
    // The coordinator retries every failed step.
    if (error instanceof InvariantViolation) replica.fail(error);
    throw error;
  }
}

async function markHere(
  parts: ErasureStepParts,
  replica: StreamsReplica,
  positions: ShardPositions,
  signal: AbortSignal,
): Promise<void> {
  const stream = replica.machine.streamByName(positions.stream);
  if (stream === undefined) return;
  const endSeq = await endOfSearched(replica, stream, positions, signal);
  if (endSeq === undefined) return;
  const count = positions.ranges.filter((seq, at) => at % 2 === 0 && seq < endSeq).length;
  const ranges = positions.ranges.slice(0, 2 * count).map((seq) => Math.min(seq, endSeq));
  await propose(parts, replica, { type: 'erase-records', streamId: stream.id, ranges }, 'records-erased');
}

/** Returns the seq below which the stream has the records that were searched; undefined for a new stream of the same name. */
async function endOfSearched(
  replica: StreamsReplica,
  stream: StreamView,
  { epoch, ranges, lastAppendMs }: ShardPositions,
  signal: AbortSignal,
): Promise<number | undefined> {
  if (stream.epoch === epoch) return stream.nextSeq;
  const forkSeq = forkSeqOf(stream, epoch);
  if (forkSeq === undefined || lastAppendMs === undefined || (ranges.at(-1) ?? 0) <= forkSeq) return forkSeq;
  // A restore replaces the records from the fork on with newer ones. Any other new epoch may have left them in place.
  return Math.max(forkSeq, await seqAtTime(historyReader(replica, { signal }), stream, lastAppendMs + 1));
}

function advanceHere(
  parts: ErasureStepParts,
  replica: StreamsReplica,
  known: PartitionLsns,
): PartitionLsns & PurgeProgress {
  const { applied } = replica.lsns;
  const { markLsn = applied, purgeLsn = isRewritten(replica.machine, markLsn) ? applied : undefined } = known;
  if (purgeLsn !== undefined) return { markLsn, purgeLsn, ...replica.purgeArchive(asLsn(purgeLsn)) };
  const problem = parts.sealing.statusOf(replica.partitionId)?.problem;
  return {
    markLsn,
    isDone: false,
    waitsFor: problem ? `Its segments cannot be rewritten: ${problem}` : 'Its segments are being rewritten.',
  };
}

/** A stream that was deleted meanwhile needs nothing. */
async function propose(
  { environment, cluster }: ErasureStepParts,
  replica: StreamsReplica,
  command: StreamsCommand,
  expected: Extract<StreamsResult['type'], 'records-erased' | 'erased-forgotten'>,
): Promise<void> {
  const stamp = { timeMs: Math.floor(environment.clock.wallMs()), featureLevel: cluster.featureLevel() };
  const { result } = await replica.propose(encodeCommand(command, stamp));
  try {
    expectResult(result, expected);
  } catch (error) {
    if (!isLogboomError(error, 'STREAM_NOT_FOUND')) throw error;
  }
}
