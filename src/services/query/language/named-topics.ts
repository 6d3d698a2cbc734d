/** Finds the topics that a search or a LogQL query names, for the permissions of panels and rules. */
import { isLogboomError } from '../../../lib/base/errors.js';
import { topicLabel } from '../common/records.js';
import { leavesOf, type LabelFilter, type LogQuery, type Matcher } from '../common/syntax.js';
import { queryOf } from '../pipeline/query-cache.js';
import { compileText } from './compile.js';

export interface NamedTopics {
  /** A selector is limited to one of these. */
  readonly topics: readonly string[];
  /** These match, as in a grant, at least the topics that regular expressions and later filters ask for. */
  readonly patterns: readonly string[];
  /** Whether a selector asks for no topic in either way. */
  readonly isOpen: boolean;
}

export function namedTopicsOf(text: string): NamedTopics {
  try {
    const query = queryOf(compileText(text).query);
    return namedByLogs(query.type === 'log' ? [query] : leavesOf(query).map(({ log }) => log));
  } catch (error) {
    if (!isLogboomError(error)) throw error;
    // A query with a mistake may have meant any topic.
    return { topics: [], patterns: ['*'], isOpen: false };
  }
}

export function namedByLogs(logs: readonly LogQuery[]): NamedTopics {
  const all = logs.map(namedByLog);
  return {
    topics: all.flatMap(({ topics }) => topics),
    patterns: all.flatMap(({ patterns }) => patterns),
    isOpen: all.some(({ isOpen }) => isOpen),
  };
}

/** `topic=~".+"` is how Loki's users write "all", so it names nothing. */
const asksForTopic = ({ name, operator, value }: Matcher): boolean =>
  name === topicLabel && (operator === '=' || (operator === '=~' && !/^\.[*+]$/.test(value)));

function namedByLog({ selector, stages }: LogQuery): NamedTopics {
  const topics = selector.filter((each) => asksForTopic(each) && each.operator === '=').map(({ value }) => value);
  if (topics.length > 0) return { topics, patterns: [], isOpen: false };
  const filters = stages.flatMap((stage) => (stage.type === 'label-filter' ? matchersIn(stage.filter) : []));
  const patterns = [...selector, ...filters]
    .filter(asksForTopic)
    .flatMap(({ operator, value }) => (operator === '=' ? value : patternsOf(value)));
  return { topics, patterns, isOpen: patterns.length === 0 };
}

function matchersIn(filter: LabelFilter): Matcher[] {
  if ('left' in filter) return [...matchersIn(filter.left), ...matchersIn(filter.right)];
  if (filter.type === 'field') return filter.isNegated || filter.test.type !== 'text' ? [] : matchersIn(filter.test);
  return filter.type === 'text' ? [filter] : [];
}

/** Only alternatives of letters and wildcards are understood. Any other expression may match every topic. */
function patternsOf(regexp: string): string[] {
  const alternatives = regexp.replace(/^(?:\(\?s\))?\((?:\?:)?([^()]*)\)$/, '$1').split('|');
  const part = /\\[-./:]|\[\.\]|\.[*+]?|[\p{L}\p{N}_/:-]/gu;
  if (alternatives.some((each) => each.replaceAll(part, '') !== '')) return ['*'];
  const patternOf = (text: string): string => (text.startsWith('.') ? '*' : text.replaceAll(/[\\[\]]/g, ''));
  return alternatives.map((each) => each.replaceAll(part, patternOf));
}
