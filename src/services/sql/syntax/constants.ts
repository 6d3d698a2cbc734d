/** The expressions that have one value throughout a statement. DuckDB computes the values. */
import type { Parameter } from '../common/sql.js';
import { childrenOf, folded, plainCallOf, type SqlNode } from './tree.js';

export interface Constant {
  /** The name of the type in DuckDB. */
  readonly type: string;
  readonly text: string;
  /** The value as a time, or undefined if the text is not a finite time. */
  readonly unixMicros: bigint | undefined;
}

const constantsMax = 512;

/** These functions depend only on their arguments and on the start of the transaction. */
const stableFunctions = new Set(
  `+ - * / // || concat date_trunc epoch_ms lower make_timestamp make_timestamptz now strptime timezone today trunc upper
  to_days to_hours to_microseconds to_milliseconds to_minutes to_months to_seconds to_timestamp to_weeks to_years
  logboom_as_decimal`.split(/\s+/),
);
/** The parser treats these keywords as column references. */
const clockWords = new Set(['current_date', 'current_timestamp']);

/** Returns the outermost constant expressions in some clauses of the statement. */
export function constantsOf(root: SqlNode, clauses: readonly SqlNode[], parameters: readonly Parameter[]): SqlNode[] {
  // A column of that name would hide the clock, and the statement would have to name it somewhere else.
  const words = JSON.stringify(root, (key, value: unknown) => (key === 'column_names' ? undefined : value));
  const isClockHidden = /current_(?:date|timestamp)/i.test(words);
  const isConstant = (node: SqlNode): boolean => {
    switch (node.class) {
      case 'CONSTANT':
        return true;
      case 'PARAMETER':
        return typeof parameters[Number(node.identifier) - 1]?.value === 'string';
      case 'COLUMN_REF':
        return !isClockHidden && clockWords.has(folded(node.column_names?.join('.') ?? ''));
      case 'CAST':
        // A type with arguments may have a collation.
        return (node.type_expr?.children?.length ?? 0) === 0 && node.child !== undefined && isConstant(node.child);
      default: {
        const call = plainCallOf(node);
        return call !== undefined && stableFunctions.has(call.name) && call.operands.every(isConstant);
      }
    }
  };
  const within = (node: SqlNode): SqlNode[] => {
    if (isConstant(node)) return [node];
    return node.class === 'SUBQUERY' || node.class === 'TYPE' ? [] : childrenOf(node).flatMap(within);
  };
  return clauses.flatMap(within).slice(0, constantsMax);
}

/** Returns a `SELECT` of the expressions, without a table. */
export const selectionOf = (expressions: readonly SqlNode[]): SqlNode => ({
  type: 'SELECT_NODE',
  cte_map: { map: [] },
  select_list: expressions,
  from_table: { type: 'EMPTY' },
  aggregate_handling: 'STANDARD_HANDLING',
});

/** Replaces a parameter with its text. */
export function withValue(node: SqlNode, parameters: readonly Parameter[]): SqlNode {
  if (node.class !== 'PARAMETER') return node;
  const text = String(parameters[Number(node.identifier) - 1]?.value);
  return { class: 'CONSTANT', type: 'VALUE_CONSTANT', literal: { kind: 'STRING', text } };
}
