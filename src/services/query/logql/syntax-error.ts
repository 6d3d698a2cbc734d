/** Explains why parsing stopped at a token, and suggests a correction. */
import type { LogboomError } from '../../../lib/base/errors.js';
import { invalidQuery } from '../common/errors.js';
import { type LogqlToken, quotedExcerpt } from './tokens.js';
import { comparisonOperators, keywords, rangeFunctions, stageWords, vectorFunctions } from './words.js';

const lineFilters = new Set(['|=', '!=', '|~', '!~', '|>', '!>']);
const unsupportedFunctions = new Map([
  ['approx_topk', 'Use topk, which is exact.'],
  ['variants', 'Send one query for each variant.'],
]);

/** @param stop the token at which parsing stopped, or undefined if it stopped at the end of the query */
export function syntaxError(query: string, tokens: readonly LogqlToken[], stop: LogqlToken | undefined): LogboomError {
  // A query that is only a function's name, such as count, is treated as a word that the user wants to search for.
  const found = tokens.length === 1 && tokens[0]?.kind === 'word' ? tokens[0] : stop;
  const index = found ? tokens.indexOf(found) : tokens.length;
  const position = found?.position ?? query.trimEnd().length;
  const instead = unsupportedFunctions.get(found?.text.toLowerCase() ?? '');
  if (found && instead !== undefined) {
    return invalidQuery(query, position, `${found.text} is not supported. ${instead}`, 'QUERY_NOT_SUPPORTED');
  }
  const what = found?.kind === 'string' ? `string ${quotedExcerpt(found.value)}` : found && quotedExcerpt(found.text);
  return invalidQuery(query, position, `Unexpected ${what ?? 'end of the query'}. ${advice(query, tokens, index)}`);
}

function advice(query: string, tokens: readonly LogqlToken[], index: number): string {
  const at = (offset: number): string => tokens[index + offset]?.text.toLowerCase() ?? '';
  const found = tokens[index];
  const before = tokens.slice(0, index).map(({ text }) => text.toLowerCase());
  const isAfter = (opening: string, closing: string): boolean =>
    before.lastIndexOf(opening) > before.lastIndexOf(closing);
  const rangeFunction = before.findLastIndex(
    (text, each) => rangeFunctions.has(text) && tokens[each + 1]?.text === '(',
  );
  const isRangeMissing = rangeFunction > before.lastIndexOf('[');

  if (at(0) === 'empty' && at(1) === '(') {
    const operand = comparisonOperators.has(at(-1)) ? tokens[index - 2] : undefined;
    const name = operand?.kind === 'word' ? (operand.field?.key ?? operand.text) : 'name';
    return `empty() needs field() and = or != before it: | field(${quotedExcerpt(name)}) ${at(-1) === '!=' ? '!=' : '='} empty().`;
  }
  if (found?.kind === 'word' && at(1) === '(' && !keywords.has(at(0))) return 'LogQL has no function of this name.';
  if (index === 0) {
    if (at(0) === '|' || lineFilters.has(at(0))) return 'A query begins with a selector. {} selects all records.';
    if (comparisonOperators.has(at(1))) return 'A selector goes in braces: {name="value"}.';
    const text = tokens.length === 1 && found?.kind === 'string' ? found.value : query.trim();
    return `A query begins with a selector. To search for text, write {} |= ${text.length > 40 ? '"text"' : quotedExcerpt(text)}.`;
  }
  if (isAfter('{', '}')) return 'A selector is written {name="value", other=~"regexp"}, with =, !=, =~ or !~.';
  if (isAfter('[', ']')) return 'A range is a duration in brackets, such as [5m].';
  if (at(0) === '[') return 'A range belongs to the log query in a function: count_over_time({} |= "error" [5m]).';
  if (at(0) === 'unwrap') return 'unwrap belongs in a function: sum_over_time({} | logfmt | unwrap size [5m]).';
  if (at(0) === 'offset' || at(-1) === 'offset') return 'An offset follows the range: [5m] offset 1h.';
  if (at(0) === ')' && rangeFunction < 0 && before.includes('}') && before.some((text) => vectorFunctions.has(text))) {
    return 'A log query cannot be an operand. Count its records first: sum(count_over_time({} [5m])).';
  }
  if (isRangeMissing && before.lastIndexOf('{') < rangeFunction)
    return 'This function takes a log query, such as {} [5m].';
  if (at(-2) === '|' && !stageWords.has(at(-1)) && !comparisonOperators.has(at(0))) {
    return `${quotedExcerpt(at(-1))} is not a stage. A label filter is written | name="value", a line filter |= "text".`;
  }
  if (at(-1) === '|') return 'A stage such as json or a label filter follows "|". A line filter is written |= "text".';
  if (lineFilters.has(at(-1)) || ['=', '=~', 'pattern', 'regexp', 'line_format'].includes(at(-1))) {
    return 'Write a string here: "text" or `text`.';
  }
  if (found?.kind === 'string' && comparisonOperators.has(at(-1))) {
    return 'Text is compared with =, !=, =~ or !~. A number has no quotes: status >= 500.';
  }
  if (isRangeMissing && (at(0) === ')' || !found)) return `${before[rangeFunction]} needs a range, such as [5m].`;
  if (at(0) === 'and' && tokens[index + 1]?.kind === 'string') return 'To require both, write |= "one" |= "other".';
  if (at(-1) === 'and' && found?.kind === 'string') return 'To require both, write |= "one" |= "other".';
  if (found?.kind === 'string') return 'A line filter is written |= "text".';
  if (at(-1) === 'by' || at(-1) === 'without') return 'The names go in parentheses: by (name, other).';
  if (vectorFunctions.has(at(-1))) return 'Its argument goes in parentheses.';
  if (found?.kind === 'word' && at(-1) === '}') return `To search for text, write |= ${quotedExcerpt(at(0))}.`;
  const count = (text: string): number => before.filter((each) => each === text).length;
  if (!found && count('(') > count(')')) return 'A ")" is missing.';
  return 'See docs/read/logql.md for the syntax.';
}
