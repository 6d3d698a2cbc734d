/** From the grammar's nodes to a selector and its stages. */
import { invalidQuery } from '../common/errors.js';
import type {
  Comparison,
  Extraction,
  FilterScope,
  LabelAssignment,
  LabelFilter,
  LogQuery,
  MatchOperator,
  Matcher,
  StageKind,
  Stage,
} from '../common/syntax.js';
import { type Node, all, child, childAt, nanosOf, numberOf, stringOf } from './grammar.js';

/** @param node has the Selector and the PipelineExpr as its children */
export function logQuery(query: string, node: Node): LogQuery {
  const [ip] = all(node, 'Ip');
  if (ip) {
    const problem = 'ip() is not supported. Match addresses as text or with a regular expression.';
    throw invalidQuery(query, ip.token.position, problem, 'QUERY_NOT_SUPPORTED');
  }
  for (const { token } of all(node, 'Matcher').flatMap((each) => all(each, 'String'))) {
    if (token.kind !== 'string' || token.scope === undefined) continue;
    const problem = `${token.scope} belongs to a line filter, and this compares a label. Remove the word.`;
    throw invalidQuery(query, token.position, problem);
  }
  return {
    type: 'log',
    selector: all(child(node, 'Selector'), 'Matcher')
      .filter(({ token }) => token.kind === 'word')
      .map((each) => ({ ...matcher(each), position: each.token.position })),
    stages: all(child(node, 'PipelineExpr'), 'PipelineStage').flatMap((each): Stage[] => {
      const stage = childAt(each, -1);
      if (stage.name === 'LineFilters') return lineFilters(stage);
      return [{ ...pipeStage(query, stage), position: stage.token.position }];
    }),
  };
}

function matcher(node: Node): Matcher {
  return {
    name: node.token.text,
    operator: childAt(node, 1).token.text as MatchOperator,
    value: stringOf(childAt(node, 2)),
  };
}

function lineFilters(node: Node): Stage[] {
  const filters: { operator: string; position: number; values: string[]; scope?: FilterScope }[] = [];
  for (const part of all(node, 'Filter', 'String')) {
    const filter = filters.at(-1);
    if (filter && part.token.kind === 'string' && part.token.scope) filter.scope = part.token.scope;
    if (part.name === 'String') filter?.values.push(stringOf(part));
    else filters.push({ operator: part.token.text, position: part.token.position, values: [] });
  }
  return filters.map(({ operator, ...rest }) => ({
    type: 'line-filter',
    kind: operator.endsWith('=') ? 'text' : operator.endsWith('~') ? 'regexp' : 'pattern',
    isNegated: operator.startsWith('!'),
    ...rest,
  }));
}

function pipeStage(query: string, node: Node): StageKind {
  if (node.name === 'LabelFilter') return { type: 'label-filter', filter: labelFilter(node) };
  const type = node.token.text.toLowerCase();
  switch (type) {
    case 'json':
      return { type, extractions: extractions(node) };
    case 'logfmt': {
      const flags = all(node, 'ParserFlag').map(stringOf);
      const [isStrict, keepsEmpty] = [flags.includes('--strict'), flags.includes('--keep-empty')];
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

function extractions(node: Node): Extraction[] {
  return all(node, 'LabelExtractionExpression').map((each) => ({
    name: each.token.text,
    expression: stringOf(childAt(each, -1)),
  }));
}

function assignments(query: string, node: Node): LabelAssignment[] {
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
    return value.name === 'String' ? { name, template: stringOf(value) } : { name, from: value.token.text };
  });
}

export function labelFilter(node: Node): LabelFilter {
  const first = childAt(node, 0);
  if (node.children.length > 1) {
    return { type: child(node, 'Or') ? 'or' : 'and', left: labelFilter(first), right: labelFilter(childAt(node, -1)) };
  }
  if (first.name === 'LabelFilter' || first.name === 'UnitFilter') return labelFilter(first);
  if (first.name === 'Matcher') return { type: 'text', ...matcher(first) };
  const name = first.token.text;
  const { text } = childAt(first, 1).token;
  const operator = (text === '=' ? '==' : text) as Comparison;
  const value = childAt(first, 2);
  if (value.name === 'Duration') return { type: 'duration', name, operator, value: Number(nanosOf(value)) / 1e9 };
  return { type: value.name === 'Bytes' ? 'bytes' : 'number', name, operator, value: numberOf(value) };
}
