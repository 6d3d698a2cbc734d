/** The helpers that the requests about topics share. A Kafka topic has the name of ours, and partition N is shard N. */
import { createHash } from 'node:crypto';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { LogboomError } from '../../../../lib/base/errors.js';
import { inParallel } from '../../../../lib/async/in-parallel.js';
import { isTransient } from '../../../ingest/errors.js';
import { ErrorCode, errorCodeOf, errorMessageOf } from '../wire/error-codes.js';
import type { RequestContext } from '../../../../server/api/for-protocols.js';
import type { Stream } from '../../../../lib/proto/generated/logboom/v1/streams.js';
import type { Topic } from '../../../../lib/proto/generated/logboom/v1/topics.js';
import type { KafkaCall, KafkaParts } from '../wire/handler.js';
import type { BrokerDirectory, KafkaCluster } from './brokers.js';

export interface KafkaClusterParts extends KafkaParts {
  readonly brokers: BrokerDirectory;
  readonly cluster: KafkaCluster;
}

/**
 * Returns whether both Kafka and Logboom allow the name. A topic with another name, such as `app/web`, is served to a
 * client that asks for it. It is not listed, because tools rely on Kafka's rule, and not created.
 */
const isKafkaName = (name: string): boolean => /^\w[\w.-]{0,248}$/.test(name);

/** A tool that reads one of these, such as a monitor of lag, would create it, and then wait for records that never come. */
const kafkasOwnTopics = ['__cluster_metadata', '__consumer_offsets', '__share_group_state', '__transaction_state'];

/** @throws LogboomError STREAM_NAME_INVALID */
export function requireKafkaName(name: string): void {
  if (!isKafkaName(name)) throw invalidName();
  if (kafkasOwnTopics.includes(name))
    throw new LogboomError('STREAM_NAME_INVALID', `${name} is internal to Kafka, and Logboom has no such topic`);
}

function invalidName(): LogboomError {
  return new LogboomError(
    'STREAM_NAME_INVALID',
    'a topic name has 1 to 249 ASCII letters, digits and . _ - and begins with a letter, a digit or _',
  );
}

/**
 * Returns the topic's first shard, which has its number of shards and its retention.
 *
 * @param isStale whether any replica may respond, which needs no leader
 * @throws LogboomError STREAM_NOT_FOUND, STREAM_NAME_INVALID, PERMISSION_DENIED and others
 */
export async function findTopic(
  { api }: KafkaParts,
  name: string,
  context: RequestContext,
  isStale = false,
): Promise<Stream> {
  if (name === '' || name.includes('#')) throw invalidName();
  const { stream } = await api.call('GetStream', { name, bound: isStale ? { stale: true } : undefined }, context);
  if (stream === undefined || stream.deleting) throw new LogboomError('STREAM_NOT_FOUND', 'the topic is being deleted');
  return stream;
}

/** Works like `findTopic`, but takes a replica's possibly stale state if the leader has not responded by the deadline. */
export async function findTopicBy(
  parts: KafkaParts,
  name: string,
  context: RequestContext,
  deadlineUnixMs: number,
): Promise<Stream> {
  try {
    return await findTopic(parts, name, { ...context, deadlineUnixMs });
  } catch (error) {
    if (!isTransient(error)) throw error;
    // A replica that lags must not make a client believe that its topic was deleted.
    return findTopic(parts, name, context, true).catch(() => Promise.reject(error as Error));
  }
}

interface ListOptions {
  /** A deletion sets this, so that it can finish one that was interrupted. */
  readonly withHalfDeleted?: boolean;
}

/** Lists the topics on which the token has a permission. */
export async function listTopics(
  { api }: KafkaParts,
  context: RequestContext,
  { withHalfDeleted = false }: ListOptions = {},
): Promise<Topic[]> {
  const found: Topic[] = [];
  let pageToken = '';
  do {
    const page = await api.call('ListTopics', { limit: 1000, pageToken }, context);
    found.push(...page.topics.filter(({ name, deleting }) => isKafkaName(name) && (withHalfDeleted || !deleting)));
    pageToken = page.nextPageToken;
  } while (pageToken !== '');
  return found;
}

/** A node of release 0.1.0 sends no count. */
export const shardCountOf = ({ shardCount }: Stream): number => Math.max(1, shardCount);

/**
 * Clients accept fewer partitions only from a topic with another id. The epoch cannot be the id: a restore changes it, and a new id
 * makes clients forget the leader epoch by which they find a truncation. A topic without a uid keeps the id that it has always had.
 */
export function topicIdOf({ name, topicUid }: Pick<Stream, 'name' | 'topicUid'>): string {
  const identity = topicUid === undefined ? name : `${name}#${topicUid}`;
  return createHash('sha256').update(identity).digest('hex').slice(0, 32);
}

export const idOfTopic = ({ name, shards: [first] }: Topic): string => topicIdOf({ name, topicUid: first?.topicUid });

/** Resolves the topics that a request gives only by id. An id that matches no listed topic gets its error response here. */
export async function byName(
  parts: KafkaParts,
  topics: readonly { readonly name: string | null; readonly topicId: string }[],
  context: RequestContext,
  options?: ListOptions,
): Promise<{
  /** Only a topic that was given by its id has one here. */
  readonly named: { readonly name: string; readonly topicId?: string }[];
  readonly unknown: { readonly topicId: string; readonly errorCode: ErrorCode }[];
}> {
  const listed = topics.some(({ name }) => name === null) ? await listTopics(parts, context, options) : [];
  const names = new Map(listed.map((topic) => [idOfTopic(topic), topic.name]));
  const found = topics.map(({ name, topicId }) => ({
    name: name ?? names.get(topicId),
    topicId,
    isById: name === null,
  }));
  return {
    named: found.flatMap(({ name, topicId, isById }) =>
      name === undefined ? [] : [{ name, ...(isById && { topicId }) }],
    ),
    unknown: found.flatMap(({ name, topicId }) =>
      name === undefined ? [{ topicId, errorCode: ErrorCode.unknownTopicId }] : [],
    ),
  };
}

const concurrentTopics = 32;

/** Serves each topic once, a few at a time, and lets other work run in between. */
export function eachTopic<Item, Result>(
  items: readonly Item[],
  keyOf: (item: Item) => string,
  { context }: KafkaCall,
  serve: (item: Item) => Promise<Result>,
): Promise<Result[]> {
  const distinct = [...new Map(items.map((item) => [keyOf(item), item])).values()];
  return inParallel(distinct, { width: concurrentTopics, signal: context.signal, pause: nextTurn }, (item) =>
    serve(item),
  );
}

export function topicErrorOf(
  { faults }: KafkaParts,
  error: unknown,
): { readonly errorCode: ErrorCode; readonly errorMessage: string } {
  faults.note(error, 'topic');
  return { errorCode: errorCodeOf(error, 'topic'), errorMessage: errorMessageOf(error) };
}

/** The API checks it too, but is not called if the request is only to be validated. */
export function requireAdmin(
  { authenticator }: KafkaClusterParts,
  method: string,
  name: string,
  context: RequestContext,
): void {
  const caller = authenticator.enter(method, context.authorization, () => {});
  try {
    caller.require({ on: 'stream', anyOf: ['admin'] }, name);
  } finally {
    caller.leave();
  }
}
