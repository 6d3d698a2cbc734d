/** Queries whose names, values and needles are cut from the records, so that most of them find something. */
import type { SeededRandom } from '../../../integration/support/random.js';
import * as metrics from './metrics.js';
import { Row, anyName, asInLoki, type StoredRecord } from './model.js';
import { spanMs, times } from './random-records.js';
import * as stages from './stages.js';
import type { Comparison, Conversion, Expression, LogQuery, Step } from './stages.js';

const comparisons: readonly Comparison[] = ['==', '!=', '>', '>=', '<', '<='];
const storedNames = [
  'app',
  'app',
  'env',
  'topic',
  'service_name',
  'user',
  'trace_id',
  'topic_extracted',
  'app_extracted',
  '_2xx',
  'team',
  'severity_text',
];
const parsedNames = [
  'level',
  'status',
  'method',
  'req_id',
  'req_ok',
  'req_user_name',
  'msg',
  'picked',
  'detected_level',
];
const groupNames = [
  'app',
  'app',
  'topic',
  'env',
  'service_name',
  'user',
  'level',
  'status',
  'detected_level',
  'team',
  'severity_text',
];
const networks = [
  '10.0.1.2',
  '10.0.1.0/24',
  '10.0.0.0/23',
  '10.0.1.3-10.0.2.0',
  '0.0.0.0/0',
  'fd00::/48',
  'fd00::2-fd01::',
];
const quantities: readonly (readonly [name: string, conversion: Conversion, limit: string])[] = [
  ['status', 'number', '404'],
  ['took', 'duration', '1.5s'],
  ['size', 'bytes', '20KB'],
];

const escaped = (text: string): string => text.replaceAll(/[\\^$.*+?()[\]{}|]/g, '\\$&');

export class RandomQueries {
  /** What follows the text of its queries: half of the time they ask for Loki's answer. */
  readonly ending: string;
  readonly #random: SeededRandom;
  readonly #records: readonly StoredRecord[];
  /** Most parts of a query are true of this one. */
  #model: StoredRecord;

  constructor(random: SeededRandom, records: readonly StoredRecord[]) {
    this.#random = random;
    this.#records = records;
    this.#model = random.pick(records);
    this.ending = random.pick(['', asInLoki]);
  }

  #row(record: StoredRecord): Row {
    return new Row(record, { ...anyName, isAsInLoki: this.ending === asInLoki });
  }

  #oneIn(count: number): boolean {
    return this.#random.below(count) === 0;
  }

  #some<Item>(least: number, most: number, make: () => Item): Item[] {
    return times(this.#random.between(least, most), make);
  }

  #record(): StoredRecord {
    return this.#oneIn(6) ? this.#random.pick(this.#records) : this.#model;
  }

  #cut(text: string): string {
    const characters = [...text];
    const length = this.#random.between(0, this.#random.pick([4, 12, 24, 40, 200]));
    const start = this.#random.between(0, Math.max(0, characters.length - length));
    return characters.slice(start, start + length).join('');
  }

  #needle(): string {
    const record = this.#record();
    if (this.#oneIn(20)) {
      // Across the end of a record, which no line has.
      const next = this.#records[this.#records.indexOf(record) + 1] ?? record;
      return this.#cut(record.value.toString()) + this.#cut(next.value.toString());
    }
    return this.#cut(record.value.toString());
  }

  /** Mostly one that the text matches, with parts that an index must not take for required. */
  #expression(text: string): Expression {
    const ignoresCase = this.#oneIn(2);
    const characters = [...(ignoresCase ? this.#random.pick([text.toUpperCase(), text.toLowerCase(), text]) : text)];
    const parts: string[] = [];
    while (characters.length > 0) {
      const piece = escaped(characters.splice(0, this.#random.between(1, 30)).join(''));
      const other = escaped(this.#cut(this.#random.pick(this.#records).value.toString()));
      const forms = [
        `(?:${other}|${piece})`,
        `(${piece})+`,
        `(?:${other})?${piece}`,
        `${piece}z*`,
        `(?:${other}){0,2}${piece}`,
      ];
      // One at most, and not in front: JavaScript's own expressions backtrack.
      if (parts.length === 1 && this.#oneIn(3)) parts.push('[^\\n]*');
      else parts.push(this.#oneIn(2) ? piece : this.#random.pick([...forms, piece.replace(/\d+/, '\\d+')]));
    }
    let source = parts.join('');
    if (this.#oneIn(8)) source = this.#random.pick([`^${source}`, `${source}$`, `${source}|^x$`, `${source}|`]);
    return { source, re2: source.replaceAll('[^\\n]*', '.*'), ignoresCase };
  }

  #matcher(row: Row, names: readonly string[]): Step {
    const name = this.#random.pick(names);
    // The other record has its implied names, also for a query that must not find them.
    const value = (this.#oneIn(6) ? new Row(this.#random.pick(this.#records)) : row).get(name);
    const isNegated = this.#oneIn(6);
    return this.#oneIn(3) && !value.includes('\n')
      ? stages.matches(name, this.#expression(value), isNegated)
      : stages.equals(name, value, isNegated);
  }

  matchers(): Step[] {
    return this.#some(0, 2, () => this.#matcher(this.#row(this.#record()), storedNames));
  }

  #lineFilter(): Step {
    const count = this.#oneIn(5) ? 3 : 1;
    const isNegated = this.#oneIn(7);
    if (this.#oneIn(10))
      return stages.containsAddress(
        times(count, () => this.#random.pick(networks)),
        isNegated,
      );
    const needles = times(count, () => this.#needle());
    if (this.#oneIn(10)) {
      const line = [...this.#model.value.toString()];
      const [first, last] = [
        line.slice(0, this.#random.below(2) * 20),
        line.slice(line.length - this.#random.below(3)),
      ];
      const inner = needles.slice(0, 2).filter((needle) => needle !== '');
      return stages.hasForm([first.join(''), ...inner, last.join('')], isNegated);
    }
    if (!this.#oneIn(3)) return stages.contains(needles, isNegated);
    return stages.containsMatch(
      needles.map((needle) => this.#expression(needle)),
      isNegated,
    );
  }

  #parser(): Step {
    const paths = [['req', 'user.name'], ['tags', 1], ['status'], ['req'], ['missing', 'deeper']];
    const { json, logfmt, regexp, pattern } = stages;
    const key = this.#random.pick(['status', 'msg', 'req.id']);
    const selective = [stages.jsonPath('picked', this.#random.pick(paths)), stages.logfmtKey('picked', key)];
    return this.#random.pick([json, json, json, logfmt, logfmt, regexp, pattern, ...selective]);
  }

  #condition(row: Row, depth: number): Step {
    if (depth > 0 && this.#oneIn(3)) {
      const [left, right] = [this.#condition(row, depth - 1), this.#condition(row, depth - 1)];
      return this.#oneIn(2)
        ? stages.either(left, right)
        : stages.both(left, this.#random.pick([' and ', ', ', ' '] as const), right);
    }
    if (this.#oneIn(8))
      return stages.isAddress(this.#random.pick(['peer', 'peer', 'ip']), this.#random.pick(networks), this.#oneIn(3));
    if (!this.#oneIn(4)) return this.#matcher(row, [...storedNames, ...parsedNames, '__error__']);
    const [name, conversion, limit] = this.#random.pick(quantities);
    return stages.compares(name, this.#random.pick(comparisons), limit, conversion);
  }

  #change(row: Row): Step {
    const name = (): string => this.#random.pick([...storedNames, ...parsedNames]);
    const choice = (): stages.Choice => (this.#oneIn(3) ? ['app', row.get('app')] : [name()]);
    return this.#random.pick([
      () => stages.dropOrKeep('drop', this.#some(1, 3, choice)),
      () => stages.dropOrKeep('keep', this.#some(1, 4, choice)),
      () =>
        stages.lineFormat(
          'formatted by a stage ',
          this.#some(0, 3, () => this.#random.pick(groupNames)),
        ),
      () => stages.labelFormat(this.#random.pick(['app', 'user', 'picked']), this.#random.pick(['', 'new-']), [name()]),
      () => stages.rename(this.#random.pick(['env', 'picked']), this.#random.pick(['app', 'user', 'level'])),
      () => stages.decolorize,
    ])();
  }

  #stages(): Step[] {
    const steps = this.#some(0, 2, () => this.#lineFilter());
    if (this.#oneIn(2)) return steps;
    if (!this.#oneIn(3)) steps.push(this.#parser());
    for (let count = this.#random.below(4); count > 0; count--) {
      // What the stages so far make of the record, which the index knows nothing of.
      const row = this.#row(this.#model);
      for (const step of steps) step.passes(row);
      const kind = this.#random.below(5);
      if (kind < 2) steps.push(stages.labelFilter(this.#condition(row, 2)));
      else steps.push(kind < 4 ? this.#change(row) : stages.contains([this.#cut(row.line.toString())], false));
    }
    return steps;
  }

  log(): LogQuery {
    return stages.logQuery(this.matchers(), this.#stages());
  }

  #names(): string[] {
    return [...new Set(this.#some(0, 2, () => this.#random.pick(groupNames)))];
  }

  #range(): metrics.Metric {
    const random = this.#random;
    this.#model = random.pick(this.#records);
    const window = {
      rangeMs: random.pick([1000, 60_000, 120_000, 600_000, 600_000, spanMs, random.between(1, spanMs)]),
      offsetMs: this.#oneIn(4) ? random.pick([120_000, -120_000, 1, random.below(spanMs / 2)]) : 0,
      share: random.pick([0, 0.5, 0.9, 1]),
      isRangeFirst: this.#oneIn(4),
    };
    const noErrors = [stages.labelFilter(stages.equals('__error__', '')), stages.dropOrKeep('drop', [['__error__']])];
    if (!this.#oneIn(3)) {
      const operation = random.pick([
        'count_over_time',
        'count_over_time',
        'rate',
        'bytes_over_time',
        'bytes_rate',
      ] as const);
      const steps = this.#oneIn(2) ? [] : [...this.#stages(), ...(this.#oneIn(6) ? [] : [random.pick(noErrors)])];
      return metrics.overTime({ ...window, operation, log: stages.logQuery(this.matchers(), steps) });
    }
    const [name, conversion] = random.pick(quantities);
    const statistic = random.pick([
      'sum',
      'avg',
      'min',
      'max',
      'stddev',
      'stdvar',
      'quantile',
      'first',
      'last',
      'rate',
      'rate_counter',
      'rate_counter',
    ] as const);
    const isRate = statistic === 'rate' || statistic === 'rate_counter';
    const isGrouped = statistic !== 'sum' && !isRate && !this.#oneIn(4);
    const steps = [...this.#some(0, 1, () => this.#lineFilter()), random.pick([stages.json, stages.logfmt])];
    // Otherwise hardly any series has two samples.
    if (statistic === 'rate_counter') steps.push(stages.dropOrKeep('keep', [[name], ['app']]));
    return metrics.overTime({
      ...window,
      operation: isRate ? statistic : `${statistic}_over_time`,
      log: stages.logQuery(this.matchers(), steps),
      unwrap: { name, conversion, dropsErrors: !this.#oneIn(8) },
      grouping: isGrouped ? { mode: 'by', names: this.#names().filter((each) => each !== name) } : undefined,
    });
  }

  #grouping(): metrics.Grouping | undefined {
    return this.#oneIn(5) ? undefined : { mode: this.#oneIn(4) ? 'without' : 'by', names: this.#names() };
  }

  #operator(isExact: boolean): metrics.Operator {
    if (!isExact || this.#oneIn(2)) return this.#random.pick(['+', '*', '+', '*', isExact ? '-' : '+'] as const);
    const comparison = this.#random.pick(comparisons);
    return this.#oneIn(2) ? comparison : `${comparison} bool`;
  }

  metric(depth = 2): metrics.Metric {
    const random = this.#random;
    const operand = (): metrics.Metric => (depth > 0 && this.#oneIn(2) ? this.metric(depth - 1) : this.#range());
    const sumBy = (names: string[]): metrics.Metric => metrics.aggregate('sum', operand(), { mode: 'by', names }, true);
    switch (random.below(14)) {
      case 12:
      case 13: {
        // The kind of query that the index can answer from its counts.
        const count = metrics.overTime({
          operation: random.pick(['count_over_time', 'bytes_over_time', 'rate'] as const),
          log: stages.logQuery(this.matchers().slice(0, 1), []),
          rangeMs: random.pick([600_000, spanMs, 2 * spanMs]),
          offsetMs: 0,
          share: 0,
          isRangeFirst: false,
        });
        return metrics.aggregate(
          'sum',
          count,
          { mode: 'by', names: random.pick([[], ['app'], ['topic', 'env'], ['service_name'], ['team']]) },
          true,
        );
      }
      case 0:
        return this.#range();
      case 1:
        return metrics.sumOfExtremes(
          random.pick(['topk', 'bottomk'] as const),
          random.between(1, 3),
          operand(),
          this.#names(),
        );
      case 2:
        return metrics.labelReplace(operand(), random.pick(['app', 'service_name']));
      case 3: {
        const series = operand();
        if (this.#oneIn(3))
          return metrics.withScalar(series, random.pick(['/', '^', series.isExact ? '%' : '/'] as const), 2, false);
        return metrics.withScalar(series, this.#operator(series.isExact), random.pick([1, 2, 10, 404]), this.#oneIn(3));
      }
      case 4: {
        const right = this.#oneIn(4) ? metrics.vector(0) : operand();
        return metrics.setOperation(operand(), random.pick(['and', 'or', 'unless'] as const), right, this.#grouping());
      }
      case 5: {
        const names = this.#names();
        const isManyToOne = this.#oneIn(2);
        const [left, right] = [isManyToOne ? operand() : sumBy(names), sumBy(names)];
        return metrics.withVector(
          left,
          this.#operator(left.isExact && right.isExact),
          right,
          isManyToOne ? names : undefined,
        );
      }
      default: {
        const name = random.pick([
          'sum',
          'sum',
          'sum',
          'sum',
          'avg',
          'min',
          'max',
          'count',
          'stddev',
          'stdvar',
        ] as const);
        return metrics.aggregate(name, operand(), this.#grouping(), this.#oneIn(2));
      }
    }
  }
}
