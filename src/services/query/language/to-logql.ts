/** Writes the tree of a search as LogQL, with each condition in the form that the index serves best. */
import { fifthFeatureLevel, fourthFeatureLevel, requireFeatureLevel } from '../../../lib/base/feature-level.js';
import { detectedLevelLabel, isBeyondAscii, labelName, topicLabel } from '../common/records.js';
import { namesField } from '../common/searched-text.js';
import { lineName } from '../common/syntax.js';
import { quoted } from '../logql/format.js';
import { stageWords } from '../logql/words.js';
import { opposites } from '../pipeline/label-filter.js';
import { extractedSuffix } from '../pipeline/stage.js';
import { isObject, withLineTests } from './line-names.js';
import { joined, literalPattern, not, type FieldTest, type Ordering, type SearchTree, type Unit } from './terms.js';

/** A line that a parser cannot read only lacks the field. */
export const parserStages = '| json | logfmt | drop __error__';

export interface Translation {
  readonly query: string;
  readonly words: string[];
  readonly fields: string[];
  readonly parsesLines: boolean;
}

const decimal = String.raw`(\d+\.?\d*|\.\d+)`;
/** The values that pipeline/units.ts can convert. */
const convertible: Readonly<Record<Unit, string>> = {
  number: String.raw`(?i)[-+]?(${decimal}(e[-+]?\d\d?)?|inf|infinity)`,
  duration: `[-+]?(0|(${decimal}([nuµμm]?s|m|h))+)`,
  bytes: String.raw`(?i)(\d[\d,]*\.?\d*|\.\d+) *([kmgtpe]i?)?b?`,
};

/** Returns whether a name is tested as a label of LogQL, and not with `field()`. */
const isLabel = (name: string, hasOlderNodes: boolean): boolean =>
  isAlwaysSet(name) || name.endsWith(extractedSuffix) || hasOlderNodes;

/** @param nodeLevel that of the oldest node that may have to answer. A node of 0.4.0 lacks `field()` and `plain`. */
export function toLogql(search: SearchTree, nodeLevel: number): Translation {
  const hasOlderNodes = nodeLevel < fifthFeatureLevel;
  const tree = withNegatedLeaves(withLineTests(hasOlderNodes ? withoutLinePairs(search) : search));
  const selector: string[] = [];
  const lineFilters: string[] = [];
  const labelFilters: string[] = [];
  for (const part of tree.type === 'and' ? tree.parts : [tree]) {
    const inner = part.type === 'not' ? part.parts[0] : part;
    const lineFilter = lineFilterOf(inner, inner !== part, hasOlderNodes);
    if (lineFilter !== undefined) lineFilters.push(lineFilter);
    else if (inner.type === 'field' && !('unit' in inner) && isAlwaysSet(inner.name))
      selector.push(conditionOf(part, hasOlderNodes));
    else if ('unit' in part && isLabel(part.name, hasOlderNodes))
      labelFilters.push(`| ${comparisonOf(part, part.operator)}`);
    // The text of `-status=200` shares a stage with the field, so that the field's column rejects most rows first.
    else if (inner.type === 'pair' && labelFilters.length > 0)
      labelFilters.push(`| (${labelFilters.pop()?.slice('| '.length)}) and ${conditionOf(part, hasOlderNodes)}`);
    else labelFilters.push(`| ${conditionOf(part, hasOlderNodes)}`);
  }
  const tests = fieldTestsOf(search);
  // Only `_exists_:` gives such a name then. Its label would stand for every name of that length.
  if (hasOlderNodes && tests.some(({ name }) => isBeyondAscii(name)))
    requireFeatureLevel('a test of a name beyond ASCII', fifthFeatureLevel, fourthFeatureLevel);
  const parsesLines = tests.some(({ name }) => !isAlwaysSet(name));
  const stages = [...lineFilters, ...(parsesLines ? [parserStages] : []), ...labelFilters];
  // In LogQL, a value that is no number passes a comparison with an error.
  if (tests.some((test) => 'unit' in test && isLabel(test.name, hasOlderNodes))) stages.push('| __error__=""');
  return {
    query: [`{${selector.join(', ')}}`, ...stages].join(' '),
    words: [...new Set(wantedTexts(tree))],
    fields: [...new Set(tests.map(({ name }) => labelName(name)))],
    parsesLines,
  };
}

const isAlwaysSet = (name: string): boolean => name === topicLabel || name === detectedLevelLabel;

/** LogQL has no NOT, so De Morgan's laws move it to the single tests. */
function withNegatedLeaves(tree: SearchTree, isNegated = false): SearchTree {
  if (tree.type === 'not') return withNegatedLeaves(tree.parts[0], !isNegated);
  if (!('parts' in tree)) return isNegated ? not(tree) : tree;
  const parts = tree.parts.map((part) => withNegatedLeaves(part, isNegated));
  return joined((tree.type === 'and') === isNegated ? 'or' : 'and', parts);
}

function fieldTestsOf(tree: SearchTree): FieldTest[] {
  if ('parts' in tree) return tree.parts.flatMap(fieldTestsOf);
  return tree.type === 'field' ? [tree] : [];
}

const comparisonOf = ({ name, value }: FieldTest, operator: Ordering): string =>
  `${labelName(name)} ${operator} ${value}`;

function conditionOf(tree: SearchTree, hasOlderNodes: boolean, isNegated = false): string {
  switch (tree.type) {
    case 'not':
      return conditionOf(tree.parts[0], hasOlderNodes, true);
    case 'text':
    case 'pair':
      return textConditionOf(tree, isNegated, hasOlderNodes);
    case 'field':
      return fieldConditionOf(tree, hasOlderNodes, isNegated);
    default:
      return tree.parts
        .map((part) =>
          part.type === 'and' || part.type === 'or'
            ? `(${conditionOf(part, hasOlderNodes)})`
            : conditionOf(part, hasOlderNodes),
        )
        .join(` ${tree.type} `);
  }
}

function fieldConditionOf(test: FieldTest, hasOlderNodes: boolean, isNegated: boolean): string {
  const asLabel = isLabel(test.name, hasOlderNodes);
  const matches = isNegated ? '!~' : '=~';
  const name = asLabel ? labelName(test.name) : `field(${quoted(test.name)})`;
  if (test.operator === 'ip' || test.operator === 'empty')
    return `${name} ${isNegated ? '!=' : '='} ${test.operator}(${test.operator === 'ip' ? quoted(test.value) : ''})`;
  if (!('unit' in test)) {
    // The parser of JSON does not see through colour codes, so the test for an object must not.
    const scope = hasOlderNodes || test === isObject ? 'decoded' : 'plain decoded';
    if (test.name === lineName) return `${lineName} ${matches} ${scope} ${quoted(test.value)}`;
    const matcher = `${name}${test.operator === '=~' ? matches : isNegated ? '!=' : '='}${quoted(test.value)}`;
    // `| json!="a"` would be a parser and a line filter.
    return stageWords.has(name.toLowerCase()) ? `(${matcher})` : matcher;
  }
  if (!asLabel) return `${isNegated ? 'not ' : ''}${name} ${test.operator} ${test.value}`;
  // The guard keeps the error away from a record that passes for another reason.
  const guard = `${name}${matches}${quoted(convertible[test.unit])}`;
  const operator = isNegated ? opposites[test.operator] : test.operator;
  return `(${guard} ${isNegated ? 'or' : 'and'} ${comparisonOf(test, operator)})`;
}

type TextTest = Extract<SearchTree, { type: 'text' | 'pair' }>;

/**
 * Returns undefined if no single line filter can test the tree.
 *
 * @param hasOlderNodes whether a node of 0.4.0 may have to answer, which lacks `plain`
 */
function lineFilterOf(tree: SearchTree, isNegated: boolean, hasOlderNodes: boolean): string | undefined {
  const tests = alternativeTexts(tree);
  return tests && `${isNegated ? '!~' : '|~'} ${operandOf(tests, hasOlderNodes)}`;
}

/** Returns an operand of a label filter. */
const textConditionOf = (test: TextTest, isNegated: boolean, hasOlderNodes: boolean): string =>
  `${lineName} ${isNegated ? '!~' : '=~'} ${operandOf([test], hasOlderNodes)}`;

/** Leaves `user:ann` to its field. An older node has no index for that text, and one of 0.3.0 would refuse the query. */
function withoutLinePairs(tree: SearchTree): SearchTree {
  if (tree.type === 'not') return not(withoutLinePairs(tree.parts[0]));
  if (!('parts' in tree)) return tree;
  const needsPair = (part: SearchTree): boolean =>
    part.type === 'and' && part.parts.some((each) => 'isOnlyInLine' in each);
  return joined(tree.type, tree.parts.filter((part) => !needsPair(part)).map(withoutLinePairs));
}

function wantedTexts(tree: SearchTree): string[] {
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

/** Beyond ASCII, a value ends at all punctuation and spaces. */
const endBeyondAscii = String.raw`[^\P{P}\x00-\x7f]|[\xa0\x{2000}-\x{200a}\x{202f}\x{3000}｜＜＞]`;
const valueEnd = String.raw`[.:!?]*($|[\s,;&|"')\]}<>]|${endBeyondAscii})`;
const nameStart = String.raw`(^|[^\w.-])-*`;

/** The pair `id=5` is in `(id=5)`, `--id=5`, `id=5.` and `id=5。`, but not in `user-id=5`, `id=50` or `id=5.1`. */
function patternOf(test: TextTest): string {
  const text = partsOf(test)
    .map(literalPattern)
    .join(String.raw`\S*`);
  if (test.type === 'text') return `(?i)${text}`;
  const inProse = test.inProse === undefined ? '' : `|${nameStart}${literalPattern(test.inProse)}(${endBeyondAscii})`;
  return nameStart + text + valueEnd + inProse;
}
