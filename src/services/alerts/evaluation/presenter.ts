/**
 * Renders stored alerts for users and receivers. Annotations and the text of samples are made when they are needed, and
 * never stored.
 */
import { ifInTime } from '../../../lib/async/if-in-time.js';
import { inParallel } from '../../../lib/async/in-parallel.js';
import { isLogboomError } from '../../../lib/base/errors.js';
import { plural } from '../../../lib/base/format.js';
import { shardName } from '../../../lib/base/shards.js';
import type { Alert, AlertSample } from '../../../lib/proto/generated/logboom/v1/alerts.js';
import { cutTexts, hasTemplates } from '../common/labels.js';
import { alertLimits } from '../common/limits.js';
import type { LabelSet } from '../common/ports.js';
import { isActive, stateOf, type SamplePosition, type StoredAlert } from '../state/entries.js';
import type { Rule } from '../state/rule.js';
import { nowMsOf, type EngineParts } from './parts.js';
import { linkOf } from './samples.js';

export interface RuleAlert {
  readonly rule: Rule;
  readonly alert: StoredAlert;
}

interface CachedLine {
  readonly line: string;
  readonly readMs: number;
  /**
   * The LSN of the shard's last erasure, as known before the line was read. A later erasure invalidates the cached
   * line.
   */
  readonly erasedLsn: number;
}

/** The LSN of each stream's last erasure. A stream that does not respond is missing, and its lines are not shown. */
type ErasedLsns = Map<string, number>;

/** After this time, an alert is shown without the annotations and lines that are not ready. */
const timeoutMs = 5000;
/** A cached line expires after this time, so that a deleted record is not shown for long. */
const lineCacheMs = 10 * 60_000;
const atOnce = 4;
const shardsAtOnce = 32;
/** The size is limited because a response is encoded on the consensus thread. */
const responseBytesMax = 3 * 1024 * 1024;

/** Returns the first alerts that fit into one response. */
export function fitting(alerts: readonly Alert[]): Alert[] {
  let bytes = 0;
  return alerts.filter(
    (alert) => bytes <= responseBytesMax && (bytes += JSON.stringify(alert).length) <= responseBytesMax,
  );
}

export class Presenter {
  /** The values of the last evaluation, by rule and fingerprint. */
  readonly values = new Map<number, ReadonlyMap<string, number>>();
  readonly #parts: EngineParts;
  readonly #annotations = new WeakMap<LabelSet, { rule: Rule; value: number; texts: LabelSet }>();
  readonly #lines = new Map<string, CachedLine>();

  constructor(parts: EngineParts) {
    this.#parts = parts;
  }

  /** Caches the text of samples that the caller has already read. */
  remember(rule: Rule, samples: readonly AlertSample[], erasedLsn = 0): void {
    const readMs = this.#parts.environment.clock.monotonicMs();
    for (const sample of samples) this.#lines.set(lineKey(rule, sample), { line: sample.line, readMs, erasedLsn });
  }

  /** Evicts the lines that have expired, or that no alert refers to. */
  prune(alerts: Iterable<StoredAlert>): void {
    const nowMs = this.#parts.environment.clock.monotonicMs();
    const used = new Set(
      [...alerts].flatMap(({ ruleId: id, samples = [] }) => samples.map((each) => lineKey({ id }, each))),
    );
    for (const [key, { readMs }] of this.#lines) {
      if (nowMs - readMs > (used.has(key) ? lineCacheMs : 2 * timeoutMs)) this.#lines.delete(key);
    }
  }

  /**
   * @param withLines how many of the first alerts get the text of their samples
   * @param untilMs where the links of alerts that have not resolved end
   */
  async present(
    all: readonly RuleAlert[],
    withLines: number,
    signal: AbortSignal,
    untilMs = nowMsOf(this.#parts),
  ): Promise<Alert[]> {
    const { clock } = this.#parts.environment;
    const limit = { ms: timeoutMs, signal };
    const valued = all.map((each) => ({ ...each, value: this.#valueOf(each.alert) }));
    const readable = all.slice(0, withLines).map(({ rule, alert }) => this.#readable(rule, alert));
    const erasedLsns: ErasedLsns = new Map();
    await Promise.all([
      ifInTime(clock, limit, (limited) => this.#expand(valued, limited)),
      ifInTime(clock, limit, (limited) => this.#readLines(all, readable, erasedLsns, limited)),
    ]);
    return valued.map(({ rule, alert, value }, index) => ({
      ...{ namespace: rule.namespace, group: rule.group, rule: rule.name, fingerprint: alert.fingerprint },
      labels: alert.labels,
      annotations: troubleTexts(rule, alert) ?? this.#annotations.get(alert.source)?.texts ?? rule.annotations,
      state: stateOf(alert),
      activeUnixMs: alert.activeMs,
      firedUnixMs: alert.firedMs ?? 0,
      resolvedUnixMs: alert.resolvedMs ?? 0,
      value,
      samples: (alert.samples ?? []).map((sample) => ({
        ...sample,
        line: (readable[index]?.includes(sample) && this.#lineOf(rule, sample, erasedLsns)) || '',
      })),
      link: linkOf(rule, alert, untilMs),
    }));
  }

  #lineOf(rule: Rule, sample: SamplePosition, erasedLsns: ErasedLsns): string | undefined {
    const kept = this.#lines.get(lineKey(rule, sample));
    return kept?.erasedLsn === erasedLsns.get(streamOf(sample)) ? kept?.line : undefined;
  }

  #valueOf(alert: StoredAlert): number {
    return (isActive(alert) ? this.values.get(alert.ruleId)?.get(alert.fingerprint) : undefined) ?? Number(alert.value);
  }

  /** Returns the samples that the rule's author may still read. */
  #readable(rule: Rule, { samples = [] }: StoredAlert): readonly SamplePosition[] {
    try {
      const mayRead = this.#parts.rightsOf(rule.author);
      return samples.filter(({ topic }) => mayRead(topic));
    } catch (error) {
      if (isLogboomError(error)) return [];
      throw error;
    }
  }

  async #expand(all: readonly (RuleAlert & { readonly value: number })[], signal: AbortSignal): Promise<void> {
    const stale = new Map<Rule, { labels: LabelSet; value: number }[]>();
    for (const { rule, alert, value } of all) {
      const known = this.#annotations.get(alert.source);
      if (alert.trouble !== undefined || (known?.rule === rule && Object.is(known.value, value))) continue;
      if (!hasTemplates(rule.annotations)) this.#annotations.delete(alert.source);
      else stale.set(rule, [...(stale.get(rule) ?? []), { labels: alert.source, value }]);
    }
    await inParallel([...stale], { width: atOnce, signal }, async ([rule, data]) => {
      const templates = { labels: {}, annotations: rule.annotations };
      // If one rule's templates overload a worker, the other rules still get their annotations.
      const expanded = await this.#parts.language.expand(templates, data, signal).catch(() => []);
      for (const [index, { labels, value }] of data.entries()) {
        const texts = expanded[index]?.annotations;
        if (texts !== undefined)
          this.#annotations.set(labels, { rule, value, texts: cutTexts(texts, alertLimits.annotationBytes) });
      }
    });
  }

  async #readLines(
    all: readonly RuleAlert[],
    readable: (readonly SamplePosition[])[],
    erasedLsns: ErasedLsns,
    signal: AbortSignal,
  ): Promise<void> {
    const wanted = all.flatMap((each, index) => (readable[index] ?? []).map((sample) => ({ ...each, sample })));
    const { queries } = this.#parts;
    const streams = [...new Set(wanted.map(({ sample }) => streamOf(sample)))];
    await inParallel(streams, { width: shardsAtOnce, signal }, async (stream) => {
      const erasedLsn = await queries.erasedLsn(stream, signal).catch(() => undefined);
      if (erasedLsn !== undefined) erasedLsns.set(stream, erasedLsn);
    });
    const missing = wanted.filter(
      ({ rule, sample }) => erasedLsns.has(streamOf(sample)) && this.#lineOf(rule, sample, erasedLsns) === undefined,
    );
    await inParallel(missing, { width: atOnce, signal }, async ({ rule, alert, sample }) => {
      const query = rule.plan.leaves[alert.leaf ?? 0]?.query;
      const line = query && (await queries.line(query, sample, signal).catch(() => undefined));
      if (line !== undefined) this.remember(rule, [{ ...sample, line }], erasedLsns.get(streamOf(sample)));
    });
  }
}

const streamOf = ({ topic, shard }: SamplePosition): string => shardName(topic, shard);

const lineKey = ({ id }: Pick<Rule, 'id'>, { topic, shard, seq, timeUnixMs }: SamplePosition): string =>
  `${id}/${shard}/${seq}/${timeUnixMs}/${topic}`;

function troubleTexts({ name, group, namespace }: Rule, { trouble, source, value }: StoredAlert): LabelSet | undefined {
  if (trouble === undefined) return undefined;
  const what = trouble === 'failing' ? 'fails' : `has missed ${plural(Number(value), 'record')}`;
  return { summary: `The rule ${name} of ${namespace}/${group} ${what}.`, description: source['problem'] ?? '' };
}
