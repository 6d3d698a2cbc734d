/** Writes the tree of a search as LogQL, with each condition in the form that the index serves best. */
import { detectedLevelLabel, labelName, topicLabel } from '../common/records.js';
import { quoted } from '../logql/format.js';
import { stageWords } from '../logql/words.js';
import { joined, not, type FieldTest, type Ordering, type SearchTree, type Unit } from './terms.js';
import { lineFilterOf, textConditionOf, wantedTexts } from './text-filters.js';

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
const opposites: Readonly<Record<Ordering, Ordering>> = { '>': '<=', '>=': '<', '<': '>=', '<=': '>' };

export function toLogql(search: SearchTree): Translation {
  const tree = withNegatedLeaves(search);
  const selector: string[] = [];
  const lineFilters: string[] = [];
  const labelFilters: string[] = [];
  for (const part of tree.type === 'and' ? tree.parts : [tree]) {
    const inner = part.type === 'not' ? part.parts[0] : part;
    const lineFilter = lineFilterOf(inner, inner !== part);
    if (lineFilter !== undefined) lineFilters.push(lineFilter);
    else if (inner.type === 'field' && !('unit' in inner) && isAlwaysSet(inner.name)) selector.push(conditionOf(part));
    else labelFilters.push(`| ${'unit' in part ? comparisonOf(part, part.operator) : conditionOf(part)}`);
  }
  const tests = fieldTestsOf(tree);
  const parsesLines = tests.some(({ name }) => !isAlwaysSet(name));
  const stages = [...lineFilters, ...(parsesLines ? [parserStages] : []), ...labelFilters];
  // In LogQL, a value that is no number passes a comparison with an error.
  if (tests.some((test) => 'unit' in test)) stages.push('| __error__=""');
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

function conditionOf(tree: SearchTree, isNegated = false): string {
  const matches = isNegated ? '!~' : '=~';
  switch (tree.type) {
    case 'not':
      return conditionOf(tree.parts[0], true);
    case 'text':
    case 'pair':
      return textConditionOf(tree, isNegated);
    case 'field': {
      const name = labelName(tree.name);
      if ('unit' in tree) {
        // The guard keeps the error away from a record that passes for another reason.
        const guard = `${name}${matches}${quoted(convertible[tree.unit])}`;
        const operator = isNegated ? opposites[tree.operator] : tree.operator;
        return `(${guard} ${isNegated ? 'or' : 'and'} ${comparisonOf(tree, operator)})`;
      }
      const matcher = `${name}${tree.operator === '=~' ? matches : isNegated ? '!=' : '='}${quoted(tree.value)}`;
      // `| json!="a"` would be a parser and a line filter.
      return stageWords.has(name.toLowerCase()) ? `(${matcher})` : matcher;
    }
    default:
      return tree.parts
        .map((part) => (part.type === 'and' || part.type === 'or' ? `(${conditionOf(part)})` : conditionOf(part)))
        .join(` ${tree.type} `);
  }
}
