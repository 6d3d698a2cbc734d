/** Converts the grammar's nodes into a selector and its stages. */
import { compareDecimals } from '../common/decimals.js';
import { invalidQuery } from '../common/errors.js';
import { labelName } from '../common/records.js';
import type {
  Comparison,
  Extraction,
  FieldCondition,
  LabelAssignment,
  LabelFilter,
  LineCondition,
  LogQuery,
  MatchOperator,
  Matcher,
  StageKind,
  Stage,
} from '../common/syntax.js';
import { lineName } from '../common/syntax.js';
import { type GrammarNode, all, child, childAt, decimalOf, durationNanosOf, stringOf } from './grammar.js';
import type { Widening } from './tokens.js';

/** @param node has the Selector and the PipelineExpr as its children */
export function logQuery(query: string, node: GrammarNode): LogQuery {
  const inFilters = all(child(node, 'PipelineExpr'), 'LabelFilter').flatMap((each) => all(each, 'Matcher'));
  for (const each of all(node, 'Matcher')) {
    const { token } = childAt(each, 2);
    if (token.kind !== 'string' || token.scope === undefined) continue;
    if (inFilters.includes(each) && lineCondition(each) !== undefined) continue;
    const problem = `${token.scope} belongs to a line filter, and this compares a label. Remove the word.`;
    throw invalidQuery(query, token.position, problem);
  }
  for (const { token } of all(node, 'Selector', 'DropLabels', 'KeepLabels').flatMap((each) => all(each, 'String'))) {
    if (token.kind === 'string' && token.isIp)
      throw invalidQuery(query, token.position, 'ip() belongs in a filter, such as | name != ip("10.0.0.0/8").');
  }
  return {
    type: 'log',
    selector: all(child(node, 'Selector'), 'Matcher')
      .filter(({ token }) => token.kind === 'word')
      .map((each) => ({ ...matcher(each), position: each.token.position })),
    stages: all(child(node, 'PipelineExpr'), 'PipelineStage').flatMap((each): Stage[] => {
      const stage = childAt(each, -1);
      if (stage.name === 'LineFilters') return lineFilters(query, stage);
      return [{ ...pipeStage(query, stage), position: stage.token.position }];
    }),
  };
}

function matcher(node: GrammarNode): Matcher {
  return {
    name: node.token.text,
    operator: childAt(node, 1).token.text as MatchOperator,
    value: stringOf(childAt(node, 2)),
  };
}

function lineCondition(node: GrammarNode): LineCondition | undefined {
  const { name, operator, value } = matcher(node);
  const { token } = childAt(node, 2);
  if (name !== lineName || !operator.endsWith('~') || token.kind !== 'string' || !token.scope) return undefined;
  const { position } = token;
  const isNegated = operator === '!~';
  return {
    type: 'line',
    name,
    stage: { type: 'line-filter', kind: 'regexp', isNegated, ...wideningOf(token), values: [value], position },
  };
}

const wideningOf = ({ scope, isPlain }: Widening): Widening => ({
  ...(scope && { scope }),
  ...(isPlain && { isPlain }),
});

function lineFilters(query: string, node: GrammarNode): Stage[] {
  const filters: { operator: string; position: number; values: string[]; networks?: string[] }[] = [];
  const parts = all(node, 'Filter', 'Ip', 'String');
  for (const [index, part] of parts.entries()) {
    const filter = filters.at(-1);
    const { token } = part;
    if (filter === undefined || part.name === 'Filter') {
      filters.push({ operator: token.text, position: token.position, values: [] });
    } else if (token.kind === 'string') {
      Object.assign(filter, wideningOf(token));
      const isIp = token.isIp ?? parts[index - 1]?.name === 'Ip';
      if (isIp && !filter.operator.endsWith('='))
        throw invalidQuery(query, filter.position, `ip() follows |= or !=, not ${filter.operator}.`);
      (isIp ? (filter.networks ??= []) : filter.values).push(token.value);
    }
  }
  return filters.map(({ operator, ...rest }) => ({
    type: 'line-filter',
    kind: operator.endsWith('=') ? 'text' : operator.endsWith('~') ? 'regexp' : 'pattern',
    isNegated: operator.startsWith('!'),
    ...rest,
  }));
}

function pipeStage(query: string, node: GrammarNode): StageKind {
  if (node.name === 'LabelFilter') return { type: 'label-filter', filter: labelFilter(node) };
  const type = node.token.text.toLowerCase();
  switch (type) {
    case 'json':
      return { type, extractions: extractions(node) };
    case 'logfmt': {
      const flags = all(node, 'ParserFlag').map(stringOf);
      const isStrict = flags.includes('--strict');
      const keepsEmpty = flags.includes('--keep-empty');
      return { type, extractions: extractions(node), isStrict, keepsEmpty };
    }
    case 'regexp':
    case 'pattern':
      return { type, expression: stringOf(childAt(node, 1)) };
    case 'unpack':
    case 'decolorize':
      return { type };
    case 'drop':
    case 'keep':
      return {
        type,
        labels: all(node, 'Matcher', 'Identifier').map((each) =>
          each.name === 'Matcher' ? matcher(each) : each.token.text,
        ),
      };
    case 'line_format':
      return { type: 'line-format', template: stringOf(childAt(node, 1)) };
    default:
      return { type: 'label-format', assignments: assignments(query, node) };
  }
}

function extractions(node: GrammarNode): Extraction[] {
  return all(node, 'LabelExtractionExpression').map((each) => ({
    name: each.token.text,
    expression: stringOf(childAt(each, -1)),
  }));
}

function assignments(query: string, node: GrammarNode): LabelAssignment[] {
  const names = new Set<string>();
  return all(node, 'LabelFormatMatcher').map((each) => {
    const { text: name, position } = each.token;
    if (names.has(name)) {
      throw invalidQuery(query, position, `label_format sets ${name} twice. Use a second label_format stage.`);
    }
    if (name === '__error__') {
      throw invalidQuery(query, position, 'label_format cannot set __error__. To remove it, write | drop __error__.');
    }
    names.add(name);
    const value = childAt(each, 2);
    const key = value.token.kind === 'word' ? value.token.field?.key : undefined;
    if (key !== undefined) return { name, field: { key, name: labelName(key) } };
    return value.name === 'String' ? { name, template: stringOf(value) } : { name, from: value.token.text };
  });
}

export function labelFilter(node: GrammarNode): LabelFilter {
  const first = childAt(node, 0);
  if (node.children.length > 1) {
    return { type: child(node, 'Or') ? 'or' : 'and', left: labelFilter(first), right: labelFilter(childAt(node, -1)) };
  }
  if (first.name === 'LabelFilter' || first.name === 'UnitFilter') return labelFilter(first);
  const filter = comparison(first);
  const { token } = first;
  if (token.kind !== 'word' || token.field === undefined) return filter;
  const { key, isNegated } = token.field;
  const name = labelName(key);
  const field = { type: 'field', key, name } as const;
  if (filter.type === 'ip')
    return { ...field, isNegated: isNegated !== filter.isNegated, test: { ...filter, name, isNegated: false } };
  if (!('operator' in filter)) return filter;
  const positive = filter.operator === '!~' ? '=~' : filter.type === 'text' ? '=' : '==';
  const isNegative = filter.operator.startsWith('!');
  const test = { ...filter, name, operator: isNegative ? positive : filter.operator } as FieldCondition['test'];
  const value = childAt(first, -1).token;
  const isEmpty = value.kind === 'string' && value.isEmpty === true;
  return { ...field, isNegated: isNegated !== isNegative, test: isEmpty ? { type: 'empty' } : test };
}

/**
 * `field(…)` is a name to the grammar, which would accept it wherever a name may stand.
 *
 * @throws LogboomError QUERY_INVALID
 */
export function checkFieldPlaces(query: string, root: GrammarNode): void {
  const filters = all(root, 'PipelineStage').flatMap((stage) => all(stage, 'LabelFilter'));
  const comparisons = filters.flatMap((filter) =>
    all(filter, 'Matcher', 'IpLabelFilter', 'NumberFilter', 'DurationFilter', 'BytesFilter'),
  );
  const allowed = new Set(comparisons.filter((node) => comparison(node).type !== 'line').map(({ token }) => token));
  for (const assignment of all(root, 'LabelFormatMatcher')) {
    const { token } = childAt(assignment, 2);
    if (token.kind === 'word' && token.field?.isNegated === false) allowed.add(token);
  }
  for (const { token } of all(root, 'Identifier')) {
    if (token.kind !== 'word' || token.field === undefined || allowed.has(token)) continue;
    const problem =
      'field() belongs in a label filter before any unwrap, such as | field("a.b") = "c". To group by it, write | label_format name=field("a.b").';
    throw invalidQuery(query, token.position, `${problem} Write ${labelName(token.field.key)} here.`);
  }
}

function comparison(first: GrammarNode): LabelFilter {
  const last = childAt(first, -1);
  const isIp = first.name === 'IpLabelFilter' || (last.token.kind === 'string' && last.token.isIp === true);
  if (first.name === 'Matcher' && !isIp) return lineCondition(first) ?? { type: 'text', ...matcher(first) };
  const name = first.token.text;
  const { text } = childAt(first, 1).token;
  if (isIp) return { type: 'ip', name, isNegated: text === '!=', network: stringOf(last) };
  const operator = (text === '=' ? '==' : text) as Comparison;
  const literal = childAt(first, 2);
  const type = literal.name === 'Duration' ? 'duration' : literal.name === 'Bytes' ? 'bytes' : 'number';
  const exact = type === 'duration' ? `${durationNanosOf(literal)}e-9` : decimalOf(literal);
  const value = Math.min(Number(exact), Number.MAX_VALUE);
  return { type, name, operator, value, ...(compareDecimals(exact, String(value)) !== 0 && { exact }) };
}
