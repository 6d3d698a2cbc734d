/** Handles ConsumerGroupHeartbeat, with which a consumer of KIP-848 joins, gets its partitions, and leaves. */
import { randomUUID } from 'node:crypto';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { FormatError } from '../../../../lib/parsers/common/fields.js';
import { UserRegexp } from '../../../../lib/parsers/pattern.js';
import type { RequestContext } from '../../../../server/api/for-protocols.js';
import { isLogboomError } from '../../../../lib/base/errors.js';
import type { HeartbeatRefusal, KafkaProfile } from '../../../groups/external-groups.js';
import { requireCapacity, requireTopicName } from '../../../groups/table/limits.js';
import { listTopics } from '../cluster/topics.js';
import { ErrorCode, errorMessageOf, KafkaRefusal } from '../wire/error-codes.js';
import { handler, type Handler, type KafkaCall, type KafkaParts } from '../wire/handler.js';
import type { KafkaRequestOf, ResponseInit } from '../wire/schema.js';
import type { ClassicCoordinator } from './coordinator.js';
import { classicGroupLimits } from './limits.js';
import { consumerGroupHeartbeat } from './messages.js';
import { groupErrorCode } from './refusal.js';
import { partitionsOf, shardsAmong, topicIdsOf } from './topic-ids.js';

type Request = KafkaRequestOf<typeof consumerGroupHeartbeat>;
type Response = ResponseInit<typeof consumerGroupHeartbeat>;

/** The coordinator's assignment has the properties of Kafka's assignor of this name: it is even and sticky. */
export const assignorName = 'uniform';

const epochs = { join: 0, leave: -1, leaveForRestart: -2 };
/** The broker sets the session timeout in this protocol, and this value is Kafka's default. */
const sessionTimeoutMs = 45_000;
/** A member learns of a change only from its next heartbeat. */
const intervalMs = { stable: 2000, reconciling: 500 };

const refusals: Readonly<Record<Exclude<HeartbeatRefusal, 'classic-members'>, readonly [ErrorCode, string]>> = {
  'unknown-member': [ErrorCode.unknownMemberId, 'the group has no such member; join it again'],
  'fenced-epoch': [ErrorCode.fencedMemberEpoch, 'the member has lost its partitions; join the group again'],
  'fenced-instance': [ErrorCode.fencedInstanceId, 'another consumer has taken this group.instance.id'],
  'unreleased-instance': [
    ErrorCode.unreleasedInstanceId,
    `another consumer has this group.instance.id; close it, or wait ${sessionTimeoutMs / 1000} s if it has died`,
  ],
  // After this code, clients send all fields again.
  'profile-missing': [ErrorCode.coordinatorNotAvailable, "the coordinator is new, and needs the member's subscription"],
  'native-members': [ErrorCode.groupIdNotFound, 'the group has native members; stop them, or use another group'],
};

export function consumerHeartbeatHandler(parts: KafkaParts, coordinator: ClassicCoordinator): Handler {
  const patterns = new TopicPatterns(parts);
  return handler(consumerGroupHeartbeat, async (request, call) => {
    try {
      coordinator.requireActive();
      const context = coordinator.bounded(call.context);
      return await (request.memberEpoch < epochs.join
        ? leave(parts, request, context)
        : renew(parts, patterns, request, { ...call, context }));
    } catch (error) {
      const errorCode = groupErrorCode(parts, error);
      parts.faults.noteRefusedJoin(errorCode, error, request.groupId, call);
      return { errorCode, errorMessage: errorMessageOf(error) };
    }
  });
}

type Call = Pick<KafkaCall, 'clientId' | 'host' | 'software' | 'version'> & { readonly context: RequestContext };

async function leave({ groups }: KafkaParts, request: Request, context: RequestContext): Promise<Response> {
  const { groupId, memberId, memberEpoch } = request;
  if (memberEpoch < epochs.leaveForRestart)
    throw new KafkaRefusal(ErrorCode.invalidRequest, `no member has the epoch ${memberEpoch}`);
  await groups.members.leave(groupId, { memberId, instanceId: undefined }, memberEpoch !== epochs.leave, context);
  return { memberEpoch };
}

async function renew(parts: KafkaParts, patterns: TopicPatterns, request: Request, call: Call): Promise<Response> {
  const { groupId, memberEpoch: epoch, topicPartitions } = request;
  const { context } = call;
  const { members } = parts.groups;
  // A client of version 0 joins without a member id, and expects the broker to choose one.
  const memberId = request.memberId || randomUUID();
  const known = epoch === epochs.join ? undefined : await members.find(groupId, memberId, context);
  const profile = await profileOf(patterns, request, known?.profile, call);
  if (profile === undefined && epoch === epochs.join)
    throw new KafkaRefusal(
      ErrorCode.invalidRequest,
      'a joining member must give its subscription and its rebalance timeout',
    );
  const held = known?.shards ?? [];
  const owned =
    topicPartitions === null ? undefined : shardsAmong(held, topicPartitions, await topicIdsOf(parts, held, context));
  const instanceId = request.instanceId ?? undefined;
  const result = await members.heartbeat(
    groupId,
    { memberId, instanceId, epoch, sessionTimeoutMs, profile, owned },
    context,
  );
  if (result === 'classic-members')
    throw needsClassic(
      call,
      ErrorCode.groupIdNotFound,
      'the group has members of the classic protocol; stop all of them first',
    );
  if (typeof result === 'string') throw new KafkaRefusal(...refusals[result]);
  const { shards, isRevoking, isReconciling } = result;
  // A member gains shards only with a new epoch.
  const isNews = result.epoch !== epoch || isRevoking || topicPartitions !== null;
  const ids = isNews ? await topicIdsOf(parts, shards, context) : undefined;
  // The coordinator has yet to notice that a topic was deleted. A member that gave it up now would not report that again when it
  // is revoked. So the news waits, as if its response had been lost.
  const isEarly = ids !== undefined && shards.some(({ topic }) => !ids.has(topic));
  return {
    // librdkafka reads the id on into the epoch, unless that begins with a zero byte. From version 1 on, clients need no id.
    memberId: call.version === 0 ? memberId : null,
    memberEpoch: isEarly ? Math.max(epoch, 1) : result.epoch,
    heartbeatIntervalMs: isReconciling ? intervalMs.reconciling : intervalMs.stable,
    assignment: ids === undefined || isEarly ? null : { topicPartitions: partitionsOf(shards, ids) },
  };
}

/** Applies the request's changes. Returns undefined if there is no previous profile, and the request has no whole one. */
async function profileOf(
  patterns: TopicPatterns,
  request: Request,
  previous: KafkaProfile | undefined,
  call: Call,
): Promise<KafkaProfile | undefined> {
  const { subscribedTopicNames: names, subscribedTopicRegex: regex, serverAssignor } = request;
  const timeoutMs = request.rebalanceTimeoutMs < 0 ? previous?.rebalanceTimeoutMs : request.rebalanceTimeoutMs;
  if (timeoutMs === undefined || (previous ?? names ?? regex) === null) return undefined;
  requireCapacity('topicsOfGroup', 0, names?.length ?? 0);
  const topicNames = names?.filter(isTopicName) ?? previous?.topicNames ?? [];
  const pattern = regex ?? previous?.pattern ?? '';
  const assignor = serverAssignor ?? previous?.assignor ?? assignorName;
  requireAssignor(call, assignor, topicNames.length > 1 || pattern !== '');
  return {
    clientId: call.clientId.slice(0, classicGroupLimits.nameLength),
    clientHost: call.host,
    rebalanceTimeoutMs: Math.min(timeoutMs, classicGroupLimits.rebalanceTimeoutMsMax),
    assignor,
    topicNames,
    pattern,
    matches: await patterns.matches(
      pattern,
      pattern === previous?.pattern ? previous.matches : undefined,
      call.context,
    ),
  };
}

/** Metadata tells a consumer of a name that no topic can have. The consumer still gets its other topics. */
function isTopicName(name: string): boolean {
  try {
    requireTopicName(name);
    return true;
  } catch (error) {
    if (isLogboomError(error)) return false;
    throw error;
  }
}

/** `range` promises that a member gets the same partitions of each topic, which any assignment of one topic keeps. */
function requireAssignor(call: Call, assignor: string, hasSeveralTopics: boolean): void {
  if (assignor === assignorName || (assignor === 'range' && !hasSeveralTopics)) return;
  const problem = `group.remote.assignor must be ${assignorName}, or range for a single topic`;
  throw needsClassic(call, ErrorCode.unsupportedAssignor, problem);
}

/**
 * franz-go uses the classic protocol if it gets UNSUPPORTED_VERSION, as it did before this request was advertised. Its users
 * may rename it, so the exact code goes only to the clients that are known to stop at either.
 */
function needsClassic({ software }: Call, exactCode: ErrorCode, problem: string): KafkaRefusal {
  const code = /apache-kafka-java|rdkafka|confluent-kafka/.test(software) ? exactCode : ErrorCode.unsupportedVersion;
  return new KafkaRefusal(code, `${problem}, or set group.protocol=classic`);
}

interface Search {
  readonly result: Promise<readonly string[]>;
  found?: { readonly topics: readonly string[]; readonly atMs: number };
}

const refreshMs = 3000;
const patternLengthMax = 8192;
/** A large pattern takes milliseconds for each name, and consensus runs on the same thread. */
const timeSliceMs = 2;

/** Finds the topics that match consumers' patterns. Members with the same pattern and token share the work. */
class TopicPatterns {
  readonly #parts: KafkaParts;
  /** The oldest search comes first. */
  readonly #searches = new Map<string, Search>();

  constructor(parts: KafkaParts) {
    this.#parts = parts;
  }

  /**
   * @param previous the member's last matches of this pattern. They stand while topics are listed, so that a partition without
   *   a leader delays no heartbeat.
   * @throws KafkaRefusal invalidRegularExpression; LogboomError as ListTopics
   */
  async matches(
    pattern: string,
    previous: readonly string[] | undefined,
    context: RequestContext,
  ): Promise<readonly string[]> {
    if (pattern === '') return [];
    const nowMs = this.#parts.environment.clock.monotonicMs();
    for (const [key, { found }] of this.#searches) {
      if (found === undefined || nowMs - found.atMs < refreshMs) break;
      this.#searches.delete(key);
    }
    const key = JSON.stringify([pattern, context.authorization]);
    const search = this.#searches.get(key) ?? this.#start(key, compile(pattern), context);
    return search.found?.topics ?? previous ?? (await search.result);
  }

  /** Others may wait for the search, so it outlasts the connection that has started it. */
  #start(key: string, regexp: UserRegexp, context: RequestContext): Search {
    const { environment, stopped } = this.#parts;
    const result = this.#find(regexp, { ...context, signal: stopped });
    const search: Search = { result };
    this.#searches.set(key, search);
    result.then(
      (topics) => (search.found = { topics, atMs: environment.clock.monotonicMs() }),
      () => this.#searches.delete(key),
    );
    return search;
  }

  async #find(regexp: UserRegexp, context: RequestContext): Promise<string[]> {
    const { clock } = this.#parts.environment;
    const matches: string[] = [];
    let sliceEndMs = 0;
    for (const { name } of await listTopics(this.#parts, context)) {
      if (clock.monotonicMs() >= sliceEndMs) {
        await nextTurn();
        context.signal?.throwIfAborted();
        sliceEndMs = clock.monotonicMs() + timeSliceMs;
      }
      if (regexp.test(name)) matches.push(name);
    }
    return matches;
  }
}

/** As in Kafka, the pattern must match the whole name. */
function compile(pattern: string): UserRegexp {
  try {
    if (pattern.length > patternLengthMax)
      throw new FormatError(`the regular expression has more than ${patternLengthMax} characters`);
    // The pattern is checked alone, because the added parentheses could pair with its own.
    return new UserRegexp(`^(?:${new UserRegexp(pattern).source})$`);
  } catch (error) {
    throw error instanceof FormatError ? new KafkaRefusal(ErrorCode.invalidRegularExpression, error.message) : error;
  }
}
