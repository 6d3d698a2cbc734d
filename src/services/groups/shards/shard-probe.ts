/**
 * Fetches the state of shards from their leaders, with one call for many shards of a partition. See
 * docs/formats/links.md.
 */
import { setMaxListeners } from 'node:events';
import * as z from 'zod';
import { serveLeaderCall, type LeaderCall, type LeaderCallParts, type Router } from '../../../server/api/index.js';
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import { asPartitionId, asSeq, type PartitionId } from '../../../lib/base/ids.js';
import { sleep } from '../../../lib/base/ports/clock.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import type { StreamsReplica } from '../../../server/cluster/index.js';
import {
  batchNear,
  hasLostPrevious,
  historyReader,
  parsePageToken,
  seqAtTime,
  waitsBriefly,
} from '../../../core/streams/index.js';
import { seqIn } from './positions.js';

export const positionSchema = z.object({ seq: z.int(), epoch: z.int() });

const questionSchema = z.object({
  stream: z.string(),
  /** Asks for `lagMs` of a group with this checkpoint, or with none. */
  lagOf: positionSchema.extend({ displaced: positionSchema.optional() }).nullable().optional(),
  /** Asks for `seqSince`. */
  sinceUnixMs: z.number().optional(),
  /** Asks for `hasGoneBack`: whether the record before this position of a page token is lost. */
  seen: positionSchema.extend({ stamp: z.int() }).optional(),
});

/** The schema of `ShardFacts`. */
export const shardFactsSchema = z.object({
  epoch: z.int(),
  forks: z.array(z.object({ epoch: z.int(), seq: z.int().transform(asSeq) })).readonly(),
  firstSeq: z.int(),
  endSeq: z.int(),
  shardCount: z.int(),
});

const reportSchema = shardFactsSchema.extend({
  lagMs: z.number().optional(),
  seqSince: z.int().optional(),
  hasGoneBack: z.boolean().optional(),
});

const requestSchema = z.object({
  partition: z.int().min(0),
  isConfirmed: z.boolean(),
  questions: z.array(questionSchema),
});

export type ProbeRequest = z.infer<typeof questionSchema>;
export type ShardReport = z.infer<typeof reportSchema>;
/**
 * `missing` means that the stream does not exist, or that its topic is being deleted. An error means that its leader
 * did not respond.
 */
export type ProbeResult = ShardReport | 'missing' | LogboomError;

export interface ShardProbeParts extends LeaderCallParts {
  readonly environment: Environment;
  readonly router: Router;
}

const questionsPerCall = 500;

export const isReport = (result: ProbeResult | undefined): result is ShardReport =>
  typeof result === 'object' && !isLogboomError(result);

/** @throws LogboomError STREAM_NOT_FOUND, or why the leader did not respond */
export function requireReport(stream: string, result: ProbeResult | undefined): ShardReport {
  if (isReport(result)) return result;
  if (isLogboomError(result)) throw result;
  throw new LogboomError('STREAM_NOT_FOUND', `there is no topic or shard ${JSON.stringify(stream)}`, {
    facts: { stream },
  });
}

export class ShardProbe {
  readonly #parts: ShardProbeParts;
  readonly #call: LeaderCall<z.infer<typeof requestSchema>, (ShardReport | 'missing')[]>;

  constructor(parts: ShardProbeParts) {
    this.#parts = parts;
    this.#call = serveLeaderCall(parts, {
      name: 'probe-shards',
      request: requestSchema,
      answer: z.array(z.union([reportSchema, z.literal('missing')])),
      handle: async ({ partition, isConfirmed, questions }, signal) => {
        const replica = parts.router.replica(asPartitionId(partition));
        if (!replica.isLeader) throw parts.leaders.notLeader(replica.partitionId);
        if (isConfirmed) await replica.awaitLinearizable(signal);
        return Promise.all(questions.map((request) => this.#answer(replica, request)));
      },
    });
  }

  partitionOf(stream: string): PartitionId {
    return this.#parts.router.partitionOf(stream);
  }

  /** Lets other work run. A leader on this node responds without ever leaving the turn of the event loop. */
  pause(signal: AbortSignal): Promise<void> {
    return sleep(this.#parts.environment.clock, 1, signal);
  }

  /**
   * Returns the results in the order of the requests.
   *
   * @param isConfirmed makes the results linearizable, which wakes a partition that is quiesced
   */
  async ask(requests: readonly ProbeRequest[], signal: AbortSignal, isConfirmed = true): Promise<ProbeResult[]> {
    const byPartition = new Map<PartitionId, ProbeRequest[]>();
    for (const request of requests) {
      const partition = this.partitionOf(request.stream);
      if (!byPartition.has(partition)) byPartition.set(partition, []);
      byPartition.get(partition)?.push(request);
    }
    // Node takes more than ten listeners for a leak.
    setMaxListeners(0, signal);
    const results = new Map<ProbeRequest, ProbeResult>();
    const askLeader = async ([partition, left]: [PartitionId, ProbeRequest[]]): Promise<void> => {
      try {
        while (left.length > 0) {
          const some = left.slice(0, questionsPerCall);
          const reports = await this.#call(partition, { partition, isConfirmed, questions: some }, signal);
          for (const [index, request] of some.entries()) results.set(request, reports[index] as ProbeResult);
          left.splice(0, some.length);
          if (left.length > 0) await this.pause(signal);
        }
      } catch (error) {
        if (!isLogboomError(error)) throw error;
        for (const request of left) results.set(request, unanswered(partition, error));
      }
    };
    await Promise.all([...byPartition].map(askLeader));
    return requests.map((request) => results.get(request) as ProbeResult);
  }

  /** @throws LogboomError PAGE_TOKEN_INVALID, PAGE_TOKEN_WRONG_STREAM, or why the leader did not respond */
  async hasGoneBack(stream: string, pageToken: string, signal: AbortSignal): Promise<boolean> {
    const { epoch, seq, stamp } = parsePageToken(pageToken, stream, this.#parts.environment.crc32);
    if (stamp === undefined) return false;
    const [result] = await this.ask([{ stream, seen: { epoch, seq, stamp } }], signal);
    if (isLogboomError(result)) throw result;
    return isReport(result) && result.hasGoneBack === true;
  }

  async #answer(replica: StreamsReplica, request: ProbeRequest): Promise<ShardReport | 'missing'> {
    const stream = replica.machine.streamByName(request.stream);
    if (stream === undefined || stream.sharding?.isDeleting === true) return 'missing';
    const { epoch, forks, firstSeq, nextSeq: endSeq } = stream;
    const report: ShardReport = { epoch, forks, firstSeq, endSeq, shardCount: stream.sharding?.shardCount ?? 1 };
    if (request.sinceUnixMs !== undefined)
      report.seqSince = await seqAtTime(historyReader(replica), stream, request.sinceUnixMs);
    const history = historyReader(replica, { gate: waitsBriefly(this.#parts.environment.clock) });
    // Where an epoch has ended before the position, its fork says more exactly what is left.
    if (request.seen !== undefined && seqIn(stream, request.seen) === request.seen.seq)
      report.hasGoneBack = await hasLostPrevious(history, stream, request.seen);
    if (request.lagOf !== undefined) {
      const seq = Math.max(firstSeq, seqIn(stream, request.lagOf ?? undefined) ?? 0);
      const batch = seq < endSeq ? await batchNear(history, stream, seq) : undefined;
      report.lagMs = batch ? Math.max(0, Math.floor(this.#parts.environment.clock.wallMs()) - batch.appendTimeMs) : 0;
    }
    return report;
  }
}

/** The reason must not be NOT_LEADER, which a client would attribute to the coordinator. */
function unanswered(partition: PartitionId, cause: LogboomError): LogboomError {
  const message = `the leader of partition ${partition}, which holds the shard, does not answer: ${cause.message}`;
  return new LogboomError('NODE_UNREACHABLE', message, { retryAfterMs: 200, cause });
}
