/** Implements `field("name") = "value"`, which reads the stored record, whatever the stages before it have done. */
import { isErasureMode } from '../common/erasure-mode.js';
import { detectedLevelLabel, topicLabel } from '../common/records.js';
import type { FieldCondition } from '../common/syntax.js';
import { storedValues, type SentValues } from './sent-values.js';
import { comparisons } from './label-filter.js';
import { compileMatcher } from './matcher.js';
import { compileOrder } from './quantity-order.js';
import { extractedSuffix, isErrorLabel, type CompiledStage, type StagePosition, type View } from './stage.js';

/** Whether Logboom gives records values of its own under the name, so that a column of that name is not the sender's field. */
export const isReservedName = (name: string): boolean =>
  name === topicLabel || name === detectedLevelLabel || isErrorLabel(name) || name.endsWith(extractedSuffix);

/** In `(status=504, took=900ms)`, logfmt takes the punctuation for a part of each value. */
const punctuation = /[,;:.)\]}]{1,4}$/;

/** Returns the test of one value, which is '' for a record without any. A value that cannot be converted fails. */
export function compileValueTest(test: FieldCondition['test'], place: StagePosition): (value: string) => boolean {
  if (test.type === 'text') {
    const matcher = compileMatcher(test, place);
    return (value) => matcher.matches(value);
  }
  const orderOf = compileOrder(test);
  const compare = comparisons[test.operator];
  return (value) => compare(orderOf(value) ?? orderOf(value.replace(punctuation, '')) ?? NaN, 0);
}

export function compileFieldFilter(
  field: FieldCondition,
  place: StagePosition,
  input: View,
  sent: SentValues,
): CompiledStage {
  const passes = compileValueTest(field.test, place);
  const isErasure = isErasureMode(place.text);
  return {
    enter() {
      const record = input.record();
      const values = sent.of(record, field);
      if (values.length > 0) return values.some(passes) !== field.isNegated;
      return passes('') !== field.isNegated && !(isErasure && sent.isJsonBroken(record));
    },
    judge(_, source) {
      const values = source?.has(field.name) === true ? storedValues(source, field, true) : [];
      if (values.length === 0) return 'some';
      return values.some(passes) === field.isNegated ? 'none' : 'all';
    },
  };
}
