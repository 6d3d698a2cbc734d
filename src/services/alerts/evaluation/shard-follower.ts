/** Reads one shard for all rules with a log query. Positions are stored together with the alerts that the records before them cause. */
import { assert, InvariantViolation } from '../../../lib/base/assert.js';
import { backoffMs } from '../../../lib/async/backoff.js';
import { isLogboomError } from '../../../lib/base/errors.js';
import { plural } from '../../../lib/base/format.js';
import { shardIndexOf, topicOfStream } from '../../../lib/base/shards.js';
import { onlyLabels, templateLabelNames } from '../common/labels.js';
import type { LabelSet } from '../common/ports.js';
import { problemOf } from '../common/problems.js';
import type { RuleMatches, RulePosition, RuleScan, ScannedRule } from '../common/queries.js';
import type { AlertDraft } from '../state/draft.js';
import { keys, type AlertEntries } from '../state/entries.js';
import { countMatches, raiseTrouble, type Counted } from '../state/log-step.js';
import { byPosition, packPositions, positionKey, storedRulePosition } from '../state/positions.js';
import { alertsMaxOf, type Rule } from '../state/rule.js';
import { change, expandLabels, hasFourthLevel, nowMsOf, readableBy, type TermParts } from './parts.js';
import type { Presenter } from './presenter.js';

/** A rule that is further behind counts as failing. */
export const lagMsMax = 60_000;
/** Positions that no alert depends on are stored this often. The next leader reads the records since then again. */
const lazyMs = 10_000;
const retry = { minMs: 500, maxMs: 30_000 };
/** The backoff is short, so that reading resumes soon after an election. */
const shardRetry = { minMs: 250, maxMs: 2000 };

/** The shard's state in the newest listing. */
export interface ShardTarget {
  readonly end: RulePosition;
  /** The records below this seq have come back with their deleted stream. */
  readonly recoveredSeq?: number | undefined;
  readonly listedMs: number;
  /** The rules that may match the shard's topic. The array keeps its identity until they change. */
  readonly rules: readonly Rule[];
}

interface Failure {
  readonly problem: string;
  readonly count: number;
  readonly retryMs: number;
}

/** The matches of one rule in one scan. */
interface Advance {
  readonly rule: Rule;
  readonly counted: readonly Counted[];
}

const scanned = new WeakMap<Rule, ScannedRule>();

function scannedOf(rule: Rule): ScannedRule {
  const { expr, labels, annotations } = rule;
  const known = scanned.get(rule) ?? {
    expr,
    by: templateLabelNames(labels),
    wanted: templateLabelNames(annotations),
    matchesMax: alertsMaxOf(rule),
  };
  scanned.set(rule, known);
  return known;
}

export class ShardFollower {
  target: ShardTarget;
  /** The lag counts from this time until the rules have read a listing. */
  sinceMs: number;
  /** A failure of the whole shard, which affects all of its rules. */
  failure: Failure | undefined;
  /** The failures of single rules, whose positions stay behind the others. */
  readonly ruleFailures = new Map<number, Failure>();
  readonly #parts: TermParts;
  readonly #presenter: Presenter;
  readonly #stream: string;
  /** Each rule's position. It is ahead of the stored position only by records that matched nothing. */
  #positions = new Map<number, RulePosition>();
  /** The revision of the stored entry from which `#positions` continues. */
  #revision: number | undefined;
  #unstoredSinceMs = Infinity;
  #reached: ShardTarget | undefined;
  /** The newest listing whose end the healthy rules have reached. */
  #read: ShardTarget | undefined;
  /** The recent listings whose end the rules have not reached, oldest first. */
  #unread: readonly ShardTarget[] = [];
  #checkMs = Infinity;

  constructor(parts: TermParts, presenter: Presenter, stream: string, target: ShardTarget) {
    this.#parts = parts;
    this.#presenter = presenter;
    this.#stream = stream;
    this.target = target;
    this.sinceMs = target.listedMs;
  }

  /** Every healthy rule has read all records that the shard had at this time. */
  get readUpToMs(): number {
    return this.#read?.listedMs ?? 0;
  }

  /** The others read on while a rule is refused, so `readUpToMs` does not hold for it until it has resumed. */
  hasLeftBehind({ id }: Rule): boolean {
    const position = this.#positions.get(id);
    return position !== undefined && this.#read !== undefined && isBehind(position, this.#read.end);
  }

  /**
   * Returns whether a step has something to do. The check takes constant time for a shard without new records, however
   * many rules it has.
   */
  hasWork(): boolean {
    const nowMs = this.#parts.environment.clock.monotonicMs();
    if (this.failure !== undefined) return nowMs >= this.failure.retryMs;
    const { end, rules } = this.target;
    const reached = this.#reached;
    if (reached?.rules !== rules || reached.end.seq !== end.seq || isBehind(reached.end, end)) return true;
    this.#read = this.target;
    return nowMs >= Math.min(this.#checkMs, this.#unstoredSinceMs + lazyMs);
  }

  /** Reads one page from each distinct position of the rules. */
  async step(): Promise<void> {
    const { clock } = this.#parts.environment;
    const { target } = this;
    try {
      this.#load((await this.#parts.table.readApplied()).entries, target);
      const ready = this.#ready(target);
      const behind = this.#behind(ready, target);
      this.#checkProgress(target, [...behind.values()]);
      for (const { position, ids } of byPosition(behind)) {
        await this.#parts.inFlight.track(
          this.#scan(
            ids.map((id) => ready.get(id) as Rule),
            position,
            target.end,
          ),
        );
      }
      if (clock.monotonicMs() >= this.#unstoredSinceMs + lazyMs) await this.#store(this.#positions, () => {});
      this.failure = undefined;
      this.#noteProgress(target);
    } catch (error) {
      this.#parts.stopIfBroken(error);
      const count = (this.failure?.count ?? 0) + 1;
      const retryMs = clock.monotonicMs() + backoffMs(shardRetry, count);
      this.failure = { problem: this.#unreadable(error), count, retryMs };
    }
  }

  /** A rule that may not read the topic misses nothing in it, and its author must not learn its name from an error. */
  concerns(rule: Rule): boolean {
    return this.#mayRead(rule, topicOfStream(this.#stream)) !== false;
  }

  /** A rule that resumes after a failure may be behind what the others have read, and the wall clock may go back. */
  #checkProgress({ listedMs }: ShardTarget, behind: readonly RulePosition[]): void {
    const read = this.#read;
    const isOutdated = read !== undefined && (read.listedMs > listedMs || !haveRead(behind, read));
    if (isOutdated) this.#read = undefined;
    if (isOutdated || this.sinceMs > listedMs) this.sinceMs = listedMs;
  }

  /** Under a steady load the rules may never reach the newest listing, so the earlier ones tell how far they have read. */
  #noteProgress(target: ShardTarget): void {
    const behind = [...this.#behind(this.#ready(target), target).values()];
    const isRecent = ({ listedMs }: ShardTarget): boolean =>
      listedMs < target.listedMs && target.listedMs - listedMs <= lagMsMax;
    const listings = [...this.#unread.filter(isRecent), target];
    const lastRead = listings.findLastIndex((listing) => haveRead(behind, listing));
    this.#read = listings[lastRead] ?? this.#read;
    this.#unread = listings.slice(lastRead + 1);
    this.#reached = behind.length > 0 ? undefined : target;
  }

  #unreadable(error: unknown): string {
    const where = `Shard ${shardIndexOf(this.#stream)} of topic ${topicOfStream(this.#stream)}`;
    return `${where} cannot be read: ${problemOf(error)}`;
  }

  #load(entries: AlertEntries, { rules, end, recoveredSeq = 0 }: ShardTarget): void {
    const stored = entries.positionsOf(this.#stream);
    // If the revision differs, a change with an unknown outcome was stored after all, and the stored positions apply.
    const known = stored?.revision === this.#revision ? this.#positions : new Map<number, RulePosition>();
    this.#revision = stored?.revision;
    // A deleted shard loses its positions, and the records that come back with it must not fire again.
    const startOf = (rule: Rule): RulePosition => {
      const start = entries.startOf(rule, this.#stream);
      return start !== undefined && start.seq >= recoveredSeq ? start : { epoch: end.epoch, seq: recoveredSeq };
    };
    const positionOf = (rule: Rule): RulePosition =>
      known.get(rule.id) ?? storedRulePosition(stored, rule.id) ?? startOf(rule);
    this.#positions = new Map(rules.map((rule) => [rule.id, positionOf(rule)]));
    for (const id of this.ruleFailures.keys()) if (!this.#positions.has(id)) this.ruleFailures.delete(id);
  }

  /**
   * Returns the rules that may read now. A rule whose author has lost a needed permission keeps its position, and later
   * resumes there.
   */
  #ready({ rules, end }: ShardTarget): Map<number, Rule> {
    const nowMs = this.#parts.environment.clock.monotonicMs();
    const topic = topicOfStream(this.#stream);
    const ready = new Map<number, Rule>();
    this.#checkMs = Infinity;
    for (const rule of rules) {
      const mayRead = this.#mayRead(rule, topic);
      const retryMs = mayRead === undefined ? nowMs + retry.minMs : (this.ruleFailures.get(rule.id)?.retryMs ?? 0);
      if (retryMs > nowMs) this.#checkMs = Math.min(this.#checkMs, retryMs);
      else if (mayRead === true) ready.set(rule.id, rule);
      else this.#pass([rule], end);
    }
    return ready;
  }

  #mayRead(rule: Rule, topic: string): boolean | undefined {
    try {
      return readableBy(this.#parts, rule)(topic);
    } catch (error) {
      if (isLogboomError(error)) return undefined;
      throw error;
    }
  }

  #behind(ready: ReadonlyMap<number, Rule>, { end }: ShardTarget): Map<number, RulePosition> {
    return new Map([...this.#positions].filter(([id, position]) => ready.has(id) && isBehind(position, end)));
  }

  async #scan(rules: readonly Rule[], from: RulePosition, end: RulePosition): Promise<void> {
    const { queries, signal } = this.#parts;
    let scan: RuleScan;
    try {
      scan = await queries.scan({ stream: this.#stream, from, end, rules: rules.map(scannedOf) }, signal);
    } catch (error) {
      if (error instanceof InvariantViolation) throw error;
      if (!isLogboomError(error, 'WORKER_FAILED') && !isLogboomError(error, 'QUERY_LIMIT_EXCEEDED')) {
        // Old records may be unreachable, as during an outage of the repository, while rules at later positions can
        // still read.
        if (![...this.#positions.values()].some(({ epoch, seq }) => epoch === from.epoch && seq > from.seq))
          throw error;
        return rules.forEach((rule) => this.#fail(rule, this.#unreadable(error)));
      }
      // Bisecting isolates a rule that overloads a worker, so that it does not block the others.
      if (rules.length === 1) return this.#fail(rules[0] as Rule, error.message);
      for (const half of halves(rules)) await this.#scan(half, from, end);
      return;
    }
    if (scan.results.length > 0) assertScanned(scan, rules.length, from, end);
    const advances: Advance[] = [];
    for (const [index, rule] of rules.entries()) {
      const result = scan.results[index] ?? [];
      const counted = 'problem' in result ? result.problem : await this.#label(rule, result, scan).catch(ruleProblemOf);
      if (typeof counted === 'string') this.#fail(rule, counted);
      else advances.push({ rule, counted });
    }
    const isNews = ({ counted }: Advance): boolean => counted.length > 0 || scan.missed > 0;
    this.#pass(
      advances.filter((each) => !isNews(each)).map(({ rule }) => rule),
      scan.position,
    );
    if (advances.some(isNews)) await this.#commit(advances.filter(isNews), scan);
    if (scan.missed > 0) this.#parts.metrics.missedRecords.add(scan.missed);
  }

  async #label(rule: Rule, all: readonly RuleMatches[], { position }: RuleScan): Promise<Counted[]> {
    // The count is no part of an alert's identity.
    const expanded = await expandLabels(
      this.#parts,
      rule,
      all.map(({ labels = {} }) => ({ labels, value: 1 })),
    );
    for (const matches of all) this.#presenter.samples.remember(rule, matches, position.epoch);
    const stored = (labels: LabelSet): LabelSet =>
      hasFourthLevel(this.#parts) ? onlyLabels(labels, scannedOf(rule).by) : labels;
    return all.map(({ labels, ...matches }, index) => ({
      matches: { ...matches, labels: labels && stored(labels) },
      labels: labels && expanded[index],
    }));
  }

  #pass(rules: readonly Rule[], position: RulePosition): void {
    const nowMs = this.#parts.environment.clock.monotonicMs();
    for (const { id } of rules) {
      const before = this.#positions.get(id);
      if (before && positionKey(before) !== positionKey(position))
        this.#unstoredSinceMs = Math.min(this.#unstoredSinceMs, nowMs);
      this.#positions.set(id, position);
      this.ruleFailures.delete(id);
    }
  }

  #fail({ id }: Rule, problem: string): void {
    const count = (this.ruleFailures.get(id)?.count ?? 0) + 1;
    const retryMs = this.#parts.environment.clock.monotonicMs() + backoffMs(retry, count);
    this.ruleFailures.set(id, { problem, count, retryMs });
  }

  async #commit(advances: readonly Advance[], scan: RuleScan): Promise<void> {
    const positions = new Map([...this.#positions, ...advances.map(({ rule }) => [rule.id, scan.position] as const)]);
    try {
      await this.#store(positions, (draft) => advances.forEach((advance) => this.#count(draft, advance, scan)));
      for (const { rule } of advances) this.ruleFailures.delete(rule.id);
    } catch (error) {
      const [first] = advances;
      if (!isLogboomError(error, 'BATCH_TOO_LARGE') || first === undefined) throw error;
      if (advances.length > 1) for (const half of halves(advances)) await this.#commit(half, scan);
      else {
        // Each retry moves half of the remaining label sets into the overflow alert.
        const own = Math.floor(first.counted.filter(({ labels }) => labels !== undefined).length / 2);
        if (first.counted.every(({ labels }) => labels === undefined)) throw error;
        const counted = first.counted.map((each, index) => (index < own ? each : { ...each, labels: undefined }));
        await this.#commit([{ ...first, counted }], scan);
      }
    }
  }

  #count(draft: AlertDraft, { rule: { id }, counted }: Advance, { missed, position }: RuleScan): void {
    const rule = draft.entries.rules.get(id);
    if (rule === undefined) return;
    const topic = topicOfStream(this.#stream);
    countMatches(draft, rule, counted);
    if (missed > 0) {
      const where = `before seq ${position.seq} of shard ${shardIndexOf(this.#stream)} of topic ${topic}`;
      const when = new Date(nowMsOf(this.#parts)).toISOString();
      raiseTrouble(
        draft,
        rule,
        `At ${when}, retention had deleted ${plural(missed, 'unread record')} ${where}.`,
        missed,
      );
    }
    draft.addTopics(rule, [topic]);
  }

  /**
   * Fails unless the stored positions are still those from which this node continued, so that no record is counted
   * twice.
   */
  async #store(positions: Map<number, RulePosition>, addAlerts: (draft: AlertDraft) => void): Promise<void> {
    this.#revision = await change(this.#parts, (draft) => {
      if (draft.entries.positionsOf(this.#stream)?.revision !== this.#revision)
        throw new Error('its positions have moved');
      const packed = packPositions(positions, draft.revision);
      draft.set(keys.shard(this.#stream), packed);
      addAlerts(draft);
      return packed?.revision;
    });
    this.#positions = positions;
    this.#unstoredSinceMs = Infinity;
  }
}

/** A shard that has gone back can have new records below the position. */
const isBehind = ({ epoch, seq, lastAppendMs = Infinity }: RulePosition, end: RulePosition): boolean =>
  epoch !== end.epoch || seq < end.seq || lastAppendMs < (end.lastAppendMs ?? 0);

const haveRead = (positions: readonly RulePosition[], { end }: ShardTarget): boolean =>
  !positions.some((position) => isBehind(position, end));

/** A broken invariant is no problem of one rule, so it is thrown on to `step`. */
function ruleProblemOf(error: unknown): string {
  if (error instanceof InvariantViolation) throw error;
  return problemOf(error);
}

/** A rule without a result would miss matches, and a position that moved back would count them twice. */
function assertScanned(
  { results, position: { seq } }: RuleScan,
  ruleCount: number,
  from: RulePosition,
  end: RulePosition,
): void {
  assert(results.length === ruleCount, () => `a scan for ${ruleCount} rules has ${results.length} results`);
  assert(from.seq <= seq && seq <= end.seq, () => `a scan of the seqs ${from.seq} to ${end.seq} ends at ${seq}`);
}

const halves = <Item>(items: readonly Item[]): Item[][] => [
  items.slice(0, items.length >> 1),
  items.slice(items.length >> 1),
];
