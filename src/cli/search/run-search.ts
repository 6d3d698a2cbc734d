/** Implements `logboom search`. */
import { isLogboomError } from '../../lib/base/errors.js';
import type { Hit, Series } from '../../client/index.js';
import { CommandError, NoMatch, UsageError } from '../common/failure.js';
import type { CommandIo } from '../common/io.js';
import { ContextGroups, contextLinesMax } from './context-groups.js';
import { jsonLine } from './hit-output.js';
import { printLogQuery } from './log-query.js';
import { countQueryOf, isGlob, labelChoices, logQueryOf, regexpOfGlob, topicNames } from './logql.js';
import type { LabelChoices } from './logql.js';
import { loadMatcher, type PatternMatcher } from './matcher.js';
import { evaluateMetrics } from './metric-query.js';
import { widestScopeOf, type Patterns } from './patterns.js';
import { withQueryRun, type QueryCommandOptions, type QueryCommandRun } from './query-run.js';

export interface SearchOptions extends QueryCommandOptions {
  readonly regexp?: readonly string[];
  readonly extendedRegexp?: boolean;
  readonly fixedStrings?: boolean;
  readonly ignoreCase?: boolean;
  readonly wordRegexp?: boolean;
  readonly lineRegexp?: boolean;
  readonly invertMatch?: boolean;
  readonly lineBytes?: boolean;
  readonly label?: readonly (readonly [key: string, value: string])[];
  readonly count?: boolean;
  readonly quiet?: boolean;
  readonly beforeContext?: number;
  readonly afterContext?: number;
  readonly context?: number;
}

interface Search {
  readonly query: string;
  readonly names: readonly string[];
  /** The topics to name in the request, or undefined if there are globs, which only the selector can express. */
  readonly topics: readonly string[] | undefined;
  readonly labels: LabelChoices;
  readonly patterns: Patterns;
}

/** @throws NoMatch */
export async function runSearch(
  io: CommandIo,
  topicList: string,
  pattern: string | undefined,
  options: SearchOptions,
): Promise<void> {
  const names = topicNames(topicList);
  const patterns = patternsOf(pattern, options);
  const labels = labelChoices(options.label ?? []);
  const topics = names.some(isGlob) ? undefined : names;
  const searchOf = (wanted: Patterns): Search => ({
    query: logQueryOf(names, labels, wanted),
    names,
    topics,
    labels,
    patterns: wanted,
  });
  const ofBytes = searchOf(patterns);
  const scoped = options.lineBytes ? ofBytes : searchOf({ ...patterns, scope: widestScopeOf(patterns) });
  if (Math.max(...Object.values(contextLines(options))) > contextLinesMax)
    throw new UsageError(`-A, -B and -C show at most ${contextLinesMax} lines`);
  let found: number | undefined;
  await withQueryRun(io, options, async (run) => {
    const searched = topics ?? (await expandGlobs(run, names));
    const find = (search: Search): Promise<number> => {
      if (options.quiet) return findFirst(run, search);
      return options.count ? countMatches(run, search, searched) : printMatches(run, search, options);
    };
    const isPlain = scoped.query !== ofBytes.query && (await allKnowPlain(run));
    const preferred = isPlain ? searchOf({ ...scoped.patterns, isPlain }) : scoped;
    const findOrFallBack = (search: Search): Promise<number> =>
      find(search).catch((error: unknown) => {
        if (search.query === ofBytes.query || run.hasAnswer) throw error;
        // A page token belongs to its query, and may be from a search before the upgrade.
        if (options.pageToken !== undefined && isLogboomError(error, 'PAGE_TOKEN_INVALID'))
          return findOrFallBack(search === scoped ? ofBytes : scoped);
        if (!refusesScope(error, run.lastQuery)) throw error;
        if (!options.quiet)
          run.context.note(
            'a node runs an earlier release, so only the bytes of lines are searched, as with --line-bytes',
          );
        return find(ofBytes);
      });
    found = await findOrFallBack(preferred);
    const mayBeRegexp = !options.extendedRegexp && !options.fixedStrings && patterns.texts.some(looksLikeRegexp);
    if (found === 0 && mayBeRegexp && !options.quiet && io.stderr.isTTY === true)
      run.remark('the pattern was taken as plain text; for a regular expression, add -E');
    if (found === 0 && run.timeFlags !== '' && !options.quiet && io.stderr.isTTY === true) {
      const why = await run.whyEmpty(preferred.query);
      if (why?.cause === 'time_range')
        run.remark(`${why.message}\nsearch goes by the time that a record states, and read by the time of its append`);
    }
    // A script must not take this for the exit code that says that there is no such line.
    if (found === 0 && run.isIncomplete && !options.follow)
      throw new CommandError('INCOMPLETE', 'nothing was found, but not all records could be searched');
  });
  if (found === 0 && !options.follow) throw new NoMatch();
}

/** The server compiles a word with `plain` once every node can evaluate that. With `--partial`, merely trying it would leave gaps. */
async function allKnowPlain({ client, request }: QueryCommandRun): Promise<boolean> {
  try {
    return (await client.search.compile('word', request)).query.includes(' plain ');
  } catch (error) {
    // The search itself reports a refusal better.
    if (isLogboomError(error) && !error.retryable && error.reason !== 'DEADLINE_EXCEEDED') return false;
    throw error;
  }
}

/**
 * Release 0.2.0 reports a syntax error at the scope keyword. A newer node that depends on such a peer names it in
 * `node_id`.
 */
function refusesScope(error: unknown, query: string): boolean {
  if (!isLogboomError(error)) return false;
  const { reason, facts } = error;
  if (reason === 'QUERY_NOT_SUPPORTED') return 'node_id' in facts;
  return (
    reason === 'QUERY_INVALID' && /^(anywhere|decoded) /.test([...query].slice(Number(facts['column']) - 1).join(''))
  );
}

/** Plain grep takes these as operators. */
const looksLikeRegexp = (text: string): boolean => /^\^|\$$|\.[*+]|[|[]|\\[bdsw<]/.test(text);

export function patternsOf(pattern: string | undefined, options: SearchOptions): Patterns {
  if (pattern === undefined && options.regexp === undefined)
    throw new UsageError('missing required argument pattern', 'Give TOPIC and then PATTERN; "" matches every line.');
  if (pattern !== undefined && options.regexp !== undefined)
    throw new UsageError(
      `with -e, ${JSON.stringify(pattern)} is neither a pattern nor a topic`,
      'Put -e before each pattern, and commas between topics.',
    );
  return {
    texts: options.regexp ?? [pattern ?? ''],
    isRegexp: options.extendedRegexp,
    ignoresCase: options.ignoreCase,
    isWholeWord: options.wordRegexp,
    isWholeLine: options.lineRegexp,
    isInverted: options.invertMatch,
  };
}

function contextLines({ context = 0, beforeContext, afterContext }: SearchOptions): { before: number; after: number } {
  return { before: beforeContext ?? context, after: afterContext ?? context };
}

/** Returns the existing topics that match. A name that is wrong must not look like a search without matches. */
export async function expandGlobs(
  {
    client,
    context,
    options,
  }: Pick<QueryCommandRun, 'client' | 'context'> & { readonly options: Pick<QueryCommandRun['options'], 'follow'> },
  names: readonly string[],
): Promise<string[]> {
  const { signal } = context;
  const topics = new Set<string>();
  for (const name of names) {
    if (!isGlob(name)) {
      topics.add((await client.topics.get(name, { signal })).name);
      continue;
    }
    const matches = globTest(name);
    let isMatched = false;
    for await (const topic of client.topics.list({ prefix: /^[^*?[]*/.exec(name)?.[0], signal })) {
      if (!matches.test(topic.name)) continue;
      isMatched = true;
      topics.add(topic.name);
    }
    if (isMatched) continue;
    if (!options.follow)
      throw new CommandError('STREAM_NOT_FOUND', `no topic matches ${name}`, 'See `logboom topic list`.');
    context.note(`no topic matches ${name} so far; waiting`);
  }
  return [...topics];
}

function globTest(glob: string): RegExp {
  try {
    return new RegExp(`^${regexpOfGlob(glob)}$`);
  } catch {
    throw new UsageError(`${glob} has a range of characters that is out of order`);
  }
}

async function findFirst(run: QueryCommandRun, { query, topics }: Search): Promise<number> {
  run.begin(query);
  let found = 0;
  for await (const page of run.client.search.pages(query, {
    ...run.request,
    topics,
    limit: 1,
    budgetMs: run.budgetMs(),
  })) {
    run.count(page.stats, page.searched);
    found += page.hits.length;
  }
  run.explain();
  return found;
}

const namesSeveral = (names: readonly string[]): boolean => names.length > 1 || names.some(isGlob);

async function countMatches(run: QueryCommandRun, search: Search, searched: readonly string[]): Promise<number> {
  const counting = countQueryOf(search.query, run.options.since, run.options.until);
  if (counting === undefined) return printCounts(run, search, searched, []);
  const request = { ...run.request, topics: search.topics, startNanos: undefined, endNanos: counting.endNanos };
  return evaluateMetrics(run, counting.query, request, ({ series }) => printCounts(run, search, searched, series));
}

/** Prints a number as grep does, or with several topics `topic:number` for each. */
async function printCounts(
  run: QueryCommandRun,
  search: Search,
  searched: readonly string[],
  series: readonly Series[],
): Promise<number> {
  const { context, options } = run;
  const counts = new Map(searched.map((topic) => [topic, 0]));
  for (const { labels, values } of series)
    counts.set(labels['topic'] ?? '', Math.min(values[0] ?? 0, options.limit ?? Infinity));
  const total = [...counts.values()].reduce((sum, count) => sum + count, 0);
  const lines = [...counts].map(([topic, count]) => {
    if (context.format === 'json') return jsonLine(context, { topic, count });
    return namesSeveral(search.names) && context.format === 'text' ? `${topic}:${count}\n` : `${count}\n`;
  });
  if (context.format === 'json') lines.push(jsonLine(context, { hits: total, ...run.summary() }));
  await context.output.write(lines.join(''));
  run.explain();
  return total;
}

async function printMatches(run: QueryCommandRun, search: Search, options: SearchOptions): Promise<number> {
  const { query, topics, names, patterns } = search;
  const { context } = run;
  const { before, after } = contextLines(options);
  const highlights = context.palette.isOn && context.format === 'text' && !patterns.isInverted;
  const showsFields = context.io.stdout.isTTY === true && !patterns.isInverted;
  const matcher = highlights || showsFields || before + after > 0 ? await loadMatcher(patterns) : undefined;
  let isTold = false;
  const groups = new ContextGroups({
    search: run.client.search,
    before,
    after,
    reverse: options.reverse === true,
    follows: options.follow === true,
    isHit: hitTest(run, search.labels, matcher),
    onTruncated: () => {
      if (!isTold) context.note('some context is missing: its lines lie further away than query.contextBytes');
      isTold = true;
    },
    // With --follow, an interrupt lets the page finish, because the printed token resumes after a whole page.
    signal: options.follow ? context.output.closed : context.signal,
  });
  const style = {
    ...options,
    withTopic: namesSeveral(names),
    highlight: highlights ? matcher : undefined,
    matchedFields: showsFields ? matcher : undefined,
  };
  return printLogQuery(run, { query, topics, style, groups: before + after > 0 ? groups : undefined, isTerse: true });
}

function hitTest(
  run: QueryCommandRun,
  labels: LabelChoices,
  matcher: PatternMatcher | undefined,
): (line: Hit) => boolean {
  const { startNanos, endNanos } = run.request;
  return (line) =>
    line.timeNanos >= (startNanos ?? line.timeNanos) &&
    (endNanos === undefined || line.timeNanos < endNanos) &&
    [...labels].every(([name, values]) => values.includes(line.labels[name] ?? line.attributes[name] ?? '')) &&
    matcher?.selects(line.text, line) === true;
}
