/** The errors of rules. They are stored and sent, so they say where a record is, and never what it holds. */
import { messageOf } from '../../../lib/base/errors.js';

export const problemOf = (error: unknown): string => withoutLogText(messageOf(error)).slice(0, 1000);

/**
 * Removes the line and the labels that the error of a query quotes. It works on the text, because release 0.3.0 has
 * stored such errors whole.
 */
export function withoutLogText(message: string): string {
  const [, error] = /A stage failed with (\w+)(?: \(| on the line )/.exec(message) ?? [];
  if (error === undefined)
    return message.replace(/(?<=series (on the .*? match|have the labels) )\{.*?(\}(?=[^}]*$)|$)/s, '{...}');
  const [, place] = /.*\((topic [^\s,]*, shard \d+, seq \d+)\)\./s.exec(message) ?? [];
  const record = place === undefined ? 'a record' : `the record at ${place}`;
  return `A stage failed with ${error} on ${record}. Add | __error__="" after the last stage to skip such records.`;
}
