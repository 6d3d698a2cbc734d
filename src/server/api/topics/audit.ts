/** Records sign-ins, and changes of data, access and configuration, in `logboom.audit`, on the node that carries them out. */
import { isDeepStrictEqual } from 'node:util';
import { isSameConfig, type StreamView } from '../../../core/streams/index.js';
import { LruCache } from '../../../lib/base/lru-cache.js';
import { isLogboomError } from '../../../lib/base/errors.js';
import { thirdFeatureLevel } from '../../../lib/base/feature-level.js';
import { LogRate } from '../../../lib/base/log-rate.js';
import { auditTopic, isSystemStream, topicOfStream } from '../../../lib/base/shards.js';
import { protoFieldOf, shortensRetention } from '../../../lib/base/topic-settings.js';
import type { UpdateStreamRequest } from '../../../lib/proto/generated/logboom/v1/streams.js';
import type { UpdateTopicRequest } from '../../../lib/proto/generated/logboom/v1/topics.js';
import { anyone } from '../../auth/authenticator.js';
import type { TokenEntry } from '../../auth/tokens-file.js';
import type { CallContext } from '../common/context.js';
import { requireUnreserved } from '../common/reserved-topics.js';
import type { Router } from '../common/routing.js';
import { AuditQueue, type AuditQueueParts } from './audit-queue.js';

export interface AuditParts extends AuditQueueParts {
  readonly router: Router;
  readonly featureLevel: () => number;
}

type AuditAction =
  | ('erase' | 'delete' | 'delete-records' | 'recover' | 'configure')
  | ('create-token' | 'change-token' | 'limit-token' | 'revoke-token' | 'set-role' | 'delete-role')
  | ('sign-in' | 'refuse-sign-in' | 'sign-out' | 'change-roles' | 'end-sign-ins' | 'remove-person')
  | ('apply-ingest-rules' | 'delete-ingest-rules' | 'apply-rules' | 'delete-rules' | 'silence' | 'end-silence')
  | ('apply-view' | 'delete-view' | 'change-owner');

/** No erasure reaches an event, so its details must have neither secrets nor text that may come from records. */
export interface AuditEvent {
  readonly action: AuditAction;
  readonly topics?: readonly string[];
  readonly [detail: string]: unknown;
}

/** The one who caused an event. A `CallContext` fits. */
interface Actor {
  readonly caller: { readonly name?: string | undefined };
}

export type Update = Pick<UpdateStreamRequest, 'name'> & Partial<UpdateStreamRequest & UpdateTopicRequest>;

/** A person without any right can repeat a refused sign-in, and must not displace other events with that. */
const refusalMs = 60_000;
/** The other fields of an update are the configuration. */
const notConfiguration = new Set([
  'name',
  'fencingToken',
  'expectedFencingToken',
  'expectedEpoch',
  'expectedKafkaConfigs',
  'deleteBeforeSeq',
]);

export class Audit {
  readonly #parts: AuditParts;
  readonly #queue: AuditQueue;
  readonly #refusals: LruCache<LogRate>;

  constructor(parts: AuditParts) {
    this.#parts = parts;
    this.#queue = new AuditQueue(auditTopic, parts);
    this.#refusals = new LruCache(2 ** 20);
  }

  /** Runs `work`, which deletes a topic or a stream. */
  async deletion<Result>(
    name: string,
    context: Pick<CallContext, 'caller'>,
    work: () => Promise<Result>,
    details: { readonly cause?: 'empty' } = {},
  ): Promise<Result> {
    requireUnreserved(name, this.#streamOf(name), this.#parts.featureLevel(), 'deleted');
    const event: AuditEvent = { action: 'delete', topics: [topicOfStream(name)], stream: name, ...details };
    return this.#recording(name, [event], context, work);
  }

  /** Runs `work`, which carries out the request. */
  async update<Result>(
    request: Update,
    context: Pick<CallContext, 'caller'>,
    work: () => Promise<Result>,
    details: { readonly cause?: 'load' } = {},
  ): Promise<Result> {
    const { name, deleteBeforeSeq } = request;
    const before = this.#streamOf(name);
    const changes = changesOf(request, before);
    // A reset of the time is allowed: it never goes back beyond the present.
    const mayShorten = deleteBeforeSeq !== undefined || request.fencingToken !== undefined;
    if (mayShorten || shortensRetention(before?.config ?? {}, request))
      requireUnreserved(name, before, this.#parts.featureLevel(), 'shortened');
    if ((request.shards ?? 1) > 1) requireUnreserved(name, before, this.#parts.featureLevel(), 'given more shards');
    const about = { topics: [topicOfStream(name)], stream: name, ...details };
    const events: AuditEvent[] = Object.keys(changes).length > 0 ? [{ action: 'configure', ...about, changes }] : [];
    if ((deleteBeforeSeq ?? 0) > (before?.firstSeq ?? 0))
      events.push({ action: 'delete-records', ...about, before_seq: deleteBeforeSeq });
    return this.#recording(name, events, context, work);
  }

  /** No call makes such a change, so its `token` is empty. */
  tokensFile(node: string, before: readonly TokenEntry[], after: readonly TokenEntry[]): void {
    const record = (action: AuditAction, name: string, details: object): void =>
      void this.record({ action, node, of_token: name, ...details }, { caller: anyone });
    const removed = new Map(before.map((entry) => [entry.name, entry]));
    for (const entry of after) {
      const old = removed.get(entry.name);
      removed.delete(entry.name);
      if (old === undefined) {
        record('create-token', entry.name, { ...rightsOf(entry), ...limitsOf(entry) });
        continue;
      }
      const [limits, changes] = [limitsOf, rightsOf].map((fieldsOf) => differences(fieldsOf(old), fieldsOf(entry)));
      const isReplaced = old.sha256 !== entry.sha256;
      if (limits !== undefined) record('limit-token', entry.name, { changes: limits });
      if (changes !== undefined || isReplaced) record('change-token', entry.name, { changes, new_secret: isReplaced });
    }
    for (const name of removed.keys()) record('revoke-token', name, {});
  }

  /** Recording never fails, so that a topic can be deleted on a full disk, or while the audit topic has no leader. */
  async record({ action, topics = [], ...details }: AuditEvent, { caller }: Actor): Promise<void> {
    const { environment, featureLevel } = this.#parts;
    const { clock, logger } = environment;
    const omitted = action === 'refuse-sign-in' ? this.#rateOf(details).take(clock.monotonicMs()) : 0;
    if (omitted === undefined) return;
    const event = { action, token: caller.name ?? '', topics, ...details, ...(omitted > 0 && { omitted }) };
    logger.info('an audited change was made', { audit: event });
    // A node of an earlier release neither takes the record nor protects the topic.
    if (featureLevel() < thirdFeatureLevel) return;
    this.#queue.add(event, clock.wallMs());
    await this.#queue.settle();
  }

  stop(): Promise<void> {
    return this.#queue.stop();
  }

  #rateOf({ subject, reason }: Fields): LogRate {
    const key = JSON.stringify([subject, reason]);
    return this.#refusals.get(key) ?? this.#refusals.set(key, new LogRate(refusalMs), 128);
  }

  async #recording<Result>(
    name: string,
    events: readonly AuditEvent[],
    context: Pick<CallContext, 'caller'>,
    work: () => Promise<Result>,
  ): Promise<Result> {
    const before = this.#streamOf(name);
    const recordAll = (outcome: string): Promise<unknown> =>
      Promise.all(events.map((event) => this.record({ ...event, outcome }, context)));
    try {
      const result = await work();
      await recordAll('done');
      return result;
    } catch (error) {
      const after = this.#streamOf(name);
      const isChanged = before !== undefined && after !== undefined && !isSameConfig(before.config, after.config);
      const isRefused =
        isLogboomError(error) && error.facts['outcome'] !== 'unknown' && error.reason !== 'LEADERSHIP_LOST';
      if (isChanged || !isRefused) await recordAll('unknown');
      throw error;
    }
  }

  /**
   * A leader has applied everything that was acknowledged. Errors are ignored here, because the change itself reports
   * them.
   */
  #streamOf(name: string): StreamView | undefined {
    try {
      return isSystemStream(name) ? undefined : this.#parts.router.replicaOfStream(name).machine.streamByName(name);
    } catch {
      return undefined;
    }
  }
}

type Fields = Readonly<Record<string, unknown>>;

const limitsOf = (entry: TokenEntry): Fields => ({
  rate_limit: entry.rateLimit,
  concurrent_queries: entry.concurrentQueries,
});

const rightsOf = ({ grants, cluster, agentGroups, expiresUnixMs }: TokenEntry): Fields => ({
  grants,
  cluster,
  agent_groups: agentGroups,
  expires_unix_ms: expiresUnixMs,
});

function differences(from: Fields, to: Fields): Fields | undefined {
  const changed = Object.keys(to).filter((field) => !isDeepStrictEqual(from[field], to[field]));
  if (changed.length === 0) return undefined;
  return Object.fromEntries(changed.map((field) => [field, { from: from[field] ?? null, to: to[field] ?? null }]));
}

/** Returns the changed fields, with the names of proto/. Whatever an update can set is covered without being named here. */
function changesOf(request: Update, stream: StreamView | undefined): Record<string, { from: unknown; to: unknown }> {
  const before: Readonly<Record<string, unknown>> = { ...stream?.config, shards: stream?.sharding?.shardCount ?? 1 };
  return Object.fromEntries(
    Object.entries(request)
      // 0, false and '' are the same as a field that was never set.
      .filter(
        ([field, to]) =>
          !notConfiguration.has(field) && to !== undefined && (to || undefined) !== (before[field] || undefined),
      )
      .map(([field, to]) => [protoFieldOf(field), { from: before[field] ?? null, to }]),
  );
}
