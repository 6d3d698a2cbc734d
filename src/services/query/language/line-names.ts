/**
 * A shipper's `message` becomes the line of its record, which does not say so. In a record without a field of such a name, the
 * name therefore stands for the line.
 */
import { lineName } from '../common/syntax.js';
import { joined, literalPattern, not, type FieldTest, type SearchTree } from './terms.js';

/** Shippers put each line that they read under one of these names, whatever it holds. */
const wrappers: readonly string[] = ['message', 'log'];
/** Programs also use these for fields that only some of their lines have. `event:*` must go on finding just those. */
const others: readonly string[] = ['msg', 'event', 'line'];

export const isLineName = (name: string): boolean => wrappers.includes(name) || others.includes(name);

/** A test of this name looks for its regular expression within the line. */
const inLine = (value: string): FieldTest => ({ type: 'field', name: lineName, operator: '=~', value });
const isObject = inLine(String.raw`^\s*\{\s*"`);

export function withLineTests(tree: SearchTree): SearchTree {
  if (tree.type === 'not') return not(withLineTests(tree.parts[0]));
  // A pair is looked for in the lines of the records that lack its field, so there the line must not count as the field.
  if (tree.type === 'and' && tree.parts.some(({ type }) => type === 'pair')) return tree;
  if ('parts' in tree) return joined(tree.type, tree.parts.map(withLineTests));
  if (tree.type !== 'field' || 'unit' in tree) return tree;
  const pattern = tree.operator === '=' ? literalPattern(tree.value) : tree.value;
  const isWholeLine = inLine(`(?s)^(?:${pattern})$`);
  if (tree.name === lineName) return isWholeLine;
  if (!isLineName(tree.name)) return tree;
  const isWrapper = wrappers.includes(tree.name);
  // A line that is an object of JSON shows by its own keys whether it has the field.
  if (tree.value === '') return isWrapper ? joined('and', [tree, isObject]) : tree;
  const isMissing: FieldTest = { ...tree, operator: '=', value: '' };
  return joined('or', [tree, joined('and', [isMissing, isWholeLine, ...(isWrapper ? [] : [not(isObject)])])]);
}
