/** Records sign-ins, and changes of data, access and configuration, in `logboom.audit`, on the node that carries them out. */
import { isSameConfig, type StreamView } from '../../../core/streams/index.js';
import { orAborted } from '../../../lib/async/abort.js';
import { ifInTime } from '../../../lib/async/if-in-time.js';
import { isLogboomError } from '../../../lib/base/errors.js';
import { thirdFeatureLevel } from '../../../lib/base/feature-level.js';
import { sleep } from '../../../lib/base/ports/clock.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import type { Counter } from '../../../lib/base/ports/metrics.js';
import { auditTopic, isSystemStream, topicOfStream } from '../../../lib/base/shards.js';
import { protoFieldOf } from '../../../lib/base/topic-settings.js';
import type { UpdateStreamRequest } from '../../../lib/proto/generated/logboom/v1/streams.js';
import type { UpdateTopicRequest } from '../../../lib/proto/generated/logboom/v1/topics.js';
import { anyone } from '../../auth/authenticator.js';
import type { TokenEntry } from '../../auth/tokens-file.js';
import type { CallContext } from '../common/context.js';
import { requireUnprotected } from '../common/protected-topics.js';
import type { Router } from '../common/routing.js';
import type { OwnRecord, OwnTopics } from './own-topics.js';

export interface AuditParts {
  readonly environment: Environment;
  readonly router: Router;
  readonly ownTopics: OwnTopics;
  readonly featureLevel: () => number;
}

type AuditAction =
  | ('erase' | 'delete' | 'delete-records' | 'configure')
  | ('create-token' | 'change-token' | 'limit-token' | 'revoke-token' | 'set-role' | 'delete-role')
  | ('sign-in' | 'refuse-sign-in' | 'sign-out' | 'end-sign-ins' | 'remove-person')
  | ('apply-ingest-rules' | 'delete-ingest-rules' | 'apply-view' | 'delete-view' | 'change-owner');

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

/** The caller waits this long for its record to be stored. After that, the attempts continue in the background. */
const callerTimeoutMs = 1000;
const attemptMs = 10_000;
const retryMs = 1000;
const waitingMax = 10_000;
/** The other fields of an update are the configuration. */
const notConfiguration = new Set(['name', 'fencingToken', 'expectedFencingToken', 'deleteBeforeSeq']);

export class Audit {
  readonly #parts: AuditParts;
  readonly #failures: Counter;
  readonly #stopping = new AbortController();
  readonly #waiting: OwnRecord[] = [];
  #storing: Promise<void> | undefined;
  #isFailing = false;

  constructor(parts: AuditParts) {
    this.#parts = parts;
    this.#failures = parts.environment.metrics.counter(
      'logboom_audit_failures_total',
      'Failed attempts to store events in logboom.audit. They are tried again, and are in the log of the node too.',
    );
  }

  /** Runs `work`, which deletes a topic or a stream. */
  async deletion<Result>(
    name: string,
    context: Pick<CallContext, 'caller'>,
    work: () => Promise<Result>,
    details: { readonly cause?: 'empty' } = {},
  ): Promise<Result> {
    requireUnprotected(name, this.#streamOf(name), this.#parts.featureLevel(), 'deleted');
    const event: AuditEvent = { action: 'delete', topics: [topicOfStream(name)], stream: name, ...details };
    return this.#recording(name, [event], context, work);
  }

  /** Runs `work`, which carries out the request. */
  async update<Result>(request: Update, context: CallContext, work: () => Promise<Result>): Promise<Result> {
    const { name, deleteBeforeSeq } = request;
    const before = this.#streamOf(name);
    const changes = changesOf(request, before);
    // A reset of the time is allowed: it never goes back beyond the present.
    const mayShorten = deleteBeforeSeq !== undefined || request.fencingToken !== undefined;
    const isShorter = (field: 'retentionAgeMs' | 'retentionBytes'): boolean =>
      (request[field] || Infinity) < (before?.config[field] || Infinity);
    if (mayShorten || isShorter('retentionAgeMs') || isShorter('retentionBytes'))
      requireUnprotected(name, before, this.#parts.featureLevel(), 'shortened');
    if ((request.shards ?? 1) > 1) requireUnprotected(name, before, this.#parts.featureLevel(), 'given more shards');
    const about = { topics: [topicOfStream(name)], stream: name };
    const events: AuditEvent[] = Object.keys(changes).length > 0 ? [{ action: 'configure', ...about, changes }] : [];
    if ((deleteBeforeSeq ?? 0) > (before?.firstSeq ?? 0))
      events.push({ action: 'delete-records', ...about, before_seq: deleteBeforeSeq });
    return this.#recording(name, events, context, work);
  }

  /** No call makes such a change, so its `token` is empty. */
  tokenLimits(node: string, before: TokenEntry, after: TokenEntry): void {
    const change = (field: 'rateLimit' | 'concurrentQueries'): object | undefined =>
      before[field] === after[field] ? undefined : { from: before[field] ?? null, to: after[field] ?? null };
    const changes = { rate_limit: change('rateLimit'), concurrent_queries: change('concurrentQueries') };
    void this.record({ action: 'limit-token', topics: [], node, of_token: after.name, changes }, { caller: anyone });
  }

  /** Recording never fails, so that a topic can be deleted on a full disk, or while the audit topic has no leader. */
  async record({ action, topics = [], ...details }: AuditEvent, { caller }: Actor): Promise<void> {
    const { environment, featureLevel } = this.#parts;
    const { clock, logger } = environment;
    const event = { action, token: caller.name ?? '', topics, ...details };
    logger.info('an audited change was made', { audit: event });
    // A node of an earlier release neither takes the record nor protects the topic.
    if (featureLevel() < thirdFeatureLevel) return;
    if (this.#waiting.length >= waitingMax || this.#stopping.signal.aborted) return this.#giveUp(1);
    const line = JSON.stringify({ time: new Date(clock.wallMs()).toISOString(), ...event });
    this.#waiting.push({ line, attributes: { action, ...(caller.name !== undefined && { token: caller.name }) } });
    const storing = (this.#storing ??= this.#store());
    if (!this.#isFailing)
      await ifInTime(clock, { ms: callerTimeoutMs, signal: this.#stopping.signal }, () => storing).catch(() => {});
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#storing;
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

  async #store(): Promise<void> {
    const { clock, logger } = this.#parts.environment;
    const { signal } = this.#stopping;
    while (this.#waiting.length > 0 && !signal.aborted) {
      const records = this.#waiting.slice(0, 100);
      let error: unknown = 'no answer';
      const isStored = await ifInTime(clock, { ms: attemptMs, signal }, (limited) =>
        orAborted(this.#parts.ownTopics.append({ topic: auditTopic, records }, limited), limited).then(
          () => true,
          (failure: unknown) => void (error = failure),
        ),
      ).catch(() => false);
      if (isStored) this.#waiting.splice(0, records.length);
      else {
        this.#failures.add(1);
        if (!this.#isFailing)
          logger.warn(`events cannot be stored in ${auditTopic} now; they are tried again`, { error });
      }
      this.#isFailing = !isStored;
      if (!isStored) await sleep(clock, retryMs, signal);
    }
    if (this.#waiting.length > 0) this.#giveUp(this.#waiting.splice(0).length);
    this.#storing = undefined;
  }

  #giveUp(events: number): void {
    this.#failures.add(1);
    this.#parts.environment.logger.warn(`events are missing from ${auditTopic}; only this log has them`, { events });
  }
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
