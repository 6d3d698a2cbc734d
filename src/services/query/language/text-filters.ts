/** Writes the texts of a search as LogQL. */
import { namesField } from '../common/searched-text.js';
import { lineName } from '../common/syntax.js';
import { quoted } from '../logql/format.js';
import { joined, literalPattern, not, type SearchTree } from './terms.js';

type TextTest = Extract<SearchTree, { type: 'text' | 'pair' }>;

/**
 * Returns undefined if no single line filter can test the tree.
 *
 * @param hasOlderNodes whether a node of 0.4.0 may have to answer, which lacks `plain`
 */
export function lineFilterOf(tree: SearchTree, isNegated: boolean, hasOlderNodes: boolean): string | undefined {
  const tests = alternativeTexts(tree);
  return tests && `${isNegated ? '!~' : '|~'} ${operandOf(tests, hasOlderNodes)}`;
}

/** Returns an operand of a label filter. */
export const textConditionOf = (test: TextTest, isNegated: boolean, hasOlderNodes: boolean): string =>
  `${lineName} ${isNegated ? '!~' : '=~'} ${operandOf([test], hasOlderNodes)}`;

/** Leaves `user:ann` to its field. An older node has no index for that text, and one of 0.3.0 would refuse the query. */
export function withoutLinePairs(tree: SearchTree): SearchTree {
  if (tree.type === 'not') return not(withoutLinePairs(tree.parts[0]));
  if (!('parts' in tree)) return tree;
  const needsPair = (part: SearchTree): boolean =>
    part.type === 'and' && part.parts.some((each) => 'isOnlyInLine' in each);
  return joined(tree.type, tree.parts.filter((part) => !needsPair(part)).map(withoutLinePairs));
}

export function wantedTexts(tree: SearchTree): string[] {
  if (tree.type === 'text' || tree.type === 'pair') return partsOf(tree);
  return tree.type === 'and' || tree.type === 'or' ? tree.parts.flatMap(wantedTexts) : [];
}

/** Returns the texts if one line filter can test them. A text with `=` would let the others match names of labels too. */
function alternativeTexts(tree: SearchTree): readonly TextTest[] | undefined {
  if (tree.type === 'text') return [tree];
  const isSimple = (part: SearchTree): part is TextTest => part.type === 'text' && !namesField(part.value);
  return tree.type === 'or' && tree.parts.every(isSimple) ? tree.parts : undefined;
}

function operandOf(tests: readonly TextTest[], hasOlderNodes: boolean): string {
  const scope = tests.some((test) => 'isOnlyInLine' in test) ? 'decoded' : 'anywhere';
  return `${hasOlderNodes ? '' : 'plain '}${scope} ${tests.map((test) => quoted(patternOf(test))).join(' or ')}`;
}

/** Returns the texts between the wildcards. One at either end adds nothing, since a text may be a part of a word. */
const partsOf = (test: TextTest): string[] =>
  'hasWildcards' in test ? test.value.split('*').filter(Boolean) : [test.value];

/** The pair `id=5` is in `(id=5)`, `--id=5` and `id=5.`, but not in `user-id=5`, `id=50` or `id=5.1`. */
function patternOf(test: TextTest): string {
  const text = partsOf(test)
    .map(literalPattern)
    .join(String.raw`\S*`);
  return test.type === 'text' ? `(?i)${text}` : String.raw`(^|[^\w.-])-*${text}[.:!?]*($|[\s,;&|"')\]}<>])`;
}
