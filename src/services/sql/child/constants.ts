/** Evaluates constants in the statement's transaction, so that `now()` has the same value in both. */
import type { Parameter } from '../common/sql.js';
import { selectionOf, withValue, type Constant } from '../syntax/constants.js';
import type { SqlNode } from '../syntax/tree.js';
import type { Database } from './database.js';

/** Most constants are small integers, or texts that cannot be times. Asking DuckDB for them would take milliseconds. */
function literalOf({ literal: { kind, text = '' } = { kind: '' } }: SqlNode): Constant | undefined {
  if (kind === 'INTEGER' && /^(0|[1-9]\d{0,8})$/.test(text)) return { type: 'INTEGER', text, unixMicros: undefined };
  return kind === 'STRING' && !/^\s*-?\d+\D\d/.test(text)
    ? { type: 'VARCHAR', text, unixMicros: undefined }
    : undefined;
}

/** A constant that is NULL is left out. Returns undefined if one fails. */
export async function evaluated(
  database: Database,
  all: readonly SqlNode[],
  parameters: readonly Parameter[],
): Promise<Map<SqlNode, Constant> | undefined> {
  const constants = new Map<SqlNode, Constant>();
  for (const node of all) {
    const literal = literalOf(withValue(node, parameters));
    if (literal !== undefined) constants.set(node, literal);
  }
  const nodes = all.filter((node) => !constants.has(node));
  if (nodes.length === 0) return constants;
  const names = nodes.map((_, index) => `c${index}`);
  const facts = names.map(
    (name) => `typeof(${name}), ${name}::VARCHAR, epoch_us(TRY_CAST(${name}::VARCHAR AS TIMESTAMPTZ))`,
  );
  try {
    const selection = await database.textOf(selectionOf(nodes), (node) => withValue(node, parameters));
    const [row = []] = await database.rows(`SELECT ${facts.join(', ')} FROM (${selection}) t(${names.join(', ')})`);
    nodes.forEach((node, index) => {
      const [type, text, micros] = row.slice(3 * index);
      const unixMicros = typeof micros === 'bigint' ? micros : undefined;
      if (typeof text === 'string') constants.set(node, { type: String(type), text, unixMicros });
    });
  } catch {
    // The statement itself reports the error, if it ever computes that expression.
    await database.restartTransaction();
    return undefined;
  }
  return constants;
}
