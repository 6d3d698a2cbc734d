/** Implements `logboom patterns`. */
import type { PatternList } from '../../client/index.js';
import { isLogboomError } from '../../lib/base/errors.js';
import { shapeOf } from '../../lib/patterns/mask.js';
import { OrderedMiner } from '../../lib/patterns/ordered-miner.js';
import type { CommandContext } from '../common/context.js';
import { UsageError } from '../common/failure.js';
import { escapeControls } from '../common/format.js';
import type { CommandIo } from '../common/io.js';
import { jsonLine } from '../search/hit-output.js';
import { isGlob, labelChoices, logQueryOf, topicNames } from '../search/logql.js';
import { widestScopeOf } from '../search/patterns.js';
import { withQueryRun, type QueryCommandRun } from '../search/query-run.js';
import { expandGlobs, patternsOf, type SearchOptions } from '../search/run-search.js';
import { printPatterns } from './pattern-output.js';

export interface PatternsOptions extends SearchOptions {
  readonly compare?: number;
  readonly each?: boolean;
}

const linesOfWrite = 1000;
const sampleLimits = ['query.patternRecords', 'query.resultBytes'];

export async function runPatterns(
  io: CommandIo,
  topicList: string,
  text: string | undefined,
  options: PatternsOptions,
): Promise<void> {
  if (options.compare === 0) throw new UsageError('--compare needs a duration, such as 1h');
  const names = topicNames(topicList);
  const topics = names.some(isGlob) ? undefined : names;
  const isUnfiltered = text === undefined && options.regexp === undefined;
  const filter = isUnfiltered ? { texts: [''] } : patternsOf(text, options);
  const scope = options.lineBytes ? undefined : widestScopeOf(filter);
  const query = logQueryOf(names, labelChoices(options.label ?? []), { ...filter, ...(scope && { scope }) });
  await withQueryRun(io, options, async (run) => {
    if (topics === undefined) await expandGlobs(run, names);
    run.begin(query);
    if (options.each) await printEach(run, query, topics);
    else {
      const request = { ...run.request, topics, compareMs: options.compare };
      const answer = await run.awaited(run.client.search.patterns(query, request));
      run.count(answer.stats);
      await printPatterns(run, answer, { query, isComparison: options.compare !== undefined });
    }
    run.explain();
  });
}

async function printEach(run: QueryCommandRun, query: string, topics: readonly string[] | undefined): Promise<void> {
  const answer = await run.awaited(
    run.client.search.patterns(query, { ...run.request, topics, each: true }).catch((error: unknown) => {
      if (isLogboomError(error, 'QUERY_LIMIT_EXCEEDED') && sampleLimits.includes(String(error.facts['limit'])))
        return undefined;
      throw error;
    }),
  );
  if (answer === undefined) return mineEach(run, query, topics);
  run.count(answer.stats);
  await printRecords(run.context, answer.records);
}

/**
 * Mines patterns in this process when the lines exceed the node's limits, which is several times slower. Nothing is
 * printed until the last line, because only then are the patterns known.
 */
async function mineEach(run: QueryCommandRun, query: string, topics: readonly string[] | undefined): Promise<void> {
  const miner = new OrderedMiner();
  const pages: { topics: string[]; shards: Uint16Array; seqs: Float64Array; shapes: Uint32Array }[] = [];
  const names = new Map<string, string>();
  const shared = (name: string): string => names.get(name) ?? (names.set(name, name), name);
  const read = async (): Promise<void> => {
    for await (const { hits, stats } of run.client.search.pages(query, { ...run.request, topics })) {
      run.count(stats);
      pages.push({
        topics: hits.map(({ topic }) => shared(topic)),
        shards: Uint16Array.from(hits, ({ shard }) => shard),
        seqs: Float64Array.from(hits, ({ seq }) => seq),
        shapes: Uint32Array.from(hits, ({ line }) => miner.add(shapeOf(line, 0, line.length))),
      });
    }
  };
  await run.awaited(read());
  const { patterns, patternOfShape } = miner.finish();
  for (const page of pages) {
    const records = page.topics.map((topic, at) => ({
      topic,
      shard: page.shards[at] as number,
      seq: page.seqs[at] as number,
      pattern: patterns[patternOfShape[page.shapes[at] as number] as number] as string,
    }));
    await printRecords(run.context, records);
  }
}

async function printRecords(context: CommandContext, records: PatternList['records']): Promise<void> {
  const lineOf = ({ topic, shard, seq, pattern }: PatternList['records'][number]): string =>
    context.format === 'json'
      ? jsonLine(context, { topic, shard, seq, pattern })
      : `${escapeControls(`${topic}#${shard}:${seq}:${pattern}`)}\n`;
  for (let at = 0; at < records.length; at += linesOfWrite)
    await context.output.write(
      records
        .slice(at, at + linesOfWrite)
        .map(lineOf)
        .join(''),
    );
}
