/** A statement that gives the records of a search. SQL runs the search's own LogQL, so the two agree. */
import { counted } from '../lib/format.js';
import { compile } from './compile.js';
import { levelField } from './hits.js';
import { isArrayName, logQueryOf } from './logql.js';
import { loadTopValues, type Run } from './queries.js';
import { boundsOf } from './time-range.js';

/** The condition is repeated for each topic, because only there does it reach the index. */
const topicsMax = 32;

const stringOf = (text: string): string => `'${text.replaceAll("'", "''")}'`;
export const identifierOf = (name: string): string => `"${name.replaceAll('"', '""')}"`;
const fieldOf = (name: string): string => `logql_field(line, attributes, ${stringOf(name)})`;

const strings = /"(?:[^"\\]|\\.)*"/g;
const matchers = new RegExp(String.raw`\w+\s*[=!~]+\s*${strings.source}`, 'g');
const selector = new RegExp(String.raw`^\{\s*(?:${matchers.source}[\s,]*)*\}`);

/** The tables are those that the selector has chosen. A query that still names the topic cannot use the index. */
const withoutTopics = (query: string): string =>
  query.replace(
    selector,
    (all) => `{${(all.match(matchers) ?? []).filter((each) => !/^topic\b/.test(each)).join(', ')}}`,
  );

/** What the statement leaves out stands in comments at its top. */
export async function statementOf(run: Run, signal: AbortSignal): Promise<string> {
  const { view, nowMs } = run;
  const compiled = await compile(view.text, signal);
  if (compiled.mode === 'metric')
    throw new Error('A metric query has no records to begin from. Search for lines in the Logs tab first.');
  const whole = { view: { ...view, allowsPartial: false }, nowMs };
  const topics = (await loadTopValues(whole, { name: 'topic' }, topicsMax + 1, signal)).counts.map(([topic]) => topic);
  if (topics.length === 0) throw new Error('The search has no hits to begin from. Change it in the Logs tab.');
  const query = withoutTopics(logQueryOf(compiled, view.filters).trim());
  const { fromMs, toMs } = boundsOf(view, nowMs);
  const timeOf = (timeMs = 0): string => stringOf(new Date(timeMs).toISOString());
  const selectOf = (topic: string): string => {
    // A table's attributes lack the topic.
    const attributes = /\btopic\b/.test(/\{\{|[#`]/.test(query) ? query : query.replace(strings, ''))
      ? `json_merge_patch(attributes, ${stringOf(JSON.stringify({ topic }))})`
      : 'attributes';
    const conditions = [
      ...(fromMs === undefined ? [] : [`time >= ${timeOf(fromMs)} AND time < ${timeOf(toMs)}`]),
      ...(query === '{}' ? [] : [`logql_matches(line, ${attributes}, ${stringOf(query)})`]),
    ];
    const where = conditions.length === 0 ? '' : ` WHERE ${conditions.join('\n    AND ')}`;
    return `  SELECT ${stringOf(topic)} AS topic, * FROM ${identifierOf(topic)}${where}`;
  };
  const leftOut = [
    ...(topics.length > topicsMax ? [`all but the ${counted(topicsMax, 'topic')} with the most hits`] : []),
    ...(compiled.mode === 'logql' && query.includes('|')
      ? ['any change that the stages make to lines and fields. They only choose the rows']
      : []),
    ...(view.columns.some(isArrayName) ? ['the columns that are arrays'] : []),
  ];
  const columns = [
    `time, topic, ${fieldOf(levelField)} AS level`,
    `coalesce(attributes->>'service_name', ${fieldOf('service')}) AS service`,
    ...view.columns
      .filter((name) => !['topic', 'level', 'service'].includes(name) && !isArrayName(name))
      .map(
        (name) =>
          `${fieldOf(name)} AS ${identifierOf(/^(time|line|attributes|shard|seq)$/i.test(name) ? `${name}_field` : name)}`,
      ),
  ];
  return [
    ...leftOut.map((what) => `-- Left out: ${what}.`),
    `SELECT ${columns.join(',\n  ')}, line`,
    `FROM (\n${topics.slice(0, topicsMax).map(selectOf).join('\n  UNION ALL\n')}\n)`,
    `ORDER BY ${view.isOldestFirst ? 'time, topic, shard, seq' : 'time DESC, topic DESC, shard DESC, seq DESC'}`,
  ].join('\n');
}
