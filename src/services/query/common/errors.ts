import { LogboomError } from '../../../lib/base/errors.js';

/** @param position in UTF-16 units from 0 */
export function invalidQuery(
  query: string,
  position: number,
  problem: string,
  reason: 'QUERY_INVALID' | 'QUERY_NOT_SUPPORTED' = 'QUERY_INVALID',
): LogboomError {
  const lines = query.slice(0, position).split('\n');
  const line = lines.length;
  const column = [...(lines.at(-1) ?? '')].length + 1;
  return new LogboomError(reason, `Line ${line}, column ${column} of the query: ${problem}`, {
    facts: { line, column },
  });
}

/** @param setting such as `query.series` */
export function limitExceeded(setting: string, max: number, problem: string, advice: string): LogboomError {
  return new LogboomError('QUERY_LIMIT_EXCEEDED', `${problem} (${setting} is ${max}). ${advice}`, {
    facts: { limit: setting, max },
  });
}
