/** Implements label filters, such as `| status >= 500 and method = "GET"`. */
import { assert } from '../../../lib/base/assert.js';
import { isErasureMode } from '../common/modes.js';
import { textOfField } from '../common/searched-text.js';
import type {
  Comparison,
  FieldCondition,
  LabelFilter,
  LineCondition,
  QuantityFilter,
  Stage,
} from '../common/syntax.js';
import { compileIp } from './ip.js';
import { partlyRead } from './json.js';
import { bothVerdicts, compileMatcher } from './matcher.js';
import { compileOrder } from './quantity-order.js';
import type {
  CompiledStage,
  JudgedRecords,
  StageFailure,
  StageFields,
  Known,
  StagePosition,
  MatchVerdict,
  View,
} from './stage.js';
import { addFailure, compilationOf, errorDetailsLabel, failureLabel, isErrorLabel, Layer } from './stage.js';

const expected = { number: 'a number', duration: 'a duration such as 1.5s', bytes: 'a size such as 20KB' };

export const comparisons: Readonly<Record<Comparison, (left: number, right: number) => boolean>> = {
  '==': (left, right) => left === right,
  '!=': (left, right) => left !== right,
  '>': (left, right) => left > right,
  '>=': (left, right) => left >= right,
  '<': (left, right) => left < right,
  '<=': (left, right) => left <= right,
};

/** For two numbers, each operator holds exactly if its opposite does not. */
export const opposites = { '==': '!=', '!=': '==', '>': '<=', '>=': '<', '<': '>=', '<=': '>' } as const;

/** The record as a condition sees it. The condition calls `fail` for a value that it cannot convert. */
interface Subject {
  label(name: string): string;
  doubts(name: string): boolean;
  fail(failure: StageFailure): void;
}

interface Condition {
  holds(subject: Subject): boolean;
  judge(known: Known, source?: JudgedRecords): MatchVerdict;
  readonly canFail: boolean;
}

class FilterLayer extends Layer implements Subject {
  failure: StageFailure | undefined;
  readonly #failure = (): StageFailure | undefined => this.failure;

  fail(failure: StageFailure): void {
    this.failure ??= failure;
  }

  override label(name: string): string {
    return isErrorLabel(name) ? failureLabel(this.input, name, this.#failure) : this.input.label(name);
  }

  override fields(): StageFields {
    return addFailure(this.input.fields(), this.failure);
  }
}

/** Compiles a condition that reads more of the record than a label. */
type CompileOperand = (operand: LineCondition | FieldCondition) => CompiledStage;

export function compileLabelFilterStage(
  filter: LabelFilter,
  place: StagePosition,
  input: View,
  compileOperand: CompileOperand,
): CompiledStage {
  const condition = compileCondition(filter, place, compileOperand);
  const layer = new FilterLayer(input);
  const knownAfter = (known: Known): Known =>
    condition.canFail && condition.judge(known) !== 'all' ? withUnknownFailure(known) : known;
  return {
    output: condition.canFail ? layer : input,
    enter() {
      layer.failure = undefined;
      return condition.holds(layer);
    },
    judge: (known, source) => condition.judge(known, source),
    knownAfter,
  };
}

/** Compiles a filter that follows `unwrap`. A value that cannot be converted passes, and is reported to `fail`. */
export function compileLabelFilter(
  text: string,
  stage: Stage & { readonly type: 'label-filter' },
  query = compilationOf(text),
): (label: Subject['label'], fail?: Subject['fail']) => boolean {
  const condition = compileCondition(stage.filter, { ...query, position: stage.position });
  return (label, fail = () => undefined) => condition.holds({ label, fail, doubts });
}

const doubts = (): boolean => false;

function withUnknownFailure(known: Known): Known {
  return (name) => (isErrorLabel(name) ? undefined : known(name));
}

function compileCondition(filter: LabelFilter, place: StagePosition, compileOperand?: CompileOperand): Condition {
  const compile = (part: LabelFilter): Condition => compileCondition(part, place, compileOperand);
  if ('left' in filter) return combine(filter.type, compile(filter.left), compile(filter.right));
  if (filter.type === 'line' || filter.type === 'field') {
    assert(compileOperand !== undefined, () => `a condition on the ${filter.type} follows unwrap`);
    const stage = compileOperand(filter);
    return { holds: () => stage.enter(), judge: (known, source) => stage.judge(known, source), canFail: false };
  }
  const test = compileTest(filter, place);
  if (!isErasureMode(place.text)) return test;
  return { ...test, holds: (subject) => !subject.doubts(filter.name) && test.holds(subject) };
}

function compileTest(
  filter: Exclude<LabelFilter, { readonly type: 'and' | 'or' | 'line' | 'field' }>,
  place: StagePosition,
): Condition {
  switch (filter.type) {
    case 'text': {
      const matcher = compileMatcher(filter, place);
      return {
        holds: (subject) => matcher.matches(subject.label(matcher.name)),
        judge: (known) => matcher.judge(known),
        canFail: false,
      };
    }
    case 'ip':
      return compileIpCondition(filter, place);
    default:
      return compileComparison(filter, place);
  }
}

/** The value may have more than the address, such as a port. A record without the label passes neither operator. */
function compileIpCondition(
  { name, isNegated, network }: LabelFilter & { readonly type: 'ip' },
  place: StagePosition,
): Condition {
  const test = compileIp(network, place);
  const passes = (value: string): boolean => value !== '' && test.testLine(textOfField(value)) !== isNegated;
  return {
    holds: (subject) => passes(subject.label(name)),
    judge(known) {
      const value = known(name);
      if (value === undefined) return 'some';
      return passes(value) ? 'all' : 'none';
    },
    canFail: false,
  };
}

function combine(operator: 'and' | 'or', left: Condition, right: Condition): Condition {
  return {
    holds:
      operator === 'and'
        ? (subject) => left.holds(subject) && right.holds(subject)
        : (subject) => left.holds(subject) || right.holds(subject),
    judge(known, source) {
      const first = left.judge(known, source);
      const mayHaveFailed = left.canFail && first !== 'all';
      const second = right.judge(mayHaveFailed ? withUnknownFailure(known) : known, source);
      if (operator === 'and') return bothVerdicts(first, second);
      if (first === 'all' || (second === 'all' && !mayHaveFailed)) return 'all';
      return first === 'none' && second === 'none' ? 'none' : 'some';
    },
    canFail: left.canFail || right.canFail,
  };
}

/**
 * A value that cannot be converted gets an error, and passes except in an erasure. An error of an earlier stage makes no
 * difference.
 */
function compileComparison(filter: QuantityFilter, place: StagePosition): Condition {
  const { name } = filter;
  const what = expected[filter.type];
  const orderOf = compileOrder(filter);
  const passesFailures = !isErasureMode(place.text);
  const compare = comparisons[filter.operator];
  return {
    holds(subject) {
      const text = subject.label(name);
      if (text === '') return false;
      const order = orderOf(text);
      if (order !== undefined) return compare(order, 0);
      // The error of a line that is cut short would hide this one, and a metric query would count the record.
      if (subject.label(errorDetailsLabel) === partlyRead.details) return false;
      subject.fail({ error: 'LabelFilterErr', details: `the value of ${name} is not ${what}` });
      return passesFailures;
    },
    judge(known) {
      const text = known(name);
      const order = text === undefined ? undefined : orderOf(text);
      if (order !== undefined && compare(order, 0)) return 'all';
      return order !== undefined || text === '' ? 'none' : 'some';
    },
    canFail: true,
  };
}
