/** Runs one statement and prints its result. */
import { isLogboomError, type LogboomError } from '../../lib/base/errors.js';
import { gapText } from '../../lib/base/shards.js';
import type { Gap, LogboomClient, SqlOptions, SqlProgress, SqlStats } from '../../client/index.js';
import { toEscapedJsonLine, type CommandContext } from '../common/context.js';
import { setHint } from '../common/failure.js';
import {
  escapeControls,
  escapeQuotedControls,
  formatBytes,
  formatCount,
  formatDuration,
  plural,
} from '../common/format.js';
import { suggestName } from '../common/stream-names.js';
import { ProgressBar } from '../output/progress.js';
import { pointAt, remoteLines } from '../search/query-run.js';
import { printTable } from './table.js';
import { staleHintOf, type StaleCommandOptions } from '../common/stale.js';

export interface SqlCommandOptions extends StaleCommandOptions {
  readonly param?: readonly string[];
  readonly rawCsv?: boolean;
  readonly partial?: boolean;
  readonly explain?: boolean;
  readonly pushdown: boolean;
  /** The value of `--deadline`, if the user gave it. */
  readonly statementDeadlineMs: number | undefined;
}

export interface SqlRun {
  readonly client: LogboomClient;
  readonly context: CommandContext;
  readonly options: SqlCommandOptions;
  readonly resetStaleness: () => void;
}

export async function runStatement(run: SqlRun, statement: string): Promise<void> {
  const { client, context, options } = run;
  const gaps: Gap[] = [];
  const notices: string[] = [];
  let stats: SqlStats | undefined;
  const progress = new StatementProgress(context);
  const request: SqlOptions = {
    parameters: options.param,
    noPushdown: !options.pushdown,
    deadlineMs: options.statementDeadlineMs,
    signal: context.signal,
    onGap: options.partial ? (gap) => void gaps.push(gap) : undefined,
    onProgress: context.io.stderr.isTTY === true ? (told) => progress.show(told) : undefined,
    onNotice: (notice) => void notices.push(notice),
    onStats: (told) => void (stats = told),
  };
  try {
    if (context.format === 'text') {
      const count = await printTable(
        context,
        progress.until(client.sql.pages(statement, { ...request, keepJson: true })),
      );
      if (context.io.stdout.isTTY === true) context.note(context.messagePalette.dim(plural(count, 'row')));
    } else {
      const format = context.format === 'json' ? 'json' : options.rawCsv ? 'raw-csv' : 'csv';
      await printLines(context, progress.until(client.sql.text(statement, { ...request, format })));
    }
  } catch (error) {
    if (!isLogboomError(error)) throw error;
    const hint = staleHintOf(error, options) ?? (await hintOf(error, client, statement));
    if (hint !== undefined) setHint(error, hint);
    throw error;
  }
  report(context, { gaps, notices }, options.explain ? stats : undefined);
  run.resetStaleness();
}

/** Shows a bar from the first report of progress until the result begins. */
class StatementProgress {
  readonly #bar: ProgressBar;
  #last: SqlProgress | undefined;
  #isOver = false;

  constructor({ io }: CommandContext) {
    this.#bar = new ProgressBar(io.stderr, () => {
      const { recordsDone = 0, recordsTotal = 0 } = this.#last ?? {};
      return { records: recordsDone, totalBytes: undefined, share: recordsDone / Math.max(1, recordsTotal) };
    });
  }

  show(progress: SqlProgress): void {
    if (this.#last === undefined && !this.#isOver) this.#bar.start();
    this.#last = progress;
  }

  async *until<Piece>(result: AsyncIterable<Piece>): AsyncGenerator<Piece, void, void> {
    try {
      for await (const piece of result) {
        this.#isOver = true;
        this.#bar.stop();
        yield piece;
      }
    } finally {
      this.#bar.stop();
    }
  }
}

/** On a terminal, this escapes the control characters that CSV and JSON leave unescaped. */
async function printLines({ io, output, format }: CommandContext, chunks: AsyncIterable<Uint8Array>): Promise<void> {
  const escape = format === 'json' ? escapeQuotedControls : escapeControls;
  const forTerminal = (chunk: Uint8Array): string =>
    Buffer.from(chunk).toString().split(/\r?\n/).map(escape).join('\n');
  for await (const chunk of chunks) await output.write(io.stdout.isTTY === true ? forTerminal(chunk) : chunk);
}

/** Writes to standard error in every format, because standard output has only rows. */
function report(
  context: CommandContext,
  { gaps, notices }: { gaps: readonly Gap[]; notices: readonly string[] },
  stats: SqlStats | undefined,
): void {
  const remarks = { gaps, ...(notices.length > 0 && { notices }), explain: stats };
  if (context.format === 'json' && (gaps.length + notices.length > 0 || stats))
    context.io.stderr.write(toEscapedJsonLine(remarks));
  for (const notice of notices) context.note(context.messagePalette.yellow(escapeControls(notice)));
  for (const gap of gaps) {
    const text = `incomplete: ${gapText(gap)} (${gap.reason})`;
    context.note(context.messagePalette.yellow(escapeControls(text)));
  }
  if (stats === undefined) return;
  const lines = [
    `shards   ${formatCount(stats.shards)}`,
    `records  ${formatCount(stats.recordsScanned)} scanned, ${formatCount(stats.recordsSkipped)} skipped by the index`,
    ...(stats.recordsAggregated > 0
      ? [`         ${formatCount(stats.recordsAggregated)} aggregated where they are stored`]
      : []),
    `bytes    ${formatBytes(stats.bytesScanned)} scanned`,
    ...remoteLines(stats),
    `time     ${formatDuration(stats.elapsedMs)} on the server`,
  ];
  context.note(lines.join('\n'));
}

async function hintOf(error: LogboomError, client: LogboomClient, statement: string): Promise<string | undefined> {
  const { reason, facts } = error;
  if ('line' in facts && 'column' in facts) return pointAt(statement, Number(facts['line']), Number(facts['column']));
  if (reason === 'STREAM_NOT_FOUND')
    return (
      (await suggestName(client, error, 'topic')) ??
      'See `logboom topic list`. A name with - . / or : needs double quotes: FROM "app-logs".'
    );
  if (reason === 'DEADLINE_EXCEEDED')
    return 'Narrow the statement by time, or raise --deadline and the server’s sql.timeoutMs.';
  const isGap = 'shard' in facts && (reason === 'RECORD_TRIMMED' || reason === 'ARCHIVE_INCOMPLETE');
  return isGap ? 'Give --partial to accept the result without those records; the gaps are then listed.' : undefined;
}
