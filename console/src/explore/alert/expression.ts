/** From a search to the expression of a rule, which has no topic or time range beside it. */
import { logQueryOf, type Compiled, type Filter } from '../logql.js';

export interface Condition {
  /** Any matching line, or more than `threshold`: of lines in `window`, or as the value of a metric query. */
  readonly type: 'any' | 'above';
  readonly threshold: number;
  /** Such as `5m`. */
  readonly window: string;
}

export const windows = { '1m': '1 minute', '5m': '5 minutes', '15m': '15 minutes', '1h': '1 hour' };

/** Strings and comments, which may have braces of their own; and the starts of selectors. */
const tokens = /"(?:[^"\\]|\\[^])*"|`[^`]*`|#.*|\{(\s*\})?/g;

/** In the selectors, where it also decides who may see the rule. */
function inTopic(query: string, topic: string): string {
  if (topic === '') return query;
  const matcher = `{topic=${JSON.stringify(topic)}`;
  return query.replace(tokens, (token, empty: string | undefined) =>
    token.startsWith('{') ? matcher + (empty === undefined ? ', ' : '}') : token,
  );
}

/** A comment reaches to the end of its line. */
const closed = (query: string): string => (query.includes('#') ? `${query}\n` : query);

/** What narrows a search besides its text. */
export interface Scope {
  readonly topic: string;
  readonly filters: readonly Filter[];
  /** A stored rule gets no stage that its author did not write. */
  readonly isStored?: boolean;
}

export function expressionOf(compiled: Compiled, { topic, filters, isStored }: Scope, condition: Condition): string {
  const { type, threshold, window } = condition;
  const { mode } = compiled;
  const query = inTopic(mode === 'metric' ? compiled.query : logQueryOf(compiled, filters), topic).trim();
  if (type === 'any') return query;
  if (mode === 'metric') return `(${closed(query)}) > ${threshold}`;
  // The list has the records that a stage failed on, so they are counted too.
  const tolerant = mode === 'logql' && !isStored ? ' | drop __error__' : '';
  return `sum(count_over_time(${closed(query)}${tolerant} [${window}])) > ${threshold}`;
}

/** Takes apart a count of lines as `expressionOf` writes it. It answers undefined for any other expression. */
export function partsOfCount(expr: string): { readonly text: string; readonly condition: Condition } | undefined {
  const [, text = '', window = '', threshold] =
    /^sum\(count_over_time\((\{.*) \[(\w+)\]\)\) > (\d{1,15})$/s.exec(expr) ?? [];
  // A second range belongs to a second count.
  if (!Object.hasOwn(windows, window) || text.replace(tokens, '').includes('[')) return undefined;
  return { text, condition: { type: 'above', threshold: Number(threshold), window } };
}
