/**
 * Renders stored alerts for users and receivers. Annotations and the text of samples are made when they are needed, and
 * never stored.
 */
import { ifInTime } from '../../../lib/async/if-in-time.js';
import { inParallel } from '../../../lib/async/in-parallel.js';
import { plural } from '../../../lib/base/format.js';
import type { Alert } from '../../../lib/proto/generated/logboom/v1/alerts.js';
import { cutTexts, hasTemplates } from '../common/labels.js';
import { alertLimits } from '../common/limits.js';
import type { LabelSet } from '../common/ports.js';
import { withoutLogText } from '../common/problems.js';
import { isActive, stateOf, type SamplePosition, type StoredAlert } from '../state/entries.js';
import type { Rule } from '../state/rule.js';
import { nowMsOf, rightsOrNone, type EngineParts } from './parts.js';
import { SampleTexts } from './sample-texts.js';
import { linkOf, seriesLabels } from './samples.js';

export interface RuleAlert {
  readonly rule: Rule;
  readonly alert: StoredAlert;
}

/** After this time, an alert is shown without the annotations and lines that are not ready. */
const timeoutMs = 5000;
const atOnce = 4;
/** The size is limited because a response is encoded on the consensus thread. */
const responseBytesMax = 3 * 1024 * 1024;

/** Returns the first alerts that fit into one response. */
export function fitting(alerts: readonly Alert[]): Alert[] {
  let bytes = 0;
  return alerts.filter(
    (alert) => bytes <= responseBytesMax && (bytes += JSON.stringify(alert).length) <= responseBytesMax,
  );
}

/** The input of an alert's templates. */
interface Valued extends RuleAlert {
  readonly labels: LabelSet;
  readonly value: number;
}

/** The annotations of a log rule get `$labels` from a sample, because the alert does not store them. */
const needsLabels = ({ plan, annotations }: Rule): boolean => plan.kind === 'log' && hasTemplates(annotations);

export class Presenter {
  /** The values of the last evaluation, by rule and fingerprint. */
  readonly values = new Map<number, ReadonlyMap<string, number>>();
  readonly samples: SampleTexts;
  readonly #parts: EngineParts;
  readonly #annotations = new WeakMap<LabelSet, { rule: Rule; value: number; texts: LabelSet }>();

  constructor(parts: EngineParts) {
    this.#parts = parts;
    this.samples = new SampleTexts(parts);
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
    const limit = { ms: timeoutMs, signal };
    const wanted = all.map(({ rule, alert }, index) => ({
      ...{ rule, leaf: alert.leaf ?? 0, samples: this.#readable(rule, alert) },
      ...{ withLines: index < withLines, withLabels: needsLabels(rule) },
    }));
    const textOf = await this.samples.read(wanted, limit);
    const valued = all.map(({ rule, alert }, index): Valued => {
      const samples = needsLabels(rule) ? (wanted[index]?.samples ?? []) : [];
      const read = samples.map((sample) => textOf(rule, sample)?.labels).find((labels) => labels !== undefined);
      return { rule, alert, labels: read ?? seriesLabels(rule, alert.source), value: this.#valueOf(alert) };
    });
    await ifInTime(this.#parts.environment.clock, limit, (limited) => this.#expand(valued, limited));
    return valued.map(({ rule, alert, labels, value }, index) => ({
      ...{ namespace: rule.namespace, group: rule.group, rule: rule.name, fingerprint: alert.fingerprint },
      labels: alert.labels,
      annotations: troubleTexts(rule, alert) ?? this.#annotations.get(labels)?.texts ?? rule.annotations,
      state: stateOf(alert),
      activeUnixMs: alert.activeMs,
      firedUnixMs: alert.firedMs ?? 0,
      resolvedUnixMs: alert.resolvedMs ?? 0,
      value,
      samples: (alert.samples ?? []).map((sample) => ({
        ...sample,
        line: (index < withLines && wanted[index]?.samples.includes(sample) && textOf(rule, sample)?.line) || '',
      })),
      link: linkOf(rule, alert, untilMs),
    }));
  }

  #valueOf(alert: StoredAlert): number {
    return (isActive(alert) ? this.values.get(alert.ruleId)?.get(alert.fingerprint) : undefined) ?? Number(alert.value);
  }

  /** Returns the samples that the rule's author may still read. */
  #readable(rule: Rule, { samples = [] }: StoredAlert): readonly SamplePosition[] {
    const mayRead = rightsOrNone(this.#parts, rule);
    return samples.filter(({ topic }) => mayRead(topic));
  }

  async #expand(all: readonly Valued[], signal: AbortSignal): Promise<void> {
    const stale = new Map<Rule, { labels: LabelSet; value: number }[]>();
    for (const { rule, alert, labels, value } of all) {
      const known = this.#annotations.get(labels);
      if (alert.trouble !== undefined || (known?.rule === rule && Object.is(known.value, value))) continue;
      if (!hasTemplates(rule.annotations)) this.#annotations.delete(labels);
      else stale.set(rule, [...(stale.get(rule) ?? []), { labels, value }]);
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
}

function troubleTexts({ name, group, namespace }: Rule, { trouble, source, value }: StoredAlert): LabelSet | undefined {
  if (trouble === undefined) return undefined;
  const what = trouble === 'failing' ? 'fails' : `has missed ${plural(Number(value), 'record')}`;
  return {
    summary: `The rule ${name} of ${namespace}/${group} ${what}.`,
    description: withoutLogText(source['problem'] ?? ''),
  };
}
