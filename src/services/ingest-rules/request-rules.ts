/**
 * Applies the rules to the records of one request. A record is routed first, and then gets the drops and masks of both its topics at
 * once. So no route avoids a mask, and every pattern sees the original text.
 */
import { isLogboomError } from '../../lib/base/errors.js';
import { validateStreamName } from '../../lib/base/stream-name.js';
import type { EncodedLabelSet, LabelSets } from '../ingest/label-sets.js';
import type {
  OpenRecord,
  OpenRules,
  PreviewedRecord,
  RequestRules,
  RulePlan,
  RuleReport,
  Target,
  Verdict,
} from '../ingest/rules.js';
import { compiledFor, type CompiledRules, type RuleId, type Selection } from './compiled.js';
import { maskedText, maskedValue, RecordMasks } from './record-masks.js';
import { pairsOf, RecordView, valueOf } from './record-view.js';
import { isAmong, systemPrefix } from './rule-set.js';
import { SearchedFields } from './searched-fields.js';

type CompiledRoute = CompiledRules['routes'][number];

interface Destination {
  readonly rules: CompiledRules;
  readonly route?: CompiledRoute;
  readonly topic: string;
  /** Text says why the record stays in the sender's topic. A route without a target is missing from the plan. */
  readonly target?: Target | string | undefined;
}

const topicsOfRequestMax = 10_000;

const placeholdersOf = (route: CompiledRoute): string[] => route.to.filter((_, index) => index % 2 === 1);
const showsMasked = (name: string): string => `a topic: its name would show ${name}, which is masked`;

export const openRules: OpenRules = (plan, labelSets, recordBytesMax) => new RuleRun(plan, labelSets, recordBytesMax);

class RuleRun implements RequestRules {
  readonly #plan: RulePlan;
  readonly #openAgain: () => RuleRun;
  readonly #view = new RecordView();
  readonly #fields = new SearchedFields(this.#view);
  readonly #masks: RecordMasks;
  readonly #home: Destination;
  readonly #destinations = new Map<string, Destination>();
  readonly #counts = new Map<RuleId, number>();
  readonly #missing = new Map<string, string | undefined>();
  #last: Destination;
  /** These labels alone have led to `#last`. */
  #decidingLabels: EncodedLabelSet | undefined;

  constructor(plan: RulePlan, labelSets: LabelSets, recordBytesMax: number) {
    this.#plan = plan;
    this.#openAgain = () => new RuleRun(plan, labelSets, recordBytesMax);
    this.#masks = new RecordMasks(this.#view, labelSets, recordBytesMax);
    this.#last = this.#home = { rules: compiledFor(plan.text, [plan.topic]), topic: plan.topic };
  }

  judge(record: OpenRecord): Verdict | undefined {
    const { fields, valueStart, valueEnd, labels } = record;
    this.#view.open(record);
    if (labels === undefined || labels !== this.#decidingLabels) {
      this.#last = this.#route();
      this.#decidingLabels = this.#view.hasReadFields ? undefined : labels;
    }
    const { rules } = this.#last;
    for (const drop of rules.dropConditions) if (this.#holds(drop)) return void this.#count(drop);
    const { matched } = rules;
    if (matched.length > 0) matched.length = 0;
    const mayMatch = rules.mayMatchValue(fields.bytes, valueStart, valueEnd);
    if (mayMatch && rules.redactor.isDropped(fields.bytes.subarray(valueStart, valueEnd)))
      return void this.#count(matched[0] as RuleId);
    const marks: Verdict['marks'] = [];
    const target = this.#targetOf(this.#last, marks);
    if (!rules.hasMasks) return { labels, target, marks };
    const masked = labels && this.#masks.maskLabels(rules, labels);
    this.#masks.mask(rules, record, mayMatch, marks);
    for (const id of matched) this.#count(id);
    return { labels: masked, target, marks };
  }

  maskText(text: string): string {
    return maskedText(this.#last.rules, text);
  }

  report(): RuleReport {
    return {
      counts: [...this.#counts].map(([{ set, rule }, records]) => ({ set, rule, records })),
      missing: this.#missing,
    };
  }

  preview(onRecord: (record: PreviewedRecord) => void): RequestRules {
    const run = this.#openAgain();
    return {
      judge(record) {
        const verdict = run.judge(record);
        if (verdict === undefined) return undefined;
        const labels = verdict.labels ? pairsOf(verdict.labels.encoded) : [];
        onRecord({ value: valueOf(record.fields), fields: [...labels, ...pairsOf(record.fields.written)] });
        return undefined;
      },
      maskText: (text) => run.maskText(text),
      report: () => run.report(),
      preview: (other) => run.preview(other),
    };
  }

  #count(id: RuleId): void {
    this.#counts.set(id, (this.#counts.get(id) ?? 0) + 1);
  }

  #holds({ where, seesAllFields }: Selection): boolean {
    for (const [name, choices] of where) {
      if (seesAllFields) {
        if (!this.#fields.has(name, choices)) return false;
        continue;
      }
      const value = this.#view.lookUp(name);
      if (value === undefined || !isAmong(choices, value)) return false;
    }
    return true;
  }

  #placeholderValue({ seesAllFields }: Selection, name: string): string | undefined {
    return seesAllFields ? this.#fields.valuesOf(name)[0] : this.#view.lookUp(name);
  }

  /** The first route counts whose condition holds, and for whose topic the record has all labels or fields. */
  #route(): Destination {
    for (const route of this.#home.rules.routes) {
      const topic = this.#holds(route) ? this.#topicOf(route) : undefined;
      if (topic === undefined) continue;
      if (topic === this.#plan.topic) break;
      const destination = this.#destinationOf(route, topic);
      const masked = this.#placeholderMaskedInLine(destination.rules, route);
      return masked === undefined ? destination : { ...destination, target: showsMasked(masked) };
    }
    return this.#home;
  }

  #destinationOf(route: CompiledRoute, topic: string): Destination {
    const known = this.#destinations.get(topic);
    if (known?.route === route) return known;
    if (this.#destinations.size >= topicsOfRequestMax) this.#destinations.clear();
    const rules = compiledFor(this.#plan.text, [this.#plan.topic, topic]);
    const planned = this.#plan.targets.get(topic);
    const target =
      this.#nameProblem(rules, route, topic) ?? (typeof planned === 'string' ? `${topic}: ${planned}` : planned);
    const destination = { rules, route, topic, target };
    this.#destinations.set(topic, destination);
    return destination;
  }

  /** A mask may need the text around a field, so a value that passes in one line may be a secret in the next. */
  #placeholderMaskedInLine(rules: CompiledRules, route: CompiledRoute): string | undefined {
    const view = this.#view;
    const { fields, valueStart, valueEnd } = view.record;
    if (route.to.length === 1 || !view.hasReadFields || !rules.hasMasks) return undefined;
    if (!rules.mayMatchValue(fields.bytes, valueStart, valueEnd)) return undefined;
    return placeholdersOf(route).find((name) => {
      const value = this.#placeholderValue(route, name) as string;
      if (!view.isFoundInLine) return false;
      const line = view.line();
      return line.includes(value) && !maskedText(rules, line).includes(value);
    });
  }

  #topicOf(route: CompiledRoute): string | undefined {
    const parts = route.to;
    let topic = parts[0] as string;
    for (let at = 1; at < parts.length; at += 2) {
      const value = this.#placeholderValue(route, parts[at] as string);
      if (!value) return undefined;
      topic += value + (parts[at + 1] as string);
    }
    return topic;
  }

  /** A name is never repaired, because two values would then share a topic and its permissions. */
  #nameProblem(rules: CompiledRules, route: CompiledRoute, topic: string): string | undefined {
    const names = placeholdersOf(route);
    try {
      validateStreamName(topic);
    } catch (error) {
      if (!isLogboomError(error)) throw error;
      return `a topic: the value of ${names.join(' or ')} does not give a valid name`;
    }
    for (const name of names) {
      const value = this.#placeholderValue(route, name) as string;
      if (maskedValue(rules, this.#view.foundName, value) !== value) return showsMasked(name);
    }
    return topic.startsWith(systemPrefix) ? `${topic}: only system topics have such a name` : undefined;
  }

  #targetOf({ route, topic, target }: Destination, marks: Verdict['marks']): Target | undefined {
    if (route === undefined) return undefined;
    if (typeof target === 'string' || (target === undefined && this.#plan.isFinal)) {
      const problem = target ?? `${topic}: the request names too many topics`;
      marks.push({ kind: 'route', cause: `not routed to ${problem}` });
      return undefined;
    }
    if (target === undefined && this.#missing.size < topicsOfRequestMax)
      this.#missing.set(topic, route.to.length > 1 ? route.set : undefined);
    this.#count(route);
    return target;
  }
}
