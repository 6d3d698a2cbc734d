/** The steps of a recovery in place, which the coordinator requests from the leader of a shard. Each is safe to repeat. */
import * as z from 'zod';
import type { StreamConfig } from '../../core/streams/index.js';
import { isLogboomError, LogboomError } from '../../lib/base/errors.js';
import { asSeq } from '../../lib/base/ids.js';
import { serveLeaderCall, type NodeServiceParts } from '../../server/api/index.js';

const range = z.object({ fromSeq: z.int(), toSeq: z.int() });
const stream = z.string();
const fromSnapshot = { stream, manifest: z.string(), erasures: z.array(z.string()) };

const liveSchema = z.object({
  id: z.int(),
  epoch: z.int(),
  forks: z.array(z.object({ epoch: z.int(), seq: z.int().transform(asSeq) })).readonly(),
  firstSeq: z.int(),
  nextSeq: z.int(),
  lost: z.array(range),
  recovery: z.object({ belowSeq: z.int(), beganMs: z.int(), manifest: z.string() }).optional(),
  topicId: z.int(),
  shardCount: z.int(),
  isAutomatic: z.boolean(),
  isDeleting: z.boolean(),
  isReserved: z.boolean(),
});

const schemas = {
  inspect: {
    request: z.object({ stream }),
    answer: z.object({ live: liveSchema.optional(), archivedLsn: z.int() }),
  },
  begin: {
    request: z.object({
      ...fromSnapshot,
      endSeq: z.int(),
      config: z.custom<StreamConfig>(),
      shardCount: z.int(),
      /** The first shard has none, and gives its old epoch as the id. */
      topicId: z.int().optional(),
    }),
    answer: z.null(),
  },
  fill: {
    request: z.object({ ...fromSnapshot, ...range.shape, lostToSeq: z.int() }),
    answer: z.object({
      nextSeq: z.int(),
      bytes: z.int(),
      gap: range.extend({ shard: z.int(), message: z.string(), damaged: z.boolean() }).optional(),
    }),
  },
  finish: { request: z.object({ stream, endSeq: z.int() }), answer: z.null() },
};

type Schemas = typeof schemas;
export type StepRequest<Step extends keyof Schemas> = z.infer<Schemas[Step]['request']>;
export type StepAnswer<Step extends keyof Schemas> = z.infer<Schemas[Step]['answer']>;
export type ShardSteps = {
  readonly [Step in keyof Schemas]: (request: StepRequest<Step>, signal: AbortSignal) => Promise<StepAnswer<Step>>;
};

/** The stream that has a shard's name now. */
export type LiveShard = z.infer<typeof liveSchema>;

/** A step may fetch a segment, build it, and copy it over a slow link. An erasure waits at most this long for it. */
export const stepTimeoutMs = 120_000;

/** Serves the steps on this node, and returns the functions that call them. */
export function serveShardSteps(parts: Pick<NodeServiceParts, 'cluster' | 'services'>, leader: ShardSteps): ShardSteps {
  const serve = <Request extends { readonly stream: string }, Answer>(
    name: string,
    messages: { readonly request: z.ZodType<Request>; readonly answer: z.ZodType<Answer> },
    handle: (request: Request, signal: AbortSignal) => Promise<Answer>,
  ) => {
    const call = serveLeaderCall(parts.cluster, { name, ...messages, timeoutMs: stepTimeoutMs, handle });
    return (request: Request, signal: AbortSignal): Promise<Answer> =>
      call(parts.services.router.partitionOf(request.stream), request, signal).catch(asWithoutLeader);
  };
  return {
    inspect: serve('recovery-inspect', schemas.inspect, (...call) => leader.inspect(...call)),
    begin: serve('recovery-begin', schemas.begin, (...call) => leader.begin(...call)),
    fill: serve('recovery-fill', schemas.fill, (...call) => leader.fill(...call)),
    finish: serve('recovery-finish', schemas.finish, (...call) => leader.finish(...call)),
  };
}

/** The client then repeats its call, and does not mistake the shard's leader for the coordinator. */
function asWithoutLeader(error: unknown): never {
  if (!isLogboomError(error, 'NOT_LEADER') && !isLogboomError(error, 'NODE_UNREACHABLE')) throw error;
  throw new LogboomError('NOT_LEADER', `a shard of the topic cannot be reached: ${error.message}`, {
    retryAfterMs: 500,
  });
}
