import { once } from 'node:events';
import { stat } from 'node:fs/promises';
import { devNull } from 'node:os';
import { InvalidArgumentError, Option, type Command } from 'commander';
import { isLogboomError } from '../../lib/base/errors.js';
import { timeChoices } from '../../lib/parsers/event-time/finder.js';
import type { Labels, LogboomClient, StreamInfo } from '../../client/index.js';
import { historyFilterOf, isAbsence } from '../../collect/tailer/common/paths.js';
import { withRetries } from '../../collect/tailer/stream-sink.js';
import { appendLines, type AppendLinesOptions } from '../input/append-lines.js';
import { documentAdvice, longLinePolicies, parseEncoding, type LongLinePolicy } from '../input/content.js';
import { withCsvHint } from '../input/csv-hint.js';
import { earlierRunsOf } from '../input/earlier-runs.js';
import { stateHome } from '../common/home-paths.js';
import { makeContext, toJsonLine, warn, withClient, withCommonOptions } from '../common/context.js';
import type { CommandContext, CommonOptions } from '../common/context.js';
import { CommandError, setHint, UsageError } from '../common/failure.js';
import { formatBytes, formatCount, formatDuration, plural } from '../common/format.js';
import type { CommandIo } from '../common/io.js';
import { NameArgument } from '../common/name-arguments.js';
import { ProgressBar } from '../output/progress.js';
import { fileSource, streamSource, type InputSource } from '../input/sources.js';
import { lineTimesOf, parseTimeZone, timeCounter, timeHinter } from '../input/times.js';
import type { LineObserver, TimeOptions } from '../input/times.js';
import { AppendCommandTotals } from '../input/totals.js';
import { retentionNotes } from './topics/retention-text.js';

interface AppendCommandOptions extends CommonOptions, TimeOptions {
  readonly follow?: boolean;
  readonly producer?: string;
  readonly key?: string;
  readonly attribute?: Labels;
  readonly stateDir?: string;
  readonly fencingToken?: string;
  readonly codec: 'zstd' | 'none';
  readonly encoding?: string;
  readonly binary?: boolean;
  readonly longLines: LongLinePolicy;
  readonly jsonEvents?: boolean;
  readonly recordsField?: string;
  readonly complete?: boolean;
  readonly create: boolean;
  readonly progress: boolean;
}

const examples = `
Each line becomes one record: its bytes without the final LF. A CR and invalid
UTF-8 are kept. An empty line is a record, and so is a last line without LF. If
the topic does not exist, it is created with one shard.

With --producer, --key, --attribute or --follow, lines go to one shard and keep
their order. Otherwise batches are spread over the shards round-robin.

gzip and zstd are decompressed, and UTF-16 with a byte order mark is converted
to UTF-8. Both are recognized by the first bytes, not by the file name. Other
input that is not text is refused, unless you give --binary.

With --time auto, each record gets the time that its line states, so that it is
found by that time. dmy, mdy and ymd also give the order of dates such as
03/04/2026. Without --time, the topic's setting applies.

With --producer, repeating the command appends only the missing lines, even
after a crash or any number of rotations. The position is stored with the
records, and a copy in --state-dir ($XDG_STATE_HOME/logboom or
~/.local/state/logboom). A last line without LF may be unfinished, so it is
left for the next run unless you give --complete.

With --follow, the files are followed as they grow and are rotated, until
Ctrl-C. The command waits for a missing file and for an unreachable server.

Examples:
  logboom append web access.log --time auto
  logboom append web access.log.2.gz access.log.1 access.log --producer web-1
  logboom append old export.txt --encoding latin1 --long-lines cut
  logboom append web access.log --attribute host=web-1 --attribute env=prod
  logboom append audit trail.json.gz --records-field Records --time auto
  journalctl -f | logboom append journal -
  logboom append app /var/log/app.log --follow --producer app@$(hostname)
`;

export function addAppendCommand(program: Command, io: CommandIo): void {
  const command = program
    .command('append')
    .description('append lines from files or standard input to a topic or stream')
    .addArgument(new NameArgument('<stream>', 'name of the topic or stream', 'stream'))
    .argument('[files...]', 'files to read; - or none for standard input')
    .option('-f, --follow', 'keep appending as the files grow, until interrupted')
    .option('-p, --producer <id>', 'producer id; appends each line exactly once, even across runs')
    .addOption(new Option('--time <mode>', 'take the time of each record from its line').choices(timeChoices))
    .option(
      '--time-zone <zone>',
      "time zone for times without one (default: the topic's, or this machine's)",
      parseTimeZone,
    )
    .option('--json-events', 'make a record of each JSON object, also in arrays or on several lines')
    .option('--records-field <name>', 'make a record of each item of this JSON list, such as Records')
    .option('--key <key>', 'append to the shard of this key')
    .option('--attribute <key=value>', 'label for every record; can be repeated', addLabel)
    .option('--state-dir <dir>', 'with --producer: where local checkpoints are kept')
    .addOption(new Option('--complete', 'with --producer: append a last line without LF too').conflicts('follow'))
    .option('--encoding <name>', 'convert from this encoding to UTF-8', parseEncoding)
    .addOption(
      new Option('--binary', 'split the bytes as they are: do not decompress or convert').conflicts('encoding'),
    )
    .addOption(
      new Option('--long-lines <action>', 'for lines over the record limit').choices(longLinePolicies).default('fail'),
    )
    .option('--fencing-token <token>', 'needed if `stream update --fencing-token` has locked out other writers')
    .addOption(new Option('--codec <name>', 'compression of batches').choices(['zstd', 'none']).default('zstd'))
    .option('--no-create', 'fail when the stream is missing')
    .option('--no-progress', 'do not show a progress bar')
    .addHelpText('after', examples)
    .action((stream: string, files: string[], options: AppendCommandOptions) => append(io, stream, files, options));
  withCommonOptions(command, io);
}

function addLabel(text: string, labels: Labels | undefined): Labels {
  const at = text.indexOf('=');
  if (at < 1) throw new InvalidArgumentError('Give KEY=VALUE, such as host=web-1.');
  const key = text.slice(0, at);
  if (Object.hasOwn(labels ?? {}, key)) throw new InvalidArgumentError(`The key ${key} is given twice.`);
  return { ...labels, [key]: text.slice(at + 1) };
}

async function append(io: CommandIo, stream: string, files: string[], options: AppendCommandOptions): Promise<void> {
  const context = makeContext(io, options.output);
  const totals = new AppendCommandTotals();
  const progress = new ProgressBar(io.stderr, () => ({
    records: totals.stored.appendedRecords,
    bytes: totals.readBytes,
    totalBytes,
  }));
  const notice = (message: string): void => progress.interrupt(() => context.note(message));
  const { producer: producerId, key, attribute: labels, fencingToken, codec, encoding, longLines, stateDir } = options;
  const { follow = false, binary = false, complete = false } = options;
  const events = eventsOf(options);
  const sources = await openSources(context, files, options);
  const totalBytes = follow ? undefined : sumOf(sources);
  const paths = files.filter((name) => name !== devNull);
  const areFiles = paths.length > 0 && sources.every(({ name, isRegularFile }) => isRegularFile || name === devNull);
  if (follow && !areFiles)
    throw new UsageError('--follow is for regular files; a pipe or standard input is read to its end without it');
  const history =
    follow || (areFiles && producerId !== undefined && !events) ? await historyFilterOf(paths) : undefined;
  const { messagePalette: palette } = context;
  const { interrupted: signal, env } = io;
  const onWarning = (warning: string): void => progress.interrupt(() => warn(context, warning));
  const waiting = follow ? 'retrying until the server is back' : 'retrying for up to a minute';
  const retryPolicy = {
    onInterruption: (error: Error) => notice(palette.yellow(`${error.message}; ${waiting}`)),
    onResumption: () => notice(palette.green('resumed')),
  };
  const reading = { encoding, binary, longLines, complete: complete || files.at(-1) === devNull, onNotice: notice };
  // Hints are printed after the summary, so that they do not bury an error. With --follow they are printed at once.
  const hints: string[] = [];
  const onHint = (hint: string): void => (follow ? notice(hint) : void hints.push(hint));
  const common = { producerId, key, labels, fencingToken, codec, signal, onWarning, ...reading, ...retryPolicy };
  const startedMs = performance.now();
  let failed = false;
  try {
    await withClient(options, async (client) => {
      const mayCreate = async (): Promise<boolean> => {
        if (files.length === 0 && options.create) await refuseForgottenTopic(io, stream);
        return options.create;
      };
      const describe = (): Promise<StreamInfo> => describeOrCreate(client, stream, mayCreate, notice, signal);
      const topic = await withRetries(describe, { ...retryPolicy, giveUpAfterMs: follow ? Infinity : 0 }, signal);
      const times = lineTimesOf(options, topic);
      const hinter = options.time === undefined && !binary ? timeHinter(onHint) : undefined;
      const onTime = times ? timeCounter(times, totals) : hinter;
      const settings = {
        ...common,
        times,
        events,
        onLine: binary || events ? onTime : withCsvHint(withDocumentHint(onTime, onHint), onHint),
      };
      if (options.progress && options.output === 'text') progress.start();
      if (history) {
        const { appendFiles } = await import('../input/append-files.js');
        await appendFiles(client, stream, paths, { ...settings, follow, history, stateDir, env }, totals);
      } else {
        const directory = stateDir ?? stateHome(env);
        const earlierRuns =
          producerId === undefined || directory === undefined
            ? undefined
            : await earlierRunsOf(client, topic, { producer: producerId, directory, signal });
        await appendLines(client, stream, sources, { ...settings, earlierRuns }, totals);
      }
    });
  } catch (error) {
    // An interrupt ends a wait for the server with its own reason.
    failed = !signal.aborted || (error !== signal.reason && (error as Error).name !== 'AbortError');
    if (failed) throw error;
  } finally {
    progress.stop();
    if (!failed || totals.stored.appendedRecords > 0)
      await report(context, stream, totals, performance.now() - startedMs, options);
  }
  if (totals.unsentLines > 0) {
    const unsent = `the server has not confirmed the last ${plural(totals.unsentLines, 'line')}`;
    if (producerId === undefined) throw new CommandError('OUTCOME_UNKNOWN', unsent);
    context.note(`${unsent}; the next run appends what is missing`);
  }
  if (follow) return;
  if (signal.aborted) throw interruption(producerId);
  if (totals.lostBytes > 0)
    throw new CommandError(
      'LINES_LOST',
      `at least ${formatBytes(totals.lostBytes)} of the input could no longer be read; everything else was appended`,
      'Keep rotated files next to the log until a run has read them. The next run continues normally.',
    );
  for (const hint of hints) context.note(hint);
}

function eventsOf({ jsonEvents, recordsField, follow, binary }: AppendCommandOptions): AppendLinesOptions['events'] {
  if (!jsonEvents && recordsField === undefined) return undefined;
  const flag = jsonEvents ? '--json-events' : '--records-field';
  if (recordsField === '') throw new UsageError('--records-field is empty; give the name of a list, such as Records');
  if (binary) throw new UsageError(`${flag} cannot be used with --binary`);
  if (follow)
    throw new UsageError(
      `${flag} cannot be used with --follow`,
      'Follow such files with `logboom agent --parser json`.',
    );
  return { recordsField };
}

/** Wraps `next` in an observer that gives a single hint if a file looks like a JSON document. */
function withDocumentHint(next: LineObserver | undefined, onHint: (hint: string) => void): LineObserver {
  let advice: string | undefined;
  return (line, file, lineNumber, hasTime) => {
    if (lineNumber === 1 && advice === undefined) {
      advice = documentAdvice(line);
      if (advice !== undefined) onHint(`${file} is stored line by line, but ${advice}`);
    }
    next?.(line, file, lineNumber, hasTime);
  };
}

/** `append app.log` must not create a topic of that name, unless lines are piped in. @throws UsageError */
async function refuseForgottenTopic({ stdin, interrupted: signal }: CommandIo, name: string): Promise<void> {
  if ((await stat(name).catch(() => undefined))?.isFile() !== true) return;
  if (stdin.isTTY !== true && stdin.readable && stdin.readableLength === 0)
    await Promise.race(['readable', 'end'].map((event) => once(stdin, event, { signal })));
  if (stdin.readableLength > 0) return;
  throw new UsageError(
    `${name} is a file, and the topic comes first: logboom append TOPIC ${name}`,
    'To append standard input to a new topic of that name, add - as the file.',
  );
}

/** Looks the stream up first, because a token that may append may lack the permission to create. */
async function describeOrCreate(
  client: LogboomClient,
  stream: string,
  mayCreate: () => Promise<boolean>,
  notice: (message: string) => void,
  signal: AbortSignal,
): Promise<StreamInfo> {
  try {
    return await client.streams.get(stream, { signal });
  } catch (error) {
    if (!isLogboomError(error, 'STREAM_NOT_FOUND') || !(await mayCreate())) throw error;
    const info = await client.streams.create(stream, { ifNotExists: true, signal }).catch((refusal: unknown) => {
      const hint = `${stream} does not exist yet. Run \`logboom topic create ${stream}\` with a token that has the admin right.`;
      if (isLogboomError(refusal, 'PERMISSION_DENIED')) setHint(refusal, hint);
      throw refusal;
    });
    for (const note of retentionNotes(info, {})) notice(note);
    return info;
  }
}

function interruption(producerId: string | undefined): Error {
  const next =
    producerId === undefined
      ? 'The lines read so far were appended. With --producer ID, an interrupted append can be resumed.'
      : 'The lines read so far were appended. Run the same command again to resume.';
  return new CommandError('INTERRUPTED', 'interrupted: the input was not read to its end', next);
}

async function openSources(
  context: CommandContext,
  files: readonly string[],
  options: AppendCommandOptions,
): Promise<InputSource[]> {
  const { stdin } = context.io;
  if (options.producer === '') throw new UsageError('--producer: an id has 1 to 128 bytes');
  if (options.key === '') throw new UsageError('--key is empty; give a key, or leave the option out');
  const names = files.length === 0 ? ['-'] : files;
  if (names.filter((name) => name === '-').length > 1)
    throw new UsageError('standard input (-) can be given only once');
  const { binary = false } = options;
  const sources: InputSource[] = [];
  for (const name of names)
    try {
      sources.push(name === '-' ? streamSource('standard input', stdin, binary) : await fileSource(name, binary));
    } catch (error) {
      // A follower waits for such a file, and says so.
      if (!options.follow || !(isAbsence(error) || (error as NodeJS.ErrnoException).code === 'EACCES')) throw error;
    }
  if (names.includes('-') && stdin.isTTY === true) context.note('reading lines from the terminal; Ctrl-D ends');
  return sources;
}

function sumOf(sources: readonly InputSource[]): number | undefined {
  let sum = 0;
  for (const { totalBytes } of sources) {
    if (totalBytes === undefined) return undefined;
    sum += totalBytes;
  }
  return sum;
}

async function report(
  context: CommandContext,
  stream: string,
  totals: AppendCommandTotals,
  elapsedMs: number,
  options: AppendCommandOptions,
): Promise<void> {
  const { appendedRecords: records, appendedBytes: bytes, firstSeq, lastSeq } = totals.stored;
  const { shards, skipped, leftBytes, longLinesSkipped, longLinesCut, unconvertedLines, lostBytes } = totals;
  const { linesWithoutTime, markedLines } = totals;
  const seconds = elapsedMs / 1000;
  if (context.format === 'json') {
    const producer = options.producer;
    const rates = { recordsPerSecond: Math.round(records / seconds), bytesPerSecond: Math.round(bytes / seconds) };
    const summary = {
      stream,
      producer,
      records,
      bytes,
      skipped,
      shards,
      firstSeq,
      lastSeq,
      seconds: Math.round(seconds * 1e6) / 1e6,
    };
    const longLines = totals.longLines.length > 0 ? totals.longLines : undefined;
    const losses = totals.losses.length > 0 ? totals.losses : undefined;
    const marks = markedLines > 0 ? totals.marks : undefined;
    const counts = { leftBytes, longLinesSkipped, longLinesCut, unconvertedLines, lostBytes };
    const unusual = Object.entries({ ...counts, linesWithoutTime, markedLines }).filter(([, count]) => count > 0);
    await context.output.write(
      toJsonLine({ ...summary, ...rates, ...Object.fromEntries(unusual), longLines, losses, marks }),
    );
    return;
  }
  const { palette } = context;
  const parts = [
    `appended ${palette.bold(plural(records, 'record'))}, ${formatBytes(bytes)} in ${formatDuration(elapsedMs)}`,
  ];
  if (records > 0) {
    parts[0] += ` (${formatCount(records / seconds)} records/s, ${formatBytes(bytes / seconds)}/s)`;
    if (shards !== undefined) parts.push(shards.length === 1 ? `shard ${shards[0]}` : `over ${shards.length} shards`);
    if (firstSeq !== undefined) parts.push(records === 1 ? `seq ${firstSeq}` : `seq ${firstSeq} to ${lastSeq}`);
  }
  if (skipped > 0) parts.push(`${plural(skipped, 'line')} skipped: appended before`);
  if (longLinesSkipped > 0) parts.push(`${plural(longLinesSkipped, 'long line')} skipped`);
  if (longLinesCut > 0) parts.push(`${plural(longLinesCut, 'long line')} cut`);
  if (unconvertedLines > 0) parts.push(`${plural(unconvertedLines, 'line')} not converted`);
  if (linesWithoutTime > 0) parts.push(`${plural(linesWithoutTime, 'line')} without a time`);
  if (markedLines > 0) parts.push(`${plural(markedLines, 'line')} marked with parse_error`);
  if (lostBytes > 0) parts.push(`at least ${formatBytes(lostBytes)} lost`);
  await context.output.write(`${parts.join(', ')}\n`);
  if (leftBytes === 0) return;
  const left = `${formatBytes(leftBytes)} ${eventsOf(options) ? 'of an event' : 'without an LF'} at the end were left for the next run`;
  if (options.follow) context.note(left);
  else if (!context.io.interrupted.aborted)
    context.note(`${left}, as the line may be unfinished; if it is complete, give --complete`);
}
