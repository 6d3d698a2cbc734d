/** Implements `field("name") = "value"`, which reads the stored record, whatever the stages before it have done. */
import { withoutEndPunctuation } from '../../../lib/parsers/common/logfmt.js';
import { isErasureMode } from '../common/modes.js';
import { textOfField } from '../common/searched-text.js';
import type { FieldCondition } from '../common/syntax.js';
import { namesOnPath, storedValues, type SentValues } from './sent-values.js';
import { compileIp } from './ip.js';
import { comparisons } from './label-filter.js';
import { compileMatcher } from './matcher.js';
import { compileOrder } from './quantity-order.js';
import { type CompiledStage, type StagePosition, type View } from './stage.js';

/** Returns the test of one value, which is '' for a record without any. A value that cannot be converted fails. */
export function compileValueTest(
  test: Exclude<FieldCondition['test'], { readonly type: 'empty' }>,
  place: StagePosition,
): (value: string) => boolean {
  if (test.type === 'ip') {
    const range = compileIp(test.network, place);
    return (value) => range.testLine(textOfField(value));
  }
  if (test.type === 'text') {
    const matcher = compileMatcher(test, place);
    return (value) => matcher.matches(value);
  }
  const orderOf = compileOrder(test);
  const compare = comparisons[test.operator];
  return (value) => compare(orderOf(value) ?? orderOf(withoutEndPunctuation(withoutProse(value))) ?? NaN, 0);
}

/** Chinese has no space after `status=502，`, so the parser takes the rest of the sentence for the value. */
const withoutProse = (value: string): string => value.slice(0, /(?!\p{ASCII})[\p{P}\p{Z}](?!\d)/u.exec(value)?.index);

/** No value is empty, so only a record without the field passes such a test. */
export const asksForAbsence = ({ test }: FieldCondition): boolean =>
  test.type === 'text' && test.operator === '=' && test.value === '';

export function compileFieldFilter(
  field: FieldCondition,
  place: StagePosition,
  input: View,
  sent: SentValues,
): CompiledStage {
  const isErasure = isErasureMode(place.text);
  if (field.test.type === 'empty') {
    return {
      enter() {
        const record = input.record();
        if (sent.hasEmpty(record, field)) return !field.isNegated;
        return field.isNegated && !(isErasure && sent.isJsonBroken(record));
      },
      judge: () => 'some',
    };
  }
  const passes = compileValueTest(field.test, place);
  const wantsAbsence = asksForAbsence(field);
  const passesAbsence = passes('');
  const names = namesOnPath(field.key);
  return {
    enter() {
      const record = input.record();
      if (!wantsAbsence && sent.find(record, field, passes) !== undefined) return !field.isNegated;
      if (!passesAbsence && !isErasure) return field.isNegated;
      if (sent.find(record, field) !== undefined) return field.isNegated;
      return passesAbsence !== field.isNegated && !(isErasure && sent.isJsonBroken(record));
    },
    judge(_, source) {
      if (source?.labels.has(field.name) !== true) return 'some';
      const values = storedValues(source.labels, field);
      if (values.some(passes)) return field.isNegated ? 'none' : 'all';
      if (values.length === 0 || (!wantsAbsence && names.some(source.mayHaveBesideLabels))) return 'some';
      return field.isNegated ? 'all' : 'none';
    },
  };
}
