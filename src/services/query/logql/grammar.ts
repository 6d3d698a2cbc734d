/**
 * Runs Grafana's grammar over the tokens of a query.
 *
 * The grammar was made for an editor and refuses some valid LogQL. So it is given a stand-in for each token, in a spelling and
 * an order that it accepts. The nodes of its tree lead back to the tokens, which have the values and the positions.
 */
import { parser } from '@grafana/lezer-logql';
import type { Tree } from '@lezer/common';
import { invalidQuery } from '../common/errors.js';
import { withoutMode } from '../common/modes.js';
import { syntaxError } from './syntax-error.js';
import { type LogqlToken, tokenize } from './tokens.js';
import { comparisonOperators, keywords, listWords, stageWords } from './words.js';

export interface GrammarNode {
  /** The name of the node's type in the grammar. */
  readonly name: string;
  /** The first token that the node covers. */
  readonly token: LogqlToken;
  readonly children: readonly GrammarNode[];
}

interface StandIn {
  readonly text: string;
  readonly token: LogqlToken;
}

const strictParser = parser.configure({ strict: true });
const standInOfKind = { string: '""', number: '1', bytes: '1B', duration: '1s' };
const anyName = 'x';
const beforeName = new Set([',', '=', '--strict', '--keep-empty', 'drop', 'keep', 'json', 'logfmt', 'unwrap']);
const bareStages = new Set(['json', 'logfmt', 'unpack', 'decolorize']);

export function syntaxTree(whole: string): GrammarNode {
  const query = withoutMode(whole);
  const tokens = tokenize(query);
  if (tokens.length === 0) throw invalidQuery(query, 0, 'The query is empty. {} selects all records.');
  const standIns = withRangesFirst(standInsOf(tokens));
  const tokenAt = new Map<number, LogqlToken>();
  let text = '';
  for (const standIn of standIns) {
    tokenAt.set(text.length, standIn.token);
    text += `${standIn.text} `;
  }
  let tree: Tree;
  try {
    tree = strictParser.parse(text);
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    const offset = Number(/\d+$/.exec(error.message)?.[0]);
    throw syntaxError(query, tokens, [...tokenAt].find(([start]) => start >= offset)?.[1]);
  }
  const open: GrammarNode[][] = [[]];
  let token = tokens[0] as LogqlToken;
  tree.iterate({
    enter: ({ name, from }) => {
      const children: GrammarNode[] = [];
      token = tokenAt.get(from) ?? token;
      open.at(-1)?.push({ name, token, children });
      open.push(children);
    },
    leave: () => void open.pop(),
  });
  return open[0]?.[0] as GrammarNode;
}

function standInsOf(tokens: readonly LogqlToken[]): StandIn[] {
  const standIns: StandIn[] = [];
  let isInNames = false;
  let isInLabelFilter = false;
  for (const [index, token] of tokens.entries()) {
    const previous = standIns.at(-1)?.text ?? '';
    const next = tokens[index + 1];
    const afterNext = tokens[index + 2];
    let text: string;
    if (token.kind === 'word') text = isInNames ? anyName : standInOfWord(token.text, previous, next, afterNext);
    else text = token.kind === 'symbol' ? token.text : standInOfKind[token.kind];

    // The grammar does not accept `{}`, so a dummy matcher fills it. The dummy is recognized later by its token, the
    // brace.
    if (text === '}' && previous === '{') standIns.push({ text: `${anyName}=""`, token });
    // `| a="1" b="2"` means `and`.
    const endsFilter = previous === ')' || Object.values(standInOfKind).includes(previous);
    if (
      isInLabelFilter &&
      endsFilter &&
      (text === '(' || (text === anyName && comparisonOperators.has(next?.text ?? '')))
    ) {
      standIns.push({ text: ',', token });
    }

    if (previous === '|') isInLabelFilter = text === anyName || text === '(';
    else if (listWords.has(text)) isInLabelFilter = false;
    if (text === '{' || (text === '(' && listWords.has(previous))) isInNames = true;
    else if (text === '}' || text === ')') isInNames = false;
    standIns.push({ text, token });
  }
  return standIns;
}

/** The grammar reserves words such as `offset` and `pattern`, but records have labels of any name. */
function standInOfWord(word: string, previous: string, next?: LogqlToken, afterNext?: LogqlToken): string {
  const keyword = word.toLowerCase();
  const following = next?.text.toLowerCase() ?? '';
  if (!keywords.has(keyword)) return anyName;
  if (previous === '|') {
    const isLineFilterNext = (following === '!=' || following === '!~') && afterNext?.kind === 'string';
    if (bareStages.has(keyword) && isLineFilterNext) return keyword;
    return stageWords.has(keyword) && !comparisonOperators.has(following) ? keyword : anyName;
  }
  if (following === '(' || following === 'by' || following === 'without') return keyword;
  return comparisonOperators.has(following) || following === ')' || beforeName.has(previous) ? anyName : keyword;
}

/**
 * Moves each range that follows an `unwrap` to just after its selector. The grammar accepts all forms of `unwrap` only
 * in that order.
 */
function withRangesFirst(standIns: StandIn[]): StandIn[] {
  const textAt = (index: number): string => standIns[index]?.text ?? '';
  let selectorEnd = -1;
  let hasUnwrap = false;
  /** This counts the parentheses that may close before the range: those around the selector, and those opened since. */
  let open = 0;
  for (let index = 0; index < standIns.length; index++) {
    const text = textAt(index);
    if (text === '{') {
      for (open = 0; textAt(index - open - 1) === '(' && !keywords.has(textAt(index - open - 2));) open++;
    } else if (text === '}') [selectorEnd, hasUnwrap] = [index + 1, false];
    else if (text === 'unwrap') hasUnwrap = selectorEnd >= 0;
    else if (text === '(') open++;
    else if (text === ')' && --open < 0) hasUnwrap = false;
    else if (text === '[') {
      const length = textAt(index + 3) === 'offset' ? 5 : 3;
      if (hasUnwrap && textAt(index + length) === ')')
        standIns.splice(selectorEnd, 0, ...standIns.splice(index, length));
      [selectorEnd, hasUnwrap] = [-1, false];
    }
  }
  return standIns;
}

export function child(node: GrammarNode, name: string): GrammarNode | undefined {
  return node.children.find((each) => each.name === name);
}

/** Returns a child whose existence the grammar guarantees. */
export function childAt(node: GrammarNode, index: number): GrammarNode {
  const found = node.children.at(index);
  if (!found) throw new Error(`${node.name} has no child ${index}`);
  return found;
}

/** Returns the outermost nodes that have one of these names, from left to right. */
export function all(node: GrammarNode | undefined, ...names: string[]): GrammarNode[] {
  const found: GrammarNode[] = [];
  const pending = node ? [node] : [];
  for (let next = pending.pop(); next; next = pending.pop()) {
    if (names.includes(next.name)) found.push(next);
    else pending.push(...[...next.children].reverse());
  }
  return found;
}

export function stringOf({ token }: GrammarNode): string {
  return token.kind === 'string' ? token.value : token.text;
}

/** Returns the value of a Number, Bytes or LiteralExpr node. */
export function numberOf(node: GrammarNode): number {
  const { token } = node.children.at(-1) ?? node;
  const value = 'value' in token ? Number(token.value) : NaN;
  return child(node, 'Sub') ? -value : value;
}

/** Returns the exact value of a Number, Bytes or LiteralExpr node. */
export function decimalOf(node: GrammarNode): string {
  const { token } = node.children.at(-1) ?? node;
  return (child(node, 'Sub') ? '-' : '') + ('decimal' in token ? token.decimal : '');
}

export function durationNanosOf({ token }: GrammarNode): bigint {
  return token.kind === 'duration' ? token.value : 0n;
}
