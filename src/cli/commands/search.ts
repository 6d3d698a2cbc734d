/** Defines `search`, `query` and `patterns`. Each implementation is loaded only when it runs. */
import { InvalidArgumentError, Option, type Command } from 'commander';
import {
  countArgument,
  describeDefaultDeadline,
  durationArgument,
  givenDeadline,
  positiveArgument,
  timeArgument,
  withCommonOptions,
  type CommonOptions,
} from '../common/context.js';
import type { CommandIo } from '../common/io.js';
import { NameArgument } from '../common/name-arguments.js';
import type { PatternsOptions } from '../patterns/run-patterns.js';
import type { LogqlOptions } from '../search/run-query.js';
import type { SearchOptions } from '../search/run-search.js';
import { staleOption } from '../common/stale.js';

const aboutTimes = `TIME is ISO 8601 (2026-01-31T12:00:00Z), 18:00, yesterday, how long ago (10m) or
Unix time. It is compared with a record's own timestamp, or without one with the
time of its append.`;

const searchExamples = `
Prints the lines that contain PATTERN, oldest first. Before a pattern that
begins with -, put -e. With -E the syntax is RE2's, and \\< and \\>.

PATTERN is also found behind escapes such as \\u00fc, and in labels and
attributes, unless you give --line-bytes.

${aboutTimes}

A terminal shows where each line is, and so does -n in a pipe: web#2:4711: is
what \`logboom context web#2 4711\` takes.

Exit codes are grep's: 0 a match, 1 none, 2 any failure.

Examples:
  logboom search web 'connection refused'
  logboom search web,api -i timeout --since 1h
  logboom search 'app-*' -w -e error -e fatal
  logboom search web -E 'status=5[0-9]{2}' -c
  logboom search web panic -B 2 -A 20 --label host=web-1
  logboom search web error --reverse -m 20
  logboom search web error -f --since 5m
  logboom search web 4bf92f3577b34da6 --explain
`;

const queryExamples = `
A search has words, "phrases" and fields: level:error, status>=500, path:/api/*,
user:*, topic:web. Combine them with OR, NOT, - and parentheses. Before a search
that begins with -, put --. Valid LogQL is run as it is.

Hits are printed oldest first. A metric query prints a table: of its values now
or at --until, or with --since at every --step from then on.

${aboutTimes}

Examples:
  logboom query 'timeout OR deadlock' --since 1h
  logboom query 'topic:web status>=500 -path:/health' -r --limit 20
  logboom query '{topic="web"} |= "error"' --since 1h
  logboom query '{topic="web"} | json | status >= 500' -r --limit 20 -a
  logboom query '{host="web-1"} != "health"' -f --since now
  logboom query 'sum by (host) (count_over_time({topic="web"} [1h]))'
  logboom query 'sum(rate({topic="web"} [5m]))' --since 1h --step 5m
  logboom query '{topic="web"} |= "error"' -o json | jq -r '.value // empty'
`;

const patternsExamples = `
Lines that differ only in their values, shown as <_>, are one pattern. TEXT and
the other filters are those of \`logboom search\`. With --explain or -o json, each
pattern comes with the query that finds its lines.

--compare takes the time from --since to --until, and without --since as much
time as it is given.

${aboutTimes}

Examples:
  logboom patterns web --since 1h
  logboom patterns 'app-*' -i error --label host=web-1
  logboom patterns web --compare 1h
  logboom patterns web --since 10m --compare 1d
  logboom patterns web --each -o json
`;

const repeated =
  <Value>(parse: (text: string) => Value) =>
  (text: string, earlier: readonly Value[] = []): Value[] => [...earlier, parse(text)];

function labelArgument(text: string): [string, string] {
  const [, key, value = ''] = /^([^=]*[^=!])=(.*)$/s.exec(text) ?? [];
  if (key === undefined) throw new InvalidArgumentError('it must be KEY=VALUE; `logboom query` has other comparisons');
  return [key, value];
}

export function addSearchCommands(program: Command, io: CommandIo): void {
  const lines = (flags: string, description: string): Option => new Option(flags, description).argParser(countArgument);
  const withoutLines = ['follow', 'pageToken', 'tailToken'];
  const search = program
    .command('search')
    .description('print the lines of topics that match a pattern, as grep does')
    .addArgument(topicsArgument())
    .argument('[pattern]', 'text that a line must contain');
  addFilterOptions(search)
    .addOption(new Option('-c, --count', 'print the number of lines').conflicts(withoutLines))
    .addOption(new Option('-q, --quiet', 'print nothing; only set the exit code').conflicts(withoutLines))
    .addOption(lines('-A, --after-context <n>', 'also print this many following lines of the same source'))
    .addOption(lines('-B, --before-context <n>', 'also print this many preceding lines of the same source'))
    .addOption(lines('-C, --context <n>', 'both'))
    .addOption(new Option('-m, --limit <n>', 'maximum number of matches').argParser(positiveArgument))
    .addHelpText('after', searchExamples)
    .action(async (topics: string, pattern: string | undefined) => {
      const { runSearch } = await import('../search/run-search.js');
      await runSearch(io, topics, pattern, optionsOf<SearchOptions>(search));
    });
  addQueryOptions(search, io);

  const query = program
    .command('query')
    .description('search all topics by words and fields, or run LogQL')
    .argument('<query>', "a search such as 'timeout status>=500', or LogQL")
    .addOption(new Option('--limit <n>', 'maximum number of hits').argParser(positiveArgument))
    .addOption(new Option('--step <duration>', 'time between the values of a metric query').argParser(durationArgument))
    .addOption(new Option('--forward', 'oldest first, which is the default').conflicts('reverse'))
    .addHelpText('after', queryExamples)
    .action(async (text: string) => {
      const { runQuery } = await import('../search/run-query.js');
      await runQuery(io, text, optionsOf<LogqlOptions>(query));
    });
  addQueryOptions(query, io);
  addPatternsCommand(program, io);
}

function addPatternsCommand(program: Command, io: CommandIo): void {
  const compare = new Option('--compare <duration>', 'what is new, gone or surging against this much time before');
  const patterns = program
    .command('patterns')
    .description('fold the lines of topics into their templates, or show what has changed')
    .addArgument(topicsArgument())
    .argument('[text]', 'text that a line must contain');
  addTimeOptions(addFilterOptions(patterns))
    .addOption(compare.argParser(durationArgument))
    .addOption(new Option('--each', 'print the pattern of every record').conflicts(['compare', 'limit']))
    .addOption(new Option('-m, --limit <n>', 'print only the first patterns').argParser(positiveArgument))
    .addHelpText('after', patternsExamples)
    .action(async (topics: string, text: string | undefined) => {
      const { runPatterns } = await import('../patterns/run-patterns.js');
      await runPatterns(io, topics, text, optionsOf<PatternsOptions>(patterns));
    });
  addRunOptions(patterns, io, ['text', 'json']);
}

const topicsArgument = (): NameArgument =>
  new NameArgument('<topics>', 'names of topics with commas between them, or a glob', 'topics');

function addFilterOptions(command: Command): Command {
  return command
    .option('-e, --regexp <pattern>', 'a pattern; repeat it for lines with any of them', repeated(String))
    .addOption(new Option('-E, --extended-regexp', 'patterns are regular expressions').conflicts('fixedStrings'))
    .option('-F, --fixed-strings', 'patterns are plain text, which is the default')
    .option('-i, --ignore-case', 'ignore case')
    .option('-w, --word-regexp', 'only matches with no letter, digit or _ beside them')
    .option('-x, --line-regexp', 'only matches of the whole line')
    .option('-v, --invert-match', 'the lines that do not match')
    .option('--line-bytes', 'search only the bytes of the line, as grep does')
    .option('--label <key=value>', 'only records with this label or attribute; repeatable', repeated(labelArgument));
}

function addTimeOptions(command: Command): Command {
  return command
    .addOption(new Option('--since <time>', 'only from this time on').argParser(timeArgument))
    .addOption(new Option('--until <time>', 'only before this time').argParser(timeArgument));
}

function addQueryOptions(command: Command, io: CommandIo): void {
  addTimeOptions(command)
    .option('-r, --reverse', 'newest first')
    .addOption(new Option('-f, --follow', 'keep searching new records as they arrive').conflicts(['reverse', 'until']))
    .option('--page-token <token>', 'continue where --limit or Ctrl-C ended')
    .addOption(
      new Option('--tail-token <token>', 'follow from where --follow was stopped')
        .implies({ follow: true })
        .conflicts('pageToken'),
    )
    .option('-n, --line-number', 'in a pipe too, show topic, shard and seq')
    .option('-t, --timestamps', 'in a pipe too, show the time')
    .option('-a, --attributes', 'in text, also show labels and attributes');
  addRunOptions(command, io, ['text', 'json', 'raw']);
}

function addRunOptions(command: Command, io: CommandIo, formats: Parameters<typeof withCommonOptions>[2]): void {
  command
    .option('--partial', 'skip unreachable records, and report which')
    .addOption(staleOption().implies({ partial: true }).conflicts(['follow', 'tailToken']))
    .option('--explain', 'show the LogQL and query statistics')
    .addOption(new Option('--color [when]', 'use colours').choices(['auto', 'always', 'never']).preset('auto'));
  describeDefaultDeadline(withCommonOptions(command, io, formats), 'none for a query, else 10s');
}

function optionsOf<Options extends CommonOptions>(command: Command): Options {
  return { ...command.opts<Options>(), pageDeadlineMs: givenDeadline(command) };
}
