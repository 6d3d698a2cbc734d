/** Writes the texts of a search as LogQL. */
import { namesField } from '../common/searched-text.js';
import { lineName } from '../common/syntax.js';
import { quoted } from '../logql/format.js';
import { literalPattern, type SearchTree } from './terms.js';

/** Returns undefined if no single line filter can test the tree. */
export function lineFilterOf(tree: SearchTree, isNegated: boolean): string | undefined {
  const texts = alternativeTexts(tree);
  return texts && `${isNegated ? '!~' : '|~'} ${anywhere(texts)}`;
}

/** Returns an operand of a label filter. */
export function textConditionOf(tree: Extract<SearchTree, { type: 'text' | 'pair' }>, isNegated: boolean): string {
  const operand = tree.type === 'text' ? anywhere([tree.value]) : `anywhere ${quoted(patternOfPair(tree.value))}`;
  return `${lineName} ${isNegated ? '!~' : '=~'} ${operand}`;
}

export function wantedTexts(tree: SearchTree): string[] {
  if (tree.type === 'text' || tree.type === 'pair') return [tree.value];
  return tree.type === 'and' || tree.type === 'or' ? tree.parts.flatMap(wantedTexts) : [];
}

/** Returns the texts if one line filter can test them. A text with `=` would let the others match names of labels too. */
function alternativeTexts(tree: SearchTree): string[] | undefined {
  const isPlain = (part: SearchTree): boolean => part.type === 'text' && !namesField(part.value);
  return tree.type === 'text' || (tree.type === 'or' && tree.parts.every(isPlain)) ? wantedTexts(tree) : undefined;
}

const anywhere = (texts: readonly string[]): string =>
  `anywhere ${texts.map((text) => quoted(`(?i)${literalPattern(text)}`)).join(' or ')}`;

/** `id=5` is in `(id=5)`, `--id=5` and `id=5.`, but not in `user-id=5`, `id=50` or `id=5.1`. */
const patternOfPair = (pair: string): string =>
  String.raw`(^|[^\w.-])-*${literalPattern(pair)}[.:!?]*($|[\s,;&|"')\]}<>])`;
