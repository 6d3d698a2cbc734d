/** Runs the rules with a log query: one listing of the shards' ends for all of them, and a follower for each shard. */
import { Semaphore } from '../../../lib/async/semaphore.js';
import { topicOfStream } from '../../../lib/base/shards.js';
import { problemOf } from '../common/problems.js';
import type { ShardEnds } from '../common/queries.js';
import { isActive, keys, type AlertEntries, type StoredAlert } from '../state/entries.js';
import { quietUntilMs } from '../state/log-step.js';
import { reaches, type Rule } from '../state/rule.js';
import type { RuleHealthTracker } from './health.js';
import { alertsPerChange, change, nowMsOf, readableBy, type TermParts } from './parts.js';
import type { Presenter } from './presenter.js';
import { lagMsMax, ShardFollower } from './shard-follower.js';

const listEveryMs = 400;
/** The pause after a slow listing is this multiple of its duration, up to five seconds. */
const listingShare = 5;
const stepsAtOnce = 4;
const forgottenAtOnce = 100;

/** Returns the topics to list for these rules. Undefined means all topics. */
export function topicsToList(rules: readonly Pick<Rule, 'plan'>[]): string[] | undefined {
  const named = new Set(rules.flatMap(({ plan }) => plan.topics));
  // With many topics, one call per partition costs less than one per shard.
  return named.size > 16 || rules.some(({ plan }) => plan.isOpen) ? undefined : [...named];
}

export class LogRules {
  /** The pause until the next round. */
  pauseMs = listEveryMs;
  readonly #parts: TermParts;
  readonly #health: RuleHealthTracker;
  readonly #presenter: Presenter;
  readonly #slots = new Semaphore(stepsAtOnce);
  readonly #followers = new Map<string, ShardFollower>();
  readonly #busy = new Set<string>();
  #all: ReadonlyMap<number, Rule> | undefined;
  #rules: readonly Rule[] = [];
  #byTopic = new Map<string, readonly Rule[]>();
  /** The last listing, which covers the rules that existed at that time. */
  #listed: { readonly atMs: number; readonly tookMs: number; readonly gaps: ShardEnds['gaps'] } | undefined;
  #sweepsPositions = true;

  constructor(parts: TermParts, health: RuleHealthTracker, presenter: Presenter) {
    this.#parts = parts;
    this.#health = health;
    this.#presenter = presenter;
  }

  async round(entries: AlertEntries): Promise<void> {
    await this.#endQuiet(entries, this.#report());
    if (this.#all !== entries.rules) {
      this.#all = entries.rules;
      this.#rules = [...entries.rules.values()].filter(({ plan }) => plan.kind === 'log');
      this.#byTopic = new Map();
      this.#sweepsPositions = true;
    }
    const { clock } = this.#parts.environment;
    const atMs = nowMsOf(this.#parts);
    const startedMs = clock.monotonicMs();
    const { ends, recovered, gaps } = await this.#list().catch((error: unknown): ShardEnds => {
      this.#parts.stopIfBroken(error);
      this.#parts.signal.throwIfAborted();
      return { ends: new Map(), gaps: [{ topic: '', error: error as Error }] };
    });
    const tookMs = clock.monotonicMs() - startedMs;
    // Time spent waiting for a partition without a leader is no load, so it does not lengthen the pause.
    this.pauseMs = gaps.length > 0 ? listEveryMs : Math.max(listEveryMs, Math.min(listingShare * tookMs, 5000));
    this.#listed = { atMs, tookMs, gaps };
    for (const [stream, end] of ends) {
      const rules = this.#byTopic.get(topicOfStream(stream)) ?? [];
      if (rules.length === 0) continue;
      const target = { end, recoveredSeq: recovered?.get(stream), listedMs: atMs, rules };
      const follower = this.#followers.get(stream) ?? new ShardFollower(this.#parts, this.#presenter, stream, target);
      this.#followers.set(stream, follower);
      follower.target = target;
      if (!this.#busy.has(stream) && follower.hasWork()) void this.#follow(stream, follower);
    }
    if (gaps.length === 0) await this.#forgetOthers(entries, ends);
  }

  async #list(): Promise<ShardEnds> {
    const { queries, signal } = this.#parts;
    if (this.#rules.length === 0) return { ends: new Map(), gaps: [] };
    const listing = await queries.listShards(topicsToList(this.#rules), signal);
    const topics = new Set([...[...listing.ends.keys()].map(topicOfStream), ...listing.gaps.map(({ topic }) => topic)]);
    const added = [...topics].filter((topic) => topic !== '' && !this.#byTopic.has(topic));
    if (added.length === 0) return listing;
    // Only a query that contains the word `topic` can exclude topics.
    const selective = this.#rules.filter(({ plan, expr }) => plan.isOpen && expr.includes('topic'));
    const narrowed =
      selective.length === 0
        ? []
        : await queries.narrow(
            selective.map(({ expr }) => expr),
            added,
            signal,
          );
    const chosen = new Map(selective.map((rule, index) => [rule, new Set(narrowed[index])]));
    for (const topic of added) {
      this.#byTopic.set(
        topic,
        this.#rules.filter((rule) => reaches(rule, topic) && chosen.get(rule)?.has(topic) !== false),
      );
    }
    return listing;
  }

  async #follow(stream: string, follower: ShardFollower): Promise<void> {
    this.#busy.add(stream);
    do {
      const release = await this.#slots.acquire(1);
      if (!this.#parts.signal.aborted) await follower.step();
      release();
    } while (!this.#parts.signal.aborted && this.#followers.get(stream) === follower && follower.hasWork());
    this.#busy.delete(stream);
  }

  /** Records the health of each rule. Returns, by rule, the time up to which it has read all of its shards. */
  #report(): Map<number, number> {
    const readUpTo = new Map<number, number>();
    if (this.#listed === undefined) return readUpTo;
    const { atMs, tookMs, gaps } = this.#listed;
    const problems = new Map<number, string>();
    const lagging = new Map<
      readonly Rule[],
      { upToMs: number; problem: string | undefined; follower: ShardFollower }
    >();
    for (const [stream, follower] of this.#followers) {
      const { readUpToMs, sinceMs, failure, ruleFailures, target } = follower;
      for (const [id, { problem }] of ruleFailures) problems.set(id, problem);
      if (readUpToMs >= atMs && failure === undefined) continue;
      const isFar = atMs - Math.max(readUpToMs, sinceMs) > lagMsMax;
      const before = lagging.get(target.rules);
      const far = `It is over a minute behind the records of ${stream}. Narrow the rules, or raise query.threads.`;
      const problem = before?.problem ?? failure?.problem ?? (isFar ? far : undefined);
      lagging.set(target.rules, { upToMs: Math.min(readUpToMs, before?.upToMs ?? Infinity), problem, follower });
    }
    for (const [rules, { upToMs, problem, follower }] of lagging) {
      for (const { id } of problem === undefined ? rules : rules.filter((rule) => follower.concerns(rule))) {
        readUpTo.set(id, Math.min(upToMs, readUpTo.get(id) ?? atMs));
        if (problem !== undefined) problems.set(id, problem);
      }
    }
    for (const { topic, error } of new Map(gaps.map((gap) => [gap.topic, gap])).values()) {
      const rules = topic === '' ? this.#rules : (this.#byTopic.get(topic) ?? []);
      for (const { id } of rules) problems.set(id, `It sees only part of its shards. ${problemOf(error)}`);
    }
    for (const rule of this.#rules) {
      const problem = this.#refusalOf(rule) ?? problems.get(rule.id);
      this.#health.note(rule.id, { atMs, tookMs, problem });
      readUpTo.set(rule.id, problem === undefined ? (readUpTo.get(rule.id) ?? atMs) : 0);
    }
    return readUpTo;
  }

  #refusalOf(rule: Rule): string | undefined {
    try {
      readableBy(this.#parts, rule);
      return undefined;
    } catch (error) {
      return problemOf(error);
    }
  }

  /**
   * Resolves the alerts that had no match for long enough. A period counts only once its records have been read, so
   * neither a failover nor a failure resolves an alert.
   */
  async #endQuiet(entries: AlertEntries, readUpTo: ReadonlyMap<number, number>): Promise<void> {
    const isOver = (rule: Rule, alert: StoredAlert): boolean =>
      isActive(alert) && quietUntilMs(rule, alert) <= (readUpTo.get(rule.id) ?? 0);
    // A time from a clock that was ahead would keep the alert firing until that time.
    const isAhead = (alert: StoredAlert): boolean =>
      isActive(alert) && (alert.quietSinceMs ?? 0) > nowMsOf(this.#parts);
    const isLeftBehind = (rule: Rule): boolean =>
      [...this.#followers.values()].some((follower) => follower.hasLeftBehind(rule));
    const due = this.#rules.flatMap((rule) => {
      const alerts = [...entries.alertsOf(rule.id)].filter(([, alert]) => isOver(rule, alert) || isAhead(alert));
      return alerts.length === 0 || isLeftBehind(rule) ? [] : alerts.map(([key]) => ({ rule, key }));
    });
    if (due.length === 0) return;
    await change(this.#parts, (draft) => {
      for (const { rule, key } of due.slice(0, alertsPerChange(this.#parts))) {
        const alert = draft.entries.alerts.get(key);
        if (alert === undefined) continue;
        if (isAhead(alert)) draft.update(rule, { ...alert, quietSinceMs: draft.nowMs });
        else if (isOver(rule, alert)) draft.end(rule, alert);
      }
    });
  }

  /** Drops the followers and positions of shards that are deleted, or that no rule reads any more. */
  async #forgetOthers(entries: AlertEntries, ends: ShardEnds['ends']): Promise<void> {
    const isRead = (stream: string): boolean =>
      ends.has(stream) && this.#byTopic.get(topicOfStream(stream))?.length !== 0;
    for (const stream of this.#followers.keys()) {
      if (isRead(stream)) continue;
      this.#followers.delete(stream);
      this.#sweepsPositions = true;
    }
    if (!this.#sweepsPositions) return;
    const unread = entries.streams.filter((stream) => !isRead(stream));
    this.#sweepsPositions = unread.length > 0;
    if (unread.length === 0) return;
    await change(this.#parts, (draft) => {
      for (const stream of unread.slice(0, forgottenAtOnce)) draft.set(keys.shard(stream), undefined);
    });
  }
}
