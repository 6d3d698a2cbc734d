/**
 * A shipper's `message` becomes the line of its record, which says so only if the name is unusual. In a record without a field of
 * a usual name, that name therefore stands for the line.
 */
import { usualLineNames, wrapperNames } from '../../../lib/base/marks.js';
import { lineName } from '../common/syntax.js';
import { joined, literalPattern, not, type FieldTest, type SearchTree } from './terms.js';

export const isLineName = (name: string): boolean => usualLineNames.includes(name);

/** A test of this name looks for its regular expression within the line. */
const inLine = (value: string): FieldTest => ({ type: 'field', name: lineName, operator: '=~', value });
export const isObject = inLine(String.raw`^\s*\{\s*"`);

export function withLineTests(tree: SearchTree): SearchTree {
  if (tree.type === 'not') return not(withLineTests(tree.parts[0]));
  // A pair is looked for in the lines of the records that lack its field, so there the line must not count as the field.
  if (tree.type === 'and' && tree.parts.some(({ type }) => type === 'pair')) return tree;
  if ('parts' in tree) return joined(tree.type, tree.parts.map(withLineTests));
  if (tree.type !== 'field' || 'unit' in tree) return tree;
  const pattern = tree.operator === '=~' ? tree.value : literalPattern(tree.value);
  const isWholeLine = inLine(`(?s)^(?:${pattern})$`);
  if (tree.name === lineName) return isWholeLine;
  if (!isLineName(tree.name)) return tree;
  const isWrapper = wrapperNames.includes(tree.name);
  // A line that is an object of JSON shows by its own keys whether it has the field.
  if (tree.value === '' && tree.operator !== 'empty') return isWrapper ? joined('and', [tree, isObject]) : tree;
  const isMissing: FieldTest = { ...tree, operator: '=', value: '' };
  return joined('or', [tree, joined('and', [isMissing, isWholeLine, ...(isWrapper ? [] : [not(isObject)])])]);
}
