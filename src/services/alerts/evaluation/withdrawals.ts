/**
 * Withdraws the alerts whose labels were made of records that are erased or deleted. The labels identify an alert, so
 * they are the only text from the logs that it stores. They may stay for as long as some record still gives them.
 */
import { ifInTime } from '../../../lib/async/if-in-time.js';
import { inParallel } from '../../../lib/async/in-parallel.js';
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import { shardName } from '../../../lib/base/shards.js';
import { fixedLabels, joinLabels, labelFingerprint, templateLabelNames } from '../common/labels.js';
import { alertLimits } from '../common/limits.js';
import type { LabelSet } from '../common/ports.js';
import { withoutLogText } from '../common/problems.js';
import type { QueryCaller, ShardState } from '../common/queries.js';
import { isActive, keys, type AlertEntries, type StoredAlert } from '../state/entries.js';
import { placeOf } from '../state/log-step.js';
import { alertsPerChange, change, hasFourthLevel, nowMsOf, type TermParts } from './parts.js';
import type { RuleAlert } from './presenter.js';
import { scrubSeries } from './recorder.js';
import { streamOf } from './sample-texts.js';
import { findSamples, seriesLabels } from './samples.js';

const timeoutsMs = { shards: 2000, records: 30_000 };
const atOnce = { shards: 32, records: 4 };
const ownLabels = ['alertname', 'alert_overflow', 'alert_erased'];

/** The fields that replace those from records that are gone, or false if no record gives the alert's labels. */
type Evidence = Partial<Pick<StoredAlert, 'source' | 'samples' | 'leaf'>> | false;

/** The queries of one review. Alerts share most of them. */
interface Review {
  readonly entries: AlertEntries;
  readonly shards: Map<string, Promise<ShardState | undefined>>;
  readonly series: Map<string, Promise<ReadonlySet<string>>>;
}

function hasLogText({ rule, alert }: RuleAlert): boolean {
  if (alert.trouble !== undefined) return false;
  return Object.entries({ ...alert.labels, ...seriesLabels(rule, alert.source) }).some(
    ([name, value]) => !ownLabels.includes(name) && value !== rule.labels[name] && !rule.expr.includes(value),
  );
}

/** Below feature level 4, the alert of a log query also stores the `$labels` of its annotations. */
const hasSpareText = ({ rule, alert }: RuleAlert): boolean =>
  alert.trouble === undefined &&
  Object.keys(alert.source).length > Object.keys(seriesLabels(rule, alert.source)).length;

/** An alert can do without its records if none of its labels was made of them. */
const withoutRecords = (item: RuleAlert): Evidence =>
  !hasLogText(item) && { source: seriesLabels(item.rule, item.alert.source) };

function alertsIn(entries: AlertEntries): RuleAlert[] {
  return [...entries.alerts.values()].flatMap((alert) => {
    const rule = entries.ruleOf(alert);
    return rule === undefined ? [] : [{ rule, alert }];
  });
}

/**
 * Returns a text that changes whenever records of the shard are erased or deleted, and is empty if none were. Retention
 * does not count: a receiver needs the labels to resolve an alert, however soon its records expire.
 */
function removalsOf(shard: ShardState | undefined, { activeMs }: StoredAlert): string {
  if (shard === undefined) return 'deleted';
  const { epoch, createdMs, erasedLsn, retentionAgeMs, retentionBytes } = shard;
  const firstSeq = retentionAgeMs + retentionBytes > 0 ? 0 : shard.firstSeq;
  return erasedLsn + firstSeq === 0 && createdMs <= activeMs ? '' : `${epoch}/${erasedLsn}/${firstSeq} `;
}

function shared<Value>(known: Map<string, Value>, key: string, make: () => Value): Value {
  if (!known.has(key)) known.set(key, make());
  return known.get(key) as Value;
}

export class Withdrawals {
  readonly #parts: TermParts;
  /** The removals that an alert's labels have outlasted, by the alert's key. */
  readonly #outlasted = new Map<string, string>();

  constructor(parts: TermParts) {
    this.#parts = parts;
  }

  /** Reviews all alerts, so that one that is neither sent nor shown is withdrawn too. */
  async round(entries: AlertEntries): Promise<void> {
    for (const key of this.#outlasted.keys()) if (!entries.alerts.has(key)) this.#outlasted.delete(key);
    await this.review(alertsIn(entries), this.#parts.signal);
  }

  /**
   * Returns the alerts that may be sent or shown as they are. The others are withdrawn, or wait for the next review. A
   * shard that does not respond holds up no alert.
   */
  async review<Item extends RuleAlert>(all: readonly Item[], signal: AbortSignal): Promise<Item[]> {
    const exposed = all.filter(hasLogText);
    if (exposed.length === 0) return [...all];
    const { doubtful } = await this.#parts.inFlight.track(this.#judge(exposed, signal));
    return all.filter((item) => !doubtful.has(item));
  }

  /**
   * Resolves when no entry has, or will get, text of a record that was erased or deleted before the call.
   * @throws LogboomError if a shard that an alert comes from cannot be read
   */
  async scrub(): Promise<void> {
    const { table, inFlight, signal } = this.#parts;
    await inFlight.settled();
    await this.#unquoteErrors();
    await scrubSeries(this.#parts);
    // The first pass withdraws alerts, and the second confirms that this is stored.
    for (let pass = 0; pass < 2; pass++) {
      const exposed = alertsIn((await table.read(signal)).entries).filter(
        (item) => hasLogText(item) || hasSpareText(item),
      );
      const { doubtful, unchecked } = await inFlight.track(this.#judge(exposed, signal));
      if (doubtful.size + unchecked === 0) return;
    }
    throw new LogboomError('NODE_UNREACHABLE', 'a shard that an alert comes from cannot be read');
  }

  /** Release 0.3.0 has stored errors that quote a line. */
  async #unquoteErrors(): Promise<void> {
    const problemOf = ({ trouble, source }: StoredAlert): string => (trouble && source['problem']) ?? '';
    for (let hasMore = true; hasMore;) {
      hasMore = await change(this.#parts, (draft) => {
        const quoting = alertsIn(draft.entries).filter(
          ({ alert }) => withoutLogText(problemOf(alert)) !== problemOf(alert),
        );
        for (const { rule, alert } of quoting.slice(0, alertsPerChange(this.#parts)))
          draft.update(rule, { ...alert, source: { problem: withoutLogText(problemOf(alert)) } });
        return quoting.length > alertsPerChange(this.#parts);
      });
    }
  }

  /** Returns the alerts that are withdrawn or still in doubt, and the number of those whose shards did not respond. */
  async #judge<Item extends RuleAlert>(
    exposed: readonly Item[],
    signal: AbortSignal,
  ): Promise<{ doubtful: ReadonlyMap<Item, string>; unchecked: number }> {
    const { clock } = this.#parts.environment;
    const review: Review = {
      entries: (await this.#parts.table.readApplied()).entries,
      shards: new Map(),
      series: new Map(),
    };
    const doubtful = new Map<Item, string>();
    let unchecked = exposed.length;
    await ifInTime(clock, { ms: timeoutsMs.shards, signal }, (limited) =>
      inParallel(exposed, { width: atOnce.shards, signal: limited }, async (item) => {
        const removals = await this.#removals(item, review, limited).catch(() => undefined);
        if (removals === undefined || limited.aborted) return;
        unchecked -= 1;
        if (removals !== '' && removals !== this.#outlasted.get(keys.alert(item.alert))) doubtful.set(item, removals);
      }),
    );
    if (doubtful.size === 0) return { doubtful, unchecked };
    const found: [Item, Evidence][] = [];
    await ifInTime(clock, { ms: timeoutsMs.records, signal }, (limited) =>
      inParallel([...doubtful.keys()], { width: atOnce.records, signal: limited }, async (item) => {
        const evidence = await this.#evidence(item, review, limited).catch((error: unknown) =>
          isLogboomError(error) && !error.retryable && !limited.aborted ? withoutRecords(item) : undefined,
        );
        if (evidence !== undefined) found.push([item, evidence]);
      }),
    );
    const judged = [...found];
    await this.#store(judged.filter(([, evidence]) => evidence === false || Object.keys(evidence).length > 0));
    for (const [item] of judged.filter(([, evidence]) => evidence !== false)) {
      this.#outlasted.set(keys.alert(item.alert), doubtful.get(item) ?? '');
      doubtful.delete(item);
    }
    return { doubtful, unchecked };
  }

  /** Looks at the shards of the alert's samples, or without any at all shards that the rule's alerts come from. */
  async #removals({ rule, alert }: RuleAlert, { entries, shards }: Review, signal: AbortSignal): Promise<string> {
    const stateOf = (stream: string): Promise<ShardState | undefined> =>
      shared(shards, stream, () => this.#parts.queries.shardState(stream, signal));
    const streams = new Set(alert.samples?.map(streamOf));
    for (const topic of streams.size === 0 ? (entries.stateOf(rule.id)?.topics ?? []) : []) {
      const count = (await stateOf(topic))?.shardCount || 1;
      for (let shard = 0; shard < count; shard++) streams.add(shardName(topic, shard));
    }
    return (await Promise.all([...streams].map(stateOf))).map((shard) => removalsOf(shard, alert)).join('');
  }

  async #evidence(item: RuleAlert, { entries, series }: Review, signal: AbortSignal): Promise<Evidence> {
    const { queries } = this.#parts;
    const { rule, alert } = item;
    // A label that the query makes does not narrow the search for samples, so they may be those of other series.
    const hasMadeText = rule.plan.madeLabels.some((name) => !rule.expr.includes(alert.source[name] ?? ''));
    const samples = hasMadeText ? [] : (alert.samples ?? []);
    const wanted = rule.plan.kind === 'log' ? [rule.labels, rule.annotations].flatMap(templateLabelNames) : [];
    const query = { expr: rule.plan.leaves[alert.leaf ?? 0]?.query ?? '{}', wanted };
    for (const sample of samples) {
      const text = await queries.read(query, sample, signal);
      if (text !== undefined) return rule.plan.kind === 'log' ? this.#sourceFrom(item, text.labels) : {};
    }
    if (!hasLogText(item)) return withoutRecords(item);
    const topics = entries.stateOf(rule.id)?.topics ?? [];
    const queryCaller: QueryCaller = { signal, mayRead: (topic) => topics.includes(topic) };
    if (rule.plan.kind === 'metric' && samples.length === 0) {
      // The query itself knows its series best, also those whose records no search finds.
      const request = {
        expr: rule.expr,
        atMs: alert.activeMs - rule.queryOffsetMs,
        seriesMax: alertLimits.alertsPerRule,
      };
      const fingerprints = await shared(series, `${rule.id}/${alert.activeMs}`, async () => {
        const result = await queries.evaluate(request, queryCaller);
        return new Set(result.series.map(({ labels }) => labelFingerprint(labels)));
      });
      if (fingerprints.has(labelFingerprint(alert.source))) return {};
      if (hasMadeText) return false;
    }
    // A search that no label narrows would find the records of other alerts.
    if (Object.keys(seriesLabels(rule, alert.source)).every((name) => rule.plan.madeLabels.includes(name)))
      return false;
    const { fromMs, toMs } = alert.span ?? { fromMs: alert.activeMs, toMs: alert.resolvedMs ?? nowMsOf(this.#parts) };
    // A span includes its start, which a search leaves out.
    const search = { rule, source: alert.source, evaluated: { fromMs: fromMs - 1, toMs: toMs + 1 } };
    const found = await findSamples(queries, search, queryCaller);
    if (found.samples.length === 0) return false;
    if (alert.firedMs === undefined) return {};
    return { source: seriesLabels(rule, alert.source), samples: found.samples.map(placeOf), leaf: found.leaf };
  }

  /** A template can make the same labels of different records, so the stored `$labels` become those of one that is left. */
  #sourceFrom({ rule, alert }: RuleAlert, labels: LabelSet): Evidence {
    const source = hasFourthLevel(this.#parts) ? seriesLabels(rule, labels) : labels;
    return labelFingerprint(source) === labelFingerprint(alert.source) ? {} : { source };
  }

  /** A withdrawn alert resolves, and keeps its fingerprint, by which a receiver can tell which one it was. */
  async #store(judged: [RuleAlert, Evidence][]): Promise<void> {
    while (judged.length > 0) {
      const some = judged.splice(0, alertsPerChange(this.#parts));
      await change(this.#parts, (draft) => {
        for (const [{ rule, alert: reviewed }, evidence] of some) {
          const alert = draft.entries.alerts.get(keys.alert(reviewed));
          if (alert === undefined) continue;
          const hasSameSamples = JSON.stringify(alert.samples) === JSON.stringify(reviewed.samples);
          if (evidence !== false) {
            draft.update(rule, {
              ...alert,
              ...(hasSameSamples ? evidence : { source: evidence.source ?? alert.source }),
            });
            continue;
          }
          // An alert that has got other samples meanwhile is left to the next review.
          if (!hasSameSamples) continue;
          const labels = joinLabels(fixedLabels(rule.labels), {
            alertname: rule.name,
            alert_erased: alert.fingerprint,
          });
          const next = { ...alert, labels, source: {}, samples: [] };
          if (isActive(alert)) draft.end(rule, next);
          else draft.update(rule, next);
        }
      });
    }
  }
}
