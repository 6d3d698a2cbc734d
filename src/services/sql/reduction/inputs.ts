/** Recognizes the expressions that a scan can compute from columns. */
import { isBeyondAscii, labelName } from '../../query/common/records.js';
import type { RowInput } from '../../query/for-tasks.js';
import { extractionOf } from '../syntax/attributes.js';
import { isValid, quoted } from '../syntax/bounds.js';
import type { Constant } from '../syntax/constants.js';
import { jsonFieldOf } from '../syntax/json-paths.js';
import { folded, plainCallOf, type SqlNode } from '../syntax/tree.js';

/** What the expressions of one SELECT can refer to. */
export interface Scope {
  readonly constants: ReadonlyMap<SqlNode, Constant>;
  /** The query of the `logql_matches` by which the scan is filtered. */
  readonly search: string | undefined;
  /** Returns the column of the table that the node names. */
  readonly columnOf: (node: SqlNode | undefined) => string | undefined;
}

/** What the enclosing expressions do with a value. */
export type Usage = Pick<RowInput & { kind: 'member' }, 'isTried' | 'isDouble'>;

export const plainUsage: Usage = { isTried: false, isDouble: false };

export const inputTypes: Readonly<Record<RowInput['kind'], string>> = {
  attribute: 'VARCHAR',
  field: 'VARCHAR',
  member: 'VARCHAR',
  length: 'BIGINT',
  test: 'BOOLEAN',
  search: 'BOOLEAN',
};

export const castTypeOf = (node: SqlNode): string =>
  node.class === 'CAST' ? folded(node.type_expr?.type_name ?? '') : '';

/** Returns the usage of the node's operands. A `try` reaches through the operators that make NULL of NULL. */
export function usageWithin(node: SqlNode, usage: Usage): Usage {
  if (node.type === 'OPERATOR_TRY') return { ...usage, isTried: true };
  const keepsNull =
    node.class === 'CAST' ||
    (node.class === 'COMPARISON' && node.type?.includes('DISTINCT') === false) ||
    ['+', '-', '*', '/', '~~', '~~*', 'lower', 'upper'].includes(plainCallOf(node)?.name ?? '');
  return { isTried: usage.isTried && keepsNull, isDouble: castTypeOf(node) === 'double' };
}

export function constantTextOf(node: SqlNode | undefined, { constants }: Scope): string | undefined {
  const constant = node && constants.get(node);
  return constant?.type === 'VARCHAR' ? constant.text : undefined;
}

export function inputOf(node: SqlNode, usage: Usage, scope: Scope): RowInput | undefined {
  const { constants, columnOf } = scope;
  const attribute = extractionOf(node, constants);
  if (attribute && columnOf(attribute.subject) === 'attributes')
    return attribute.name === 'topic' ? undefined : { kind: 'attribute', name: attribute.name };
  const member = jsonFieldOf(node, constants);
  if (member && columnOf(member.subject) === 'line') return { kind: 'member', keys: member.keys, ...usage };

  const { name = '', operands = [] } = plainCallOf(node) ?? {};
  const [first = {}, second, third] = operands;
  if (operands.length === 2) return lineTestOf(name, first, constantTextOf(second, scope), scope);
  if (columnOf(first) !== 'line') return undefined;
  if (/^(len|(char_|character_)?length)$/.test(name)) return { kind: 'length', unit: 'characters' };
  if (name === 'strlen' || name === 'octet_length') return { kind: 'length', unit: 'bytes' };
  const argument = columnOf(second) === 'attributes' ? constantTextOf(third, scope) : undefined;
  if (argument === undefined) return undefined;
  // The functions see neither the topic nor the time.
  if (name === 'logql_field' && !isBeyondAscii(argument) && !/^topic$|^__|_extracted$/.test(labelName(argument)))
    return { kind: 'field', name: labelName(argument) };
  if (name === 'logql_matches' && argument === scope.search && !argument.includes('{{'))
    return { kind: 'search', readsLevel: argument.includes('detected_level') };
  return undefined;
}

/** Each function gives a pattern of LIKE as its literals and wildcards in turn, with a literal at both ends. */
const patternsByFunction = new Map<string, (text: string) => string[]>([
  ['contains', (text) => ['', '%', text, '%', '']],
  ...['starts_with', 'prefix', '^@'].map((name) => [name, (text: string) => [text, '%', '']] as const),
  ...['ends_with', 'suffix'].map((name) => [name, (text: string) => ['', '%', text]] as const),
  ...['~~', '~~*', '!~~', '!~~*'].map((name) => [name, (text: string) => text.split(/([%_])/)] as const),
]);
const wildcardsMax = 8;

function lineTestOf(name: string, subject: SqlNode, text: string | undefined, scope: Scope): RowInput | undefined {
  const inner = plainCallOf(subject);
  const isLowered = inner?.name === 'lower' && !/[A-Z]/.test(text ?? '');
  if (text === undefined || scope.columnOf(isLowered ? inner.operands[0] : subject) !== 'line') return undefined;
  const pattern = patternsByFunction.get(name)?.(text);
  const ignoresCase = isLowered || name.endsWith('*');
  if (pattern === undefined || pattern.length > 2 * wildcardsMax + 1) return undefined;
  if ((ignoresCase ? /[^ -~]/ : /\uFFFD/).test(text)) return undefined;

  const isOpenAtStart = pattern[0] === '' && pattern[1] === '%';
  const rest = pattern.slice(isOpenAtStart ? 2 : 0);
  const isOpenAtEnd = rest.at(-1) === '' && rest.at(-2) === '%';
  const core = isOpenAtEnd ? rest.slice(0, -2) : rest;
  const isSubstring = isOpenAtStart && isOpenAtEnd && core.length === 1 && !ignoresCase;
  const body = core.map((piece, at) => (at % 2 === 0 ? quoted(piece) : piece === '%' ? '(?s:.*)' : '(?s:.)')).join('');
  const regexp = `${ignoresCase ? '(?i)' : ''}${isOpenAtStart ? '' : '^'}${body}${isOpenAtEnd ? '' : '$'}`;
  const operator = (name.startsWith('!') ? '!' : '|') + (isSubstring ? '=' : '~');
  const query = `{} ${operator} ${JSON.stringify(isSubstring ? core[0] : regexp)}`;
  return body !== '' && isValid(query) ? { kind: 'test', query, needsAscii: !isSubstring } : undefined;
}
